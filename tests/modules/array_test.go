package modules

import (
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
)

const (
	arrayReplies = "testdata/array/replies.golden"
	arrayPayload = "testdata/array/payload.golden"
	allIndexes   = " 0 18446744073709551614"
)

// typed shows a reply exactly, with its types.
func typed(v reply.Value) string {
	switch {
	case v.IsNull():
		return "nil"
	case v.Kind == '$':
		return strconv.Quote(v.Text)
	case !v.IsAggregate():
		return string(v.Kind) + v.Text
	}
	var list []string
	for _, e := range v.Elems {
		list = append(list, typed(e))
	}
	return strings.TrimPrefix(string(v.Kind), "*") + fmt.Sprint(list)
}

func (c conn) typed(line string) string {
	c.Send(line)
	return typed(c.Receive())
}

// fillArray makes an array with every kind of element and of index.
func (c conn) fillArray(key string) {
	c.Want("300", "ARSET "+key+" 5000", items(-150, 300)...)
	c.Want("15", "ARSET "+key+` 0 "" a 007 -0 1.0 -0.0 2.5 0.1 1.50 1e3 10000000000000000.0 2305843009213693951 2305843009213693952`,
		"\x00\xff", strings.Repeat("long", 99))
	c.Want("4", "ARMSET "+key+" 1125899906842623 a 1125899906842624 b 9223372036854775808 c 18446744073709551614 d")
	c.Want("1", "ARSEEK "+key+" 4294967296")
}

func (c conn) arrayState(key string) string {
	return c.typed("ARNEXT "+key) + c.typed("ARSCAN "+key+allIndexes)
}

func (c conn) sameArray(other conn, key string) {
	c.TB.Helper()
	if got, want := c.arrayState(key), other.arrayState(key); got != want {
		c.TB.Fatalf("array %s is\n%.900s, want\n%.900s", key, got, want)
	}
}

func TestArrayRecordedReplies(t *testing.T) {
	recorded := readText(t, arrayReplies)
	want := strings.Split(recorded, "\n")
	for i, got := range strings.Split(serve(t).answersAs(conn.typed, recorded), "\n") {
		if got != want[i] {
			t.Errorf("\n got %s\nwant %s", got, want[i])
		}
	}
	for _, s := range server.Commands().All() {
		if s.Module == "array" && !strings.Contains(recorded, strings.ToUpper(s.Name)+" ") {
			t.Errorf("nothing calls %s", s.Name)
		}
	}
}

func TestArrayPayloads(t *testing.T) {
	c := serve(t)
	recorded, err := hex.DecodeString(strings.TrimSpace(readText(t, arrayPayload)))
	check(t, err)
	c.fillArray("made")
	c.Want("OK", "RESTORE restored 0", string(recorded))
	if got, want := c.arrayState("restored"), c.arrayState("made"); got != want {
		t.Errorf("Redis's payload gives\n%.900s, want\n%.900s", got, want)
	}
	n := func(i uint64) rdb.ModuleField { return rdb.ModuleField{Tag: rdb.IntField, Int: i} }
	x := rdb.ModuleField{Tag: rdb.StringField, String: []byte("x")}
	for _, fields := range [][]rdb.ModuleField{{n(0), n(0)}, {n(1), n(2), n(0), x}, {n(2), n(0), n(0), x}, {n(1 << 60), n(0), n(0), x},
		{n(2), n(0), n(7), x, n(7), x}, {n(1), n(0), n(1<<64 - 1), x}, {n(1), n(0), n(0), n(4), x}} {
		payload := new(rdb.Writer).Module(rdb.ModuleData{Name: "array", Fields: fields})
		c.Want("ERR Bad data format...", "RESTORE made 0", string(payload), "REPLACE")
	}
	c.Want("319", "ARCOUNT made")
}

func TestGuideOfArrays(t *testing.T) { playExamples(t, "arrays.md") }

