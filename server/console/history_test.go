package console

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/trigger"
	"github.com/evald/evald/server"
)

// figures makes a reading of INFO fields, such as "used_memory:5".
func figures(at time.Time, fields ...string) *reading {
	info := "# Server\r\nrun_id:a\r\nuptime_in_seconds:5000\r\n" + strings.Join(fields, "\r\n") + "\r\n# Keyspace\r\ndb0:keys=3,expires=0\r\ndb1:keys=4,expires=0\r\n"
	return newReading(at, server.Figures{Info: info})
}

// feed gives a history a minute of readings, each made of its number.
func feed(h *history, start time.Time, make func(i int) *reading) {
	for i := range 31 {
		r := make(i)
		r.at = start.Add(time.Duration(i) * shortPoint)
		h.add(r)
	}
}

func TestHistory(t *testing.T) {
	var h history
	h.init()
	start := time.Unix(1e9, 0)
	for i := range 3000 {
		h.add(figures(start.Add(time.Duration(i)*shortPoint), fmt.Sprint("total_commands_processed:", i*100)))
	}
	short, day := h.short.all(), h.day.all()
	if len(short) != shortPoints || len(day) != 99 {
		t.Errorf("%d short points, %d long ones", len(short), len(day))
	}
	for i := range short[1:] {
		if short[i+1].at.Sub(short[i].at) != shortPoint || short[i].values[ops] != 50 || short[i].values[keys] != 7 {
			t.Fatalf("point %d is %v", i, short[i])
		}
	}
	if last := short[len(short)-1].at; !last.Equal(start.Add(2999 * shortPoint)) {
		t.Errorf("the last point is of %v", last)
	}
	if len(h.minute) > 8 {
		t.Errorf("%d readings are kept for the last minute", len(h.minute))
	}
	// A new server counts from 0: there is no point between the two.
	next := figures(start.Add(3000*shortPoint), "total_commands_processed:5")
	next.info["run_id"] = "b"
	h.add(next)
	if got := h.short.all(); got[len(got)-1].at.After(start.Add(2999 * shortPoint)) {
		t.Error("a point lies between two servers")
	}
}

// TestIdleCosts: nil would reach the page as null, and break the overview of an idle server.
func TestIdleCosts(t *testing.T) {
	if list := costs(&reading{at: time.Unix(0, 0)}, &reading{at: time.Unix(60, 0)}); list == nil {
		t.Error("the costs of an idle minute are nil")
	}
}

func registration(s trigger.Status) func(int) *reading {
	return func(int) *reading {
		r := figures(time.Time{})
		s.Name, r.Triggers = "remind", []*trigger.Status{&s}
		return r
	}
}

