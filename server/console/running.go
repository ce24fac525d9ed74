package console

// The scripts that are running now. They are in no counter until they end.

import (
	"strconv"
	"time"

	"github.com/evald/evald/scripting"
)

// longRun is how long a script must have been running to be a finding.
const longRun = time.Second

// running is what a page needs to name the caller of a script, and to kill that run and no other.
type running struct {
	ID       string `json:"id"`       // too large for a number of JavaScript
	Function bool   `json:"function"` // or script
	Wrote    bool   `json:"wrote"`
	Title    string `json:"title"`
	User     string `json:"user"` // the caller's three fields are empty for those who may not list clients
	Addr     string `json:"addr"`
	Client   string `json:"client"`
}

func (f *findings) running(runs []scripting.ActiveRun, sees sight) {
	for _, a := range runs {
		took := time.Duration(a.Nanos)
		if took < longRun {
			continue
		}
		r, view := &running{ID: strconv.FormatInt(a.ID, 10), Function: a.Function, Wrote: a.Wrote, Title: "a script"}, ""
		if sees&seesScripts != 0 {
			r.Title, view = title(cost{Name: a.Name, Label: a.Label}), "functions/"+a.Name
		}
		if sees&seesClients != 0 {
			r.User, r.Addr, r.Client = a.User, a.Addr, a.Client
		}
		f.add(true, view, "Running for %v: %s.", took.Truncate(time.Second), r.Title).Run = r
	}
}

// unfinished returns by how many ns the time of each script's runs in progress has changed between two readings. It is negative if a
// run has ended, whose whole time is then in the counters.
func unfinished(a, b *reading) map[string]int64 {
	nanos := map[string]int64{}
	for _, r := range a.Running {
		nanos[r.Name] -= r.OwnNanos
	}
	for _, r := range b.Running {
		nanos[r.Name] += r.OwnNanos
	}
	return nanos
}
