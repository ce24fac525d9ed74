package bench

// This file reports what the calls of scripts waited for, from the difference in evald's SCRIPT STATS over a round.

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/delay"
)

// Wait says how long the calls of one script or function waited for one cause inside an evald server.
type Wait struct {
	Server  int     `json:"server"` // index in Report.Addrs
	Script  string  `json:"script"` // SHA1 or function name
	Cause   string  `json:"cause"`
	Calls   int     `json:"calls"`
	Mean    float64 `json:"mean_us"`
	Over1ms int     `json:"over_1ms"` // calls
	// Max is 0 if it is unknown: the server keeps only its all-time maximum, which may be older than the measurement.
	Max  float64 `json:"max_us,omitempty"`
	Name string  `json:"name"` // what people call it
}

// waitCounters are a server's counters by script and cause.
type waitCounters map[string]struct {
	name string
	run  runTotal
	by   [delay.Causes]struct{ usec, max, long int }
}

// waits adds up SCRIPT STATS of all shards. It is empty for other products, and if the server refuses the command.
func (s setup) waits(addr string) (waitCounters, error) {
	if !slices.Contains(s.o.evalds, addr) {
		return nil, nil
	}
	sum := waitCounters{}
	err := s.everywhere(func(c *respclient.Client) error {
		all, err := c.Do("SCRIPT", "STATS")
		if refused(err) {
			return nil
		}
		for name, v := range respclient.Fields(all) {
			stats, counters := respclient.Fields(v), sum[name]
			causes := respclient.Fields(stats["waits"])
			counters.name = stats["name"].String()
			counters.run = counters.run.plus(runTotal{int64(stats["calls"].Integer()), int64(stats["usec"].Integer())})
			for cause := range delay.Causes {
				f, n := respclient.Fields(causes[cause.String()]), &counters.by[cause]
				n.usec += f["usec"].Integer()
				n.long += f["over_1ms"].Integer()
				n.max = max(n.max, f["max_usec"].Integer())
			}
			sum[name] = counters
		}
		return err
	})
	return sum, err
}

// since returns the waits of the scripts that were called after before.
func (w waitCounters) since(before waitCounters, mix []Call) (list []Wait) {
	labels := map[string]string{}
	for _, call := range mix {
		if call.Script != "" {
			labels[call.statsName()] = call.Name
		}
	}
	for _, name := range slices.Sorted(maps.Keys(w)) {
		for cause := range delay.Causes {
			now, old := w[name].by[cause], before[name].by[cause]
			calls := int(w[name].run.calls - before[name].run.calls)
			if calls <= 0 || now.usec < old.usec || now.long < old.long { // not called, or reset
				continue
			}
			wait := Wait{Script: name, Name: cmp.Or(labels[name], w[name].name, name), Cause: cause.String(), Calls: calls,
				Over1ms: now.long - old.long,
				Mean:    float64(now.usec-old.usec) / float64(calls)}
			if now.max > old.max {
				wait.Max = float64(now.max)
			}
			list = append(list, wait)
		}
	}
	return list
}

// sumWaits combines the rounds of one server, and leaves out the causes that no call waited for.
func sumWaits(rounds []Result) (list []Wait) {
	positions := map[[2]string]int{} // by script and cause
	for _, r := range rounds {
		if r.Detail == nil {
			continue
		}
		for _, w := range r.Detail.waits {
			i, ok := positions[[2]string{w.Script, w.Cause}]
			if !ok {
				positions[[2]string{w.Script, w.Cause}] = len(list)
				i, list = len(list), append(list, Wait{Server: r.Server, Script: w.Script, Name: w.Name, Cause: w.Cause})
			}
			sum := &list[i]
			sum.Calls += w.Calls
			sum.Mean += (w.Mean - sum.Mean) * float64(w.Calls) / float64(sum.Calls)
			sum.Over1ms += w.Over1ms
			sum.Max = max(sum.Max, w.Max)
		}
	}
	return slices.DeleteFunc(list, func(w Wait) bool { return w.Mean == 0 })
}

// writeWaits writes the table of waits, if there are any. Its rows start with the server, because scripts such as durability.sh
// recognize a row of the main table by its leading workload.
func (r *Report) writeWaits(w io.Writer) error {
	if !slices.ContainsFunc(r.Summary, func(s Summary) bool { return len(s.Waits) > 0 }) {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "\nwaits inside evald, all rounds\n\nserver\tworkload\tscript\twaited for\tmean ms\tmax ms\tcalls over 1 ms\t")
	for _, s := range r.Summary {
		for _, wait := range s.Waits {
			longest := "-"
			if wait.Max > 0 {
				longest = fmt.Sprintf("%.3f", wait.Max/1e3)
			}
			fmt.Fprintf(t, "%s\t%s\t%.24s\t%s\t%.3f\t%s\t%d\t\n", r.Addrs[wait.Server], s.Label(),
				cmp.Or(wait.Name, wait.Script), wait.Cause,
				wait.Mean/1e3, longest, wait.Over1ms)
		}
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}
