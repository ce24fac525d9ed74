package bench

// This file keeps the latency distributions of a round (overall, over time and per call), and merges those of several rounds.

import (
	"math"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Detail holds the distributions of one round.
type Detail struct {
	Percentiles []Percentile  `json:"percentiles"`
	Timeline    []Interval    `json:"timeline"`
	Calls       []CallLatency `json:"calls,omitempty"` // only for a mix

	waits []Wait     // see Summary.Waits
	hists histograms // until they are merged
}

// Percentile is one point of the latency distribution.
type Percentile struct {
	Percent float64 `json:"percent"`
	Latency float64 `json:"us"`
}

// Latency summarises a group of requests, in microseconds.
type Latency struct {
	Requests int64   `json:"requests"`
	P50      float64 `json:"p50_us"`
	P99      float64 `json:"p99_us"`
	P999     float64 `json:"p999_us"`
	Max      float64 `json:"max_us"`
}

// Interval covers the requests that started in one time window. Its latencies are accurate to 7%.
type Interval struct {
	Start float64 `json:"start_seconds"`
	Latency
}

// CallLatency covers one call of a mix.
type CallLatency struct {
	Name string `json:"name"`
	Latency
	RunTime float64 `json:"server_us,omitempty"` // the mean time of a call in the server; 0 if that does not tell
}

const maxLatency = 48 * time.Hour

func newHistogram(digits int) *hdrhistogram.Histogram {
	return hdrhistogram.New(1, int64(maxLatency), digits)
}

func record(h *hdrhistogram.Histogram, latency time.Duration, n int) {
	h.RecordValues(int64(min(max(latency, 0), maxLatency)), int64(n))
}

func micros(h *hdrhistogram.Histogram, percent float64) float64 {
	return float64(h.ValueAtQuantile(percent)) / 1e3
}

func latencyOf(h *hdrhistogram.Histogram) Latency {
	return Latency{h.TotalCount(), micros(h, 50), micros(h, 99), micros(h, 99.9), float64(h.Max()) / 1e3}
}

// withLatency returns s with the percentiles and the maximum of h.
func (s Stats) withLatency(h *hdrhistogram.Histogram) Stats {
	l := latencyOf(h)
	s.P50, s.P99, s.P999, s.Max = l.P50, l.P99, l.P999, l.Max
	return s
}

// histograms has the latencies of a workload, followed by those of each call of a mix.
type histograms []*hdrhistogram.Histogram

// merge moves the histograms of a round into all. Each takes 320 KB, so a Result must not keep them.
func (all *histograms) merge(r Result) {
	for i, h := range r.Detail.hists {
		if i == len(*all) {
			*all = append(*all, h)
		} else {
			(*all)[i].Merge(h)
		}
	}
	r.Detail.hists = nil
}

// percentiles returns ten points per decade of the tail, as far as the number of samples supports.
func percentiles(h *hdrhistogram.Histogram) (curve []Percentile) {
	for i := 1.0; i <= max(3, 10*math.Log10(float64(h.TotalCount()))); i++ {
		percent := 100 - 100/math.Pow(10, i/10)
		curve = append(curve, Percentile{percent, micros(h, percent)})
	}
	return curve
}

// timeline is a fixed number of time windows. They double in width when a round outlasts them.
type timeline struct {
	width   time.Duration
	windows [128]*hdrhistogram.Histogram
}

func newTimeline(expected time.Duration) *timeline {
	t := &timeline{width: max(expected/100, 20*time.Millisecond)}
	for i := range t.windows {
		t.windows[i] = newHistogram(1)
	}
	return t
}

func (t *timeline) add(start, latency time.Duration, n int) {
	for w := &t.windows; int(start/t.width) >= len(w); t.width *= 2 {
		for i := range len(w) / 2 {
			w[2*i].Merge(w[2*i+1])
			w[2*i+1].Reset()
			w[i], w[2*i] = w[2*i], w[i]
		}
	}
	record(t.windows[start/t.width], latency, n)
}

func (t *timeline) intervals() (list []Interval) {
	for i, h := range t.windows {
		if h.TotalCount() > 0 {
			list = append(list, Interval{(time.Duration(i) * t.width).Seconds(), latencyOf(h)})
		}
	}
	return list
}
