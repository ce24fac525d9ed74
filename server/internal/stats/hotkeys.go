package stats

import (
	"cmp"
	"container/heap"
	"math"
	"slices"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/internal/help"
)

// HotKeys implements the HOTKEYS command.
type HotKeys struct {
	Clock     *clock.Clock
	Clustered func() bool
	session   *hotSession // nil: none since the last reset
}

// hotSession is a tracking session of HOTKEYS: which keys take the most time, and the most bytes on the network. A script
// counts for the keys that it was called with. A command with several keys counts for each of them in equal parts.
type hotSession struct {
	active        bool
	count, ratio  int   // how many keys are shown; one command in so many is looked at
	length        int64 // ms that the session may last; 0 for ever
	until         int64 // uptime in ms at which the session ends; 0 for never
	began, ended  int64 // unix ms; ended is the last look while the session runs
	userAt, sysAt float64
	user, sys     float64 // s of CPU that the process took, as of ended
	nanos, bytes  int64   // of all commands
	time, network *topKeys
	unit          uint64 // whose replies are counted up to replied
	replied       int
	refs          []command.KeyRef
}

// maxHot is the highest COUNT.
const maxHot = 64

// Spec declares HOTKEYS.
func (k *HotKeys) Spec() command.Spec {
	const flags = command.Admin | command.NoScript | command.NodeLocal
	return command.Spec{Name: "hotkeys", Arity: -2, Since: "8.6.0",
		Summary:    "Finds the keys that cost the most CPU time or traffic.",
		Complexity: "Depends on subcommand.",
		Sub: []command.Spec{
			{Name: "get", Arity: 2, Since: "8.6.0", Do: k.get,
				Flags:      flags,
				Summary:    "Reports the costliest keys of the current or last measurement.",
				Complexity: "O(K) for K reported keys",
				Tips:       []string{"nondeterministic_output", "request_policy:special", "response_policy:special"}},
			{Name: "reset", Arity: 2, Since: "8.6.0", Do: k.reset,
				Flags:      flags,
				Summary:    "Discards the last measurement.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:special"}},
			{Name: "start", Arity: -2, Since: "8.6.0", Do: k.start,
				Flags:      flags,
				Syntax:     "METRICS count [CPU] [NET] [COUNT k] [DURATION seconds] [SAMPLE ratio]",
				Summary:    "Begins a measurement.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:special"}},
			{Name: "stop", Arity: 2, Since: "8.6.0", Do: k.stop,
				Flags:      flags,
				Summary:    "Ends the measurement and keeps its result.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:special"}},
			help.Spec("hotkeys", "8.6.1", "GET", "    Return the hottest keys of the running or last session.",
				"RESET", "    Discard the last session.",
				"START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>]",
				"    Start tracking keys by CPU time (CPU) and network bytes (NET).",
				"STOP", "    End the session. GET still shows it."),
		}}
}

func (k *HotKeys) start(x *command.Ctx) error {
	if k.Running() {
		return command.Error("ERR hotkeys tracking session already in progress")
	}
	h := &hotSession{active: true, count: 10, ratio: 1, began: k.Clock.Millis}
	metrics := 0
	number := func(i int, name string, least, most int64) (int, error) {
		if i >= len(x.Args) {
			return 0, command.ErrSyntax
		}
		n, ok := command.ParseInt(x.Args[i])
		if !ok || n < least || n > most {
			return 0, command.Error("ERR " + name + " is not an integer or out of range")
		}
		return int(n), nil
	}
	for i := 2; i < len(x.Args); i += 2 {
		var err error
		switch {
		case x.Is(i, "metrics") && metrics == 0:
			if metrics, err = number(i+1, "METRICS count", 1, 2); err != nil {
				return err
			}
			for range metrics {
				switch {
				case x.Is(i+2, "cpu") && h.time == nil:
					h.time = newTopKeys()
				case x.Is(i+2, "net") && h.network == nil:
					h.network = newTopKeys()
				default:
					return command.Error("ERR METRICS wants CPU, NET or both, as many as its count says")
				}
				i++
			}
		case x.Is(i, "count"):
			h.count, err = number(i+1, "COUNT", 1, maxHot)
		case x.Is(i, "duration"):
			var seconds int
			if seconds, err = number(i+1, "DURATION", 0, 1_000_000); seconds > 0 {
				h.length = int64(seconds) * 1000
				h.until = k.Clock.Uptime + h.length
			}
		case x.Is(i, "sample"):
			h.ratio, err = number(i+1, "SAMPLE ratio", 1, math.MaxInt32)
		case x.Is(i, "slots") && !k.Clustered():
			return command.Error("ERR SLOTS parameter cannot be used in non-cluster mode")
		case x.Is(i, "slots"):
			return command.Error("ERR SLOTS cannot be used: a measurement covers all of this server's slots")
		default:
			return command.ErrSyntax
		}
		if err != nil {
			return err
		}
	}
	if metrics == 0 {
		return command.Error("ERR METRICS parameter is required")
	}
	h.sysAt, h.userAt = CPUTime()
	k.session = h
	x.Reply.Status("OK")
	return nil
}

// Running reports whether a session is active. It ends one whose time is over.
func (k *HotKeys) Running() bool { return k.session != nil && k.stillActive() }

func (k *HotKeys) stillActive() bool {
	h := k.session
	if h.active && h.until != 0 && k.Clock.Uptime >= h.until {
		h.end(h.began + h.length)
	}
	return h.active
}

