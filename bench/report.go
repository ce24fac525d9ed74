package bench

// This file has the report of a run: every round, the medians over rounds, and the ratios of the first server to the others.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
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
	// Deprecated: use Speedups. This is its only element if there are two servers, otherwise nil.
	Speedup *Speedup `json:"speedup,omitempty"`
}

// Speedup says how much faster the first server is than another: 2 is twice as fast. ServerTime is 0 if a
// server does not report it.
type Speedup struct {
	PerSecond  float64 `json:"per_second"`
	ServerTime float64 `json:"server_us"`
}

// Stats are the figures of one round, or their medians. Latencies are in microseconds. They last from
// sending a batch of pipelined requests to reading each reply of the batch.
type Stats struct {
	PerSecond float64 `json:"per_second"`
	P50       float64 `json:"p50_us"`
	P99       float64 `json:"p99_us"`
	P999      float64 `json:"p999_us"`
	Max       float64 `json:"max_us"`
	Busy      float64 `json:"generator_busy"` // share of the time in which the generator's thread ran; near 1 it is the bottleneck
	// ServerTime is the time of a call in the server, from its INFO commandstats; 0 if the server does not
	// report it.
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
}

// Summary is one workload. Servers has the median of each figure over the rounds, per server. Ratios has the first
// server's medians divided by those of each other server. More is better for PerSecond, less for the rest.
type Summary struct {
	Workload string  `json:"workload"`
	Servers  []Stats `json:"servers"`
	Ratios   []Stats `json:"ratios,omitempty"`
	// Deprecated: use Ratios. This is its only element if there are two servers, otherwise nil.
	Ratio *Stats `json:"ratio,omitempty"`
}

func newReport(o Options) *Report {
	return &Report{Addrs: o.Addrs, Clients: o.Clients, Pipeline: o.Pipeline, Requests: o.Requests, Rounds: o.Rounds,
		Keyspace: o.Keyspace, DataSize: o.DataSize, Patterns: len(o.Patterns) > 0}
}

// figures returns the fields of s, so that medians and ratios treat all alike.
func (s *Stats) figures() []*float64 {
	return []*float64{&s.PerSecond, &s.P50, &s.P99, &s.P999, &s.Max, &s.Busy, &s.ServerTime, &s.CPU}
}

// summarise fills Summary from Results.
func (r *Report) summarise() {
	var names []string
	for _, res := range r.Results {
		if !slices.Contains(names, res.Workload) {
			names = append(names, res.Workload)
		}
	}
	for _, name := range names {
		s := Summary{Workload: name, Servers: make([]Stats, len(r.Addrs))}
		for i := range s.Servers {
			var rounds []Stats
			for _, res := range r.Results {
				if res.Workload == name && res.Server == i {
					rounds = append(rounds, res.Stats)
				}
			}
			s.Servers[i] = medians(rounds)
		}
		for _, other := range s.Servers[1:] {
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
	for i := 1; i < len(r.Addrs) && len(r.Summary) > 0; i++ {
		var rate, time []float64
		for _, s := range r.Summary {
			speedup := s.speedup(i)
			rate, time = append(rate, speedup.PerSecond), append(time, speedup.ServerTime)
		}
		r.Speedups = append(r.Speedups, Speedup{geometricMean(rate), geometricMean(time)})
	}
	r.fillDeprecated()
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
		slices.Sort(values)
		if n := len(values); n > 0 {
			*f = (values[(n-1)/2] + values[n/2]) / 2
		}
	}
	return m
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
	if r.Patterns {
		return r.writePatterns(w)
	}
	fmt.Fprintf(w, "%d clients, pipeline %d, %d requests a round, median of %d, keyspace %d, values of %d bytes\n\n",
		r.Clients, r.Pipeline, r.Requests, r.Rounds, r.Keyspace, r.DataSize)
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(t, "workload\tserver\treq/s\tp50 ms\tp99 ms\tp99.9 ms\tmax ms\tcpu us\tgenerator\t")
	for _, s := range r.Summary {
		for i, st := range s.Servers {
			fmt.Fprintf(t, "%s\t%s\t%.0f\t%.3f\t%.3f\t%.3f\t%.3f\t%.2f\t%.0f%%\t\n", s.Workload, r.Addrs[i],
				st.PerSecond, st.P50/1e3, st.P99/1e3, st.P999/1e3, st.Max/1e3, st.CPU, st.Busy*100)
		}
		for i, ratio := range s.Ratios {
			fmt.Fprintf(t, "%s\tratio to %s\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t%.2fx\t\t\n", s.Workload, r.Addrs[i+1],
				ratio.PerSecond, ratio.P50, ratio.P99, ratio.P999, ratio.Max, ratio.CPU)
		}
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write report: %w", err)
	}
	return nil
}

// writePatterns writes the summary of patterns as a Markdown table.
func (r *Report) writePatterns(w io.Writer) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%d clients, pipeline %d, %d calls a round, median of %d; us: the server's own time per call (INFO commandstats)\n\n",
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
			fmt.Fprintf(b, " %.2fx |", s.speedup(i).ServerTime)
		}
	}
	for i, server := range s.Servers {
		fmt.Fprintf(b, " %.0f |", server.PerSecond)
		if i > 0 {
			fmt.Fprintf(b, " %.2fx |", s.speedup(i).PerSecond)
		}
	}
	b.WriteByte('\n')
}

// writeSpeedups writes the last row, and the functions that gain least against the second server.
func (r *Report) writeSpeedups(b *strings.Builder) {
	b.WriteString("| geometric mean | |")
	for _, s := range r.Speedups {
		fmt.Fprintf(b, " | %.2fx |", s.ServerTime)
	}
	b.WriteString(" |")
	for _, s := range r.Speedups {
		fmt.Fprintf(b, " | %.2fx |", s.PerSecond)
	}
	fmt.Fprintf(b, "\n\nThe least gain to %s:", r.Addrs[1])
	slowest := slices.SortedFunc(slices.Values(r.Summary), func(a, b Summary) int {
		return cmp.Compare(a.speedup(1).ServerTime, b.speedup(1).ServerTime)
	})
	for i, s := range slowest[:min(10, len(slowest))] {
		if i > 0 {
			b.WriteByte(',')
		}
		fmt.Fprintf(b, " %s %.2fx", s.Workload, s.speedup(1).ServerTime)
	}
	b.WriteString(".\n")
}
