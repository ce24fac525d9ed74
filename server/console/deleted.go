package console

// The values of keys that were deleted in the console, for Undo. Any goroutine may use them.

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/server"
)

const (
	maxDeleted   = 128 << 20        // bytes, of all sessions
	deletedFor   = 10 * time.Minute // longer than a page offers Undo, which leaves time to resolve a conflict
	deletedExtra = 1 << 10          // bytes that a value counts for besides its own
)

// A deletedKey is what Undo needs.
type deletedKey struct {
	db      int
	name    string
	payload []byte // of DUMP
	expires int64  // unix ms, or 0
	forget  context.CancelFunc
}

type deletion struct {
	by *session
	id string
}

// deletedKeys never drops a value early. When it is full, the next deletion is told that there is no Undo.
type deletedKeys struct {
	mu    sync.Mutex
	all   map[deletion]*deletedKey
	bytes int // kept or reserved
}

// reserve makes sure that a value of any size can be kept. If it returns true, unreserve must follow.
func (d *deletedKeys) reserve() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.bytes+server.MaxStepReplies > maxDeleted {
		return false
	}
	d.bytes += server.MaxStepReplies
	return true
}

func (d *deletedKeys) unreserve() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.bytes -= server.MaxStepReplies
}

// keep holds a value until it is restored, its time has passed, or the session ends.
func (d *deletedKeys) keep(s *session, id string, key *deletedKey) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.all == nil {
		d.all = map[deletion]*deletedKey{}
	}
	var life context.Context
	life, key.forget = context.WithTimeout(s.life, deletedFor)
	size, at := len(key.name)+cap(key.payload)+deletedExtra, deletion{s, id}
	d.all[at] = key
	d.bytes += size
	context.AfterFunc(life, func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.bytes -= size
		if d.all[at] == key {
			delete(d.all, at)
		}
	})
}

func (d *deletedKeys) find(s *session, id string) *deletedKey {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.all[deletion{s, id}]
}

// rebuild returns commands that create the key without RESTORE. web/keyactions.js lists the permissions that they need.
func (k *deletedKey) rebuild() ([][]string, error) {
	v, err := rdb.Decode(k.payload)
	if err != nil {
		return nil, err
	}
	var create []string
	var expire [][]string
	switch v.Kind {
	case rdb.String:
		create = []string{"SET", k.name, string(v.String)}
	case rdb.List:
		create = []string{"RPUSH", k.name}
	case rdb.Set:
		create = []string{"SADD", k.name}
	case rdb.ZSet:
		create = []string{"ZADD", k.name}
	case rdb.Hash:
		create = []string{"HSET", k.name}
	default:
		return nil, errors.New("only RESTORE can create a key of this type")
	}
	for _, item := range v.Items {
		create = append(create, string(item))
	}
	for _, m := range v.Members {
		create = append(create, strconv.FormatFloat(m.Score, 'g', -1, 64), string(m.Name))
	}
	for _, f := range v.Fields {
		create = append(create, string(f.Name), string(f.Value))
		if f.ExpireAt != 0 {
			expire = append(expire, []string{"HPEXPIREAT", k.name, strconv.FormatInt(f.ExpireAt, 10), "FIELDS", "1", string(f.Name)})
		}
	}
	if k.expires != 0 {
		expire = append(expire, []string{"PEXPIREAT", k.name, strconv.FormatInt(k.expires, 10)})
	}
	return append([][]string{create}, expire...), nil
}