func (h *hotSession) end(at int64) {
	sys, user := CPUTime()
	h.active, h.ended, h.sys, h.user = false, at, sys-h.sysAt, user-h.userAt
}

func (k *HotKeys) stop(x *command.Ctx) error {
	if !k.Running() {
		return command.Error("ERR no hotkeys tracking session in progress")
	}
	k.session.end(k.Clock.Millis)
	x.Reply.Status("OK")
	return nil
}

func (k *HotKeys) reset(x *command.Ctx) error {
	if k.Running() {
		return command.Error("ERR hotkeys tracking session in progress, stop tracking first")
	}
	k.session = nil
	x.Reply.Status("OK")
	return nil
}

// Record counts a finished call for its keys. The replies of its unit so far have replied bytes.
func (k *HotKeys) Record(x *command.Ctx, nanos int64, unit uint64, replied int) {
	h := k.session
	if !k.Running() {
		return
	}
	if h.unit != unit {
		h.unit, h.replied = unit, 0
	}
	bytes := int64(max(0, replied-h.replied))
	h.replied = replied
	for _, a := range x.Args {
		bytes += int64(len(a))
	}
	h.nanos, h.bytes = h.nanos+nanos, h.bytes+bytes
	if h.ratio > 1 && x.KS.Random()%uint64(h.ratio) != 0 {
		return
	}
	h.refs, _ = x.Spec.KeyRefs(h.refs[:0], x.Args)
	for _, ref := range h.refs {
		if h.time != nil {
			h.time.add(x.Args[ref.Arg], nanos/int64(len(h.refs)))
		}
		if h.network != nil {
			h.network.add(x.Args[ref.Arg], bytes/int64(len(h.refs)))
		}
	}
}

func (k *HotKeys) get(x *command.Ctx) error {
	r, h := x.Reply, k.session
	if h == nil {
		r.NilArray()
		return nil
	}
	active := int64(0)
	if k.Running() {
		h.end(k.Clock.Millis)
		h.active, active = true, 1
	}
	r.Array(1) // as many as there are nodes, for clients that ask several
	mark, n := r.DeferMap(), 0
	number := func(name string, v int64) {
		r.BulkString(name)
		r.Int(v)
		n++
	}
	number("tracking-active", active)
	number("sample-ratio", int64(h.ratio))
	r.BulkString("selected-slots")
	r.Array(0)
	n++
	number("all-commands-all-slots-us", h.nanos/1000)
	number("net-bytes-all-commands-all-slots", h.bytes)
	number("collection-start-time-unix-ms", h.began)
	number("collection-duration-ms", h.ended-h.began)
	if h.time != nil {
		number("total-cpu-time-user-ms", int64(h.user*1000))
		number("total-cpu-time-sys-ms", int64(h.sys*1000))
	}
	if h.network != nil {
		number("total-net-bytes", h.bytes)
	}
	if h.time != nil {
		h.time.reply(r, "by-cpu-time-us", h.count, 1000)
		n++
	}
	if h.network != nil {
		h.network.reply(r, "by-net-bytes", h.count, 1)
		n++
	}
	r.EndMap(mark, n)
	return nil
}

// topKeys finds the keys with the highest sums in a stream of any length, in bounded memory: the Space-Saving algorithm of
// Metwally and others. When there are too many keys, a new one takes the place and the sum of the lightest. So a sum may be
// too high, by no more than a part in maxWeighed of everything.
type topKeys struct {
	byKey map[string]*weighed
	heap  weighedHeap // the lightest first
}

type weighed struct {
	key string
	sum int64
	at  int // index in the heap
}

const (
	maxWeighed = 1024
	maxHotKey  = 1024 // longer keys are not tracked
)

func newTopKeys() *topKeys { return &topKeys{byKey: make(map[string]*weighed, maxWeighed)} }

func (t *topKeys) add(key []byte, weight int64) {
	w := t.byKey[string(key)]
	switch {
	case w != nil:
	case len(key) > maxHotKey:
		return
	case len(t.heap) < maxWeighed:
		w = &weighed{key: string(key), at: len(t.heap)}
		t.heap = append(t.heap, w)
		t.byKey[w.key] = w
		heap.Fix(&t.heap, w.at)
	default:
		w = t.heap[0]
		delete(t.byKey, w.key)
		w.key = string(key)
		t.byKey[w.key] = w
	}
	w.sum += weight
	heap.Fix(&t.heap, w.at)
}

func (t *topKeys) reply(r command.Reply, name string, count int, unit int64) {
	list := slices.SortedFunc(slices.Values(t.heap), func(a, b *weighed) int {
		return cmp.Or(cmp.Compare(b.sum, a.sum), cmp.Compare(a.key, b.key))
	})
	list = list[:min(count, len(list))]
	r.BulkString(name)
	r.Array(2 * len(list))
	for _, w := range list {
		r.BulkString(w.key)
		r.Int(w.sum / unit)
	}
}

type weighedHeap []*weighed

func (h weighedHeap) Len() int           { return len(h) }
func (h weighedHeap) Less(i, j int) bool { return h[i].sum < h[j].sum }
func (h weighedHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].at, h[j].at = i, j
}
func (h *weighedHeap) Push(any) { panic("stats: hotkeys uses heap.Fix only") }
func (h *weighedHeap) Pop() any { panic("stats: hotkeys uses heap.Fix only") }
