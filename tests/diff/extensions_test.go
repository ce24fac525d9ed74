package diff

// Features that only one peer has, and that the generator cannot reach from a command's syntax.

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

func (p *pair) extensions(t *testing.T) {
	first, step := testseed.FirstOr(1), (*generator).eventCall
	if p.peer == redistest.Redis70 {
		return
	}
	if p.peer.Valkey {
		step = (*generator).valkeyCall
		p.clientFilters(t)
	}
	for n := range uint64(2 + *commands/roundLen/10) {
		g := newGenerator(first + n)
		g.peer = p.peer
		setup := g.setup()
		if !p.peer.Valkey {
			classes := []string{"AKEnocSTIV", "EchT", "KoSV", "hI"}[(first+n-1)%4]
			setup = append(setup, listening, []string{"CONFIG", "SET", "notify-keyspace-events", classes})
		}
		var list [][]string
		for range roundLen {
			list = append(list, strings.Split(step(g), " "))
		}
		if d, err := p.run(newComparer(p.peer), slices.Concat(setup, list)); !p.passed(t, first+n, setup, list, d, err) {
			return
		}
	}
}

const restoreScript = `redis.call('RESTORE',KEYS[1],0,redis.call('DUMP',KEYS[2]),'REPLACE')`

// eventCall replaces a value or changes fields.
func (g *generator) eventCall() string {
	call := g.pick("SET $k 1", "SET $k 1 NX", "SETEX $k 99999 1", "GETSET $k 1", "MSET $k 1 k1 2", "MSETEX 1 $k 1", "INCR $k", "DEL $k",
		"SUNIONSTORE $k t1", "SINTERSTORE $k none", "ZUNIONSTORE $k 1 z1", "ZRANGESTORE $k z1 0 -1", "SORT i1 STORE $k", "BITOP NOT $k s1",
		"EVAL "+restoreScript+" 2 $k s1", "COPY $h $k REPLACE", "RENAME k1 $k", "GEOSEARCHSTORE $k g1 FROMMEMBER a BYRADIUS 1 m",
		"HSET $h $f 1 $g 2", "HMSET $h $f 1 $g 2", "HSETNX $h $f 1", "HDEL $h $f $g", "HINCRBY $h $f 1", "HINCRBYFLOAT $h $f 1",
		"HEXPIRE $h 99999 NX FIELDS 2 $f $g", "HEXPIRE $h 0 FIELDS 2 $f $g", "HPERSIST $h FIELDS 2 $f $g", "HGETDEL $h FIELDS 2 $f $g",
		"HGETEX $h EX 99999 FIELDS 2 $f $g", "HGETEX $h PXAT 1 FIELDS 2 $f $g", "HGETEX $h PERSIST FIELDS 2 $f $g",
		"HSETEX $h EX 99999 FIELDS 2 $f 1 $g 2", "HSETEX $h FNX FIELDS 1 $f 1")
	return strings.NewReplacer("$k", g.pick("k1", "k2"), "$h", g.pick("h1", "h\n|"),
		"$f", g.pick("a", "b", ""), "$g", g.pick("a", "c,\n", "7")).Replace(call)
}

func (g *generator) valkeyCall() string {
	position := func() string { return fmt.Sprintf(" %.3f %.3f", 20*g.rng.Float64()-5, 20*g.rng.Float64()-5) }
	n := 2 + g.rng.IntN(5)
	polygon := fmt.Sprint("g1 BYPOLYGON ", n)
	for range n {
		polygon += position()
	}
	return g.pick(fmt.Sprint("GEOADD g1", position(), " m", g.rng.IntN(50)),
		"GEOSEARCH "+polygon+g.pick("", " COUNT 2", " DESC COUNT 3 WITHHASH", " FROMMEMBER a", " BYRADIUS 1 m"),
		"GEOSEARCH g2 BYPOLYGON 3 0 0 20 1 3 30 WITHDIST", "GEOSEARCHSTORE found "+polygon,
		"ZSCAN found 0 NOSCORES COUNT 100000", fmt.Sprint("BITCOUNT s1 ", g.rng.IntN(16)-8))
}

// clientFilters compares whether each filter lists, and then kills, a client.
func (p *pair) clientFilters(t *testing.T) {
	for i, filter := range []string{"ID $id", "ID 999999 $id", "ID 999999", "TYPE normal", "TYPE primary", "USER default", "USER none",
		"ADDR $addr", "LADDR $addr", "IP 127.0.0.1", "IP 127.0.0.2", "FLAGS e", "FLAGS eT", "FLAGS eb", "FLAGS N", "FLAGS Q", "LIB-NAME lib",
		"LIB-NAME x", "LIB-VER 1", "LIB-VER 2", "DB 1", "DB 0", "DB 99", "CAPA r", "CAPA x", "IDLE 9999", "IDLE 0", "MAXAGE 9999",
		"SKIPME yes", "NAME other", "DB"} {
		for _, not := range []string{"", "NOT-"} {
			name := fmt.Sprint(not, i)
			if got, want := filtered(t, p.own, name, not+filter), filtered(t, p.redis, name, not+filter); got != want {
				t.Errorf("%s%s: %s, want %s", not, filter, got, want)
			}
		}
	}
}

// filtered describes the effect of a filter on a new client of that name.
func filtered(t *testing.T, addr, name, filter string) string {
	c, err := dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	client := func(line string) string {
		v, err := c.do([][]string{{"SELECT", "1"}, strings.Fields("CLIENT " + line)})
		if err != nil {
			t.Fatal(err)
		}
		if v[1].Kind == '-' { // evald words these errors as Redis does
			return strings.Fields(v[1].Text)[0]
		}
		return v[1].Text
	}
	for _, line := range []string{"SETNAME " + name, "SETINFO lib-name lib", "SETINFO lib-ver 1", "NO-EVICT on", "NO-TOUCH on",
		"CAPA redirect"} {
		client(line)
	}
	filter = "NAME " + name + " " + strings.NewReplacer("$id", client("ID"), "$addr", c.LocalAddr().String()).Replace(filter)
	return fmt.Sprintf("listed %d, killed %s", strings.Count(client("LIST "+filter), "\n"), client("KILL SKIPME no "+filter))
}
