package cli

// This file starts, checks and cleans up the servers of a comparison.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"syscall"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting/project"
)

// verifySides are the two servers of a comparison.
type verifySides struct {
	verify.Options
	endpoints []endpoint
	remote    int // how many of them come from --addr
	twins     [2]endpoint
	closers   []func()
	down      [2]bool // it has crashed
	checked   bool    // the replay may use both
}

// load imports data into one side, and first into its twin. A failure of the twin only leaves the side's coverage unknown.
func (s *verifySides) load(side int, output transfer.Output, run func(transfer.Import) error) error {
	server, held := s.Servers[side], false
	if server.Twin != nil {
		quiet := transfer.Output{Out: io.Discard, Err: io.Discard, Progress: output.Progress}
		if err := run(transfer.Import{Output: quiet, To: s.twins[side].transferServer(), ForReplay: true}); err != nil {
			server.Unmeasured = err.Error()
		}
	}
	to := s.endpoints[side].transferServer()
	err := run(transfer.Import{Output: output, To: to, ForReplay: true, Adjust: func(e *transfer.RDBEntry) error {
		s.Loads(side, monitorlog.Key{DB: e.DB, Name: string(e.Key)}, e.Payload)
		if held {
			return nil
		}
		held = true // the libraries precede the keys
		return s.HoldJobs(side)
	}})
	if err != nil {
		return err
	}
	return s.HoldJobs(side)
}

// startTwin starts an evald that has the libraries of one side, and will measure its coverage.
func (s *verifySides) startTwin(ctx context.Context, a *App, side int, libraries []string) (err error) {
	if s.twins[side], err = s.startLocal(a, LocalOptions{Addr: "127.0.0.1:0"}); err != nil {
		return err
	}
	conn, err := s.dial(ctx, s.twins[side])
	if err == nil {
		s.Servers[side].SetTwin(conn, libraries)
	}
	return err
}

func (s *verifySides) startLocal(a *App, o LocalOptions) (endpoint, error) {
	server, err := a.Local(o)
	if err != nil {
		return endpoint{}, err
	}
	s.closers = append(s.closers, server.Close)
	return endpoint{addr: server.Addr(), db: allDatabases}, nil
}

// track makes the replay spare the keys of other clients on the servers of --addr. It must precede open.
func (s *verifySides) track(ctx context.Context, a *App, r *recording) error {
	var libraries []project.File
	for _, lib := range r.benchLibraries(1, nil) {
		libraries = append(libraries, project.File{Name: lib.Name})
	}
	for side := range s.endpoints {
		e := &s.endpoints[side]
		info, err := e.do(ctx, "INFO") // a production server that was named by mistake must not be scanned and monitored
		if err := cmp.Or(err, checkReplayTarget(e.addr, reply.ParseInfo(info.String()), s.KeepData)); err != nil {
			return err
		}
		if err := a.trackKeys(ctx, e, ownkeys.All, libraries); err != nil {
			return err
		}
		keys := e.keys
		s.closers = append(s.closers, keys.Close)
		s.Shared[side] = &verify.Shared{
			Owns: func(key string) (bool, error) { return keys.Owns(ctx, key) },
			Flush: func(db int, all bool) error {
				if all {
					db = ownkeys.All
				}
				_, err := keys.Remove(ctx, db)
				return err
			},
		}
	}
	return nil
}

// open starts a server in this process for each missing endpoint. If both are missing, their clocks stand still at start.
func (s *verifySides) open(ctx context.Context, a *App, start time.Time) error {
	s.Commands, s.remote, s.VirtualTime = a.Commands(), len(s.endpoints), len(s.endpoints) == 0
	names, local := []string{"", "evald"}, LocalOptions{Addr: "127.0.0.1:0"}
	if s.VirtualTime {
		names, local.Time, local.Config = []string{"old", "new"}, start, map[string]string{"enable-debug-command": "yes"}
	}
	// An idle event loop keeps its scheduler slot for up to 10 ms. Without spare ones, every exchange on 2 cores would wait for that.
	runtime.GOMAXPROCS(max(4, runtime.GOMAXPROCS(0)))
	for side, name := range names {
		if side < len(s.endpoints) {
			name = s.endpoints[side].addr
		} else {
			e, err := s.startLocal(a, local)
			if err != nil {
				return err
			}
			s.endpoints = append(s.endpoints, e)
		}
		conn, err := s.dial(ctx, s.endpoints[side])
		if err != nil {
			return err
		}
		s.Servers[side] = verify.NewServer(name, conn)
	}
	return nil
}

