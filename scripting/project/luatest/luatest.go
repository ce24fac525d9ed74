// Package luatest runs tests that are written in Lua, for functions and scripts on a server.
//
//	test('a coupon can be used once', function()
//	  redis.call('SET', 'coupon:WELCOME', 1)
//	  expect(redis.fcall('redeem', 'coupon:WELCOME', 'user:7')).equals(1)
//	  expect(redis.fcall('redeem', 'coupon:WELCOME', 'user:8')).fails('USED')
//	end)
//
// The tests themselves run here, in the Lua machine of the server. What they call goes over a connection, as from any client.
// So the same tests run against any server. docs/build/functions.md describes what a test can use.
package luatest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripts"
)

// Server is what the tests call. It has the project's libraries.
type Server interface {
	// Dial returns a new connection, logged in.
	Dial(ctx context.Context) (net.Conn, error)
	// Renew brings the server back to where it was before the tests, also after commands such as CONFIG SET.
	Renew(ctx context.Context) error
	// Own reports whether nobody else uses the server. Its clock can be moved then, with DEBUG CLOCK, and all its data deleted.
	Own() bool
}

// Options say which tests run, and how.
type Options struct {
	Only    *regexp.Regexp    // of the tests' names; nil: all
	Timeout time.Duration     // of one test; 0 stands for DefaultTimeout
	Tests   []project.File    // the files to run
	Done    func(Result)      // gets each result at once
	Print   func(text string) // gets what the tests print
	Probes  *Probes           // nil: calls are not probed
}

// DefaultTimeout is how long a test may take.
const DefaultTimeout = 5 * time.Second

// Result is what has become of one test.
type Result struct {
	File    string
	Name    string // "" if the file itself has failed, outside of its tests
	Line    int    // where the test stands
	Took    time.Duration
	Skipped string   // the reason, "" if the test ran
	Failure *Failure // nil: it passed
}

// Failure tells why a test has failed.
type Failure struct {
	project.Finding        // in the file of the test
	Got, Wanted     string // of a comparison, as Lua writes them; both may be ""
	// Cause is the place in a function or script whose error it was, nil if there is none.
	Cause *project.Finding

	callers *[]project.Finding // a slice would keep programs from comparing failures
}

// Callers returns the calls that led to a failure in a helper function, innermost first.
func (f *Failure) Callers() []project.Finding {
	if f.callers == nil {
		return nil
	}
	return *f.callers
}

// Run runs the tests of a project. The error is that of a server which cannot be used.
func Run(ctx context.Context, s Server, p *project.Project, o Options) error {
	if o.Timeout == 0 {
		o.Timeout = DefaultTimeout
	}
	r := &runner{ctx: ctx, server: s, project: p, texts: p.Texts(), code: slices.Concat(p.Libraries, p.Scripts), options: o,
		headers: map[string][]scripts.Header{}, warned: map[string]bool{}}
	defer r.hangUp()
	for _, f := range o.Tests {
		if err := r.file(f); err != nil {
			return err
		}
	}
	return nil
}

// runner runs tests one after the other, on the calling goroutine.
type runner struct {
	ctx     context.Context
	server  Server
	project *project.Project
	texts   project.Texts
	code    []project.File // the libraries and scripts
	options Options
	headers map[string][]scripts.Header // by source
	warned  map[string]bool             // see probe.warn

	state *lua.State
	// The metatables of what expect and user return.
	words, clients *lua.Table
	main           *session // of the global table redis, nil if there is none yet
	observer       *session // see ask; nil until it is needed
	time           int64    // us on the server's clock, 0 before the first test on a server
	run            run
	lost           error // the connection broke, which ends everything
}

// run is the state of the test that runs.
type run struct {
	file     project.File
	text     *project.Text // of file.Source
	original *project.Text
	origin   func(line int) (file string, fileLine int)
	tests    []testCase // those that the file has named
	declared int        // the line of the running test in the file's flattened source
	started  time.Time  // zero while the file itself runs
	deadline time.Time
	users    []string       // made by user()
	sessions []*session     // of these
	blocked  []string       // the ids of the clients that redis.start has left blocked
	used     bool           // it has called the server
	dated    bool           // by clock.set
	changed  bool           // the server is another one than before, besides its data
	spoiled  bool           // the connection is in another state than before
	settings [][2]string    // parameters of a server that others use, as they were before the test
	open     []*expectation // that have compared nothing yet
	failed   *replyError    // an error reply that the test has not looked at

	probed     map[string]int // script calls by place
	probeError probeError     // the first one after a write, or else the first
}

// testCase is a call of test() in a file.
type testCase struct {
	name string
	line int
	body lua.Value
}

