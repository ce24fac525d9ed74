package moves

// What the source has: every kind of key, and every attribute. Each comes with a way to see it from outside.

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/zonetest"
)

// shop has a type without rdb callbacks, and one whose callbacks keep neither its deadline, its terms nor a text beyond the parameter.
const shop = `#!lua name=shop
local module = redis.register_module{name = 'shop'}
local longest = module.parameter{name = 'longest', type = 'integer', default = 2}
local Item = module.type{name = 'item', fields = {'price', 'count', 'label:string'},
  tables = {bids = {columns = {'who:string', 'bid:number'}, key = 'who', indexes = {best = {'-bid'}}}}}
local Note = module.type{name = 'shop-note', fields = {'text:string'}, wake = function() end, rdb = {
  save = function(note, write) write('s', note.text) end,
  load = function(note, read) note.text = read('s'):sub(1, longest()) end}}
module.command{syntax = 'ITEM.SET key bids:integer', callback = function(key, bids)
  local item = Item.open(key) or Item.create(key)
  item.price, item.count, item.label = 100, 7, 'lamp'
  for i = 1, bids do item.bids:set('user' .. i, i) end
  item:buffer(1):set(string.rep('b', bids))
  item:map(1):set('k', 'v')
  return module.OK
end}
module.command{syntax = 'ITEM.GET key', flags = {'no-writes'}, callback = function(key)
  local item = Item.open(key)
  return item and {item.price, item.count, item.label, item.bids.best:slice(1, 3), item:buffer(1):size(), item:map(1):get('k')}
end}
module.command{syntax = 'NOTE.SET key text at:integer', callback = function(key, text, at)
  local note = Note.create(key)
  note.text = text
  if at > 0 then note:wake_at(at) note:set_terms{'red'} end
  return module.OK
end}
module.command{syntax = 'NOTE.GET key', flags = {'no-writes'}, callback = function(key)
  local note = Note.open(key)
  return {note.text, note:deadline() or 0, note:terms()}
end}`

// jobs belongs to the user clerk, who may not read the secret.
const jobs = `#!lua name=jobs
local later = redis.register_timer{name = 'later', retries = 0, callback = function(e) if e.args[1] == 'fail' then error('no') end end}
redis.register_function('remind', function(keys, args) return later.at(keys[1], tonumber(args[1]), args[2]) and 1 end)
redis.register_function{function_name = 'peek', flags = {'run-as-owner', 'no-writes'},
  callback = function(keys) return redis.call('GET', keys[1]) end}
redis.register_trigger{name = 'spy', prefix = 'watched', callback = function(e) redis.call('GET', 'secret{m}') end}
redis.register_cron{name = 'tick', every = 1000, key = 'ticks{m}', callback = function(e) end}`

func plain(version int) string {
	return fmt.Sprintf("#!lua name=plain\nredis.register_function('version', function() return %d end)", version)
}

// pair declares a type with two fields in a given order.
func pair(name, fields string) string {
	return fmt.Sprintf(`#!lua name=%s
local module = redis.register_module{name = '%[1]s'}
local Pair = module.type{name = '%[1]s', fields = {%s}}
module.command{syntax = '%[1]s.SET key', callback = function(key) Pair.create(key).price = 100 return module.OK end}
module.command{syntax = '%[1]s.GET key', callback = function(key) return Pair.open(key).price end}`, name, fields)
}

const future = "4102444800000" // 2100-01-01

// A kind is one kind of key. $ stands for its name.
type kind struct {
	name, write, read string
	onlyEvald         bool
}

func fill(call string, n int) string {
	return fmt.Sprintf(`EVAL for\si=1,%d\sdo\sredis.call(%s)\send 1 $`, n, call)
}

