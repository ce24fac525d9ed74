package scripting

// Generated modules, functions and scripts, compiled against interpreted. Both share the host API, so each is also checked against what
// the API promises: a failure leaves no write, the logged rows give the same values, and a preemption is serializable.

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/internal/jit"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/server/resp"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

const (
	warmCalls = 130 // of each entry point, after which it is hot
	lateCalls = 90

	conflictReply = "conflict"
)

// A subject is a runtime that has loaded a generated program.
type subject struct {
	*world
	trial *trial
	name  string
	rows  enginetest.Rows

	now, tick int64  // ns; the clock advances by tick whenever it is read
	atSlice   func() // is called once, when the first slice has ended
	beside    func() // is called during preemptions; nil: no client waits

	collects  *rand.Rand    // nil: it starts no collections
	collected chan struct{} // is closed when the latest collection has ended
}

// A trial is the test of one seed.
type trial struct {
	t       *testing.T
	seed    uint64
	random  *rand.Rand
	program *generatedProgram
	doing   string

	interpreted, compiled *subject
	// flushed is interpreted too, and calls a command after each statement. So it keeps no view open and no write pending. It may be nil.
	flushed  *subject
	counts   map[string]int
	diverged bool // see sweep.limitMemory
}

func (tr *trial) fail(format string, args ...any) {
	tr.t.Helper()
	var listing strings.Builder
	for i, line := range strings.Split(tr.program.library(""), "\n") {
		fmt.Fprintf(&listing, "%3d %s\n", i+1, line)
	}
	tr.t.Fatalf("%s\n%s\n\nseed %d, %s:\n%s", &listing, tr.program.script, tr.seed, tr.doing, fmt.Sprintf(format, args...))
}

func (tr *trial) newSubject(name, afterStatement string, mode lua.Compile, reuse lua.ReuseMode) *subject {
	s := &subject{world: newWorld(tr.t), trial: tr, name: name}
	s.r.SetCompile(mode)
	if mode == lua.CompileNothing { // with the tag luaeager, SetCompile cannot turn the compiler off
		*(*lua.Compile)(reflect.ValueOf(s.r.state).Elem().FieldByName("compiles").Addr().UnsafePointer()) = mode
	}
	s.r.state.SetReuse(reuse)
	s.ks.Events().Selected = engine.EventModule | engine.EventGeneric
	s.r.Limits.Concurrent, s.r.Limits.BusyAfter = true, 0
	s.ctx.Env.Nanotime = func() int64 { s.now += s.tick; return s.now + 1 }
	s.r.opt.Log = func(_ int, message string) {
		if message != "collect" {
			tr.fail("%s: %s", name, message)
		}
		s.maybeCollect()
	}
	s.r.opt.WhileBusy = s.sliceEnded
	s.r.opt.Waiting = func(int, bool) bool { s.sliceEnded(); return s.beside != nil }
	s.r.opt.Beside = func() { s.beside() }
	s.must("FUNCTION", "LOAD", tr.program.library(afterStatement))
	s.must("SCRIPT", "LOAD", tr.program.script)
	s.ks.EncodeTurn(nil)
	s.must("SET", "text", "1")
	s.must("G.OTHER", "second")
	return s
}

// sliceEnded is also called after a compilation, which ends no slice.
func (s *subject) sliceEnded() {
	if f := s.atSlice; f != nil && s.r.state.Steps() >= lua.DefaultSlice {
		s.atSlice = nil
		f()
	}
	s.maybeCollect()
}

// maybeCollect now and then starts a collection, and returns while that is marking.
func (s *subject) maybeCollect() {
	if s.collects == nil || s.collects.IntN(60) > 0 {
		return
	}
	s.awaitCollection()
	done := make(chan struct{})
	s.collected = done
	go func() { runtime.GC(); close(done) }()
	for !jit.Paused() {
		select {
		case <-done:
			return
		default:
			runtime.Gosched()
		}
	}
	s.trial.counts["marking"]++
}

func (s *subject) awaitCollection() {
	if s.collected != nil {
		<-s.collected
	}
}

