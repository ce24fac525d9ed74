package bench

// This file has the report of a run: every round, a summary of each workload, and the ratios of the first server to the others.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// Report is the result of Run.
type Report struct {
	Addrs    []string  `json:"addrs"`
	Clients  int       `json:"clients"`
	Pipeline int       `json:"pipeline"`
	Requests int       `json:"requests"`
	Rounds   int       `json:"rounds"`
	Keyspace int       `json:"keyspace"`
	DataSize int       `json:"data_size"`
	Patterns bool      `json:"patterns"`
	Results  []Result  `json:"results"`
	Summary  []Summary `json:"summary"`
	// Speedups are the geometric means of the workloads' speedups, one for each server but the first.
	Speedups []Speedup `json:"speedups,omitempty"`

	Mix      string  `json:"mix,omitempty"` // see Options.Mix
	Rates    []int   `json:"rates,omitempty"`
	Random   bool    `json:"random_arrivals,omitempty"`
	Pace     float64 `json:"pace,omitempty"`
	Duration float64 `json:"duration_seconds,omitempty"` // of a round; if set, Requests is 0
	// Warnings describe error replies, overload and generator bottlenecks. WriteText does not print them.
	Warnings []string `json:"warnings,omitempty"`

	Started   time.Time `json:"started,omitzero"`
	Servers   []Server  `json:"servers,omitempty"` // one for each of Addrs
	Templates []Request `json:"templates,omitempty"`
	Libraries []string  `json:"libraries,omitempty"` // the names of Options.Libraries
	Seed      uint64    `json:"seed,omitempty"`
	Warmup    bool      `json:"warmup,omitempty"`
	// Unused names the settings that had no effect on the requests: "keyspace", "data_size".
	Unused []string `json:"unused,omitempty"`
	// MergedLatency is false in a report of 0.6.0 or earlier, whose Summary has the medians of the rounds' percentiles and maxima.
	MergedLatency bool `json:"merged_latency,omitempty"`
	// MeanIntervals are those of Speedups. Like all ratios, they divide the first server by the other, so "run" is the inverse of a speedup.
	MeanIntervals []RatioInterval `json:"mean_intervals,omitempty"`
}

// Speedup says how much faster the first server is than another: 2 is twice as fast. ServerTime is 0 if a
// server does not report it.
type Speedup struct {
	PerSecond  float64 `json:"per_second"`
	ServerTime float64 `json:"server_us"`
}

