package cli

// This file has the servers that `evald test` and `evald dev` run their functions on: one inside this process, or one that
// others may use too.

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/project/luatest"
	"github.com/evald/evald/scripts"
)

// LocalOptions say how App.Local starts a server.
type LocalOptions struct {
	Addr   string            // "none" listens on no port
	Config map[string]string // parameters by their redis.conf names
	Log    *slog.Logger      // nil discards the log
	Failed func(err error)   // hears of errors in scripts and functions; nil: nobody does

	// CallbackFailed hears of the failures of callbacks that no client gets as a reply; nil: nobody does.
	CallbackFailed func(name, key, message string)
	// OwnerNeeds is server.Options.OwnerNeeds.
	OwnerNeeds func(library string, rules []string)
	// Time, if not zero, is where the clock stands until DEBUG CLOCK moves it. Random commands then have a fixed seed.
	Time time.Time
}

// LocalServer is a server in this process. It keeps its data in memory.
type LocalServer interface {
	Addr() string
	Dial() net.Conn // a connection without a port
	Close()
}

// testServer is a server of the tests' own.
type testServer struct {
	app      *App
	project  *project.Project
	covered  coverage // nil: nobody wants to know
	server   LocalServer
	findings []project.Finding // why libraries were not loaded by the last start

	owners     []string                             // the values of --owner
	ownerNeeds func(library string, rules []string) // may be nil

	mu       sync.Mutex
	failures []luatest.CallbackFailure // distinct ones
}

// maxCallbackFailures bounds what a test keeps of a job that fails again and again.
const maxCallbackFailures = 1000

func (s *testServer) callbackFailed(name, key, message string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f := luatest.CallbackFailure{Name: name, Key: key, Error: message}
	if len(s.failures) < maxCallbackFailures && !slices.Contains(s.failures, f) {
		s.failures = append(s.failures, f)
	}
}

// CallbackFailures implements luatest.CallbackServer.
func (s *testServer) CallbackFailures(context.Context) (list []luatest.CallbackFailure, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list, s.failures = s.failures, nil
	return list, nil
}

// Own implements luatest.Server.
func (s *testServer) Own() bool { return true }

// Dial implements luatest.Server.
func (s *testServer) Dial(context.Context) (net.Conn, error) { return s.server.Dial(), nil }

// Renew implements luatest.Server: another server takes the place of this one.
func (s *testServer) Renew(context.Context) error { return s.RenewAt(time.Time{}) }

// RenewAt is Renew with a LocalOptions.Time.
func (s *testServer) RenewAt(at time.Time) error {
	if err := s.Close(); err != nil {
		return err
	}
	server, err := s.app.Local(LocalOptions{Addr: "none", Config: map[string]string{"enable-debug-command": "yes"},
		CallbackFailed: s.callbackFailed, OwnerNeeds: s.ownerNeeds, Time: at})
	if err != nil {
		return err
	}
	s.server = server
	c := respclient.New(server.Dial())
	defer c.Close()
	if s.covered != nil {
		if _, err := c.Do("SCRIPT", "COVERAGE", "STATEMENTS"); err != nil {
			return err
		}
	}
	if s.findings, err = loadProject(c, s.project); err != nil || len(s.findings) > 0 {
		return err
	}
	return setOwners(c, s.owners)
}

// Close stops the server. What it knows of the coverage is kept.
func (s *testServer) Close() error {
	if s.server == nil {
		return nil
	}
	defer func() {
		s.server.Close()
		s.server = nil
	}()
	if s.covered == nil {
		return nil
	}
	c := respclient.New(s.server.Dial())
	defer c.Close()
	return s.covered.collect(c, s.project)
}

// loadProject loads all libraries. It returns a finding for each that the server has refused; the others are loaded all the
// same. The error is one of the connection.
func loadProject(c *respclient.Client, p *project.Project) (findings []project.Finding, err error) {
	for _, lib := range p.Libraries {
		finding, err := loadLibrary(c, lib)
		if err != nil {
			return findings, err
		}
		if finding != nil {
			findings = append(findings, *finding)
		}
	}
	return findings, nil
}

// loadLibrary loads one library in place of an older one. The finding says why the server has refused it, nil if it has not.
func loadLibrary(c *respclient.Client, lib project.File) (*project.Finding, error) {
	_, err := c.Do("FUNCTION", "LOAD", "REPLACE", lib.Source)
	var refusal respclient.Error
	if err == nil || !errors.As(err, &refusal) {
		return nil, err
	}
	f, _, _ := project.Locate(lib.Path, lib.Source, err.Error())
	return new(lib.Relocate(f)), nil
}

// sharedServer is a server that exists without the tests: any Redis 7 or evald.
type sharedServer struct {
	endpoint
	app     *App
	flush   bool // the user allows FLUSHDB
	project *project.Project
	added   []string // libraries that were not there before

	failed map[string]int // by registration: the failures that the last CallbackFailures has seen
}

