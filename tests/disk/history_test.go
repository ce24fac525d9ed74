package disk

// Random histories that fill the disks. A seed fixes the choices, but not the timing of flushes, compactions and elections.

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
)

var (
	steps   = flag.Int("steps", 50, "steps in a history")
	members = flag.Int("member-bytes", kb, "the largest member of a set or sorted set, which is part of its row's key")
)

const databases = 2

// After any history, no acknowledged write is lost, no refused write is applied, and deleting the data brings writes back.
func TestHistories(t *testing.T) {
	t.Parallel()
	bin := build(t)
	for kind, seeds := range map[string]uint64{"server": 3, "group": 1} {
		for seed := range testseed.RangeFrom(1, seeds) {
			t.Run(fmt.Sprintf("%s/seed=%d", kind, seed), func(t *testing.T) {
				t.Parallel()
				newHistory(t, bin, seed, kind == "group").run(seed)
			})
		}
	}
}

type history struct {
	ledger
	*rand.Rand
	disk    int // the size of the smallest disk that a majority needs
	created int // keys
	counts  map[string]int
}

func newHistory(t *testing.T, bin string, seed uint64, group bool) *history {
	h := &history{Rand: rand.New(rand.NewPCG(seed, 0)), counts: map[string]int{}}
	size := func() int { return pick(h, 24, 32, 48, 64) * mb }
	sizes := []int{size()}
	if group && seed%2 == 0 {
		sizes = append(sizes, size(), size())
	} else if group {
		sizes = slices.Repeat(sizes, 3)
	}
	var args []string
	if h.IntN(2) == 0 {
		args = []string{"--set", "archive-url=file://" + t.TempDir(), "--set", "archive-checkpoint-interval=" + pick(h, "2", "3600")}
	}
	t.Logf("disks of %v bytes, arguments %q", sizes, args)
	h.disk = slices.Sorted(slices.Values(sizes))[len(sizes)/2]
	h.ledger = ledger{service: serve(t, bin, sizes, args...), entries: map[key]*entry{}}
	return h
}

func pick[T any](h *history, choices ...T) T { return choices[h.IntN(len(choices))] }

func (h *history) run(seed uint64) {
	defer func() { h.t.Log(h.counts) }()
	for range *steps {
		h.step()
		h.checkRunning()
		for range min(len(h.keys), 3) {
			h.check(pick(h, h.keys...))
		}
	}
	h.untilFull(func() bool { return h.send(h.batch(h.insert), false) > 0 })
	if h.IntN(2) == 0 {
		h.restart(pick(h, syscall.SIGKILL, syscall.SIGTERM), h.all()...)
	}
	h.audit()

	began := time.Now()
	h.deleteAll([]string{"FLUSHALL", "DEL", "PEXPIRE"}[seed%3])
	h.write("after:", h.disk/64)
	if took := time.Since(began); took > recoveryTime {
		h.t.Errorf("writes were back %v after the deletion began, want at most %v", took, recoveryTime)
	}
	h.t.Logf("writes were back after %v", time.Since(began).Round(time.Millisecond))
	if h.group != nil {
		h.catchUp()
	}
	h.must("SELECT", "0")
	h.must("FLUSHALL")
	h.restart(syscall.SIGKILL, h.all()...)
	h.audit()
}

// catchUp waits until every node has all entries, also one that has filled its disk and lacks room even for a small snapshot.
func (h *history) catchUp() {
	state := ""
	defer func() {
		if h.t.Failed() {
			h.t.Log("the leader's last report:\n", state)
		}
	}()
	h.within(recoveryTime, "the followers to catch up", func() bool {
		h.disconnect() // its node may have stepped down, and would describe itself
		state = h.do("INFO", "replication").String()
		return strings.Count(state, "has everything") == len(h.nodes)-1
	})
	for _, p := range h.nodes {
		h.counts["rejoins"] += strings.Count(p.Log(), "joining as a new node")
	}
	h.group.AwaitWhole(h.t)
}

func (h *history) step() {
	switch n := h.IntN(100); {
	case n < 45:
		h.send(h.batch(h.insert), false)
	case n < 68:
		h.send(h.batch(h.update), false)
	case n < 76:
		h.send(h.batch(h.remove), false)
	case n < 86:
		w := h.set(h.newKey(h.IntN(databases), "string"), h.value(h.disk/pick(h, 2, 8, 8, 32)))
		h.send([]write{w}, false)
	case n < 87:
		h.flush(pick(h, "FLUSHALL", "FLUSHDB", "FLUSHDB"), h.IntN(databases))
	case n < 91:
		h.save()
	case n < 94:
		h.backUp()
	default:
		h.interrupt()
	}
}

