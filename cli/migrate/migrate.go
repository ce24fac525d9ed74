// Package migrate moves a live dataset between two servers by replication. It keeps no state of its own: each run reads
// the roles of both servers and continues from there.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/redisrepl"
)

// A Migration makes To a replica of From, and optionally exchanges their roles. The way back is one with both swapped.
type Migration struct {
	From, To *Server
	LinkAddr string // of From as To sees it; default: From.Addr
	Out      io.Writer
	// Codecs returns those of a server with the libraries of a FUNCTION DUMP payload, to compare the values of modules. It may be nil.
	Codecs func(libraries []byte) (engine.ModuleCodecs, error)
	// Inspect loads the modules among some libraries. It may be nil.
	Inspect func(sources []string) ([]*scripting.Inspected, error)

	CheckOnly bool          // stop after the preflight report
	Replace   bool          // To may lose the data that it has
	Force     bool          // risks in the preflight report do not stop the migration
	Accept    []Risk        // nor do these without Force
	NoVerify  bool          // skip the comparison of keys
	Cutover   bool          // exchange the roles
	Back      bool          // To is the old server, and must be a replica
	MaxPause  time.Duration // of writes, while To catches up
	Timeout   time.Duration // without progress of the link

	anyShard *Server // takes keys of any slot, if From is a node of a Redis Cluster
	demoted  bool    // this run has turned To from a primary into a replica
}

func (m *Migration) say(format string, args ...any) { fmt.Fprintf(m.Out, format+"\n", args...) }

func (m *Migration) roles() (from, to role, err error) {
	if from, err = m.From.role(); err == nil {
		to, err = m.To.role()
	}
	return from, to, err
}

// runPair migrates a single server.
func (m *Migration) runPair(ctx context.Context) error {
	m.LinkAddr = cmp.Or(m.LinkAddr, m.From.Addr)
	for _, s := range []*Server{m.From, m.To} {
		m.reachLeader(ctx, s)
		remote.Ask(s.ask).NoTouch()
	}
	from, to, err := m.roles()
	switch {
	case err != nil:
		return err
	case m.Cutover && !m.CheckOnly && (from.primary != "" || from.failingOver):
		return m.resumeCutover(ctx, from)
	case from.primary != "" && (to.primary == "" && from.follows(m.To.Addr, to) || !from.up):
		return fmt.Errorf("%s is a replica of %s. If a cutover was interrupted, run that command again", m.From.Addr, from.primary)
	case m.Back && to.primary == "":
		return fmt.Errorf("there is no cutover to undo: %s is a primary. To overwrite its data with that of %s, "+
			"exchange --from and --to and use --cutover --replace", m.To.Addr, m.From.Addr)
	}
	linked := m.isLinked(from, to)
	if err := m.preflight(linked); err != nil || m.CheckOnly {
		return err
	}
	if err := m.follow(linked && to.up); err != nil {
		return err
	}
	if err := m.synchronize(ctx); err != nil {
		return m.abandon(err)
	}
	left, err := m.omissions(true, true) // before the source drops its jobs
	if err == nil && m.Cutover {
		if err = m.cutover(ctx); err == nil {
			err = m.restoreDropped(ctx, m.To, m.From)
		}
	}
	if err == nil {
		m.conclude(left)
	}
	return err
}

func (m *Migration) resumeCutover(ctx context.Context, from role) (err error) {
	if host := from.steppedDown(); host != "" {
		err = m.resumeStepDown(ctx, host)
	} else {
		err = m.completeCutover(ctx, time.Time{})
	}
	if err == nil {
		err = m.restoreDropped(ctx, m.To, m.From)
	}
	if err != nil {
		return err
	}
	left, err := m.omissions(true, false)
	if err != nil {
		return fmt.Errorf("the cutover is complete, but what it has not moved is unknown: %w", err)
	}
	m.conclude(left)
	return nil
}

// abandon is called after a failure. If this run has made To a replica and no data has arrived, To becomes a primary again.
// The error says which role it has.
func (m *Migration) abandon(cause error) error {
	to, err := m.To.role()
	if err != nil || to.primary == "" {
		return cause
	}
	untouched := to.fields["link_state"] == "connecting" && to.id == "" ||
		to.fields["link_state"] == "" && to.fields["master_link_down_since_seconds"] == "-1" && to.fields["master_sync_in_progress"] == "0"
	if m.demoted && untouched && m.To.run("REPLICAOF", "NO", "ONE") == nil { // evald refuses it after a part of a full sync
		m.persist(m.To)
		return fmt.Errorf("%w. The link never came up, so %s accepts writes again", cause, m.To.Addr)
	}
	return fmt.Errorf("%w. %s stays a read-only replica: run the command again, or send it %s", cause, m.To.Addr,
		strings.Join(m.To.unlinkCommand(), " "))
}

// unlinkCommand returns the command that makes a replica a primary. evald does not keep a part of a full sync.
func (s *Server) unlinkCommand() []string {
	info, _ := s.info("default")
	if v := (survey{info: info}); v.isEvald() && v.loading() {
		return []string{"REPLICAOF", "DISCARD", "SYNC"}
	}
	return []string{"REPLICAOF", "NO", "ONE"}
}

func (m *Migration) isLinked(from, to role) bool {
	return to.follows(m.LinkAddr, from) || to.primary != "" && m.From.hasMember(to.primary)
}

