package server

import (
	"strings"
	"testing"
	"time"
)

func TestSlowRun(t *testing.T) {
	var runs []SlowRun // the loop writes it before it replies
	s := startServer(t, func(o *Options) {
		o.SlowRun = func(r SlowRun) { runs = append(runs, r) }
		o.Config["trace-slower-than"] = "60000000"
	})
	w := newWire(t, s.Dial())
	const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"
	for value, want := range map[string]string{
		trace: "OK", strings.ToUpper(trace): "-ERR", trace + "0": "-ERR", "00" + trace[2:35] + "-0000000000000000-01": "-ERR",
		"01" + trace[2:]: "-ERR", "''": "OK",
	} {
		if got := w.do("CLIENT SETINFO traceparent " + value); !strings.HasPrefix(got, want) {
			t.Errorf("%s: %s", value, got)
		}
	}
	w.do("CLIENT SETINFO traceparent " + trace)
	w.do("CLIENT SETNAME " + strings.Repeat("n", 1000))
	w.do("SELECT 3")
	w.do("EVAL 'return 1' 0")
	w.do("CONFIG SET trace-slower-than 0")
	before := time.Now()
	w.do("EVAL 'return redis.error_reply(string.rep(\"x\", 1000) .. \" y\")' 2 a b")
	took := time.Since(before)
	w.do("RESET")
	if len(runs) != 1 {
		t.Fatalf("%d runs", len(runs))
	}
	r := runs[0]
	if r.Took <= 0 || r.Took > took || r.Start.Before(before.Add(-time.Millisecond)) || r.Waited > r.Took {
		t.Errorf("it took %v, of which it waited %v", r.Took, r.Waited)
	}
	r.Start, r.Took, r.Waited, r.Script, r.Addr = time.Time{}, 0, 0, "", ""
	want := SlowRun{Command: "EVAL", DB: 3, Keys: 2, User: "default", Client: strings.Repeat("n", 200), Error: strings.Repeat("x", 200), Parent: trace}
	if r != want {
		t.Errorf("%+v", r)
	}
}
