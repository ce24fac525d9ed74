package scans

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
)

const library = `#!lua name=scanned
local module = redis.register_module{name = 'scanned'}
local Book = module.type{name = 'book', fields = {'title:string'}}
local later = redis.register_timer{name = 'later', callback = function() end}
module.command{syntax = 'BOOK.SCAN key cursor:integer', flags = {'no-writes'}, callback = function(key, cursor)
  local next, keys = Book.open(key):map(1):scan(cursor, 20)
  return {tostring(next), keys}
end}
local add = {
  keys = function(key, name) redis.call('SET', name, '') end,
  set = function(key, name) redis.call('SADD', key, name) end,
  hash = function(key, name) redis.call('HSET', key, name, '') end,
  zset = function(key, name) redis.call('ZADD', key, 1, name) end,
  jobs = function(key, name) later.after(name, 86400000) end,
}
module.command{syntax = 'BOOK.ADD key name', callback = function(key, name)
  local book = Book.open(key) or Book.create(key)
  book:map(1):set(name, '')
  return module.OK
end}
add.map = function(key, name) redis.call('BOOK.ADD', key, name) end
redis.register_function('fill', function(keys, args)
  for i = tonumber(args[3]), tonumber(args[4]) - 1 do add[args[1]](keys[1], args[2] .. i) end
  return 0
end)`

// A subject is something to scan, with its ledger: the elements are its prefix and a number. Those below always are there throughout,
// and those from written on were never added.
type subject struct {
	kind, key, prefix string
	always, written   int

	// The scan in progress.
	cursor string
	seen   map[int]bool
	total  int // elements of the ledger that it has returned
	moves  int // of the site, when it began
}

func (u *subject) isCollection() bool { return u.kind != "keys" && u.kind != "jobs" }

func (u *subject) shard(s *site) int {
	if strings.HasPrefix(u.key, moving) {
		return s.owner
	} else if strings.HasPrefix(u.key, onSecond) {
		return len(s.addrs) - 1
	}
	return 0
}

func (u *subject) fill(s *site, key string, from, to int) {
	s.write("FCALL fill 1", key, u.kind, u.prefix, fmt.Sprint(from), fmt.Sprint(to))
	u.written = max(u.written, to)
}

// change adds elements, or replaces a collection with one of another size that also has the permanent elements.
func (u *subject) change(s *site) {
	way, spare := s.rng.IntN(4), u.key+":new"
	switch {
	case way == 0 || !u.isCollection():
		u.fill(s, u.key, u.written, u.written+s.rng.IntN(u.always))
	case way == 1 && u.kind == "set":
		s.write("SUNIONSTORE", u.key, u.key)
	case way == 1 && u.kind == "zset":
		s.write("ZUNIONSTORE", u.key, "1", u.key)
	case way == 1:
		s.write("EVAL", "redis.call('RESTORE', KEYS[1], 0, redis.call('DUMP', KEYS[1]), 'REPLACE')", "1", u.key)
	default:
		size := u.always << s.rng.IntN(3)
		if u.kind == "map" { // its scan starts again on another node if the cursor's entry is gone
			size = u.written
		}
		s.write("DEL", spare)
		u.fill(s, spare, 0, size)
		if way == 2 {
			s.write("COPY", spare, u.key, "REPLACE")
		} else {
			s.write("EVAL", "redis.pcall('RENAME', KEYS[1], KEYS[2])", "2", spare, u.key)
		}
	}
}

// page returns the cursor and the elements of the next page.
func (u *subject) page(s *site) (cursor string, names []string) {
	command := map[string]string{
		"keys": "SCAN # COUNT 40", "set": "SSCAN @ # COUNT 20", "hash": "HSCAN @ # COUNT 20 NOVALUES",
		"zset": "ZSCAN @ # COUNT 20 NOSCORES", "map": "BOOK.SCAN @ #", "jobs": "TRIGGER JOBS later #",
	}[u.kind]
	v := s.do(u.shard(s), true, strings.Fields(strings.NewReplacer("@", u.key, "#", u.cursor).Replace(command))...).Array()
	for _, element := range v[1].Array() {
		if element.Type() == resp.Array {
			element = respclient.Fields(element)["key"]
		}
		names = append(names, element.String())
	}
	return v[0].String(), names
}

// advance scans about a third of the permanent elements. At the scan's end it checks the result, and reports true.
func (u *subject) advance(s *site) (ended bool) {
	if u.seen == nil {
		u.cursor, u.seen, u.total, u.moves = "0", map[int]bool{}, 0, s.moves
	}
	for goal := u.total + u.written/3; u.total < goal && !ended; ended = u.cursor == "0" {
		var names []string
		u.cursor, names = u.page(s)
		for _, name := range names {
			number, ours := strings.CutPrefix(name, u.prefix)
			if n, err := strconv.Atoi(number); ours && err == nil && n < u.written {
				u.seen[n], u.total = true, u.total+1
			} else if ours || u.isCollection() {
				s.t.Fatalf("the scan of %s has %q, which was never written", u.key, name)
			}
		}
	}
	if ended {
		u.check(s)
		u.seen = nil
	}
	return ended
}

func (u *subject) check(s *site) {
	missed := 0
	for n := range u.always {
		if !u.seen[n] {
			missed++
		}
	}
	if missed > 0 {
		s.t.Errorf("the scan of %s has missed %d of %d elements", u.key, missed, u.always)
	}
	// Only on another shard does a scan start again. Elsewhere a change of the table's size can repeat a few buckets.
	if repeated := u.total - len(u.seen); repeated > 40+len(u.seen)/20 && (u.moves == s.moves || !strings.HasPrefix(u.key, moving)) {
		s.t.Errorf("the scan of %s has repeated %d of %d elements", u.key, repeated, len(u.seen))
	}
}

func TestScans(t *testing.T) {
	eachSite(t, func(s *site) {
		s.write("FUNCTION LOAD REPLACE", library)
		var subjects []*subject
		add := func(kind, tag string, n int) {
			key := fmt.Sprint(tag, kind, n)
			u := &subject{kind: kind, key: key, prefix: "e", always: n}
			if !u.isCollection() {
				u.prefix = key + ":"
			}
			proctest.Eventually(s.t, func() error { // until the shard has the library
				_, err := s.send(s.anyNode(0), false, "FCALL", "fill", "1", key, kind, u.prefix, "0", fmt.Sprint(n))
				return err
			})
			u.written, subjects = n, append(subjects, u)
		}
		for _, tag := range []string{onFirst, onSecond} {
			add("keys", tag, 1000)
		}
		add("jobs", onFirst, 1000)
		for _, kind := range []string{"set", "hash", "zset", "map"} {
			add(kind, moving, 2000)
			add(kind, moving, map[bool]int{false: 200, true: 520}[kind == "hash"]) // one block, until it grows
		}
		s.awaitFollowers()
		for _, fault := range s.schedule(3) {
			for _, u := range subjects {
				u.advance(s)
				u.change(s)
			}
			s.t.Log(fault)
			s.faults[fault]()
		}
		for _, u := range subjects {
			for !u.advance(s) {
			}
		}
	})
}

// awaitFollowers waits until every node has what was written so far.
func (s *site) awaitFollowers() {
	for shard, nodes := range s.addrs {
		if len(nodes) == 1 {
			continue
		}
		want := s.do(shard, false, "DBSIZE").Integer()
		for _, addr := range nodes {
			proctest.Await(s.t, "all keys on "+addr, func() bool {
				v, err := s.send(addr, true, "DBSIZE")
				return err == nil && v.Integer() == want
			})
		}
	}
}