// file runs the tests of a file.
func (r *runner) file(f project.File) error {
	r.state = lua.New()
	r.openAPI()
	r.run = run{file: f, text: project.NewText(f.Source), original: project.NewText(f.Original()), origin: f.Origins()}
	start := time.Now()
	r.run.deadline = start.Add(r.options.Timeout)
	proto, err := r.state.Load(f.Source, "@"+f.Path)
	if err != nil {
		r.options.Done(Result{File: f.Path, Failure: r.syntaxError(err)})
		return nil
	}
	e := r.state.RunIn(r.state.Globals(), proto, nil)
	if failure, _ := r.verdict(e); failure != nil {
		r.options.Done(Result{File: f.Path, Took: time.Since(start), Failure: failure})
		return r.lost
	}
	if len(r.run.tests) == 0 && r.options.Only == nil {
		r.options.Done(Result{File: f.Path, Skipped: "the file has no tests"})
	}
	for _, t := range r.run.tests {
		if r.options.Only != nil && !r.options.Only.MatchString(t.name) {
			continue
		}
		if err := r.test(t); err != nil {
			return err
		}
	}
	return nil
}

// test runs one test on an empty server.
func (r *runner) test(t testCase) error {
	if err := r.fresh(); err != nil {
		return err
	}
	start := time.Now()
	r.run.started, r.run.deadline = start, start.Add(r.options.Timeout)
	r.run.declared, r.run.used, r.run.dated = t.line, false, false
	r.run.probed, r.run.probeError = map[string]int{}, probeError{}
	r.run.open, r.run.failed, r.run.changed, r.run.spoiled = nil, nil, false, false
	e := r.state.CallFunction(t.body, r.finish)
	_, line := r.run.origin(t.line)
	result := Result{File: r.run.file.Path, Name: t.name, Line: line, Took: time.Since(start)}
	result.Failure, result.Skipped = r.verdict(e)
	r.unblock()
	r.addCallbackFailure(&result)
	if result.Failure == nil {
		result.Failure = r.run.probeError.Failure
	}
	r.options.Done(result)
	if r.lost != nil {
		return r.lost
	}
	return r.tidy()
}

// skip ends a test that cannot run on this server. Its text is the reason.
type skip string

func (s skip) Error() string { return string(s) }

// Error lets a failure end a run, past every pcall.
func (f *Failure) Error() string { return f.Text }

var errSlow = errors.New("the test timed out")

// verdict makes a failure, or the reason for skipping, of how a run has ended. Both are zero if the test has passed.
func (r *runner) verdict(e *lua.Error) (f *Failure, skipped string) {
	var reason skip
	switch {
	case e == nil:
		return nil, ""
	case errors.As(e.Stop, &f):
		return f, ""
	case errors.As(e.Stop, &reason):
		return nil, string(reason)
	case r.run.failed != nil: // the test went on with the error as if it were a value
		return r.unexpected(r.run.failed), ""
	}
	text := e.Error()
	if e.Stop == errSlow {
		text = fmt.Sprintf("still running after %v", r.options.Timeout)
	}
	at := site{line: e.Trace.Line}
	for _, entry := range e.Stack() {
		if entry.Source == "@"+r.run.file.Path {
			at.callers = append(at.callers, entry.Line)
		}
	}
	return r.failure(at, text), ""
}

func (r *runner) syntaxError(err error) *Failure {
	_, text, _ := strings.Cut(err.Error(), r.run.file.Path)
	line := 0
	fmt.Sscanf(text, ":%d:", &line)
	return &Failure{Finding: r.place(line, err.Error())}
}

// place returns a finding in the file of the test. Lua's texts begin with the place, which the finding says itself.
func (r *runner) place(line int, text string) project.Finding {
	f := r.run.text.At(r.run.file.Path, line, chunkPlace.ReplaceAllString(text, ""))
	f.File, f.Line = r.run.origin(f.Line)
	return f
}

var chunkPlace = regexp.MustCompile(`^\S*\.lua:\d+: `)

// budget stops a test that takes too long, and one that takes too much memory.
func (r *runner) budget() lua.Budget {
	return lua.Budget{Memory: 1 << 30, OnSlice: func() error {
		if r.ctx.Err() != nil {
			r.lost = r.ctx.Err()
			return r.lost
		}
		if time.Now().After(r.run.deadline) {
			return errSlow
		}
		return nil
	}}
}

// hangUp closes the connections.
func (r *runner) hangUp() {
	for _, s := range append(r.run.sessions, r.main, r.observer) {
		if s != nil {
			s.conn.Close()
		}
	}
	r.main, r.observer, r.run.sessions = nil, nil, nil
}

// dial opens a session as a user, "" for the one that the tests run as.
func (r *runner) dial(user string) (*session, error) {
	conn, err := r.server.Dial(r.ctx)
	if err != nil {
		return nil, err
	}
	s := &session{r: r, conn: conn, client: respclient.New(conn), user: user}
	conn.SetDeadline(time.Now().Add(r.options.Timeout))
	id, _ := s.client.Do("CLIENT", "ID") // only blocking commands need it
	s.id = id.String()
	if user != "" {
		if _, err := s.client.Do("AUTH", user, "x"); err != nil {
			conn.Close()
			return nil, err
		}
	}
	return s, nil
}