// send runs a command as a unit of the current turn, as a server does. It returns the reply and the keyspace events.
func (s *subject) send(words ...string) (reply string) {
	var out resp.Writer
	c := command.Ctx{KS: s.ks, DB: s.ctx.DB, Env: s.ctx.Env, Client: client{}, Reply: &out}
	for _, word := range words {
		c.Args = append(c.Args, []byte(word))
	}
	var err error
	if c.Spec, err = c.Env.Table.Resolve(c.Args); err != nil {
		s.trial.fail("%q: %v", words, err)
	}
	defer func() {
		switch p := recover().(type) {
		case nil:
		case engine.Conflict:
			s.ks.Rollback()
			s.r.Abort()
			reply = conflictReply
		default:
			s.trial.fail("%s: %q panics: %v\n%s", s.name, words, p, debug.Stack())
		}
	}()
	c.Env.Mark = 0
	s.ks.Begin(s.ks.HasSuspended())
	if err := command.Check(&c); err != nil {
		out.Error(err.Error())
	} else {
		_ = command.Call(&c)
	}
	reply = string(out.Buf)
	s.ks.EachEvent(func(e engine.Event, key []byte) { reply += " " + e.Name + ":" + string(key) })
	s.ks.End()
	return reply
}

func (s *subject) must(words ...string) string {
	reply := s.send(words...)
	if reply[0] == '-' || reply == conflictReply {
		s.trial.fail("%s: %.40q: %s", s.name, words, reply)
	}
	return reply
}

func (s *subject) commit() { s.ks.EncodeTurn(&s.rows) }

// recovered returns the digest of the keyspace that the logged rows give.
func (s *subject) recovered() [32]byte {
	ks := engine.New(engine.Options{Random: rand.Uint64})
	if err := s.rows.Load(ks); err != nil {
		s.trial.fail("%s: the logged rows do not load: %v", s.name, err)
	}
	return ks.Digest()
}

func (s *subject) verifyRows() {
	s.commit()
	if s.recovered() != s.ks.Digest() {
		s.trial.fail("%s: the logged rows differ from memory", s.name)
	}
}

// An outcome is what a client can learn about a call.
type outcome struct {
	reply        string
	data         [32]byte
	steps, bytes int64
	paused       bool // for a compilation
}

func (o outcome) failed() bool { return o.reply[0] == '-' }
func (o outcome) String() string {
	return fmt.Sprintf("%q, %d steps, %d bytes, data %x", o.reply, o.steps, o.bytes, o.data[:4])
}

// sameEffect leaves out the steps and bytes.
func (o outcome) sameEffect(p outcome) bool { return o.reply == p.reply && o.data == p.data }

func (s *subject) call(e *generatedEntry, words []string) outcome {
	preempted := s.beside != nil
	if preempted { // a call that shares a key with its turn would be restarted instead of suspended
		s.commit()
	}
	s.maybeCollect()
	traces := s.r.Info().Compiler.Traces
	o := outcome{reply: s.send(words...), data: s.ks.Digest()}
	_, text, _ := strings.Cut(s.must("SCRIPT", "STATS", e.name), "steps\r\n")
	if _, err := fmt.Sscanf(text, ":%d\r\n$9\r\nmax_bytes\r\n:%d", &o.steps, &o.bytes); err != nil {
		s.trial.fail("SCRIPT STATS: %v", err)
	}
	s.must("SCRIPT", "STATS", e.name, "RESET")
	if preempted { // also after each compilation, and that changes which handles and stacks are reused
		o.bytes = 0
	}
	o.paused = s.r.Info().Compiler.Traces > traces
	return o
}

func (tr *trial) subjects() []*subject {
	return slices.DeleteFunc([]*subject{tr.interpreted, tr.compiled, tr.flushed}, func(s *subject) bool { return s == nil })
}

func (tr *trial) sendToAll(words ...string) {
	for _, s := range tr.subjects() {
		s.send(words...)
	}
}

func (tr *trial) compare(interpreted, compiled outcome) {
	if compiled.paused { // like the end of a slice, that splits the journal's record for undo in two
		compiled.bytes, compiled.paused = interpreted.bytes, false
	}
	if interpreted != compiled {
		tr.fail("interpreted: %v\ncompiled:    %v", interpreted, compiled)
	}
}