// value returns up to so many bytes, which are mostly incompressible.
func (h *history) value(limit int) string {
	n := 1 + h.IntN(limit)
	at := h.IntN(len(noise()) - n)
	if h.IntN(10) == 0 {
		return strings.Repeat(noise()[at:at+1], n)
	}
	return noise()[at : at+n]
}

func (h *history) newKey(db int, kind string) key {
	h.created++
	return key{db, fmt.Sprintf("%s:%d", kind, h.created)}
}

// batch returns writes to different keys of one database. next returns false if it has found no key.
func (h *history) batch(next func(db int) (write, bool)) (writes []write) {
	db := h.IntN(databases)
	for range 1 + h.IntN(60) {
		if w, ok := next(db); ok && !slices.ContainsFunc(writes, func(o write) bool { return o.key == w.key }) {
			writes = append(writes, w)
		}
	}
	return writes
}

// existing chooses a key that may be written, and returns a copy of its contents.
func (h *history) existing(db int) (key, contents, bool) {
	for range min(len(h.keys), 10) {
		k := pick(h, h.keys...)
		if e := h.entries[k]; k.db == db && !e.expiring && len(e.may) == 1 && len(e.may[0]) > 0 {
			return k, maps.Clone(e.may[0]), true
		}
	}
	return key{}, nil, false
}

func (h *history) set(k key, value string) write {
	w := write{key: k, commands: [][]string{{"SET", k.name, value}}, after: contents{"": value}}
	switch h.IntN(10) {
	case 0:
		w.commands = [][]string{{"MULTI"}, w.commands[0], {"EXEC"}}
	case 1:
		w.commands[0] = []string{"EVAL", deleteThenAdd, "2", k.name, k.name, value}
	case 2:
		w.commands[0], w.expires = append(w.commands[0], "PX", strconv.Itoa(1+h.IntN(2000))), true
	case 3:
		w.commands[0] = append(w.commands[0], "EX", "86400")
	}
	return w
}

// add returns a write that makes a value larger. It changes c.
func (h *history) add(k key, c contents) write {
	limit := pick(h, 100, h.disk/512, h.disk/128)
	if k.kind() == "string" {
		value := h.value(limit)
		if len(c) == 0 || h.IntN(2) == 0 {
			return h.set(k, value)
		}
		return write{key: k, commands: [][]string{{"APPEND", k.name, value}}, after: contents{"": c[""] + value}}
	}
	command := []string{map[string]string{"hash": "HSET", "set": "SADD", "zset": "ZADD", "list": "RPUSH"}[k.kind()], k.name}
	for n, i := pick(h, 1, 10, 300), 0; i < n; i++ {
		size := max(limit/n, 8)
		if strings.HasSuffix(k.kind(), "set") {
			size = min(size, *members)
		}
		value, number := h.value(size), strconv.Itoa(h.IntN(500))
		switch k.kind() {
		case "hash":
			c[number], command = value, append(command, number, value)
		case "set":
			c[value], command = "", append(command, value)
		case "zset":
			c[value], command = number, append(command, number, value)
		case "list":
			c[strconv.Itoa(len(c))], command = value, append(command, value)
		}
	}
	return write{key: k, commands: [][]string{command}, after: c}
}

func (h *history) insert(db int) (write, bool) {
	return h.add(h.newKey(db, pick(h, "string", "string", "string", "hash", "set", "zset", "list")), contents{}), true
}

func (h *history) update(db int) (write, bool) {
	k, c, ok := h.existing(db)
	if !ok {
		return write{}, false
	}
	return h.add(k, c), true
}

