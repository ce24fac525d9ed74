package moves

// A value is read only in the layout in which it was written.

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
)

// typed declares the type pair. declaration has the other fields of module.type, and an omitted table is not filled.
func typed(declaration string) string {
	return `#!lua name=typed
local module = redis.register_module{name = 'typed'}
local T = module.type{name = 'pair-type', ` + declaration + `}
module.command{syntax = 'T.SET key', callback = function(key)
  local v = T.create(key)
  v.price, v.count = 100, 7
  pcall(function() v.t:set(1, 10) v.t:set(2, 20) end)
  return module.OK
end}
module.command{syntax = 'T.GET key', callback = function(key) return T.open(key).price end}
module.command{syntax = 'T.FIRST key', callback = function(key) return (T.open(key).t.i:at(1)) end}`
}

func withTable(key, index string) string {
	return fmt.Sprintf("fields = {%s}, tables = {t = {columns = {'k:%s', 'a:number'}, key = 'k', indexes = {i = {'%s'}}}}",
		priceFirst, key, index)
}

const callbacks = `, rdb = {save = function(v, write) write('i', v.price) end, load = function(v, read) v.price = read('i') end}`

type difference struct{ name, from, to, message string }

func differences() []difference {
	return []difference{
		{"fields", "fields = {" + priceFirst + "}", "fields = {" + countFirst + "}", `\{price, count\}.*\{count, price\}`},
		{"fields with callbacks", "fields = {" + priceFirst + "}" + callbacks, "fields = {" + countFirst + "}" + callbacks,
			`\{price, count\}.*\{count, price\}`},
		{"index", withTable("integer", "a"), withTable("integer", "-a"), `index i by a.*index i by -a`},
		{"key", withTable("integer", "a"), withTable("string", "a"), `k:integer.*k:string`},
	}
}

func (t *trip) serveTyped(declaration string, args ...string) (*proctest.Node, *proctest.Conn) {
	file := filepath.Join(t.TempDir(), "typed.lua")
	if err := os.WriteFile(file, []byte(typed(declaration)), 0o600); err != nil {
		t.Fatal(err)
	}
	n := t.start(append(args, "--loadmodule", file)...)
	return n, n.Dial()
}

func TestAnotherLayoutIsRefused(t *testing.T) {
	for _, d := range differences() {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			trip := &trip{T: t}
			source, from := trip.serveTyped(d.from)
			target, to := trip.serveTyped(d.to)
			from.Do("T.SET k")
			from.Do("SET other 1")
			host, port, _ := net.SplitHostPort(target.Addr)
			refusal := "misread.*" + d.message
			to.WantMatch(refusal, "RESTORE k 0", from.Do("DUMP k").Text)
			from.WantMatch(refusal, "MIGRATE", host, port, "k", "0", "60000")
			export := trip.export(source.Addr)
			for _, input := range [][]string{{"--from", source.Addr}, {"--from", source.Addr, "--scan"}, {export},
				{trip.restore(trip.backUp(source.Addr)), "--missing"}} {
				proctest.Tool(t, evald(t), "!"+refusal+".*nothing was written", append([]string{"import", "--to", target.Addr}, input...)...)
			}
			proctest.Tool(t, evald(t), "!"+refusal, "migrate", "--from", source.Addr, "--to", target.Addr, "--check")

			to.Do("SET own 1")
			host, port, _ = net.SplitHostPort(source.Addr)
			to.Do("REPLICAOF", host, port)
			to.AwaitMatch("link_error:.*"+refusal, "INFO replication")
			to.Want("[own]", "KEYS *")

			from.Do("DEL k") // the same in the stream
			trip.follow(to, source.Addr)
			from.Do("T.SET k")
			to.AwaitMatch("link_error:.*"+refusal, "INFO replication")
			to.Want("[other]", "KEYS *")
		})
	}
}

func TestAValueMayPrecedeItsLibrary(t *testing.T) {
	for _, d := range differences() {
		t.Run(d.name, func(t *testing.T) {
			trip := &trip{T: t}
			_, from := trip.serveTyped(d.from)
			from.Do("T.SET k")
			target := trip.start()
			target.Dial().Do("RESTORE k 0", from.Do("DUMP k").Text)
			target.Restart()
			to := target.Dial()
			to.WantMatch("would misread", "FUNCTION LOAD", typed(d.to))
			to.Do("FUNCTION LOAD", typed(d.from))
			to.Want("100", "T.GET k")
		})
	}
}