// dial returns a connection that lasts until close, or until ctx ends.
func (s *verifySides) dial(ctx context.Context, e endpoint) (net.Conn, error) {
	conn, err := e.open(ctx)
	if err == nil {
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		s.closers = append(s.closers, func() { stop(); conn.Close() })
	}
	return conn, err
}

// check refuses servers that a replay must not, or cannot, use.
func (s *verifySides) check(allowData bool) error {
	var ids [2]string
	for side, server := range s.Servers {
		info, err := server.Info()
		if err := cmp.Or(err, checkReplayTarget(server.Name, info, allowData)); err != nil {
			return err
		}
		ids[side] = cmp.Or(info["run_id"], server.Name)
	}
	if ids[0] == ids[1] && !s.VirtualTime { // those have the same seed, and so the same id
		return errors.New("--addr names the same server twice")
	}
	s.checked = true
	return nil
}

func checkReplayTarget(name string, info reply.Info, allowData bool) error {
	switch {
	case info.Int("cluster_enabled") != 0 || info["role"] == "slave":
		return fmt.Errorf("%s is a replica or part of a cluster: use a standalone server", name)
	case info.Keys() > 0 && !allowData:
		return fmt.Errorf("%s has %s, and a replay writes: use an empty test server, or --allow-data", name, number(int(info.Keys()), "key"))
	}
	return nil
}

// crashed returns the name of a server of --addr that has accepted the replay and is now gone, or "".
func (s *verifySides) crashed(ctx context.Context) string {
	for side := 0; side < s.remote && s.checked && ctx.Err() == nil; side++ {
		e := s.endpoints[side]
		e.keys = nil
		conn, err := s.dial(ctx, e)
		if err == nil { // a process that is ending may still accept the connection
			_, err = verify.NewServer("", conn).Info()
		}
		gone := []error{syscall.ECONNREFUSED, syscall.ECONNRESET, syscall.ENOENT, io.EOF}
		if slices.ContainsFunc(gone, func(cause error) bool { return errors.Is(err, cause) }) {
			s.down[side] = true
			return s.Servers[side].Name
		}
	}
	return ""
}

func (s *verifySides) close(ctx context.Context, a *App) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
	defer cancel()
	for side := 0; side < s.remote && s.checked; side++ {
		if s.down[side] {
			continue
		}
		if failed := s.cleanUp(ctx, a, side); failed != nil {
			err = fmt.Errorf("clean up %s: %w", s.endpoints[side].addr, failed)
		}
	}
	for _, stop := range slices.Backward(s.closers) {
		stop()
	}
	return err
}

// cleanUp removes what the replay has left on a server of --addr.
func (s *verifySides) cleanUp(ctx context.Context, a *App, side int) error {
	e := s.endpoints[side]
	conn, err := s.dial(ctx, e)
	if err != nil {
		return err
	}
	paused, err := s.Servers[side].Restore(conn, !s.KeepData)
	for _, name := range paused {
		fmt.Fprintf(a.Err, "warning: the cron job %s stays paused, so that %s stays empty: TRIGGER RESUME %[1]s starts it\n", name, e.addr)
	}
	switch {
	case s.KeepData:
		return err
	case e.keys != nil:
		return errors.Join(err, a.removeOwnKeys(ctx, e, ownkeys.All))
	}
	_, failed := e.do(ctx, "FLUSHALL")
	return errors.Join(err, failed)
}
