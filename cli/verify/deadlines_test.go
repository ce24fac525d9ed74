package verify

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
)

func TestWritesOfDeadlines(t *testing.T) {
	for _, tt := range []struct {
		name           string
		runs           func(timer int) int // on the port's side; the original runs each 4 times
		raced, differs int
	}{
		{"the same", func(int) int { return 4 }, 0, 0},
		{"with drift", func(int) int { return 5 }, 0, 0},
		{"some were cancelled in time", func(timer int) int { return min(timer/3, 1) * 4 }, 3, 0},
		{"never", func(int) int { return 0 }, 0, 20},
		{"twice", func(int) int { return 8 }, 0, 20},
	} {
		v := &Verifier{rows: map[string]*Row{}, Options: Options{Servers: [2]*Server{NewServer("", nil), NewServer("", nil)},
			Commands: command.NewTable(command.Families()...),
			Modules:  Modules{ports: []*port{{Inspected: &scripting.Inspected{Wakes: true}}}}}}
		for side, s := range v.Servers {
			var log strings.Builder
			log.WriteString(`1.0 [0 127.0.0.1:1] "ECHO" "0"
1.0 [0 lua] "SET" "in a call" "1"
1.0 [0 lua] "FCALL" "f" "0"
1.0 [0 lua] "SET" "for a call" "1"
1.0 [0 127.0.0.1:1] "ECHO" "-"
`)
			for timer := range 20 {
				if side == 0 {
					log.WriteString(strings.Repeat(fmt.Sprintf("1.0 [0 ] \"FCALL\" \"f\" \"0\"\n1.0 [0 lua] \"incr\" \"k%d\"\n", timer), 4))
				} else {
					log.WriteString(strings.Repeat(fmt.Sprintf("1.0 [0 lua] \"INCR\" \"k%d\"\n1.0 [0 lua] \"GET\" \"read\"\n", timer),
						tt.runs(timer)))
				}
			}
			s.monitor = NewServer("", nil)
			s.monitor.in.Reset(strings.NewReader(log.String() + `1.0 [0 127.0.0.1:1] "ECHO" "."` + "\n"))
			if err := v.readEffects(s, make([]effects, 1)); err != nil {
				t.Fatal(err)
			}
		}
		v.compareWoken()
		if row := v.rows["(deadlines)"]; row.Calls != 21 || row.Raced != tt.raced || row.Different != tt.differs {
			t.Errorf("%s: %+v, want 21 commands, %d under expiry and %d different", tt.name, row, tt.raced, tt.differs)
		}
		if !v.isWoken(monitorlog.Key{Name: "k1"}) || v.isWoken(monitorlog.Key{Name: "read"}) ||
			v.isWoken(monitorlog.Key{Name: "in a call"}) {
			t.Errorf("%s: the keys that deadlines have written are %v", tt.name, v.Servers[0].wokenKeys)
		}
	}
}
