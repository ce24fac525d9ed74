package luatest

// This file repeats a test's script calls under conditions that tests rarely set up, and judges the outcomes.

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/scripting/project"
)

// Probes repeats script calls on copies of the data: with each key missing, twice, and with each collection grown.
// A Lua error fails the test. It needs a Server that is the tests' own.
type Probes struct {
	// Start returns a connection to a new, empty server that allows DEBUG.
	Start func() (conn net.Conn, stop func(), err error)

	Calls, Skipped int               // set by Run
	Warnings       []project.Finding // set by Run: lost TTLs and growing work
}

const (
	grownSize     = 10_000
	maxCopiedKeys = 1000
	maxProbedKeys = 32 // of one call, the declared ones first
	maxRepeats    = 3  // probed calls of a script from one place in a test, which may be in a loop
)

// probe is one script call that is being varied.
type probe struct {
	*runner
	*snapshot
	at    site
	usual outcome // of the unchanged call
}

// probeError is a Lua error that a probe has caused.
type probeError struct {
	*Failure
	wrote bool
}

func isScriptCall(command []string) bool {
	name := strings.TrimSuffix(strings.ToUpper(command[0]), "_RO")
	return len(command) >= 3 && (name == "EVAL" || name == "EVALSHA" || name == "FCALL")
}

// probedCall sends a script call, and probes it on the data that it has found.
func (r *runner) probedCall(s *session, command []string, at site) (*request, error) {
	at.line = cmp.Or(at.line, r.run.declared) // a tail call has no line
	p, counts := probe{runner: r, at: at}, r.options.Probes
	place := fmt.Sprint(at, command[1])
	r.run.probed[place]++
	var err error
	if r.run.probed[place] <= maxRepeats {
		r.untimed(func() { p.snapshot, err = r.takeSnapshot(s, command) })
	}
	q := s.send(command)
	<-q.done // a script cannot block
	failure, refused := refusal(q.err)
	if err == nil && p.snapshot != nil && (q.err == nil || refused) {
		r.untimed(func() { p.usual, err = p.try(variation{}) })
		// The copy lacks ACL rules, settings and indexes. If that matters to the call, its probes would be meaningless.
		if err == nil && p.usual.failure == failure {
			counts.Calls++
			r.untimed(func() { err = p.vary() })
			return q, err
		}
	}
	counts.Skipped++
	if _, refused := refusal(err); refused {
		err = nil
	}
	return q, err
}

// untimed runs f without charging its time to the test.
func (r *runner) untimed(f func()) {
	left := time.Until(r.run.deadline)
	r.run.deadline = time.Now().Add(hangTimeout)
	f()
	r.lost = cmp.Or(r.lost, r.ctx.Err()) // an interrupt ends the run, not only this test
	r.run.deadline = time.Now().Add(left)
	for _, s := range r.run.sessions {
		s.conn.SetDeadline(r.run.deadline)
	}
}

func (p *probe) vary() error {
	list := []variation{{twice: true}}
	for _, k := range p.keys[:min(len(p.keys), maxProbedKeys)] {
		list = append(list, variation{key: k})
		if slices.Contains([]string{"list", "set", "zset", "hash", "stream"}, k.kind) {
			list = append(list, variation{key: k, size: grownSize})
		}
	}
	for _, v := range list {
		o, err := p.try(v)
		if err == nil {
			p.judgeError(v, o)
			p.judgeTTLs(v, o)
			err = p.judgeWork(v, o)
		}
		if _, refused := refusal(err); err != nil && !refused { // refused: a stream at its last id cannot grow
			return fmt.Errorf("probing the call %s: %w", v, err)
		}
	}
	return nil
}

var (
	sizeError    = regexp.MustCompile(`too many results|stack overflow|Script exceeded`)
	runtimeError = regexp.MustCompile(`attempt to|bad argument`)
	raisingCode  = regexp.MustCompile(`\b(error|assert|rollback)\s*[({'"]`)
)

// judgeError reports a raised error, unless the script has raised it on purpose before any write. Invented elements may be invalid
// for the script, so on grown data only errors of size count.
func (p *probe) judgeError(v variation, o outcome) {
	f, _, raised := project.Locate("", "", o.failure)
	if o.failure == p.usual.failure || !sizeError.MatchString(o.failure) && (!raised || v.size > 0) {
		return
	}
	cause, source := project.Cause(p.code, o.failure), project.NewText(p.command[1])
	if cause != nil {
		f, source = *cause, p.texts.Of(cause.File)
	}
	line, _ := source.Line(f.Line)
	deliberate := raisingCode.MatchString(line) && !runtimeError.MatchString(f.Text)
	if deliberate && !o.wrote && v.size == 0 {
		return
	}
	text := fmt.Sprintf("%s, the call fails", v)
	if o.wrote {
		text += " after a write"
	}
	if cause == nil {
		text += ": " + f.Text
	}
	if worst := p.run.probeError; worst.Failure == nil || o.wrote && !worst.wrote {
		p.run.probeError = probeError{p.failure(p.at, text), o.wrote}
		p.run.probeError.Cause = cause
	}
}

func (p *probe) judgeTTLs(v variation, o outcome) {
	for _, name := range o.persistent {
		hadNone := func(k *storedKey) bool { return k.name == name && k.expiry == 0 && (k != v.key || v.size > 0) }
		if slices.Contains(p.usual.expiring, name) && (v.twice || !slices.ContainsFunc(p.keys, hadNone)) {
			p.warn("ttl", name, fmt.Sprintf("%s, the call leaves %q without its usual TTL", v, name))
		}
	}
}

// judgeWork compares with a collection of half the size, so that a batch with a fixed limit does not count as growth.
func (p *probe) judgeWork(v variation, o outcome) error {
	const significant = grownSize / 4
	if v.size == 0 || o.failure != p.usual.failure || o.work-p.usual.work < significant {
		return nil
	}
	half, err := p.try(variation{key: v.key, size: v.size / 2})
	if err == nil && o.work-half.work >= significant {
		p.warn("work", v.key.name, fmt.Sprintf("the call's work grows with %q: %d units, but %d with %d elements",
			v.key.name, p.usual.work, o.work, v.size))
	}
	return err
}

// warn adds a warning, once for each script and position among its keys.
func (p *probe) warn(kind, key, text string) {
	if id := fmt.Sprint(kind, slices.Index(p.declared, key), p.command[1]); !p.warned[id] {
		p.warned[id] = true
		f := p.place(p.at.line, text)
		f.Warning = true
		p.options.Probes.Warnings = append(p.options.Probes.Warnings, f)
	}
}