// play makes that many random calls of each entry point. Several of them share a turn.
func (tr *trial) play(calls int, late bool) {
	data := tr.interpreted.ks.Digest()
	for i := range calls * len(tr.program.entries) {
		if tr.random.IntN(40) == 0 { // a paged value never becomes inline again
			tr.sendToAll("DEL", []string{"a", "b", "c"}[tr.random.IntN(3)])
			data = tr.interpreted.ks.Digest()
		}
		e := &tr.program.entries[tr.random.IntN(len(tr.program.entries))]
		words := e.randomCall(tr.random, late)
		tr.doing = fmt.Sprintf("call %d (late: %v) %q", i, late, words)
		want := tr.interpreted.call(e, words)
		if want.failed() && e.rollback && want.data != data {
			tr.fail("interpreted: the failed call has changed data: %v", want)
		}
		tr.compare(want, tr.compiled.call(e, words))
		if tr.flushed != nil {
			if got := (outcome{reply: tr.flushed.send(words...), data: tr.flushed.ks.Digest()}); !got.sameEffect(want) {
				tr.fail("interpreted: %v\nflushed:     %v", want, got)
			}
		}
		data = want.data
		tr.counts["calls"]++
		if !want.failed() {
			tr.counts["successes"]++
		}
		choice := tr.random.IntN(12)
		for _, s := range tr.subjects() {
			if choice == 0 {
				s.verifyRows()
			} else if choice < 8 {
				s.commit()
			}
		}
	}
}

// finish compares the tracebacks of all errors.
func (tr *trial) finish() {
	tr.doing = "at the end"
	var logs []string
	for _, s := range tr.subjects() {
		s.verifyRows()
		if faults := s.ks.Check(); len(faults) > 0 {
			tr.fail("%s: %v", s.name, faults)
		}
		logs = append(logs, s.must("SCRIPT", "ERRORS"))
	}
	if logs[0] != logs[1] && !tr.diverged {
		tr.fail("SCRIPT ERRORS\ninterpreted: %q\ncompiled:    %q", logs[0], logs[1])
	}
	info := tr.compiled.r.Info().Compiler
	if info.Failures > 0 || tr.interpreted.r.Info().Compiler.Traces > 0 {
		tr.fail("the compilers: %+v, and %+v", info, tr.interpreted.r.Info().Compiler)
	}
	if info.Traces > 0 || info.Status != "active" {
		tr.counts["compiled programs"]++
	}
}

// runTrials runs test for each seed. The seed also decides whether the compiled subject poisons memory and starts collections. All seeds
// together must have met each of the expected counts.
func runTrials(t *testing.T, first uint64, seeds int, test func(*trial), expected ...string) map[string]int {
	defer runtime.KeepAlive(make([]byte, 32<<20)) // with a tiny heap the collector would keep most calls interpreted
	counts := map[string]int{}
	for seed := range testseed.RangeFrom(first, seeds) {
		tr := &trial{t: t, seed: uint64(seed), random: rand.New(rand.NewPCG(uint64(seed), 178)), counts: counts, doing: "loading"}
		tr.program = generateProgram(tr.random)
		tr.interpreted = tr.newSubject("interpreted", "", lua.CompileNothing, lua.ReuseOn)
		tr.compiled = tr.newSubject("compiled", "", lua.CompileEverything, []lua.ReuseMode{lua.ReuseOn, lua.ReusePoisoned}[seed%2])
		if seed%5 == 0 {
			tr.compiled.collects = rand.New(rand.NewPCG(uint64(seed), 1))
		}
		test(tr)
		tr.finish()
		tr.compiled.awaitCollection()
	}
	t.Log(counts)
	for _, name := range append(expected, "compiled programs") {
		if counts[name] == 0 && testseed.AtLeast(seeds) {
			t.Errorf("the seeds have covered no case of %q", name)
		}
	}
	return counts
}

// randomCalls is a trial of many calls. With every third seed, slices are short, and each ends in a preemption.
func randomCalls(tr *trial) {
	tr.flushed = tr.newSubject("flushed", " redis.call('TYPE', 'absent')", lua.CompileNothing, lua.ReuseOff)
	for _, s := range []*subject{tr.interpreted, tr.compiled} {
		if tr.seed%3 == 0 {
			s.r.Limits.AsideAfter = 0
			s.beside = func() { s.send("GET", "text") }
		}
	}
	tr.play(warmCalls, false)
	tr.play(lateCalls, true)
}

func testRandomCalls(t *testing.T, first uint64, seeds int) {
	if counts := runTrials(t, first, seeds, randomCalls); counts["successes"] < counts["calls"]/2 && testseed.AtLeast(seeds) {
		t.Error("most calls fail")
	}
}

func TestGeneratedModules(t *testing.T) { testRandomCalls(t, 1, 24) }

// In this one, machine code opens the views of two buffers in another order than the interpreter does.
func TestGeneratedOrderOfViews(t *testing.T) { runTrials(t, 1345, 1, randomCalls) }

func TestManyGeneratedModules(t *testing.T) {
	testtier.Slow(t)
	testRandomCalls(t, 1000, 400)
}
