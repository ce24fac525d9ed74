// Package ownkeys lets a tool remove the keys that its own traffic has made on a user's server, and no others.
//
// That a database was empty at the start proves nothing, because another client may write later. The keys that requests name prove nothing
// either: a script may only read them, and may write others. A Tracker therefore asks the server, in one of two ways:
//
//   - MONITOR shows which keys other clients write (monitor.go). It slows the server, so a benchmark cannot use it.
//   - INFO and CLIENT LIST show whether any other client has been active (census.go). If none has, all new keys are the tool's.
//
// A key that neither attributes to the tool stays. Any goroutine may call Adopt, and one at a time the other methods.
package ownkeys

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// These stand in place of the number of a database.
const (
	Selected = -1 // the database that Options.Dial selects
	All      = -2
)

const (
	replyTimeout = time.Minute
	batchKeys    = 1000
)

// flushIfEmpty also removes what is not a key, such as timers and search indexes. As a script, it cannot race with another client's write.
const flushIfEmpty = "if redis.call('DBSIZE') > 0 then return 0 end redis.call('FLUSHDB') return 1"

// Options describe a server, and how a tool uses it.
type Options struct {
	Dial      func(context.Context) (net.Conn, error) // returns a connection that is logged in
	DB        int                                     // Selected or All
	Libraries []string                                // those whose triggers and jobs are part of the tool's traffic
	// Writes returns the keys that a command may write, and whether it may write at all. If it is set, the Tracker uses MONITOR.
	Writes func(args []string) (keys []string, writes bool)
}

// Tracker tells the keys of a tool from other keys on one server. It identifies a key by name, because keys can move between databases.
type Tracker struct {
	o         Options
	callbacks map[string]bool // the registrations of other libraries
	monitor   *monitor        // nil if MONITOR is not in use
	before    census          // taken before the last scan
	others    map[string]bool // keys that existed at the start, or that a Remove has left
	made      map[string]bool // the keys of the last Remove before which no other client was active

	mu      sync.Mutex
	clients map[string]bool // the ids of the tool's connections, including closed ones
}

// Start notes the keys that exist. From then on, the tool must pass each new connection to Adopt. Close the Tracker after use.
func Start(ctx context.Context, o Options) (*Tracker, error) {
	t := &Tracker{o: o, callbacks: map[string]bool{}, others: map[string]bool{}, clients: map[string]bool{}}
	err := t.connected(ctx, func(s session) error {
		list, err := s.client().Do("TRIGGER", "LIST")
		if err != nil && !refused(err) { // Redis has no triggers
			return err
		}
		for _, e := range list.Array() {
			if f := respclient.Fields(e); !slices.Contains(o.Libraries, f["library"].String()) {
				t.callbacks[f["name"].String()] = true
			}
		}
		if o.Writes != nil {
			if t.monitor, err = t.startMonitor(ctx); err != nil {
				return err
			}
		}
		t.before = t.takeCensus(s)
		if wait := t.before.untilIdle(); wait > 0 && t.monitor == nil {
			select {
			case <-time.After(wait):
			case <-ctx.Done():
			}
			t.before = t.takeCensus(s)
		}
		found, err := s.scan(o.DB)
		for _, keys := range found {
			for _, key := range keys {
				t.others[key] = true
			}
		}
		return err
	})
	if err != nil {
		t.Close()
		return nil, fmt.Errorf("list the existing keys: %w", err)
	}
	return t, nil
}

// Close releases the connection of MONITOR.
func (t *Tracker) Close() {
	if t.monitor != nil {
		t.monitor.conn.Close()
	}
}

