package transfer

// This file is the source side of a live copy. It reads the keys of a server by SCAN, each with DUMP and
// its expiry.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/tool/remote"
)

// source reads a server.
type source struct {
	c        *respclient.Client
	addr     string
	db       int    // the selected database
	runID    string // identifies this run of the server: cursors do not survive it
	version  string // of Redis, as far as it says so
	absolute bool   // it knows PEXPIRETIME (Redis 7.0)
	sharded  bool   // it has only a part of the keys
	evald    bool
}

// database is one database in INFO keyspace.
type database struct {
	number         int
	keys, expiring int
}

// scanCount is the approximate number of keys in a page.
const scanCount = 256

func newSource(c *respclient.Client, addr string) (*source, error) {
	s := &source{c: c, addr: addr}
	info, err := remote.ReadInfo(c, "server")
	if err != nil {
		return nil, s.wrap(err)
	}
	s.runID, s.version, s.sharded = info["run_id"], info["redis_version"], remote.IsRedisCluster(info)
	s.evald = info["evald_version"] != ""
	_, err = c.Do("PEXPIRETIME", "")
	if s.absolute = err == nil || strings.HasPrefix(err.Error(), "MOVED "); s.absolute || remote.Refused(err) {
		return s, nil
	}
	return nil, s.wrap(err)
}

func (s *source) wrap(err error) error {
	if to, ok := remote.ParseRedirect(s.addr, err.Error()); ok && !to.Ask {
		err = fmt.Errorf("%w: %w", err, remote.ErrMoved)
	}
	return fmt.Errorf("%s: %w", s.addr, err)
}

// databases returns the databases that have keys, in order. If only is not AllDatabases, it returns only
// that one.
func databases(c *respclient.Client, only int) ([]database, error) {
	info, err := remote.ReadInfo(c, "keyspace")
	if err != nil {
		return nil, err
	}
	var out []database
	for number, db := range info.Databases() {
		if only == AllDatabases || only == number {
			out = append(out, database{number: number, keys: int(db.Int("keys")), expiring: int(db.Int("expires"))})
		}
	}
	slices.SortFunc(out, func(a, b database) int { return a.number - b.number })
	return out, nil
}

// functions returns the payload of FUNCTION DUMP. It returns nil if there are no functions, or if the
// server does not know the command.
func (s *source) functions() ([]byte, error) {
	const footer = 10 // without libraries the payload has only its footer
	v, err := s.c.Do("FUNCTION", "DUMP")
	switch {
	case err != nil && remote.Refused(err) && strings.Contains(err.Error(), "unknown command"):
		return nil, nil
	case err != nil:
		return nil, s.wrap(err)
	case len(v.Bytes()) <= footer:
		return nil, nil
	}
	return v.Bytes(), nil
}

func (s *source) selectDB(db int) error {
	if _, err := s.c.Do("SELECT", strconv.Itoa(db)); err != nil {
		return s.wrap(err)
	}
	s.db = db
	return nil
}

// scan selects a database and calls visit for each of its keys, and afterPage between the steps of SCAN. A key may come twice.
func (s *source) scan(db int, visit func(RDBEntry) error, afterPage func()) error {
	err := s.selectDB(db)
	for cursor, more := scanStart, true; more && err == nil; more = cursor != scanStart {
		cursor, err = s.page(cursor, visit)
		afterPage()
	}
	return err
}

// page calls visit for the keys of one step of SCAN. It returns the cursor of the next step, or "0" after
// the last one. A key may come twice.
func (s *source) page(cursor string, visit func(RDBEntry) error) (next string, err error) {
	v, err := s.c.Do("SCAN", cursor, "COUNT", strconv.Itoa(scanCount))
	if err != nil {
		return "", s.wrap(err)
	}
	reply := v.Array()
	if len(reply) != 2 {
		return "", s.wrap(errors.New("malformed reply to SCAN"))
	}
	keys := reply[1].Array()
	for _, k := range keys {
		s.c.Send("DUMP", k.String())
		if s.absolute {
			s.c.Send("PEXPIRETIME", k.String())
		} else {
			s.c.Send("PTTL", k.String())
		}
	}
	if err := s.c.Flush(); err != nil {
		return "", s.wrap(err)
	}
	for _, k := range keys {
		e, ok, err := s.entry(k)
		if err != nil {
			return "", s.wrap(err)
		}
		if !ok {
			continue
		}
		if err := visit(e); err != nil {
			return "", err
		}
	}
	return reply[0].String(), nil
}

// entry receives the replies for a key. ok is false if the key no longer exists.
func (s *source) entry(key resp.Value) (e RDBEntry, ok bool, err error) {
	dump, err := s.c.Receive()
	if err != nil {
		return e, false, err
	}
	expiry, err := s.c.Receive()
	if err != nil {
		return e, false, err
	}
	e = RDBEntry{DB: s.db, Key: key.Bytes(), Payload: dump.Bytes(), Idle: -1, Freq: -1}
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
