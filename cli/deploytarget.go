package cli

// This file has the servers of `evald deploy`: a single one, or every primary of a Redis Cluster.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/project"
)

// deployTarget is a server that gets the libraries.
type deployTarget struct {
	conn      *respclient.Client
	addr      string
	libraries map[string]loadedLibrary
	redis     bool     // it is known not to be evald, so it would count evald's own commands as errors
	dump      string   // its libraries before
	direct    []string // the command that replaces the transactions: evald's shards share their libraries
}

type loadedLibrary struct {
	source    string
	functions []scripting.RegisteredFunction
	ownership remote.Ownership
}

// named adds the server's address to an error.
func (s *deployTarget) named(err error) error { return fmt.Errorf("%s: %w", s.addr, err) }

// open reads what a server has.
func (s *deployTarget) open() error {
	v, err := s.conn.Do("FUNCTION", "LIST", "WITHCODE")
	if err != nil {
		return s.named(err)
	}
	s.libraries = map[string]loadedLibrary{}
	for _, e := range v.Array() {
		lib := respclient.Fields(e)
		l := loadedLibrary{source: lib["library_code"].String()}
		for _, f := range lib["functions"].Array() {
			fields := respclient.Fields(f)
			var flags []string
			for _, flag := range fields["flags"].Array() {
				flags = append(flags, flag.String())
			}
			l.functions = append(l.functions, scripting.RegisteredFunction{Name: fields["name"].String(), Flags: flags})
		}
		s.libraries[lib["library_name"].String()] = l
	}
	v, err = s.conn.Do("FUNCTION", "DUMP")
	if err != nil {
		return s.named(err)
	}
	s.dump = v.String()
	info, err := remote.ReadInfo(s.conn, "server") // the user may lack the permission
	s.redis = err == nil && info["evald_version"] == ""
	if !s.redis {
		for _, source := range remote.LoadedSources(s.conn.Do) { // adds those of loadmodule lines, which the deployed code may use
			if name := project.LibraryName(source); s.libraries[name].source == "" {
				s.libraries[name] = loadedLibrary{source: source}
			}
		}
		for name, o := range remote.Ownerships(s.conn) {
			lib := s.libraries[name]
			lib.ownership = o
			s.libraries[name] = lib
		}
	}
	return nil
}

// startTime is how long a deployment waits for servers that are loading or have no leader.
const startTime = 30 * time.Second

var startingError = regexp.MustCompile(`^(LOADING|CLUSTERDOWN|TRYAGAIN) `)

// isStarting reports whether err is the reply of a server that expects to serve soon.
func isStarting(err error) bool {
	var refused respclient.Error
	return errors.As(err, &refused) && startingError.MatchString(string(refused))
}