func TestArrayLimits(t *testing.T) {
	c := serve(t)
	c.play(`ARMSET far 0 a 9223372036854775808 b 18446744073709551614 c => 3
		ARINFO far FULL => [count 3 len 18446744073709551615 next-insert-index 0 slices 3 ... dense-slices 0 sparse-slices 3 ...
		ARGREP far - + RE ( => ERR invalid regular expression: missing closing )
		CONFIG SET query-max-memory 1mb => OK
		ARGETRANGE far 0 999999 => ERR ...query-max-memory...`)
	if n := number(t, c.Try("MEMORY USAGE far")); n > 400 {
		t.Errorf("3 elements take %v bytes", n)
	}
	c.Want("ERR too many predicates, maximum is 250", "ARGREP far - +"+strings.Repeat(" EXACT a", 251))
	c.Want("ERR regular expression is too long...", "ARGREP far - + RE", strings.Repeat("a", 2049))
	c.Want("ERR ...too large", "ARGREP far - + RE", strings.Repeat("[ab]{999}", 200))
	c.Want("1", "ARSET long 0", strings.Repeat("a", 1<<20))
	c.play(`CONFIG SET script-max-runtime 20 => OK
		ARGREP long - + RE (a|aa){250}b => ERR ...script-max-runtime...
		CONFIG SET script-max-runtime 0 maxmemory 1 => OK
		ARSET far 1 x => OOM ...
		ARDEL far 0 => 1
		CONFIG SET maxmemory 0 => OK
		ACL SETUSER ann on nopass +@array %W~log => OK
		AUTH ann x => OK
		ARRING log 2 a b c => 0
		ARGET log 0 => NOPERM ...`)
}

func arrayEvents(c conn) {
	listener := dial(c.TB, c.Addr)
	listener.Try("SUBSCRIBE __keyspace@0__:e")
	for line := range strings.SplitSeq("CONFIG SET notify-keyspace-events Kag,ARSET e 0 a,ARSET e 0 a,ARMSET e 1 a,ARINSERT e a,"+
		"ARRING e 2 a,ARSEEK e 1,ARDEL e 9,ARDELRANGE e 8 9,ARSET e x a,ARDEL e 0,ARDELRANGE e 0 1", ",") {
		c.Try(line)
	}
	for _, want := range strings.Fields("arset arset armset arinsert arring arseek ardel ardelrange del") {
		if got := listener.Receive().Elems[2].Text; got != want {
			c.TB.Fatalf("event %s, want %s", got, want)
		}
	}
}

func TestArrayEvents(t *testing.T) { arrayEvents(serve(t)) }

func replicateArrays(t *testing.T, primary, replica conn) {
	primary.play("FLUSHALL => OK\nCONFIG SET repl-diskless-sync-delay 0 => OK")
	primary.fillArray("a")
	replica.Want("OK", "REPLICAOF "+strings.Replace(primary.Addr, ":", " ", 1))
	for line := range strings.SplitSeq("PING,ARINSERT a x y,ARSET a 03 p q,ARMSET a 99 r,ARDEL a 1,ARDELRANGE a 5009 5000,COPY a b,"+
		"ARSEEK a 5290,ARRING a 250 s,ARRING a 250 t,ARDELRANGE b"+allIndexes+",ARRING b 2 u v w", ",") {
		primary.Try(line)
		n := primary.Try("INCR mark")
		proctest.Await(t, "the replica", func() bool { return replica.Try("GET mark") == n })
		replica.sameArray(primary, "a")
		replica.sameArray(primary, "b")
	}
	replica.Want("OK", "REPLICAOF NO ONE")
}

func TestArraysReachAReplica(t *testing.T) { replicateArrays(t, serve(t), serve(t)) }

// The name was free in evald 0.3.
func TestUsersTypeNamedArray(t *testing.T) {
	c := serve(t)
	c.Want("mine", "FUNCTION LOAD", `#!lua name=mine
		local m = redis.register_module{}
		local T = m.type{name = 'array', fields = {'n'}}
		m.command{syntax = 'MY.INCR key', callback = function(key) local v = T.open(key) or T.create(key); v.n = v.n + 1; return v.n end}`)
	c.play("MY.INCR k => 1\nARSET k 0 x => ERR ...version...\nARSET a 0 x => 1\nMY.INCR a => ERR ...version...")
	payload := c.Try("DUMP k")
	c.Want("OK", "RESTORE copy 0", payload)
	c.Want("2", "MY.INCR copy")
	_, err := server.Commands().Codecs().Decode([]byte(payload)) // as import and export do
	check(t, err)
}
