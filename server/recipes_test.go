package server

// The recipes in CONTRIBUTING.md. TestRecipesAreQuoted keeps the page equal to this code.

import (
	"encoding/binary"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// beacon writes the key "beacon" every 10 ms.
type beacon struct {
	ks     *engine.Keyspace
	now    func() int64
	unit   func(func()) bool
	next   int64 // uptime
	closed bool
}

func (b *beacon) step() {
	if b.now() >= b.next {
		b.next = b.now() + 10
		b.unit(func() { b.ks.DB(0).SetInt([]byte("beacon"), b.next, engine.NoTTL) })
	}
}

func (b *beacon) phase() phase {
	return phase{in: ordinary, step: b.step, deadline: func() int64 { return b.next }, close: func() { b.closed = true }}
}

// peaks is a type that keeps the largest number that it was given.
func peaks() command.Module {
	kind := engine.ModuleType{Name: "peak", Version: 1, PageSize: 64}
	add := func(c *command.Ctx) error {
		n, err := c.Int(2) // parse
		if err != nil {
			return err
		}
		v, err := c.DB.ModuleForUpdate(c.Args[1], kind.Name) // look up
		if err != nil {
			return err
		}
		if !v.Exists() {
			v.Create(kind)
		} else if old := v.Buffer(1); len(old) == 8 { // validate: RESTORE accepts any buffers
			n = max(n, int64(binary.LittleEndian.Uint64(old)))
		}
		v.Set(1, binary.LittleEndian.AppendUint64(nil, uint64(n))) // mutate
		c.Reply.Int(n)
		return nil
	}
	return command.Module{Name: "peaks", Version: 1, Commands: []command.Spec{
		{Name: "peak.add", Arity: 3, Do: add, Flags: command.Grows, Keys: command.FirstArg(command.RW | command.Update),
			Since: "extension", Syntax: "key number", Summary: "Raises a peak, and returns it."},
	}}
}

// startExtended starts a server on the rows of m, after change has added something to it.
func startExtended(t *testing.T, m *memoryStore, change func(*Server)) (*Server, *wire) {
	next := newMemoryStore()
	next.auto, next.load, next.rows = true, m.rows, maps.Clone(m.rows)
	m.rows = next.rows
	s, err := New(Options{Addr: "none", Dir: t.TempDir(), OpenStore: func(string, string) (Store, error) { return next, nil }})
	if err != nil {
		t.Fatal(err)
	}
	change(s)
	s.Start()
	t.Cleanup(s.Close)
	w := newWire(t, s.Dial())
	w.until("PONG", "PING")
	return s, w
}

func TestSubsystemRecipe(t *testing.T) {
	var b *beacon
	s, w := startExtended(t, newMemoryStore(), func(s *Server) {
		b = &beacon{ks: s.ks, now: func() int64 { return s.clock.Uptime }, unit: s.ownUnit}
		phases := s.declarePhases()
		commit := slices.IndexFunc(phases, func(p phase) bool { return p.commits })
		s.phases = newSchedule(slices.Insert(phases, commit, b.phase()))
	})
	first := w.do("GET beacon")
	w.untilReply("GET beacon", func(got string) bool { return got != first })
	s.Do(func() {
		if got := s.phases.deadline(ordinary); got > b.next {
			t.Errorf("the loop would sleep until %d, and the beacon is due at %d", got, b.next)
		}
	})
	if s.Close(); !b.closed {
		t.Error("the phase was not closed")
	}
}

func TestNativeTypeRecipe(t *testing.T) {
	m, install := newMemoryStore(), func(s *Server) { s.table.AddModule(peaks()) }
	s, w := startExtended(t, m, install)
	w.expect("PEAK.ADD p 7", "7")
	w.expect("PEAK.ADD p 5", "7")
	w.expect("TYPE p", "peak")
	w.expect(`EVAL "redis.call('RESTORE', 'copy', 0, redis.call('DUMP', 'p')) return redis.call('PEAK.ADD', 'copy', 0)" 0`, "7")
	if got := w.do(`EVAL "redis.call('PEAK.ADD', 'p', 100) redis.rollback('NO thanks')" 0`); !strings.HasPrefix(got, "-NO") {
		t.Fatal(got)
	}
	s.Close()
	_, w = startExtended(t, m, install)
	w.expect("PEAK.ADD p 0", "7")
}

func TestRecipesAreQuoted(t *testing.T) {
	page, err := os.ReadFile("../CONTRIBUTING.md")
	if err != nil {
		t.Fatal(err)
	}
	source, err := os.ReadFile("recipes_test.go")
	if err != nil {
		t.Fatal(err)
	}
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1)
	if len(blocks) != 2 {
		t.Fatalf("CONTRIBUTING.md has %d Go examples, want 2", len(blocks))
	}
	for _, block := range blocks {
		if !strings.Contains(string(source), string(block[1])) {
			t.Errorf("this example is not the tested code:\n%s", block[1])
		}
	}
}
