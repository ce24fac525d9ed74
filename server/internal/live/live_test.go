package live

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/evald/evald/engine"
)

// lab is a host with a simulated clock. A query's function reads the key that it names, and takes its entry of cost.
type lab struct {
	Table
	now    int64
	cost   map[string]time.Duration
	runs   map[string][]int64 // when each function began
	during func()
}

func newLab() *lab {
	l := &lab{now: second, cost: map[string]time.Duration{}, runs: map[string][]int64{}}
	ks := engine.New(engine.Options{Random: rand.Uint64})
	ks.BeginTurn(1)
	l.Init(ks, l, &Limits{Queries: 1e6, Keys: 10, Reply: 1 << 20, Memory: 1 << 30, Runtime: 100, Interval: 10, CPUPercent: 25})
	return l
}

func (l *lab) Now() int64 { return l.now }

func (l *lab) Run(q *Query, reads *engine.Reads) Result {
	l.runs[q.Function()] = append(l.runs[q.Function()], l.now)
	l.now += int64(l.cost[q.Function()])
	l.ks.Begin(true)
	l.ks.RecordReads(reads)
	l.ks.DB(0).Has(q.Keys[0])
	if l.during != nil {
		l.during()
	}
	l.ks.End()
	return Result{Reply: []byte(":1\r\n")}
}

func (l *lab) HasRoom() bool                { return true }
func (l *lab) Send(Channel, []byte, uint64) {}
func (l *lab) End(Channel, string)          { panic("a single user never gives way") }

func (l *lab) watch(function string, n int) {
	for i := range n {
		name := fmt.Sprintf(`__live__:[%q,["k"],[%d]]`, function, i)
		call, _ := Parse([]byte(name))
		l.Subscribe(&Subscriber{Conn: l}, Channel{Name: name}, Scope{}, call)
	}
}

func (l *lab) write(key []byte) {
	l.ks.Begin(true)
	l.ks.DB(0).SetInt(key, l.now, engine.NoTTL)
	l.ks.End()
	l.ks.EncodeTurn(nil)
}

// load writes the key every 100 us for 10 s, and returns the share of the time in which queries ran.
func (l *lab) load() float64 {
	began := l.now
	for ; l.now < began+10*second; l.now += 100_000 {
		if l.write([]byte("k")); l.Deadline() <= l.now {
			l.Step()
		}
	}
	return float64(l.Stats.Nanos) / float64(l.now-began)
}

func TestShareOfTheLoop(t *testing.T) {
	l := newLab()
	l.cost["cheap"] = 50 * time.Microsecond
	l.watch("cheap", 1000)
	if share := l.load(); share < 0.24 || share > 0.26 {
		t.Errorf("queries took %.3f of the time, want 0.25", share)
	}
	least, most := int64(math.MaxInt64), int64(0)
	for _, q := range l.queries {
		least, most = min(least, q.runs), max(most, q.runs)
	}
	if most > least+1 {
		t.Errorf("queries ran between %d and %d times", least, most)
	}
}

func TestSlowQueriesLeaveTimeForFastOnes(t *testing.T) {
	l := newLab()
	l.cost["cheap"], l.cost["slow"] = 50*time.Microsecond, 100*time.Millisecond
	l.watch("slow", 5)
	l.load() // they are known to be slow afterwards
	l.Stats, l.runs = Stats{}, map[string][]int64{}
	l.watch("cheap", 1)
	if share := l.load(); share > 0.3 || len(l.runs["slow"]) < 20 {
		t.Errorf("queries took %.3f of the time, with %d slow runs", share, len(l.runs["slow"]))
	}
	runs := l.runs["cheap"]
	for i := 1; i < len(runs); i++ {
		gap := time.Duration(runs[i] - runs[i-1])
		if gap < 10*time.Millisecond || gap > 111*time.Millisecond {
			t.Fatalf("%v passed between two runs", gap)
		}
	}
}

func TestQueriesThatTurnOutSlow(t *testing.T) {
	l := newLab()
	l.cost["slow"] = 100 * time.Millisecond
	l.watch("slow", 1000)
	if share := l.load(); share > 0.28 {
		t.Errorf("queries took %.3f of the time", share)
	}
}

