package transfer

// This file is the source side of a live copy. It connects to one server, and reads its keys by SCAN, each with DUMP and
// its expiry, unless it has a snapshot (snapshot.go).

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/redisrepl"
)

// source reads a server.
type source struct {
	c          *respclient.Client
	addr       string
	db         int    // the selected database
	runID      string // of the process that runs the commands
	dialled    string // the run_id at addr, which differs on a Raft follower
	leader     string // the address of the Raft leader; "" without Raft
	leadership string // see remote.Ask.Leadership: cursors may not survive a change
	version    string // of Redis, as far as it says so
	absolute   bool   // it knows PEXPIRETIME (Redis 7.0)
	sharded    bool   // it has only a part of the keys
	evald      bool
	attributes bool // see remote.KeepsAttributes

	// As of the connection's start:
	loading   bool
	databases []database
	now       int64 // Unix ms; 0 if it does not tell
	position  redisrepl.Position

	owned    *slots.Set  // of a node of a Redis Cluster
	snapshot *os.File    // nil: it is read by SCAN
	skipped  rdb.Skipped // of the snapshot, once that has been read to its end
}

// database is one database in INFO keyspace.
type database struct {
	number         int
	keys, expiring int
}

// scanCount is the approximate number of keys in a page.
const scanCount = 256

// errFollower says that the connection shows a Raft follower's INFO, which may lack databases.
var errFollower = errors.New("it is a Raft follower, and does not pass INFO on to its leader")

// describe asks the server what it is.
func (s *source) describe() error {
	info, err := remote.ReadInfo(s.c)
	if err != nil {
		return err
	}
	s.dialled = info["run_id"]
	// On a Raft node this read also waits for a leader that has all acknowledged writes, and makes a follower proxy the connection.
	_, err = s.c.Do("PEXPIRETIME", "")
	if s.absolute = err == nil || strings.HasPrefix(err.Error(), "MOVED "); !s.absolute && !remote.Refused(err) {
		return err
	}
	if info["leader"] != "" {
		if info, err = s.reachLeader(); err != nil {
			return err
		}
	}
	s.runID, s.version, s.sharded = info["run_id"], info["redis_version"], remote.IsRedisCluster(info)
	s.evald, s.databases, s.now = info["evald_version"] != "", databasesIn(info), info.Int("server_time_usec")/1000
	s.loading, s.attributes = info["loading"] == "1", remote.KeepsAttributes(info)
	s.position = redisrepl.Position{ID: info["master_replid"], Offset: info.Int("master_repl_offset")}
	ask := remote.AskOn(s.c)
	ask.NoTouch()
	s.leadership, err = ask.Leadership()
	if err == nil && !strings.HasPrefix(s.leadership, s.runID) {
		return remote.ErrLeaderChanged
	}
	return err
}

// reachLeader returns the INFO of the Raft leader, and sets its address.
func (s *source) reachLeader() (reply.Info, error) {
	if _, err := s.c.Do("DBSIZE"); err != nil && !strings.HasPrefix(err.Error(), "NOPERM") {
		return nil, err
	}
	info, err := remote.ReadInfo(s.c)
	if s.leader = cmp.Or(remote.RaftLeader(info), remote.ParseAddr(s.addr, info["leader"])); err != nil || remote.RaftLeader(info) == "" {
		return info, err
	}
	_, _ = s.c.Do("CLIENT", "CAPA", "leader") // INFO shows whether that has worked
	if info, err = remote.ReadInfo(s.c); err == nil && remote.RaftLeader(info) != "" {
		err = errFollower
	}
	return info, err
}

func (s *source) wrap(err error) error {
	if to, ok := remote.ParseRedirect(s.addr, err.Error()); ok && !to.Ask {
		err = fmt.Errorf("%w: %w", err, remote.ErrMoved)
	}
	return fmt.Errorf("%s: %w", s.addr, err)
}

