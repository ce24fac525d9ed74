package stats

import (
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
)

// Latency has the slow events of each kind: those that took latency-monitor-threshold ms or longer.
type Latency struct {
	Config *config.Table
	Clock  *clock.Clock
	// Collecting, if set, reports whether the garbage collector ran during the last nanos.
	Collecting func(nanos int64) bool
	// Follows, if set, reports whether another node is the Raft leader.
	Follows func() bool

	events map[string]*latencyEvent
}

// latencyEvent is a ring of the latest samples, one per second at most, and the worst ever.
type latencyEvent struct {
	samples [160]latencySample
	next    int
	worst   int64
}

type latencySample struct {
	at, millis int64 // at: unix seconds, 0: free
	collecting bool
}

// Record records work that the loop has just done in nanos, if that is slow.
func (l *Latency) Record(event string, nanos int64) { l.record(event, nanos, l.Collecting) }

// RecordWait records a wait for the store or the collector, if it is long. It may have ended a while ago.
func (l *Latency) RecordWait(event string, nanos int64) { l.record(event, nanos, nil) }

func (l *Latency) record(event string, nanos int64, collecting func(int64) bool) {
	limit := int64(l.Config.LatencyThreshold)
	if limit == 0 || nanos < limit*1e6 {
		return
	}
	if l.events == nil {
		l.events = map[string]*latencyEvent{}
	}
	e := l.events[event]
	if e == nil {
		e = &latencyEvent{}
		l.events[event] = e
	}
	now, millis := l.Clock.Micros/1e6, nanos/1e6
	sample := latencySample{now, millis, collecting != nil && collecting(nanos)}
	e.worst = max(e.worst, millis)
	if last := &e.samples[(e.next+len(e.samples)-1)%len(e.samples)]; last.at == now {
		if millis > last.millis {
			*last = sample
		}
		return
	}
	e.samples[e.next] = sample
	e.next = (e.next + 1) % len(e.samples)
}

// inOrder returns the samples, oldest first.
func (e *latencyEvent) inOrder() []latencySample {
	var out []latencySample
	for i := range e.samples {
		if sm := e.samples[(e.next+i)%len(e.samples)]; sm.at != 0 {
			out = append(out, sm)
		}
	}
	return out
}