func (h *history) remove(db int) (write, bool) {
	k, c, ok := h.existing(db)
	if !ok {
		return write{}, false
	}
	w, command := write{key: k, removes: true}, []string{pick(h, "DEL", "UNLINK"), k.name}
	switch n := h.IntN(4); {
	case n == 0:
		w.after, w.expires, command = c, true, []string{"PEXPIRE", k.name, strconv.Itoa(1 + h.IntN(2000))}
	case n == 1 && k.kind() == "list":
		delete(c, strconv.Itoa(len(c)-1))
		w.after, command = c, []string{"RPOP", k.name}
	case n == 1 && k.kind() != "string":
		member := slices.Min(slices.Collect(maps.Keys(c)))
		delete(c, member)
		w.after, command = c, []string{map[string]string{"hash": "HDEL", "set": "SREM", "zset": "ZREM"}[k.kind()], k.name, member}
	}
	w.commands = [][]string{command}
	return w, true
}

// send runs a batch as one pipeline, and returns how many of its writes were accepted.
func (h *history) send(writes []write, disturbed bool) int {
	h.t.Helper()
	if len(writes) > 0 {
		h.must("SELECT", strconv.Itoa(writes[0].key.db))
	}
	return h.sendSelected(writes, disturbed)
}

func (h *history) sendSelected(writes []write, disturbed bool) (accepted int) {
	h.t.Helper()
	var commands [][]string
	for _, w := range writes {
		commands = append(commands, w.commands...)
	}
	results := h.pipeline(commands...)
	for _, w := range writes {
		r := outcome(results[:len(w.commands)])
		results = results[len(w.commands):]
		switch {
		case h.record(w, r, disturbed):
			accepted++
			h.counts["accepted"]++
		case r.refused():
			h.counts["refused"]++
		case r.unknown():
			h.counts["unknown"]++
		}
	}
	return accepted
}

// flush runs FLUSHALL or FLUSHDB until it has a reply.
func (h *history) flush(command string, db int) {
	h.t.Helper()
	h.counts["flushes"]++
	h.ask(db, command, pick(h, "SYNC", "ASYNC"))
	for k, e := range h.entries {
		if command == "FLUSHALL" || k.db == db {
			e.may, e.last = []contents{nil}, command
		}
	}
}

// save leaves a checkpoint on the leader's disk, which keeps the tables of that moment. It may be refused for lack of space.
func (h *history) save() {
	if h.do(pick(h, "SAVE", "BGSAVE")).err == nil {
		h.counts["saves"]++
	}
}

// backUp makes a backup on the leader's own disk, where it may be refused, or on a large one.
func (h *history) backUp() {
	leader := h.leader()
	to, own := filepath.Join(h.dirs[leader], "copies"), h.IntN(2) == 0
	if !own {
		to = h.t.TempDir()
		defer os.RemoveAll(to)
	}
	out, err := proctest.Command(h.bin, "backup", "--addr", h.nodes[leader].Addr, "--to", to+"/{time}", "--keep", "1").CombinedOutput()
	if err == nil {
		h.counts["backups"]++
	} else {
		h.t.Logf("backup (on the node's own disk: %v): %s", own, out)
	}
}

// interrupt stops one node or all while a batch is in flight, and starts them again.
func (h *history) interrupt() {
	h.t.Helper()
	h.counts["restarts"]++
	writes := h.batch(pick(h, h.insert, h.insert, h.update, h.remove))
	nodes := pick(h, h.all(), []int{h.leader()}, []int{h.IntN(len(h.nodes))})
	signal, sent := pick(h, syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM), make(chan struct{})
	if len(writes) > 0 {
		h.must("SELECT", strconv.Itoa(writes[0].key.db))
	}
	h.connect()
	time.AfterFunc(time.Duration(h.IntN(10_000))*time.Microsecond, func() {
		for _, i := range nodes {
			h.nodes[i].Signal(signal)
		}
		close(sent)
	})
	h.sendSelected(writes, true)
	<-sent
	h.revive(nodes...)
	h.audit()
}

// deleteAll removes every key by FLUSHALL, by DEL and UNLINK, or by PEXPIRE. It does not read the keys, so they must expire actively.
func (h *history) deleteAll(how string) {
	h.t.Helper()
	if how == "FLUSHALL" {
		h.flush(how, 0)
		return
	}
	for _, k := range h.keys {
		if how == "PEXPIRE" {
			h.ask(k.db, how, k.name, "200")
		} else {
			h.ask(k.db, pick(h, "DEL", "UNLINK"), k.name)
		}
	}
	for db := range databases {
		h.within(recoveryTime, "an empty database", func() bool { return h.ask(db, "DBSIZE").Integer() == 0 })
	}
	for _, e := range h.entries {
		e.may, e.last = []contents{nil}, how
	}
}