func kinds() []kind {
	const hash, set, zset, list = "EVAL_RO " + sortedHash + " 1 $", "SORT_RO $ ALPHA", "ZRANGE $ 0 -1 WITHSCORES", "LRANGE $ 0 -1"
	return []kind{
		{name: "text", write: "SET $ text", read: "GET $"},
		{name: "integer", write: "SET $ 12", read: "GET $"},
		{name: "long-string", write: "SETRANGE $ 200000 x", read: "GET $"},
		{name: "like-attributes", write: "SET $ p\x00\xfeevald", read: "GET $"},
		{name: "hash", write: "HSET $ a 1", read: hash},
		{name: "big-hash", write: fill("'HSET',KEYS[1],i,i", 3000), read: hash},
		{name: "timed-hash", write: "HSETEX $ PXAT " + future + " FIELDS 1 a 1", read: "HPEXPIRETIME $ FIELDS 1 a"},
		{name: "ints", write: "SADD $ 1 2", read: set},
		{name: "set", write: "SADD $ a b", read: set},
		{name: "big-set", write: fill("'SADD',KEYS[1],'m'..i", 3000), read: set},
		{name: "zset", write: "ZADD $ 1 a", read: zset},
		{name: "big-zset", write: fill("'ZADD',KEYS[1],i,i", 3000), read: zset},
		{name: "list", write: "RPUSH $ a b", read: list},
		{name: "big-list", write: fill("'RPUSH',KEYS[1],i", 5000), read: list},
		{name: "stream", write: "XADD $ 1-1 a b; XGROUP CREATE $ g 0; XREADGROUP GROUP g c STREAMS $ >", read: "XRANGE $ - +; XPENDING $ g"},
		{name: "producers", write: "XADD $ IDMP p 1 * a b", read: "XRANGE $ - +; XLEN $"},
		{name: "json", write: `JSON.SET $ . {"a":[1,2.5]}`, read: "JSON.GET $"},
		{name: "bloom", write: "BF.ADD $ a", read: "BF.MEXISTS $ a b; BF.INFO $"},
		{name: "cuckoo", write: "CF.ADD $ a", read: "CF.MEXISTS $ a b; CF.INFO $"},
		{name: "cms", write: "CMS.INITBYDIM $ 10 2; CMS.INCRBY $ a 3", read: "CMS.QUERY $ a; CMS.INFO $"},
		{name: "topk", write: "TOPK.RESERVE $ 2; TOPK.ADD $ a b a", read: "TOPK.LIST $ WITHCOUNT"},
		{name: "tdigest", write: "TDIGEST.CREATE $; TDIGEST.ADD $ 1 2 3", read: "TDIGEST.QUANTILE $ 0.5"},
		{name: "sums", write: "TS.CREATE $", read: "TS.RANGE $ - +"},
		{name: "series", write: "TS.CREATE $ LABELS a b; TS.CREATERULE $ sums{m} AGGREGATION sum 10; TS.ADD $ 1 1; TS.ADD $ 11 2",
			read: "TS.RANGE $ - +; EVAL_RO " + seriesRules + " 1 $"},
		{name: "array", write: "ARSET $ 3 a", read: "ARGETRANGE $ 0 3"},
		{name: "vectors", write: "VADD $ VALUES 2 1 0 a; VSETATTR $ a {}", read: "VEMB $ a; VGETATTR $ a"},
		{name: "roaring", write: "R.SETBIT $ 7 1", read: "R.GETINTARRAY $"},
		{name: "roaring64", write: "R64.SETBIT $ 7 1", read: "R64.GETINTARRAY $"},
		{name: "suggestions", write: "FT.SUGADD $ hello 2", read: "FT.SUGGET $ he WITHSCORES"},
		{name: "item", write: "ITEM.SET $ 3", read: "ITEM.GET $", onlyEvald: true},
		{name: "big-item", write: "ITEM.SET $ 3000", read: "ITEM.GET $", onlyEvald: true},
		{name: "note", write: "NOTE.SET $ ab 0", read: "NOTE.GET $"},
	}
}

const (
	sortedHash  = `local\st=redis.call('HGETALL',KEYS[1])\stable.sort(t)\sreturn\st`
	seriesRules = `local\st=redis.call('TS.INFO',KEYS[1])\sfor\si=1,#t,2\sdo\sif(t[i].ok\sor\st[i])=='rules'then\sreturn\st[i+1]\send\send`
)

func (k kind) key() string { return k.name + "{m}" }

// run sends the commands of a kind for a key, and returns their replies.
func run(commands, key string, do func(line string, args ...string) string) (replies string) {
	for _, line := range strings.Split(commands, "; ") {
		args := strings.Split(line, " ")
		for i, arg := range args {
			args[i] = strings.NewReplacer("$", key, `\s`, " ").Replace(arg)
		}
		replies += do(args[0], args[1:]...) + "\n"
	}
	return replies
}