func TestPauseDuringRun(t *testing.T) {
	l := newLab()
	l.during = func() { l.during, l.now = nil, l.now+5*second }
	l.watch("f", 1)
	if l.load(); len(l.runs["f"]) < 450 {
		t.Errorf("%d runs in the 5 s after a pause", len(l.runs["f"]))
	}
}

// A trigger can change a key in the unit that has read it.
func TestChangeDuringRun(t *testing.T) {
	for key, want := range map[string]int{"k": 2, "other": 1} {
		l := newLab()
		l.during = func() {
			l.during = nil
			if l.Changed(12345); key == "k" {
				l.ks.DB(0).SetInt([]byte(key), 1, engine.NoTTL)
			}
		}
		l.watch("f", 1)
		for range 3 {
			l.Step()
			l.now += second
		}
		if got := len(l.runs["f"]); got != want {
			t.Errorf("a write of %s: %d runs, want %d", key, got, want)
		}
	}
}

func TestQueriesComeAndGo(t *testing.T) {
	l := newLab()
	l.watch("stays", 1)
	passing := &Subscriber{Conn: l}
	for i := range filterBits / 32 {
		call, _ := Parse(fmt.Appendf(nil, `__live__:["passes",["key%d"]]`, i))
		l.Subscribe(passing, Channel{Name: "replaces the one before"}, Scope{}, call)
		l.Step()
	}
	if l.Len() != 2 || len(l.heads) != 3 || l.filtered > filterBits/64+6 {
		t.Errorf("%d queries, %d lists and %d keys in the filter are left", l.Len(), len(l.heads), l.filtered)
	}
	l.write([]byte("k"))
	l.now += second
	if l.Step(); len(l.runs["stays"]) != 2 {
		t.Errorf("%d runs, want 2", len(l.runs["stays"]))
	}
}

func TestUnrelatedWritesDoNotAllocate(t *testing.T) {
	l, key := newLab(), []byte("other")
	l.watch("f", 100)
	l.Step()
	if n := testing.AllocsPerRun(100, func() { l.write(key); l.Step() }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func FuzzParse(f *testing.F) {
	for _, s := range []string{`["f"]`, `{t}["f",["a",{"base64":"/w=="}],[1.5]]`, `["f",["\ud800"]]`, `["\\ud800"]`, `{"a":1}`, `[[`} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		call, err := Parse(append([]byte(Prefix), text...))
		if err != nil {
			return
		}
		list := func(words [][]byte) (b []byte) {
			for _, w := range words {
				b = append(appendBytes(b, w), ',')
			}
			return bytes.TrimSuffix(b, []byte(","))
		}
		name := fmt.Appendf(nil, "%s[%s,[%s],[%s]]", Prefix, list(call.Args[1:2]), list(call.Keys), list(call.Args[3+len(call.Keys):]))
		if again, err := Parse(name); err != nil || again.identity() != call.identity() {
			t.Errorf("%s gives %q and %v, want %q", name, again.Args, err, call.Args)
		}
	})
}

func FuzzMessage(f *testing.F) {
	for _, s := range []string{"", "a\r\n\"\\\x00\x7f", "\xff", "é\u2028"} {
		f.Add([]byte(s), int64(math.MinInt64))
	}
	f.Fuzz(func(t *testing.T, s []byte, n int64) {
		reply := fmt.Appendf(nil, "*2\r\n$%d\r\n%s\r\n:%d\r\n", len(s), s, n)
		text := message(reply, digestOf(reply))
		var m struct{ Value [2]any }
		d := json.NewDecoder(bytes.NewReader(text))
		d.UseNumber()
		err := d.Decode(&m)
		got, _ := m.Value[0].(string)
		if object, ok := m.Value[0].(map[string]any); ok {
			b, _ := base64.StdEncoding.DecodeString(object["base64"].(string))
			got = string(b)
		}
		if err != nil || got != string(s) || m.Value[1] != json.Number(fmt.Sprint(n)) || !json.Valid(ErrorMessage(string(s))) {
			t.Errorf("%q and %d give %s: %v", s, n, text, err)
		}
	})
}