// Stats are the figures of one round, or of several (see Summary). Latencies are in microseconds. They last from
// sending a batch of pipelined requests to reading each reply of the batch; in an open loop, from the request's
// intended start.
type Stats struct {
	PerSecond float64 `json:"per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	P999      float64 `json:"p999_us"`
	Max       float64 `json:"max_us"`
	Busy      float64 `json:"generator_busy"` // share of the time in which the generator's thread ran; near 1 it is the bottleneck
	// ServerTime is the time of a call in the server, from its INFO commandstats; 0 if the server does not
	// report it. For a mix of several commands it covers the scripts and functions.
	ServerTime float64 `json:"server_us"`
	// CPU is the processor time of a request in the server, the kernel's work for its sockets included, from INFO
	// cpu. It tells servers apart also where the generator is the bottleneck.
	CPU float64 `json:"cpu_us"`
}

// Result is one round of one workload on one server.
type Result struct {
	Workload string  `json:"workload"`
	Server   int     `json:"server"` // index in Addrs
	Round    int     `json:"round"`  // from 1
	Requests int     `json:"requests"`
	Seconds  float64 `json:"seconds"`
	Stats

	Errors         int    `json:"errors"` // error replies; they count in Requests and Stats
	FirstError     string `json:"first_error,omitempty"`
	DeclaredErrors int    `json:"declared_errors,omitempty"` // replies with one of Call.Errors; Errors lacks them
	GeneratorBound bool   `json:"generator_bound"`           // the generator was the bottleneck
	// These two describe the triggers, timers and consumers that failed during a round with Options.Libraries.
	CallbackErrors int    `json:"callback_errors,omitempty"`
	CallbackError  string `json:"callback_error,omitempty"` // one of them
	// These four describe an open loop.
	Rate   int     `json:"rate,omitempty"`            // target requests per second
	Queued int     `json:"queued,omitempty"`          // requests that waited for a free connection
	Unsent int     `json:"unsent,omitempty"`          // requests abandoned under overload
	Lag    float64 `json:"send_lag_p99_us,omitempty"` // p99 of the delay that the generator caused

	Detail *Detail `json:"detail,omitempty"`
}

// Summary is one workload. In Servers, the percentiles and the maximum cover the requests of all rounds, and the other figures are medians
// of the rounds. Ratios has the first server's figures divided by those of each other server.
// More is better for PerSecond, less for the rest.
type Summary struct {
	Workload string  `json:"workload"`
	Servers  []Stats `json:"servers"`
	Ratios   []Stats `json:"ratios,omitempty"`

	Rate  int       `json:"rate,omitempty"`  // a sweep has one Summary per workload and rate
	Calls []Summary `json:"calls,omitempty"` // throughput and latency of each call of a mix
	Waits []Wait    `json:"waits,omitempty"` // over all rounds, for the servers that are evald

	Percentiles [][]Percentile  `json:"percentiles,omitempty"` // of all rounds, for each server
	Intervals   []RatioInterval `json:"intervals,omitempty"`   // of Ratios

	distributions []string // see Distribution
}

// Label names the workload and its target rate, if any.
func (s Summary) Label() string {
	if s.Rate == 0 {
		return s.Workload
	}
	return fmt.Sprintf("%s @ %d/s", s.Workload, s.Rate)
}

// Distribution returns one server's latencies in HdrHistogram's percentile format (.hgrm), in milliseconds. The summary must be from Run.
func (s Summary) Distribution(server int) string { return s.distributions[server] }

// RoundsOf returns the results behind one server's entry in a summary.
func (r *Report) RoundsOf(s Summary, server int) (rounds []Result) {
	for _, res := range r.Results {
		if res.Workload == s.Workload && res.Rate == s.Rate && res.Server == server {
			rounds = append(rounds, res)
		}
	}
	return rounds
}

// Settings describes the load in one line.
func (r *Report) Settings() string {
	length, loop := fmt.Sprintf("%d requests", r.Requests), "closed"
	if r.Duration > 0 {
		length = fmt.Sprintf("%g s", r.Duration)
	}
	if len(r.Rates) > 0 || r.Pace > 0 {
		loop = "open"
	}
	if r.Rounds > 1 {
		length = fmt.Sprintf("%d rounds of %s", r.Rounds, length)
	}
	text := fmt.Sprintf("%d clients, pipeline %d, %s, ", r.Clients, r.Pipeline, length)
	if !slices.Contains(r.Unused, "keyspace") {
		text += fmt.Sprintf("keyspace %d, ", r.Keyspace)
	}
	if !slices.Contains(r.Unused, "data_size") {
		text += fmt.Sprintf("%d-byte values, ", r.DataSize)
	}
	if r.Random {
		text += "random arrivals, "
	}
	if r.Pace > 0 {
		text += fmt.Sprintf("%gx the recorded pace, ", r.Pace)
	}
	return text + loop + " loop"
}

// Medians returns the median of each figure over one server's rounds. Unlike those of s, its latencies hide a stall in a few rounds.
func (r *Report) Medians(s Summary, server int) Stats {
	var list []Stats
	for _, round := range r.RoundsOf(s, server) {
		list = append(list, round.Stats)
	}
	return medians(list)
}

// addServer appends the figures of one server, given its rounds, their medians and their merged histograms.
func (s *Summary) addServer(rounds []Result, middle Stats, merged histograms) {
	s.Servers = append(s.Servers, middle.withLatency(merged[0]))
	s.Percentiles = append(s.Percentiles, percentiles(merged[0]))
	var text strings.Builder
	merged[0].PercentilesPrint(&text, 5, float64(time.Millisecond))
	s.distributions = append(s.distributions, text.String())
	s.Waits = append(s.Waits, sumWaits(rounds)...)
	for i, call := range rounds[0].Detail.Calls {
		if i == len(s.Calls) {
			s.Calls = append(s.Calls, Summary{Workload: call.Name})
		}
		var list []Stats
		for _, r := range rounds {
			list = append(list, Stats{PerSecond: float64(r.Detail.Calls[i].Requests) / r.Seconds, ServerTime: r.Detail.Calls[i].RunTime})
		}
		s.Calls[i].Servers = append(s.Calls[i].Servers, medians(list).withLatency(merged[1+i]))
	}
}

func newReport(o Options) *Report {
	if o.Duration > 0 {
		o.Requests = 0
	}
	return &Report{Addrs: o.Addrs, Clients: o.Clients, Pipeline: o.Pipeline, Requests: o.Requests, Rounds: o.Rounds,
		Keyspace: o.Keyspace, DataSize: o.DataSize, Patterns: len(o.Patterns) > 0, Rates: o.Rates, Duration: o.Duration.Seconds(),
		Mix: o.Mix(), Started: time.Now().Truncate(time.Second), Seed: o.Seed, Warmup: o.Warmup, Random: o.RandomArrivals,
		Pace: o.Pace, MergedLatency: true}
}

// figures returns the fields of s, so that medians and ratios treat all alike.
func (s *Stats) figures() []*float64 {
	return []*float64{&s.PerSecond, &s.P50, &s.P99, &s.P999, &s.Max, &s.Busy, &s.ServerTime, &s.CPU}
}

// addSummary summarises the rounds of the workload that s names. merged has their histograms, for each server.
func (r *Report) addSummary(s Summary, merged []histograms) {
	for i, addr := range r.Addrs {
		s.addServer(r.RoundsOf(s, i), r.Medians(s, i), merged[i])
		for _, w := range r.WarningsOf(s, i) {
			r.Warnings = append(r.Warnings, fmt.Sprintf("%s on %s: %s", s.Label(), addr, w))
		}
	}
	for server, other := range s.Servers[1:] {
		r.addIntervals(&s, 1+server)
		ratio := s.Servers[0]
		for i, f := range other.figures() {
			if *f != 0 {
				*ratio.figures()[i] /= *f
			}
		}
		s.Ratios = append(s.Ratios, ratio)
	}
	r.Summary = append(r.Summary, s)
}

// addSpeedups completes a report that has all its summaries.
func (r *Report) addSpeedups() {
	for i := 1; i < len(r.Addrs) && len(r.Summary) > 0; i++ {
		var rate, time []float64
		for _, s := range r.Summary {
			speedup := s.speedup(i)
			rate, time = append(rate, speedup.PerSecond), append(time, speedup.ServerTime)
		}
		r.Speedups = append(r.Speedups, Speedup{geometricMean(rate), geometricMean(time)})
		r.addSpeedupIntervals(i)
	}
}

// speedup returns how much faster the first server is than the i-th.
func (s Summary) speedup(i int) Speedup {
	v := Speedup{PerSecond: s.Ratios[i-1].PerSecond}
	if s.Servers[0].ServerTime > 0 {
		v.ServerTime = s.Servers[i].ServerTime / s.Servers[0].ServerTime
	}
	return v
}

func geometricMean(values []float64) float64 {
	sum := 0.0
	for _, v := range values {
		sum += math.Log(v)
	}
	return math.Exp(sum / float64(len(values)))
}

// medians returns the median of each figure. For an even number of rounds it is the mean of the middle two.
func medians(rounds []Stats) Stats {
	var m Stats
	for i, f := range m.figures() {
		var values []float64
		for _, r := range rounds {
			values = append(values, *r.figures()[i])
		}
		*f = median(values)
	}
	return m
}

// median is 0 without values.
func median(values []float64) float64 {
	sorted, n := slices.Sorted(slices.Values(values)), len(values)
	if n == 0 {
		return 0
	}
	return (sorted[(n-1)/2] + sorted[n/2]) / 2
}

// WriteJSON writes the report as one indented JSON object.
func (r *Report) WriteJSON(w io.Writer) error {
	enc := json.NewEncoder(w)
	enc.SetIndent("", "  ")
	if err := enc.Encode(r); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// WriteText writes the summary as a table.
func (r *Report) WriteText(w io.Writer) error {
	if r.Patterns && len(r.Rates) == 0 {
		return r.writePatterns(w)
	}
	fmt.Fprintln(w, r.Settings())
	if r.Rounds > 1 {
		fmt.Fprintln(w, "latencies cover all requests; the other figures are medians of the rounds")
	}
	fmt.Fprintln(w)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "workload\tserver\treq/s\tp50 ms\tp99 ms\tp99.9 ms\tmax ms\tcpu us\tgenerator\trun us\t")
	for _, s := range r.Summary {
		for i, st := range s.Servers {
			fmt.Fprintf(t, "%s\t%s\t%.0f\t%.3f\t%.3f\t%.3f\t%.3f\t%.2f\t%.0f%%\t%s\t\n", s.Label(), r.Addrs[i],
				st.PerSecond, st.P50/1e3, st.P99/1e3, st.P999/1e3, st.Max/1e3, st.CPU, st.Busy*100, ifKnown("%.2f", st.ServerTime))
			for _, call := range s.Calls {
				st := call.Servers[i]
				fmt.Fprintf(t, "%s\t\t%.0f\t%.3f\t%.3f\t%.3f\t%.3f\t\t\t%s\t\n", call.Workload,
					st.PerSecond, st.P50/1e3, st.P99/1e3, st.P999/1e3, st.Max/1e3, ifKnown("%.2f", st.ServerTime))
			}
		}
		for i, ratio := range s.Ratios {
			fmt.Fprintf(t, "%s\tratio to %s\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t\t%s\t\n", s.Label(), r.Addrs[i+1],
				ratio.PerSecond, ratio.P50, ratio.P99, ratio.P999, ratio.Max, ratio.CPU, ifKnown("%.2fx", s.runRatio(i+1)))
		}
	}
	if err := cmp.Or(t.Flush(), r.writeIntervals(w)); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return r.writeWaits(w)
}

// runRatio returns the first server's run time divided by the i-th's, or 0 if one is unknown.
func (s Summary) runRatio(i int) float64 {
	if s.Servers[i].ServerTime == 0 {
		return 0
	}
	return s.Servers[0].ServerTime / s.Servers[i].ServerTime
}

// ifKnown formats a value, or returns "-" for 0.
func ifKnown(format string, v float64) string {
	if v == 0 {
		return "-"
	}
	return fmt.Sprintf(format, v)
}

// writePatterns writes the summary of patterns as a Markdown table.
func (r *Report) writePatterns(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%d clients, pipeline %d, %d calls per round, median of %d; us: the server's own time per call (INFO commandstats)\n\n",
		r.Clients, r.Pipeline, r.Requests, r.Rounds)
	b.WriteString("| function |")
	for _, figure := range []string{"us", "calls/s"} {
		for i, addr := range r.Addrs {
			fmt.Fprintf(&b, " %s, %s |", figure, addr)
			if i > 0 {
				b.WriteString(" faster |")
			}
		}
	}
	b.WriteString("\n|---|" + strings.Repeat("---|", 4*len(r.Addrs)-2) + "\n")
	for _, s := range r.Summary {
		s.writePattern(&b)
	}
	if len(r.Speedups) > 0 {
		r.writeSpeedups(&b)
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// writePattern writes one row: the time of a call in each server, then the calls per second.
func (s Summary) writePattern(b *strings.Builder) {
	fmt.Fprintf(b, "| %s |", s.Workload)
	for i, server := range s.Servers {
		fmt.Fprintf(b, " %.2f |", server.ServerTime)
		if i > 0 {
			fmt.Fprintf(b, " %.2fx%s |", s.speedup(i).ServerTime, speedupNote(s.Intervals, i, "run"))
		}
	}
	for i, server := range s.Servers {
		fmt.Fprintf(b, " %.0f |", server.PerSecond)
		if i > 0 {
			fmt.Fprintf(b, " %.2fx%s |", s.speedup(i).PerSecond, speedupNote(s.Intervals, i, "throughput"))
		}
	}
	b.WriteByte('\n')
}

// writeSpeedups writes the last row, and the functions that gain least against the second server.
func (r *Report) writeSpeedups(b *strings.Builder) {
	b.WriteString("| geometric mean | |")
	for i, s := range r.Speedups {
		fmt.Fprintf(b, " | %.2fx%s |", s.ServerTime, speedupNote(r.MeanIntervals, 1+i, "run"))
	}
	b.WriteString(" |")
	for i, s := range r.Speedups {
		fmt.Fprintf(b, " | %.2fx%s |", s.PerSecond, speedupNote(r.MeanIntervals, 1+i, "throughput"))
	}
	fmt.Fprintf(b, "\n\nSmallest speedups over %s:", r.Addrs[1])
	slowest := slices.SortedFunc(slices.Values(r.Summary), func(a, b Summary) int {
		return cmp.Compare(a.speedup(1).ServerTime, b.speedup(1).ServerTime)
	})
	for i, s := range slowest[:min(10, len(slowest))] {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(b, " %s %.2fx", s.Workload, s.speedup(1).ServerTime)
	}
	if r.Rounds > 1 {
		fmt.Fprintf(b, ".\nParentheses have the %d%% confidence interval.\n", Confidence)
	} else {
		b.WriteString(".\nOne round gives no confidence interval.\n")
	}
}