// Spec declares LATENCY.
func (l *Latency) Spec() command.Spec {
	const flags = command.Admin | command.NoScript | command.Loading | command.Stale | command.NodeLocal
	read := []string{"nondeterministic_output", "request_policy:all_nodes", "response_policy:special"}
	return command.Spec{Name: "latency", Arity: -2, Since: "2.8.13",
		Summary:    "A container for latency diagnostics commands.",
		Complexity: "Depends on subcommand.",
		Sub: []command.Spec{
			{Name: "doctor", Arity: 2, Since: "2.8.13", Do: l.doctor,
				Flags:      flags,
				Summary:    "Returns a human-readable latency analysis report.",
				Complexity: "O(1)",
				Tips:       read},
			{Name: "graph", Arity: 3, Since: "2.8.13", Do: l.graph,
				Flags:      flags,
				Syntax:     "event",
				Summary:    "Returns a latency graph for an event.",
				Complexity: "O(1)",
				Tips:       read},
			{Name: "histogram", Arity: -2, Since: "7.0.0", Do: l.histogram,
				Flags:      flags,
				Syntax:     "[command [command ...]]",
				Summary:    "Returns the cumulative distribution of latencies of a subset or all commands.",
				Complexity: "O(N) where N is the number of commands with latency information being retrieved.",
				Tips:       read},
			{Name: "history", Arity: 3, Since: "2.8.13", Do: l.history,
				Flags:      flags,
				Syntax:     "event",
				Summary:    "Returns timestamp-latency samples for an event.",
				Complexity: "O(1)",
				Tips:       read},
			{Name: "latest", Arity: 2, Since: "2.8.13", Do: l.latest,
				Flags:      flags,
				Summary:    "Returns the latest latency samples for all events.",
				Complexity: "O(1)",
				Tips:       read},
			{Name: "reset", Arity: -2, Since: "2.8.13", Do: l.reset,
				Flags:      flags,
				Syntax:     "[event [event ...]]",
				Summary:    "Resets the latency data for one or more events.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
			help.Spec("latency", "2.8.13", "DOCTOR", "    Return a human readable latency analysis report.",
				"GRAPH <event>", "    Return an ASCII latency graph for the <event> class.",
				"HISTORY <event>", "    Return time-latency samples for the <event> class.",
				"LATEST", "    Return the latest latency samples for all events.",
				"RESET [<event> ...]", "    Reset latency data of one or more <event> classes.",
				"    (default: reset all data for all event classes)",
				"HISTOGRAM [COMMAND ...]",
				"    Return a cumulative distribution of latencies in the format of a histogram for the specified "+
					"command names.",
				"    If no commands are specified then all histograms are replied."),
		}}
}

func (l *Latency) history(x *command.Ctx) error {
	e := l.events[string(x.Args[2])]
	if e == nil {
		x.Reply.Array(0)
		return nil
	}
	list := e.inOrder()
	x.Reply.Array(len(list))
	for _, sm := range list {
		x.Reply.Array(2)
		x.Reply.Int(sm.at)
		x.Reply.Int(sm.millis)
	}
	return nil
}

func (l *Latency) latest(x *command.Ctx) error {
	names := slices.Sorted(maps.Keys(l.events))
	x.Reply.Array(len(names))
	for _, name := range names {
		e := l.events[name]
		list := e.inOrder()
		x.Reply.Array(4)
		x.Reply.BulkString(name)
		x.Reply.Int(list[len(list)-1].at)
		x.Reply.Int(list[len(list)-1].millis)
		x.Reply.Int(e.worst)
	}
	return nil
}

func (l *Latency) reset(x *command.Ctx) error {
	n := 0
	if len(x.Args) == 2 {
		n = len(l.events)
		l.events = nil
	}
	for _, a := range x.Args[2:] {
		if l.events[string(a)] != nil {
			delete(l.events, string(a))
			n++
		}
	}
	x.Reply.Int(int64(n))
	return nil
}

func (l *Latency) doctor(x *command.Ctx) error {
	if l.Config.LatencyThreshold == 0 && len(l.events) == 0 {
		x.Reply.Verbatim("txt", "I'm sorry, Dave, I can't do that. Latency monitoring is disabled in this Redis "+
			"instance. You may use \"CONFIG SET latency-monitor-threshold <milliseconds>.\" in order to enable it. "+
			"If we weren't in a deep space mission I'd suggest to take a look at "+
			"https://redis.io/topics/latency-monitor.\n")
		return nil
	}
	if len(l.events) == 0 {
		x.Reply.Verbatim("txt", "Dave, no latency spike was observed during the lifetime of this Redis instance, not "+
			"in the slightest bit. I honestly think you ought to sit down calmly, take a stress pill, and think "+
			"things over.\n"+l.followerNote())
		return nil
	}
	var b strings.Builder
	b.WriteString("Dave, I have observed latency spikes in this Redis instance. " +
		"You don't mind talking about it, do you Dave?\n\n")
	names := slices.Sorted(maps.Keys(l.events))
	for i, name := range names {
		e := l.events[name]
		list := e.inOrder()
		sum := int64(0)
		for _, sm := range list {
			sum += sm.millis
		}
		mean := sum / int64(len(list))
		deviation := int64(0)
		for _, sm := range list {
			deviation += max(sm.millis-mean, mean-sm.millis)
		}
		period := (l.Clock.Micros/1e6 - list[0].at) / int64(len(list))
		fmt.Fprintf(&b, "%d. %s: %d latency spikes (average %dms, mean deviation %dms, period %d sec). "+
			"Worst all time event %dms.\n",
			i+1, name, len(list), mean, deviation/int64(len(list)), period, e.worst)
	}
	b.WriteString("\nWhat to do:\n\n")
	l.advise(&b, names)
	b.WriteString(l.followerNote())
	x.Reply.Verbatim("txt", b.String())
	return nil
}

// graph draws the samples as columns of characters.
func (l *Latency) graph(x *command.Ctx) error {
	name := string(x.Args[2])
	e := l.events[name]
	if e == nil {
		return command.Error("ERR No samples available for event '" + name + "'")
	}
	list := e.inOrder()
	low, high := list[0].millis, list[0].millis
	for _, sm := range list {
		low, high = min(low, sm.millis), max(high, sm.millis)
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n", name, high, low, e.worst)
	b.WriteString(strings.Repeat("-", 80) + "\n")
	const rows = 4
	level := func(sm latencySample) int {
		if high == low {
			return 1
		}
		return int((sm.millis - low) * (rows*3 - 1) / (high - low))
	}
	for row := rows - 1; row >= 0; row-- {
		for _, sm := range list {
			switch l := level(sm); {
			case l < row*3:
				b.WriteByte(' ')
			case l >= row*3+3:
				b.WriteByte('|')
			default:
				b.WriteByte("_o#"[l-row*3])
			}
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')
	labels := make([]string, len(list))
	longest := 0
	for i, sm := range list {
		labels[i] = ago(l.Clock.Micros/1e6 - sm.at)
		longest = max(longest, len(labels[i]))
	}
	for i := range longest {
		for _, l := range labels {
			if i < len(l) {
				b.WriteByte(l[i])
			} else {
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	x.Reply.Verbatim("txt", b.String())
	return nil
}

func ago(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", seconds)
	case seconds < 3600:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 86400:
		return fmt.Sprintf("%dh", seconds/3600)
	}
	return fmt.Sprintf("%dd", seconds/86400)
}

// histogram replies the cumulative distribution of the commands' times, in
// powers of two of a microsecond.
func (l *Latency) histogram(x *command.Ctx) error {
	var specs []*command.Spec
	for _, a := range x.Args[2:] {
		if spec := x.Env.Table.Find(a); spec != nil {
			if spec.Usage().Calls > 0 || len(spec.Sub) == 0 {
				specs = append(specs, spec)
			}
			for i := range spec.Sub {
				specs = append(specs, &spec.Sub[i])
			}
		}
	}
	if len(x.Args) == 2 {
		specs = append(specs, x.Env.Table.All()...)
		sort.Slice(specs, func(i, j int) bool { return specs[i].FullName() < specs[j].FullName() })
	}
	r := x.Reply
	mark, n := r.DeferMap(), 0
	for _, spec := range specs {
		u := spec.Usage()
		if u.Calls == 0 || u.Buckets == nil {
			continue
		}
		n++
		r.BulkString(spec.FullName())
		r.Map(2)
		r.BulkString("calls")
		r.Int(int64(u.Calls))
		r.BulkString("histogram_usec")
		u.ReplyHistogram(r)
	}
	r.EndMap(mark, n)
	return nil
}
