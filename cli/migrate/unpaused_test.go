package migrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting"
)

const (
	stepDown     = "source REPLICAOF 127.0.0.1 0"
	followTarget = "source REPLICAOF 127.0.0.1 7002"
)

// withTimers gives the source a C module, and the target a port that has deadlines.
func (l *lab) withTimers() {
	l.from.replies["MODULE"], l.to.replies["MODULE"] = "*1\r\n"+array("name", "original"), "*1\r\n"+array("name", "original")
	l.Inspect = func([]string) ([]*scripting.Inspected, error) { return []*scripting.Inspected{{Wakes: true}}, nil }
}

func TestCutoverWithoutAPause(t *testing.T) {
	steppedDown := func(l *lab) { l.from.follow("127.0.0.1:0", "down") }
	for _, c := range []struct {
		name    string
		prepare func(l *lab)
		failure string
		changes []string
	}{
		{"at once", func(*lab) {}, "", []string{loginSource, stepDown, promote, followTarget}},
		{"a module without timers", func(l *lab) {
			l.Inspect = func([]string) ([]*scripting.Inspected, error) { return []*scripting.Inspected{{}}, nil }
		}, "", []string{loginSource, failover}},
		{"target lacks the last write", func(l *lab) {
			l.from.on["REPLICAOF 127"] = func() { l.from.info["master_repl_offset"] = "101" }
		}, "is still the primary", []string{loginSource, stepDown, "source REPLICAOF NO ONE"}},
		{"interrupted", steppedDown, "", []string{promote, followTarget}},
		{"interrupted after the promotion", func(l *lab) { steppedDown(l); l.to.becomePrimary() }, "", []string{promote, followTarget}},
		{"interrupted, and the target is new", func(l *lab) {
			steppedDown(l)
			l.to.becomePrimary()
			l.to.info["master_replid"] = "new"
		}, "may lack the data", nil},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab()
				l.Cutover, l.from.info["slave0"], l.from.on["FAILOVER TO"] = true, "ip=127.0.0.1,port=7002,state=online", l.exchanged
				l.linked()
				l.withTimers()
				c.prepare(l)
				l.expect(t, l.Run(t.Context()), c.failure, c.changes)
			})
		})
	}
}

func TestVerificationWithoutAPause(t *testing.T) {
	for _, busy := range []bool{false, true} {
		l, writes := newLab(), 0
		l.linked()
		l.withTimers()
		for _, f := range []*fake{l.from, l.to} {
			f.info["db0"], f.replies["SCAN"] = "keys=1", "*2\r\n"+bulk("0")+array("k")
			f.replies["EXISTS"], f.replies["PEXPIRETIME"] = ":1\r\n", ":-1\r\n"
			f.on["DUMP"] = func() {
				if busy {
					writes++
				}
				f.replies["DUMP"] = bulk(string(new(rdb.Writer).String(fmt.Append(nil, f.addr, writes))))
			}
		}
		err := l.Verify(t.Context())
		if busy {
			l.expect(t, err, "", nil)
		} else {
			l.expect(t, err, "1 key(s) differ", nil)
		}
		if warned := strings.Contains(l.output.String(), "1 key(s) kept changing"); warned != busy {
			t.Errorf("a key that is busy (%v) has the warning: %v", busy, warned)
		}
	}
}

func timesCodecs(t *testing.T) engine.ModuleCodecs {
	codecs, err := scripting.LibraryCodecs(new(rdb.Writer).Functions(slices.Values([][]byte{[]byte(timesPort)})), nil)
	if err != nil {
		t.Fatal(err)
	}
	return codecs
}

func timesValue(name string, at, left uint64) []byte {
	return new(rdb.Writer).Module(rdb.ModuleData{Name: "some-type", Fields: []rdb.ModuleField{
		{Tag: rdb.StringField, String: []byte(name)}, {Tag: rdb.IntField, Int: at}, {Tag: rdb.IntField, Int: left}}})
}

func TestLargeValueThatKeepsChanging(t *testing.T) {
	for _, steady := range []bool{false, true} {
		v := newVerifier(&newLab().Migration)
		v.codecs, v.deployed["some-type"] = timesCodecs(t), true
		value := func(n int) dump {
			left := uint64(60)
			if steady && n%2 == 1 {
				left = 6000
			}
			d, _ := rdb.Decode(timesValue(fmt.Sprint(n, strings.Repeat("x", largeDump)), 0, left))
			return dump{payload: (&rdb.Writer{NoCompression: true}).Module(*d.Module), expireAt: -1}
		}
		for round, want := range []bool{false, !steady} {
			if same, err := v.equal("k", [2]dump{value(2 * round), value(2*round + 1)}, 0); same != want || err != nil {
				t.Errorf("with a steady difference (%v), round %d finds the values equal: %v, %v", steady, round, same, err)
			}
		}
	}
}

func TestDroppedTimersAreRestored(t *testing.T) {
	l := newLab()
	l.linked()
	l.withTimers()
	l.Codecs = func([]byte) (engine.ModuleCodecs, error) { return timesCodecs(t), nil }
	l.to.info["db0"], l.to.info["type_some-type"] = "keys=4", "library=port"
	l.to.replies["SCAN"], l.to.replies["PEXPIRETIME"] = "*2\r\n"+bulk("0")+array("dropped", "fired", "text", "waiting"), ":-1\r\n"
	l.from.replies["EXISTS waiting"] = ":1\r\n"
	for key, payload := range map[string][]byte{"dropped": timesValue("a", 0, 0), "fired": nil, "text": new(rdb.Writer).String(nil),
		"waiting": timesValue("a", 0, 9)} {
		l.to.replies["DUMP "+key] = bulk(string(payload))
	}
	l.from.replies["EVAL "+restoreAbsent+" 1 dropped 0 "+string(timesValue("a", 0, 0))] = ":1\r\n"
	calls := 0
	l.from.on["EVAL"] = func() { calls++ }
	err := l.restoreDropped(t.Context(), l.From, l.To)
	if err != nil || calls != 1 || !strings.Contains(l.output.String(), "restored 1 key") {
		t.Errorf("%d keys were sent, want 1: %v\n%s", calls, err, &l.output)
	}
}