// TestFindings has a server for each sentence that may stand on top of the page.
func TestFindings(t *testing.T) {
	slow := command.Usage{}
	for _, test := range []struct {
		name string
		make func(i int) *reading
		want string // "" for no sentence
	}{
		{"calm", func(i int) *reading { return figures(time.Time{}, fmt.Sprint("total_commands_processed:", i)) }, ""},
		{"slow disk", func(i int) *reading {
			return figures(time.Time{}, fmt.Sprint("store_commits:", i), fmt.Sprint("store_commit_usec:", i*20000))
		}, "A commit takes 20 ms. Writes wait for it."},
		{"one slow commit", func(i int) *reading {
			return figures(time.Time{}, fmt.Sprint("store_commits:", i), fmt.Sprint("store_commit_usec:", max(0, i-29)*900_000))
		}, ""},
		{"full memory", func(int) *reading {
			return figures(time.Time{}, "maxmemory:1048576", "used_memory:1000000", "maxmemory_policy:noeviction")
		}, "95 % of the memory of 1.0 MiB is used. Writes will be refused when it is full."},
		{"eviction", func(i int) *reading {
			return figures(time.Time{}, "maxmemory:1048576", fmt.Sprint("evicted_keys:", i*10))
		},
			"Keys are evicted at 5.0 per second: the data no longer fits in 1.0 MiB."},
		{"full disk", func(int) *reading { return figures(time.Time{}, "store_refusing_writes:1") },
			"Writes are refused: the disk is nearly full. Delete keys or old backups, and writes resume by themselves."},
		{"stalled commits", func(int) *reading {
			return figures(time.Time{}, "oldest_uncommitted_ms:3000", "commit_waits_for:b:6379 (disk stalled)")
		}, "Commits have stalled for 3 s, so writes get no reply. They wait for b:6379 (disk stalled)."},
		{"errors", func(i int) *reading {
			return figures(time.Time{}, fmt.Sprint("total_commands_processed:", i*100), "# Errorstats", fmt.Sprint("errorstat_WRONGTYPE:count=", i*30))
		}, "30 % of commands fail."},
		{"refusals by design", func(i int) *reading {
			r := figures(time.Time{}, fmt.Sprint("total_commands_processed:", i*100), "# Errorstats", fmt.Sprint("errorstat_TWICE:count=", i*30))
			r.Scripts = []scripting.Figures{{Name: "take", Usage: command.Usage{Calls: uint64(i) * 4, Nanos: uint64(i)}, Errors: map[string]uint64{"TWICE": uint64(i)}}}
			return r
		}, ""},
		{"no leader", func(int) *reading { return figures(time.Time{}, "cluster_enabled:1", "master_link_status:down") }, "This node has no contact with a leader."},
		{"busy", func(i int) *reading {
			r := figures(time.Time{})
			slow = command.Usage{Calls: uint64(i), Nanos: uint64(i) * 1.9e9}
			r.Turns = slow
			r.Scripts = []scripting.Figures{{Name: "report", Usage: command.Usage{Calls: uint64(i), Nanos: uint64(i) * 1.7e9}}}
			return r
		}, "The event loop is busy 95 % of the time. 89 % of that is report."},
		{"busy I/O thread", func(i int) *reading {
			return figures(time.Time{}, fmt.Sprint("io_thread_1:busy_usec=", i*100_000), fmt.Sprint("io_thread_2:busy_usec=", i*1_800_000))
		}, "An I/O thread is busy 90 % of the time. Raise io-threads if the machine has idle cores."},
		{"failing function", func(i int) *reading {
			r := figures(time.Time{})
			r.Scripts = []scripting.Figures{{Name: "pay", Usage: command.Usage{Calls: uint64(i) * 4, Nanos: uint64(i)}, Errors: map[string]uint64{"ERR": uint64(i)}}}
			return r
		}, "pay fails in 25 % of its calls."},
		{"quarantined library", func(int) *reading {
			return figures(time.Time{}, "set_aside:1", `set_aside_0:kind=library,name="shop",reason="no"`)
		}, "Quarantined at startup, so calls fail: library shop. Load it again; the server log has the reason."},
		{"healthy registration", registration(trigger.Status{State: "active", Jobs: 5, LagMillis: 50, Lag: 3, Errors: 1}), ""},
		{"dead letter", registration(trigger.Status{State: "removed", DeadLetters: 2}), "2 dead letters to retry or drop, from remind."},
		{"paused", registration(trigger.Status{State: "paused", LagMillis: 99_000}),
			"Paused: remind. Jobs wait, and triggers miss their events."},
		{"late", registration(trigger.Status{State: "active", LagMillis: 61_500}), "Behind schedule: remind by 1m1s."},
		{"backlog", registration(trigger.Status{State: "active", Lag: 20_000}), "Behind schedule: remind by 20000 entries."},
		{"quarantined registration", registration(trigger.Status{State: "quarantined"}),
			"Not running, because the library is quarantined: remind. Jobs wait, and writes to watched keys are refused."},
	} {
		t.Run(test.name, func(t *testing.T) {
			var h history
			h.init()
			start := time.Unix(1e9, 0)
			feed(&h, start, test.make)
			if nameless := fmt.Sprint(h.now[seesClients].Findings); strings.Contains(nameless, "remind") {
				t.Errorf("a user who may not know the names sees %s", nameless)
			}
			found := h.now[seesAll].Findings
			switch {
			case test.want == "" && len(found) > 0, test.want != "" && (len(found) != 1 || found[0].Text != test.want):
				t.Errorf("found %+v, want %q", found, test.want)
			case len(found) > 0 && found[0].Since != nil && !found[0].Since.Equal(start.Add(shortPoint)):
				t.Errorf("since %v", found[0].Since)
			}
		})
	}
}