func TestLayoutsThatFit(t *testing.T) {
	trip := &trip{T: t}
	_, short := trip.serveTyped("fields = {" + priceFirst + "}")
	long := trip.start().Dial()
	long.Do("FUNCTION LOAD", typed(strings.Replace(withTable("integer", "a"), "'count'", "'count', 'more'", 1)))
	short.Do("T.SET short")
	long.Do("T.SET long")
	long.Do("RESTORE short 0", short.Do("DUMP short").Text)
	short.Do("RESTORE long 0", long.Do("DUMP long").Text)
	long.Want("100", "T.GET short")
	short.Want("100", "T.GET long")

	// The value keeps the layout of what this server does not declare.
	_, other := trip.serveTyped(withTable("integer", "-a"))
	other.WantMatch("misread.*index i by -a", "RESTORE long 0", short.Do("DUMP long").Text)

	_, newer := trip.serveTyped("version = 2, fields = {" + countFirst + "}, upgrade = function(v) v.price, v.count = v.count, v.price end")
	newer.Do("RESTORE short 0", short.Do("DUMP short").Text)
	newer.Want("100", "T.GET short")
	short.WantMatch("unreadable: it has version 2 .* has version 1", "RESTORE newer 0", newer.Do("DUMP short").Text)
	_, noUpgrade := trip.serveTyped("version = 2, fields = {" + priceFirst + "}")
	noUpgrade.WantMatch("unreadable: it has version 1 .* has version 2", "RESTORE older 0", short.Do("DUMP short").Text)

	// After a rollback, the source cannot read the value either, so nothing is lost.
	long.Do("FUNCTION LOAD REPLACE", typed("version = 2, upgrade = function() end, fields = {"+priceFirst+"}"))
	long.Want("100", "T.GET short")
	long.Do("FUNCTION ROLLBACK typed")
	short.Do("RESTORE rolled-back 0", long.Do("DUMP short").Text)
}

// A payload of 0.8.0 is one without attributes.
func TestPayloadWithoutALayout(t *testing.T) {
	for _, d := range differences()[2:] {
		trip := &trip{T: t}
		_, from := trip.serveTyped(d.from)
		from.Do("T.SET k")
		old := string(new(rdb.Writer).WithAttributes([]byte(from.Do("DUMP k").Text), nil))
		from.Do("RESTORE copy 0", old)
		from.Want("1", "T.FIRST copy")

		to := trip.start().Dial()
		to.Do("RESTORE k 0", old)
		to.Do("FUNCTION LOAD", typed(d.to))
		to.WantMatch("misread.*"+d.message, "RESTORE copy 0", old)
		to.WantMatch("misread.*"+d.message, "T.FIRST k")
		if d.name == "index" {
			to.Do("FUNCTION LOAD REPLACE", typed("version = 2, upgrade = function() end, "+d.to))
			to.Want("2", "T.FIRST k")
		}
	}
}

func TestAnOmittedTableKeepsItsLayout(t *testing.T) {
	const second = "version = 2, upgrade = function() end, "
	for name, start := range map[string]func(*trip) *proctest.Conn{
		"one server": func(t *trip) *proctest.Conn { return t.start().Dial() },
		"shards":     func(t *trip) *proctest.Conn { first, _ := t.shards(); return first },
	} {
		t.Run(name, func(t *testing.T) {
			c := start(&trip{T: t})
			c.Do("FUNCTION LOAD", typed(withTable("integer", "a")))
			c.Do("T.SET k{m}")
			c.Do("FUNCTION LOAD REPLACE", typed(second+"fields = {"+priceFirst+"}"))
			c.Want("100", "T.GET k{m}")
			c.WantMatch("would misread.*by a.*by -a", "FUNCTION LOAD REPLACE", typed(second+withTable("integer", "-a")))
			c.Do("FUNCTION LOAD REPLACE", typed(second+withTable("integer", "a")))
			c.Want("1", "T.FIRST k{m}")
			c.Do("FUNCTION LOAD REPLACE", typed("version = 3, upgrade = function() end, "+withTable("integer", "-a")))
			c.Want("2", "T.FIRST k{m}")
		})
	}
}

func TestShardsRefuseAnUndeclaredType(t *testing.T) {
	trip := &trip{T: t}
	_, from := trip.serveTyped("fields = {" + priceFirst + "}")
	from.Do("T.SET k")
	first, second := trip.shards()
	trip.moveSlot(first, second)
	second.WantMatch("deploy that library first", "RESTORE k{m} 0", from.Do("DUMP k").Text)
	second.Do("FUNCTION LOAD", typed("fields = {"+priceFirst+"}"))
	second.Do("RESTORE k{m} 0", from.Do("DUMP k").Text)
	second.Want("100", "T.GET k{m}")
}