func must(c *proctest.Conn) func(string, ...string) string {
	return func(line string, args ...string) string { return proctest.Text(c.Do(line, args...)) }
}

// A probe gives a source one attribute, and shows it on any server.
type probe struct {
	set  func(s *proctest.Conn)
	show func(c *proctest.Conn) string
	// A tool that leaves it behind says so, unless it is silent. An incidental one may arrive although no medium carries it.
	silent, incidental bool
}

func eachKey(show func(k kind) string) (all string) {
	for _, k := range kinds() {
		if !k.onlyEvald {
			all += k.name + "=" + show(k) + " "
		}
	}
	return all
}

// fields returns some fields of each item of a list of maps.
func fields(list reply.Value, names ...string) (text string) {
	for _, item := range list.Elems {
		for pair := range slices.Chunk(item.Elems, 2) {
			if slices.Contains(names, pair[0].Text) {
				text += proctest.Text(pair[1]) + " "
			}
		}
	}
	return text
}

func ask(line string, args ...string) func(*proctest.Conn) string {
	return func(c *proctest.Conn) string { return c.Try(line, args...) }
}

// forget leaves a type undeclared.
func forget(s *proctest.Conn, name string) {
	s.Do("FUNCTION LOAD", pair(name, priceFirst))
	s.Do(name+".SET", name+"{m}")
	s.Do("FUNCTION DELETE", name)
}

const priceFirst, countFirst = "'price', 'count'", "'count', 'price'"

// swapped returns the payload of an empty pair whose fields have the other order.
func swapped(name string) string {
	var w rdb.Writer
	header := append([]byte{0, 1, 6, byte(len(name))}, name...)
	w.Module(rdb.ModuleData{Name: "evald-raw", Fields: []rdb.ModuleField{{Tag: rdb.StringField, String: header}}})
	return string(w.AddAttributes(rdb.NoAttributes().With(attribute.Layout, []byte(`{"":["count","price"]}`))))
}

// knowsLayout shows whether a server refuses the other order. The key has expired already, so nothing is stored.
func knowsLayout(name string) func(*proctest.Conn) string {
	return func(c *proctest.Conn) string { return c.Try("RESTORE probe{m} 1", swapped(name), "ABSTTL") }
}

const protect = "redis.call('PEXPIREAT', KEYS[1], ARGV[1]) return redis.protect(KEYS[1])"