// databasesIn returns the databases that have keys, in order.
func databasesIn(info reply.Info) (list []database) {
	for number, db := range info.Databases() {
		list = append(list, database{number: number, keys: int(db.Int("keys")), expiring: int(db.Int("expires"))})
	}
	slices.SortFunc(list, func(a, b database) int { return a.number - b.number })
	return list
}

func (d database) in(only int) bool { return only == AllDatabases || only == d.number }

// libraries returns the function libraries.
func (s *source) libraries(format RDBFormat) (all rdb.Libraries, err error) {
	add := func(payload []byte) error {
		l, err := rdb.DecodeLibraries(slices.Clone(payload))
		all.Code, all.Rows = append(all.Code, l.Code...), append(all.Rows, l.Rows...)
		if err != nil {
			return s.wrap(fmt.Errorf("%s: %w", subject{function: true}, err))
		}
		return nil
	}
	if s.snapshot != nil {
		err = s.readSnapshot(format, func(e RDBEntry) error {
			if !e.Function {
				return errEnough
			}
			return add(e.Payload)
		})
		return all, err
	}
	const footer = 10 // without libraries the payload has only its footer
	v, err := s.c.Do("FUNCTION", "DUMP")
	switch {
	case err != nil && remote.Refused(err) && strings.Contains(err.Error(), "unknown command"):
		return all, nil
	case err != nil:
		return all, s.wrap(err)
	case len(v.Bytes()) > footer:
		err = add(v.Bytes())
	}
	return all, err
}

func (s *source) selectDB(db int) error {
	if _, err := s.c.Do("SELECT", strconv.Itoa(db)); err != nil {
		return s.wrap(err)
	}
	s.db = db
	return nil
}

// scan selects a database and calls visit for each of its keys. A key may come twice.
func (s *source) scan(db int, visit func(RDBEntry) error) error {
	if err := s.selectDB(db); err != nil {
		return err
	}
	for _, err := range s.pages(remote.ScanStart, visit) {
		if err != nil {
			return err
		}
	}
	return nil
}

// pages scans from a cursor on. It calls visit for the keys of a page, and then yields the next cursor. An error comes last.
func (s *source) pages(cursor string, visit func(RDBEntry) error) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for page, err := range remote.Scan(s.c.Do, cursor, "COUNT", strconv.Itoa(scanCount)) {
			if err != nil {
				err = s.wrap(err)
			} else {
				err = s.dump(page.Keys, visit)
			}
			if !yield(page.Next, err) || err != nil {
				return
			}
		}
	}
}

// dump calls visit for those of the keys that still exist.
func (s *source) dump(keys []string, visit func(RDBEntry) error) error {
	for _, k := range keys {
		s.c.Send("DUMP", k)
		if s.absolute {
			s.c.Send("PEXPIRETIME", k)
		} else {
			s.c.Send("PTTL", k)
		}
	}
	if err := s.c.Flush(); err != nil {
		return s.wrap(err)
	}
	for _, k := range keys {
		e, ok, err := s.entry(k)
		if err != nil {
			return s.wrap(err)
		}
		if !ok {
			continue
		}
		if err := visit(e); err != nil {
			return err
		}
	}
	return nil
}

// entry receives the replies for a key. ok is false if the key no longer exists.
func (s *source) entry(key string) (e RDBEntry, ok bool, err error) {
	dump, err := s.c.Receive()
	if err != nil {
		return e, false, err
	}
	expiry, err := s.c.Receive()
	if err != nil {
		return e, false, err
	}
	e = RDBEntry{DB: s.db, Key: []byte(key), Payload: dump.Bytes(), Idle: -1, Freq: -1}
	at := int64(expiry.Integer())
	switch {
	case dump.IsNull() || at == -2:
		return e, false, nil
	case at < 0: // it does not expire
	case s.absolute:
		e.ExpireAt = at
	default:
		e.ExpireAt = time.Now().UnixMilli() + at
	}
	return e, true, nil
}