// awaitPrimaries is primaries, but waits for servers that are starting, and says so on w. Such a server may also drop a connection.
func (e endpoint) awaitPrimaries(ctx context.Context, w io.Writer) ([]*deployTarget, error) {
	for start, waiting := time.Now(), false; ; waiting = true {
		list, err := e.primaries(ctx)
		if !isStarting(err) && (err == nil || !waiting || remote.Refused(err)) {
			return list, err
		}
		for _, s := range list {
			s.conn.Close()
		}
		if time.Since(start) > startTime {
			return nil, fmt.Errorf("not ready after %v: %w", startTime, err)
		}
		if !waiting {
			fmt.Fprintf(w, "waiting up to %v: %s\n", startTime, err)
		}
		if !ctxtime.Sleep(ctx, 100*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

// primaries connects to the server or, if it belongs to a cluster, to all primaries, and reads their libraries. The caller
// closes the connections, also after an error.
func (e endpoint) primaries(ctx context.Context) ([]*deployTarget, error) {
	conn, err := e.dial(ctx)
	if err != nil {
		return nil, err
	}
	first := &deployTarget{conn: conn, addr: e.addr}
	list := []*deployTarget{first}
	// A standalone server would count CLUSTER SLOTS as an error. A cluster node also calls itself standalone until it has loaded
	// its store, so only an answer after a successful open counts.
	if isStandalone(conn) {
		if err := first.open(); err != nil || isStandalone(conn) {
			return list, err
		}
	}
	slots, err := remote.ReadSlotMap(conn, e.addr)
	if isStarting(err) {
		return list, first.named(err)
	}
	if err != nil && !remote.Refused(err) {
		return list, err
	}
	if err != nil {
		if info, _ := remote.ReadInfo(conn, "server"); remote.IsRedisCluster(info) {
			return list, fmt.Errorf("%s is a Redis Cluster node, and its primaries cannot be listed: %w", e.addr, err)
		}
	}
	if len(slots) > 0 {
		conn.Close()
		list = nil
		for _, addr := range slots.Primaries() {
			conn, err := e.at(addr).dial(ctx)
			if err != nil {
				return list, err
			}
			list = append(list, &deployTarget{conn: conn, addr: addr})
		}
	}
	for _, s := range list {
		if err := s.open(); err != nil {
			return list, err
		}
	}
	return list, nil
}

// isStandalone reports whether the server says that it is in no cluster. It needs no permission.
func isStandalone(conn *respclient.Client) bool {
	hello, _ := conn.Do("HELLO") // a lost connection fails the next command
	return respclient.Fields(hello)["mode"].String() == "standalone"
}

// prepare sends the libraries to every primary, in a transaction that is yet to run. So a primary that is out of reach, or
// refuses the user, is found before anything changes. own says that the code is this user's, and not an earlier version from the server.
func (a *App) prepare(primaries []*deployTarget, libs []project.File, own bool) error {
	var sources []string
	for _, lib := range libs {
		sources = append(sources, lib.Source)
	}
	payload := string(a.RDB.DumpCode(sources))
	if first := primaries[0]; own && !first.redis {
		payload = remote.Deployment(runOn(first.conn), sources)
	}
	for _, s := range primaries {
		if _, err := s.conn.Do("MULTI"); err != nil {
			return s.named(err)
		}
		restore := []string{"FUNCTION", "RESTORE", payload, "REPLACE"}
		_, err := s.conn.Do(restore...)
		if s == primaries[0] && remote.Refused(err) && strings.Contains(err.Error(), "changes all shards") {
			s.direct = restore
			_, err = s.conn.Do("DISCARD")
			return err
		}
		if err != nil {
			return s.named(err)
		}
	}
	return nil
}

// runOn returns a function that sends a command, and drops its reply.
func runOn(conn *respclient.Client) func(args ...string) error {
	return func(args ...string) error {
		_, err := conn.Do(args...)
		return err
	}
}

// answerTime is how long a server may take for its reply once a deployment cannot be interrupted any more.
const answerTime = time.Minute

// do sends a command. A server that says nothing for answerTime is given up.
func (s *deployTarget) do(args ...string) (resp.Value, error) {
	late := time.AfterFunc(answerTime, func() { s.conn.Close() })
	v, err := s.conn.Do(args...)
	if !late.Stop() && err != nil {
		err = fmt.Errorf("no reply for %v", answerTime)
	}
	return v, err
}

// commit runs the transactions. FUNCTION RESTORE loads all libraries or none, in Redis as well. If a primary refuses, those
// before it get back what they had.
func commit(primaries []*deployTarget) error {
	for i, s := range primaries {
		err := s.exec()
		switch {
		case err == nil && s.direct != nil:
			return nil
		case err == nil:
			continue
		case strings.HasPrefix(err.Error(), "UNCONFIRMED "):
			return changedError{err}
		}
		certain := remote.Refused(err)
		if !certain {
			err = fmt.Errorf("%w. Whether it has the new code is unknown: deploy again", err)
		}
		if len(primaries) > 1 {
			err = s.named(err)
		}
		for _, done := range primaries[:i] {
			if _, back := done.do("FUNCTION", "RESTORE", done.dump, "FLUSH"); back != nil {
				certain = false
				err = errors.Join(err, fmt.Errorf("%s may keep the new code: %w", done.addr, back))
			}
		}
		if !certain {
			return changedError{err}
		}
		return err
	}
	return nil
}

// changedError is the error of a deployment after which a server may have the new code.
type changedError struct{ error }

// exec runs the transaction of prepare.
func (s *deployTarget) exec() error {
	if s.direct != nil {
		_, err := s.do(s.direct...)
		return err
	}
	v, err := s.do("EXEC")
	if err != nil {
		return err
	}
	for _, reply := range v.Array() {
		if err := reply.Error(); err != nil {
			return respclient.Error(err.Error())
		}
	}
	return nil
}