func probes() map[attribute.ID]probe {
	nothing := func(*proctest.Conn) {}
	return map[attribute.ID]probe{
		attribute.Expiry: {set: nothing, show: func(c *proctest.Conn) string { // with Protection
			return eachKey(func(k kind) string { return c.Try("PEXPIRETIME", k.key()) })
		}},
		attribute.Protection: {
			set: func(s *proctest.Conn) {
				for _, k := range kinds() {
					s.Want("1", "EVAL", protect, "1", k.key(), future)
				}
				s.Do("FCALL seq_block 1 invoices{m} 10")
				s.Do("SET seq:{m} 1") // it only looks like a sequence
				s.Do("HSET idempotent{m} print 1 state 2 token 3")
			},
			show: func(c *proctest.Conn) string {
				marked := func(key string) string {
					_, found := rdb.AttributesOf([]byte(c.Do("DUMP", key).Text)).Get(attribute.Protection)
					return fmt.Sprint(found)
				}
				return eachKey(func(k kind) string { return marked(k.key()) }) +
					marked("invoices{m}") + marked("seq:{m}") + marked("idempotent{m}")
			}},
		attribute.Layout: {set: func(s *proctest.Conn) { forget(s, "stranded") }, show: knowsLayout("stranded"), silent: true},
		attribute.EarlierLayouts: {set: func(s *proctest.Conn) { forget(s, "gone"); s.Do("DEL gone{m}") },
			show: knowsLayout("gone"), silent: true, incidental: true},
		attribute.ModuleParts: {set: func(s *proctest.Conn) { s.Do("NOTE.SET parts{m} abcdef", future) }, show: ask("NOTE.GET parts{m}")},
		attribute.Jobs: {
			set: func(s *proctest.Conn) {
				s.Do("FCALL remind 1 order{m}", future, "pay")
				s.Do("FCALL remind 1 broken{m} 1 fail")
				s.AwaitMatch("broken", "TRIGGER DEAD later LIST")
			},
			show: func(c *proctest.Conn) string { return c.Try("TRIGGER JOBS later 0") + c.Try("TRIGGER DEAD later LIST") }},
		attribute.CallIDs: {
			set: func(s *proctest.Conn) {
				s.Do("LPUSH calls{m} x")
				s.Try("FCALL seq_block@refused@7 1 calls{m} 1")
				s.Do("DEL calls{m}")
				s.Do("FCALL seq_block@first 1 calls{m} 1")
				s.Do("BITOP@second NOT flipped{m} calls{m}") // its first argument is no key
				s.Do("DEL flipped{m}")
			},
			show: func(c *proctest.Conn) string {
				return c.Try("FCALL seq_block@first 1 calls{m} 1") + c.Try("FCALL seq_block@refused 1 calls{m} 1") +
					c.Try("BITOP@second NOT flipped{m} calls{m}") + c.Try("EXISTS flipped{m}")
			}},
		attribute.Code: {set: nothing, show: ask("FCALL version 1 {m}")},
		attribute.Owners: {
			set: func(s *proctest.Conn) {
				s.Do("TRIGGER OWNER jobs clerk")
				s.Do("TRIGGER PAUSE tick")
				s.Do("FUNCTION LOAD REPLACE", plain(3)) // a change of another library must keep them
			},
			show: func(c *proctest.Conn) string {
				list := c.Do("TRIGGER LIST")
				return fields(list, "name", "owner") + fmt.Sprint(strings.Count(fields(list, "state"), "paused"))
			}},
		attribute.Versions: {set: nothing, show: func(c *proctest.Conn) string {
			return fields(c.Do("FUNCTION VERSIONS plain WITHCODE"), "version", "current", "loaded", "before", "library_code")
		}},
		attribute.Indexes: {set: func(s *proctest.Conn) { s.Do("FT.CREATE products PREFIX 1 {m}product: SCHEMA name TEXT") },
			show: ask("FT._LIST")},
		attribute.Scripts: {set: func(s *proctest.Conn) { s.Do("SCRIPT LOAD", "return 1") }, silent: true,
			show: ask("SCRIPT EXISTS e0e1f9fabfc9d4800c877a703b823ac0578ff8db")},
		attribute.ScriptNames: {set: func(s *proctest.Conn) { s.Do("SCRIPT DEPLOY two", "return 2") },
			show: func(c *proctest.Conn) string { return fmt.Sprint(strings.Contains(c.Try("SCRIPT LIST"), "two")) }},
		attribute.TimeZones: {
			set: func(s *proctest.Conn) {
				s.Do("TZDATA LOAD", zonetest.Packed("2999a", map[string]time.Duration{"Asia/Tokyo": time.Hour}))
			},
			show: func(c *proctest.Conn) string { return c.Info("tzdata_version") }},
		attribute.Users: {set: nothing, show: ask("ACL USERS"), silent: true},
		attribute.Parameters: {set: func(s *proctest.Conn) { s.Do("CONFIG SET shop.longest 9"); s.Try("CONFIG REWRITE") },
			show: ask("CONFIG GET shop.longest"), silent: true},
		attribute.Membership: {set: nothing, show: ask("CLUSTER MYSHARDID"), silent: true, incidental: true},
		attribute.CatalogVersion: {set: nothing, silent: true, incidental: true,
			show: func(c *proctest.Conn) string { return reply.ParseInfo(c.Try("INFO cluster"))["catalog_version"] }},
	}
}

const clerk = "clerk on nopass +@all ~watched* ~order* ~broken* ~ticks*"

// seed fills a server.
func seed(c *proctest.Conn) {
	c.Do("ACL SETUSER " + clerk)
	for _, code := range []string{shop, jobs, plain(1), plain(2)} {
		c.Do("FUNCTION LOAD REPLACE", code)
	}
	c.Do("SET secret{m} 42")
	for _, k := range kinds() {
		run(k.write, k.key(), must(c))
	}
	for _, a := range attribute.All() {
		probes()[a.ID].set(c)
	}
}