// CallbackFailures implements luatest.CallbackServer, with the newest failure of each of the project's registrations.
func (s *sharedServer) CallbackFailures(ctx context.Context) (list []luatest.CallbackFailure, _ error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	all, err := c.Do("TRIGGER", "LIST")
	if remote.Refused(err) { // Redis
		return nil, nil
	}
	before := s.failed
	s.failed = map[string]int{}
	for _, registration := range all.Array() {
		f := map[string]resp.Value{}
		for pair := range slices.Chunk(registration.Array(), 2) {
			f[pair[0].String()] = pair[len(pair)-1]
		}
		name, n := f["name"].String(), f["errors"].Integer()
		if f["kind"].String() == "trigger" { // its other errors were replies
			n = f["dead_letters"].Integer()
		}
		s.failed[name] = n
		owns := func(l project.File) bool { return l.Name == f["library"].String() }
		if n > before[name] && slices.ContainsFunc(s.project.Libraries, owns) {
			list = append(list, luatest.CallbackFailure{Name: name, Error: f["last_error"].String()})
		}
	}
	return list, err
}

// Own implements luatest.Server.
func (s *sharedServer) Own() bool { return false }

// Dial implements luatest.Server.
func (s *sharedServer) Dial(ctx context.Context) (net.Conn, error) {
	conn, err := s.open(ctx)
	if err != nil || s.db == allDatabases {
		return conn, err
	}
	if _, err := respclient.New(conn).Do("SELECT", strconv.Itoa(s.db)); err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// connect returns a client in the database that the tests use.
func (s *sharedServer) connect(ctx context.Context) (*respclient.Client, error) {
	conn, err := s.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return respclient.New(conn), nil
}

// Renew implements luatest.Server. The tests have put back what they could; here
// the libraries are loaded again.
func (s *sharedServer) Renew(ctx context.Context) error {
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	findings, err := loadProject(c, s.project)
	if err == nil && len(findings) > 0 {
		err = errors.New(findings[0].String())
	}
	return err
}

// prepare makes sure that the tests destroy nothing, and loads the libraries.
func (s *sharedServer) prepare(ctx context.Context) (findings []project.Finding, err error) {
	c, err := s.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	size, err := c.Do("DBSIZE")
	if err != nil {
		return nil, err
	}
	if n := size.Integer(); n > 0 {
		return nil, fmt.Errorf("%s has %s, and each test starts without data: use an empty server, or another database of it "+
			"(redis://%s/9)", s.addr, number(n, "key"), s.addr)
	}
	libraries := slices.Concat(s.project.Libraries, bundledFor(s.project.Tests, s.project.Libraries))
	for _, lib := range libraries {
		there, err := c.Do("FUNCTION", "LIST", "LIBRARYNAME", lib.Name, "WITHCODE")
		if err != nil {
			return nil, err
		}
		switch {
		case len(there.Array()) == 0:
			s.added = append(s.added, lib.Name)
		case !strings.Contains(there.String(), lib.Source):
			return nil, fmt.Errorf("%s has another library %s, which the tests would replace: use a dedicated server, or "+
				"remove it with FUNCTION DELETE %s", s.addr, lib.Name, lib.Name)
		}
	}
	findings, err = loadProject(c, &project.Project{Dir: s.project.Dir, Libraries: libraries})
	if err == nil && !s.flush {
		c.Close() // it would count as another client
		err = s.app.trackKeys(ctx, &s.endpoint, ownkeys.Selected, libraries)
	}
	return findings, err
}

// Clear deletes the keys of the tests. Package luatest calls it before each test.
func (s *sharedServer) Clear(ctx context.Context) error {
	if !s.flush {
		_, err := s.keys.Remove(ctx, ownkeys.Selected)
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	_, err = c.Do("FLUSHDB")
	return err
}

// bundledFor returns the libraries of evald whose functions tests name: a Redis does not have them.
func bundledFor(tests, own []project.File) (list []project.File) {
	for _, lib := range scripts.Libraries() {
		if slices.ContainsFunc(lib.Functions, func(f scripts.Function) bool {
			return slices.ContainsFunc(tests, func(t project.File) bool { return strings.Contains(t.Source, "'"+f.Name+"'") })
		}) {
			name := lib.Name
			if slices.ContainsFunc(own, func(f project.File) bool { return f.Name == name }) {
				name = lib.Names()[1]
			}
			list = append(list, project.File{Path: name, Name: name, Source: lib.SourceAs(name)})
		}
	}
	return list
}

// leave removes what the tests have left.
func (s *sharedServer) leave(ctx context.Context) (err error) {
	if s.flush {
		err = s.Clear(ctx)
	} else {
		defer s.keys.Close()
		err = s.app.removeOwnKeys(ctx, s.endpoint, ownkeys.Selected)
	}
	if err != nil {
		return err
	}
	c, err := s.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for _, name := range s.added {
		if _, err := c.Do("FUNCTION", "DELETE", name); err != nil {
			return err
		}
	}
	return nil
}