// Adopt takes the results of a dial, and marks the connection as the tool's. Without Options.Writes, it returns the same connection.
func (t *Tracker) Adopt(conn net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	c := newSession(conn).client()
	defer conn.SetDeadline(time.Time{})
	if t.o.Writes != nil {
		// A Raft follower now proxies the connection to the leader, where MONITOR sees all writes. A broken connection fails below.
		_, _ = c.Do("DBSIZE")
	}
	id, err := c.Do("CLIENT", "ID")
	if err == nil {
		t.mu.Lock()
		t.clients[id.String()] = true
		t.mu.Unlock()
	}
	if t.monitor != nil {
		_, err = c.Do(t.monitor.marker(opened)...)
		conn = markedConn{conn, t.monitor}
	}
	if err != nil && !refused(err) { // after a refusal, the connection counts as another client's
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// Owns reports whether an existing key is the tool's.
func (t *Tracker) Owns(ctx context.Context, key string) (own bool, err error) {
	err = t.connected(ctx, func(s session) error {
		owns, _ := t.ownership(s)
		own = owns(key)
		return nil
	})
	return own, err
}

// ownership returns a test for keys that existed before the call. alone says that a census has found no other active client.
func (t *Tracker) ownership(s session) (owns func(key string) bool, alone bool) {
	if t.monitor != nil && t.monitor.catchUp(s) {
		return func(key string) bool { return !t.others[key] && !t.monitor.writtenByOthers(key) }, false
	}
	alone = len(t.callbacks) == 0 && t.takeCensus(s).quietSince(t.before)
	made := t.made // rounds repeat their keys, so a health check during one of them does not end the cleanup
	return func(key string) bool { return !t.others[key] && (alone || made[key]) }, alone
}

// Remove deletes the tool's keys in a database, which may be Selected or All. It returns how many other keys it has left there.
func (t *Tracker) Remove(ctx context.Context, db int) (left int, err error) {
	err = t.connected(ctx, func(s session) (err error) {
		if _, err := s.client().Do("CLIENT", "TRIGGERS", "OFF"); err != nil && !refused(err) { // a trigger could make new keys
			return err
		}
		for range 3 { // the tool's jobs may write until the flush removes them
			var empty bool
			if left, empty, err = t.removeOnce(s, db); err != nil || empty || left > 0 {
				break
			}
		}
		return err
	})
	return left, err
}

func (t *Tracker) removeOnce(s session, db int) (left int, empty bool, err error) {
	next := t.takeCensus(s) // before the scan, which may miss a key that is written meanwhile
	found, err := s.scan(t.o.DB)
	if err != nil {
		return 0, false, err
	}
	owns, alone := t.ownership(s)
	if alone {
		t.made = map[string]bool{}
	}
	empty = true
	for n, keys := range found {
		var own []string
		for _, key := range keys {
			if !owns(key) {
				t.others[key] = true
				continue
			}
			own = append(own, key)
			if alone {
				t.made[key] = true
			}
		}
		if db != All && db != n {
			continue
		}
		flushed, err := s.unlink(n, own)
		if err != nil {
			return 0, false, err
		}
		left, empty = left+len(keys)-len(own), empty && flushed
	}
	t.before = next
	return left, empty, nil
}

func (t *Tracker) connected(ctx context.Context, use func(session) error) error {
	conn, err := t.Adopt(t.o.Dial(ctx))
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return use(newSession(conn))
}

func refused(err error) bool { return errors.As(err, new(respclient.Error)) }

// session is a connection of the Tracker.
type session struct {
	conn net.Conn
	c    *respclient.Client
}

func newSession(conn net.Conn) session { return session{conn, respclient.New(conn)} }

// client returns the client, with a new deadline.
func (s session) client() *respclient.Client {
	s.conn.SetDeadline(time.Now().Add(replyTimeout))
	return s.c
}

func (s session) use(db int) (err error) {
	if db != Selected {
		_, err = s.client().Do("SELECT", strconv.Itoa(db))
	}
	return err
}

// scan returns the keys by database. scope is Selected or All. A key that it missed could later be taken for the tool's own.
func (s session) scan(scope int) (found map[int][]string, err error) {
	ask := func(args ...string) (string, error) { return remote.AskOn(s.client())(args...) }
	err = remote.Ask(ask).UnderOneLeader(func() error {
		found, err = s.list(scope)
		return err
	})
	return found, err
}

func (s session) list(scope int) (map[int][]string, error) {
	found := map[int][]string{Selected: nil}
	if scope == All {
		info, err := s.client().Do("INFO", "keyspace")
		if err != nil {
			return nil, err
		}
		found = map[int][]string{0: nil}
		for db := range reply.ParseInfo(info.String()).Databases() {
			found[db] = nil
		}
	}
	do := func(args ...string) (resp.Value, error) { return s.client().Do(args...) } // each page gets its own deadline
	for _, db := range slices.Sorted(maps.Keys(found)) {
		if err := s.use(db); err != nil {
			return nil, err
		}
		for page, err := range remote.Scan(do, remote.ScanStart, "COUNT", strconv.Itoa(batchKeys)) {
			if err != nil {
				return nil, err
			}
			found[db] = append(found[db], page.Keys...)
		}
	}
	return found, nil
}

// unlink deletes keys, and reports whether that has emptied the database.
func (s session) unlink(db int, keys []string) (empty bool, err error) {
	if err := s.use(db); err != nil {
		return false, err
	}
	for batch := range slices.Chunk(keys, batchKeys) {
		c := s.client()
		for _, key := range batch {
			c.Send("UNLINK", key) // singly, since their slots differ
		}
		err := c.Flush()
		for i := 0; i < len(batch) && err == nil; i++ {
			_, err = c.Receive()
		}
		if err != nil {
			return false, err
		}
	}
	flushed, err := s.client().Do("EVAL", flushIfEmpty, "0")
	if refused(err) { // the user may not flush
		return false, nil
	}
	return flushed.Integer() == 1, err
}
