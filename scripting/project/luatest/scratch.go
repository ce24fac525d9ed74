package luatest

// This file runs one variation of a script call on a scratch server. Discarding that server also rolls back what an undo log
// would not: Lua state, statistics and coverage.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// hangTimeout guards against a server that does not answer.
const hangTimeout = time.Minute

// snapshot is a script call with the state that it finds.
type snapshot struct {
	command, declared      []string
	user, clock, libraries string
	keys                   []*storedKey
}

type storedKey struct {
	name, kind, dump string
	expiry           int // unix ms; 0: none
}

// variation is a change to a call. The zero value changes nothing.
type variation struct {
	twice bool
	key   *storedKey
	size  int // of key; 0: it is missing
}

func (v variation) String() string {
	switch {
	case v.key == nil:
		return "when sent twice"
	case v.size == 0:
		return fmt.Sprintf("with %q missing", v.key.name)
	}
	return fmt.Sprintf("with %d elements in %q", v.size, v.key.name)
}

type outcome struct {
	failure              string // the error reply
	wrote                bool   // and kept its writes
	work                 int
	expiring, persistent []string // the keys afterwards
}

// refusal returns the text of an error reply. ok is false for nil and for errors of the connection.
func refusal(err error) (text string, ok bool) {
	var reply respclient.Error
	ok = errors.As(err, &reply)
	return string(reply), ok
}

// sequence sends commands until one fails.
type sequence struct {
	send func(...string) (resp.Value, error)
	err  error
}

func (s *sequence) do(args ...string) (v resp.Value) {
	if s.err == nil {
		v, s.err = s.send(args...)
	}
	return v
}

func (s *sequence) texts(args ...string) (list []string) {
	for _, v := range s.do(args...).Array() {
		list = append(list, v.String())
	}
	return list
}

func (s *sequence) sorted(args ...string) []string {
	return slices.Sorted(slices.Values(s.texts(args...)))
}

// takeSnapshot returns nil for a call that is malformed, in a transaction or in another database, and if there are too many keys.
func (r *runner) takeSnapshot(caller *session, command []string) (*snapshot, error) {
	c := sequence{send: r.ask}
	state := c.do("CLIENT", "LIST", "ID", caller.id).String()
	n, err := strconv.Atoi(command[2])
	if err != nil || n < 0 || n > len(command)-3 || !strings.Contains(state, " db=0 ") || !strings.Contains(state, " multi=-1 ") {
		return nil, c.err
	}
	if c.do("DBSIZE").Integer() > maxCopiedKeys {
		return nil, c.err
	}
	s := &snapshot{command: slices.Clone(command), declared: command[3 : 3+n], user: caller.user,
		clock: c.do("DEBUG", "CLOCK").String(), libraries: c.do("FUNCTION", "DUMP").String()}
	if suffix, ok := strings.CutPrefix(strings.ToUpper(command[0]), "EVALSHA"); ok {
		s.command[0], s.command[1] = "EVAL"+suffix, c.do("SCRIPT", "SHOW", command[1]).String()
	}
	var others []*storedKey
	for _, name := range c.sorted("KEYS", "*") {
		k := &storedKey{name, c.do("TYPE", name).String(), c.do("DUMP", name).String(), max(0, c.do("PEXPIRETIME", name).Integer())}
		if slices.Contains(s.declared, name) {
			s.keys = append(s.keys, k)
		} else {
			others = append(others, k)
		}
	}
	s.keys = append(s.keys, others...)
	return s, c.err
}

// try runs a variation. An error reply as err means that the data could not be set up.
func (p *probe) try(v variation) (o outcome, err error) {
	conn, stop, err := p.options.Probes.Start()
	if err != nil {
		return o, err
	}
	defer stop()
	defer conn.Close()
	defer context.AfterFunc(p.ctx, func() { conn.Close() })()
	conn.SetDeadline(time.Now().Add(hangTimeout + 2*p.options.Timeout))
	c := &sequence{send: respclient.New(conn).Do}
	c.do("CONFIG", "SET", "script-max-runtime", fmt.Sprint(max(1, p.options.Timeout.Milliseconds()))) // ends an endless loop
	p.snapshot.load(c, v)
	if v.twice {
		_, _ = c.send(p.command...) // its outcome is the usual one
	}
	c.do("SCRIPT", "STATS", "RESET")
	if c.err != nil {
		return o, c.err
	}
	_, err = c.send(p.command...)
	if o.failure, _ = refusal(err); o.failure == "" {
		c.err = err
	}
	for _, script := range respclient.Fields(c.do("SCRIPT", "STATS")) {
		f := respclient.Fields(script)
		const valueBytes = 16 // memory stands for the elements of replies, which cost no steps
		o.work += f["steps"].Integer() + f["commands"].Integer() + f["keys_touched"].Integer() + f["max_bytes"].Integer()/valueBytes
		o.wrote = o.wrote || f["keys_touched"].Integer() > 0 && f["rolled_back"].Integer() == 0
	}
	for _, name := range c.sorted("KEYS", "*") {
		if c.do("PTTL", name).Integer() == -1 {
			o.persistent = append(o.persistent, name)
		} else {
			o.expiring = append(o.expiring, name)
		}
	}
	return o, c.err
}

// load sets up an empty server. The libraries follow the data, so that their triggers do not fire for it.
func (s *snapshot) load(c *sequence, v variation) {
	c.do("DEBUG", "CLOCK", s.clock)
	for _, k := range s.keys {
		if k != v.key || v.size > 0 {
			c.do("RESTORE", k.name, strconv.Itoa(k.expiry), k.dump, "ABSTTL")
		}
	}
	if v.size > 0 {
		c.do("EVAL", growScript, "1", v.key.name, v.key.kind, strconv.Itoa(v.size))
	}
	c.do("FUNCTION", "RESTORE", s.libraries, "REPLACE")
	if s.user != "" {
		c.do("ACL", "SETUSER", s.user, "on", "nopass", "~*", "&*", "+@all")
		c.do("AUTH", s.user, "x")
	}
}

// growScript fills a collection with copies of its values and scores. New members are numbers, which are also valid JSON.
const growScript = `
local key, kind, size = KEYS[1], ARGV[1], tonumber(ARGV[2])
local function fill(length, samples, add)
  for i = redis.call(length, key) + 1, size do add(900000000 + i, samples[i % #samples + 1]) end
end
if kind == 'list' then
  fill('LLEN', redis.call('LRANGE', key, 0, -1), function(_, value) redis.call('RPUSH', key, value) end)
elseif kind == 'set' then
  fill('SCARD', {true}, function(id) redis.call('SADD', key, id) end)
elseif kind == 'zset' then
  fill('ZCARD', redis.call('ZRANGE', key, 0, -1), function(id, like) redis.call('ZADD', key, redis.call('ZSCORE', key, like), id) end)
elseif kind == 'hash' then
  local values = redis.call('HVALS', key)
  table.sort(values)
  fill('HLEN', values, function(id, value) redis.call('HSET', key, id, value) end)
else
  local entry = redis.call('XRANGE', key, '-', '+', 'COUNT', 1)[1]
  fill('XLEN', {entry and entry[2] or {'n', 1}}, function(_, fields) redis.call('XADD', key, '*', unpack(fields)) end)
end`