// follow copies the users, and starts the link unless it is up.
func (m *Migration) follow(up bool) error {
	if err := m.copyUsers(); err != nil || up {
		return err
	}
	return m.link()
}

// synchronize waits for the link, and verifies the data.
func (m *Migration) synchronize(ctx context.Context) error {
	if err := m.CatchUp(ctx); err != nil {
		return err
	}
	began := time.Now()
	if err := m.CatchUp(ctx); err != nil {
		return err
	}
	m.say("in sync: %s replicates %s, lag %d ms", m.To.Addr, m.From.Addr, time.Since(began).Milliseconds())
	if err := m.copyCallbacks(); err != nil || m.NoVerify {
		return err
	}
	return m.Verify(ctx)
}

// reachLeader makes a Raft follower proxy the connection to its leader, once it knows one. Server.role reports a failure.
func (m *Migration) reachLeader(ctx context.Context, s *Server) {
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	_ = poll(ctx, func() (bool, error) {
		err := s.run("DBSIZE")
		return err == nil || !strings.Contains(err.Error(), "CLUSTERDOWN"), nil
	})
	if f, _ := s.info("replication"); f["leader"] != "" && f["role"] != "master" {
		_ = s.run("CLIENT", "CAPA", "leader")
	}
}

// authorize gives replica the login of primary.
func authorize(replica, primary *Server) error {
	user, password := primary.User, primary.Password
	if user == "" && password != "" && remote.Refused(primary.run("AUTH", password)) {
		password = "" // it came from the environment, and this server has none
	}
	return replica.run("CONFIG", "SET", "masteruser", user, "masterauth", password)
}

func (m *Migration) link() error {
	host, port, err := net.SplitHostPort(m.LinkAddr)
	if err != nil {
		return fmt.Errorf("replication needs a TCP address: %w", err)
	}
	if err := authorize(m.To, m.From); err != nil {
		return err
	}
	from, to, err := m.roles()
	if err != nil {
		return err
	}
	if _, protects := from.fields["feed_refused_replicas"]; protects && to.id != "" && (to.primary == "" || m.Replace) {
		// The preflight has found To empty, or its data may be replaced.
		if err := m.From.run("REPLCONF", redisrepl.OverwriteOption, to.id); err != nil {
			return err
		}
	}
	if err := m.To.run("REPLICAOF", host, port); err != nil {
		return err
	}
	m.demoted = to.primary == ""
	m.persist(m.To)
	return nil
}

// persist makes a server keep its role and its login over a restart.
func (m *Migration) persist(s *Server) {
	if err := s.run("CONFIG", "REWRITE"); err != nil {
		m.say("warning: update replicaof, masteruser and masterauth in the configuration of %s before it restarts (%v)", s.Addr, err)
	}
}

// poll calls done until it returns true or an error, quickly at first.
func poll(ctx context.Context, done func() (bool, error)) error {
	for began := time.Now(); ; {
		if ok, err := done(); ok || err != nil {
			return err
		}
		if !ctxtime.Sleep(ctx, min(time.Millisecond+time.Since(began)/20, 100*time.Millisecond)) {
			return ctx.Err()
		}
	}
}

// CatchUp waits until To has everything that From has now. It reports progress every second.
func (m *Migration) CatchUp(ctx context.Context) error {
	var goal role
	shown, moved, last := time.Now(), time.Now(), ""
	return poll(ctx, func() (bool, error) {
		from, to, err := m.roles()
		if from.id != goal.id {
			goal = from
		}
		switch {
		case err != nil:
			return false, err
		case to.primary == "":
			return false, fmt.Errorf("%s is not a replica", m.To.Addr)
		case to.fields["link_state"] == "stopped":
			return false, fmt.Errorf("replication has stopped on %s: %s", m.To.Addr, to.fields["link_error"])
		case to.up && to.id == goal.id && to.offset >= goal.offset:
			return true, nil
		}
		state, syncing := progress(from, to)
		if at := fmt.Sprint(to.offset); syncing || at != last {
			moved, last = time.Now(), at
		}
		if time.Since(moved) > m.Timeout {
			return false, errors.New("no progress for " + m.Timeout.String() + "; " + state)
		}
		if time.Since(shown) >= time.Second {
			shown = time.Now()
			m.say("%s", state)
		}
		return false, nil
	})
}

func progress(from, to role) (state string, syncing bool) {
	switch f := to.fields; {
	case to.up:
		return fmt.Sprintf("catching up: %d bytes behind", from.offset-to.offset), false
	case f["link_state"] == "receiving":
		return fmt.Sprintf("full sync: received %s bytes", f["link_sync_bytes"]), true
	case f["link_state"] == "checking":
		return fmt.Sprintf("full sync: checked %s keys", f["link_sync_keys"]), true
	case f["link_state"] == "loading":
		return fmt.Sprintf("full sync: loaded %s of %s keys", f["link_loaded_keys"], f["link_sync_keys"]), true
	case f["master_sync_in_progress"] == "1":
		return "full sync: in progress", true
	case from.fields.number("feed_refused_replicas") > 0:
		return "the primary refuses a full sync, because it may have lost its data: see its log", false
	}
	return "connecting: " + cmp.Or(to.fields["link_error"], "waiting for the primary"), false
}
