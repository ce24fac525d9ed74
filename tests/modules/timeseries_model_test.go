package modules

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

type sample struct {
	time  int
	value float64
}

// A rangeQuery is TS.RANGE or TS.REVRANGE. Zero values leave an option out.
type rangeQuery struct {
	from, to, count, bucket, align int
	reverse, empty, small          bool // small: only values from -5 to 5
	only                           []int
	aggregator                     string
}

func randomQuery(r *rand.Rand, span int, aggregators []string) rangeQuery {
	q := rangeQuery{from: r.IntN(span) * r.IntN(2), count: r.IntN(9) * r.IntN(2), reverse: r.IntN(2) == 0, small: r.IntN(5) == 0}
	q.to = q.from + r.IntN(span)
	if r.IntN(4) > 0 {
		q.aggregator, q.bucket, q.empty = aggregators[r.IntN(len(aggregators))], 1+r.IntN(1+r.IntN(span/4)), r.IntN(3) == 0
		q.align = r.IntN(span)
	}
	for range 60 * (r.IntN(6) / 5) {
		q.only = append(q.only, r.IntN(span))
	}
	return q
}

func (q rangeQuery) line(key string) string {
	line := fmt.Sprint(map[bool]string{false: "TS.RANGE ", true: "TS.REVRANGE "}[q.reverse], key, " ", q.from, q.to)
	option := func(given bool, words ...any) {
		if given {
			line += " " + strings.Trim(fmt.Sprintln(words...), "\n")
		}
	}
	option(q.only != nil, "FILTER_BY_TS", strings.Trim(fmt.Sprint(q.only), "[]"))
	option(q.small, "FILTER_BY_VALUE -5 5")
	option(q.count > 0, "COUNT", q.count)
	option(q.bucket > 0, "ALIGN", q.align, "AGGREGATION", q.aggregator, q.bucket)
	option(q.empty, "EMPTY")
	return line
}

func aggregateOf(name string, values []float64, previous float64) float64 {
	n, sum, deviations := float64(len(values)), 0.0, 0.0
	for _, v := range values {
		sum += v
	}
	for _, v := range values {
		deviations += (v - sum/n) * (v - sum/n)
	}
	if n == 0 {
		if v, ok := map[string]float64{"sum": 0, "count": 0, "last": previous}[name]; ok {
			return v
		}
		return math.NaN()
	}
	return map[string]float64{"min": slices.Min(values), "max": slices.Max(values), "sum": sum, "avg": sum / n, "count": n,
		"first": values[0], "last": values[len(values)-1], "range": slices.Max(values) - slices.Min(values), "var.p": deviations / n,
		"var.s": deviations / max(n-1, 1), "std.p": math.Sqrt(deviations / n), "std.s": math.Sqrt(deviations / max(n-1, 1))}[name]
}

func (q rangeQuery) answer(samples map[int]float64) (list []sample) {
	var matches []sample // also outside the range
	for _, time := range slices.Sorted(maps.Keys(samples)) {
		if v := samples[time]; (!q.small || math.Abs(v) <= 5) && (q.only == nil || slices.Contains(q.only, time)) {
			matches = append(matches, sample{time, v})
		}
	}
	list = slices.DeleteFunc(slices.Clone(matches), func(s sample) bool { return s.time < q.from || s.time > q.to })
	if q.bucket > 0 && len(matches) > 0 {
		list = nil
		from, to, previous := max(q.from, matches[0].time), min(q.to, matches[len(matches)-1].time), 0.0
		for start := from - ((from-q.align)%q.bucket+q.bucket)%q.bucket; from <= to && start <= to; start += q.bucket {
			var values []float64
			for ; len(matches) > 0 && matches[0].time < start+q.bucket && matches[0].time <= to; matches = matches[1:] {
				if previous = matches[0].value; matches[0].time >= from {
					values = append(values, previous)
				}
			}
			if values != nil || q.empty {
				list = append(list, sample{max(start, 0), aggregateOf(q.aggregator, values, previous)})
			}
		}
	}
	if q.reverse {
		slices.Reverse(list)
	}
	return list[:min(len(list), cmp.Or(q.count, len(list)))]
}

func (c conn) samples(line string) (list []sample) {
	c.Send(line)
	v := c.Receive()
	if v.Kind == '-' {
		c.TB.Fatalf("%s: %s", line, v.Text)
	}
	for _, e := range v.Elems {
		list = append(list, sample{int(number(c.TB, e.Elems[0].Text)), number(c.TB, e.Elems[1].Text)})
	}
	return list
}

func (c conn) wantSamples(want []sample, line string) {
	c.TB.Helper()
	if got := c.samples(line); !slices.EqualFunc(got, want, func(a, b sample) bool {
		return a.time == b.time && (math.Abs(a.value-b.value) < 1e-6 || math.IsNaN(a.value) && math.IsNaN(b.value))
	}) {
		c.TB.Fatalf("%s\n got %.900s\nwant %.900s", line, fmt.Sprint(got), fmt.Sprint(want))
	}
}

// The model is a map of samples. A rule's destination must always be the aggregation of its source.
func TestSeriesAgainstModel(t *testing.T) {
	testtier.Slow(t)
	s, c := serveOnDisk(t)
	plain := aggregators[:len(aggregators)-1] // twa is compared with recorded replies
	for seed := range testseed.Range(uint64(6)) {
		r, model, last := rand.New(rand.NewPCG(seed, 52)), map[int]float64{}, 0
		rule := rangeQuery{to: math.MaxInt, bucket: 5 + r.IntN(60), align: r.IntN(99), aggregator: plain[r.IntN(len(plain))]}
		c.play(fmt.Sprintf("FLUSHALL => OK\nTS.CREATE d CHUNK_SIZE 48 => OK\nTS.CREATE s CHUNK_SIZE %d ENCODING %s => OK\n"+
			"TS.CREATERULE s d AGGREGATION %s %d %d => OK", []int{48, 200, 4096}[seed%3], []string{"COMPRESSED", "UNCOMPRESSED"}[seed%4/3],
			rule.aggregator, rule.bucket, rule.align))
		for step := range 900 {
			time, value := last+r.IntN(9), float64(r.IntN(80)-40)/4
			switch n := r.IntN(100); {
			case n < 3:
				from := r.IntN(last + 9)
				to, before := from+r.IntN(1+r.IntN(200)), len(model)
				maps.DeleteFunc(model, func(time int, _ float64) bool { return time >= from && time <= to })
				c.Want(fmt.Sprint(before-len(model)), fmt.Sprint("TS.DEL s ", from, to))
			case n < 4:
				c.Want("OK", "RESTORE s 0", c.Try("DUMP s"), "REPLACE")
			case n < 25:
				q := randomQuery(r, last+9, plain)
				c.wantSamples(q.answer(model), q.line("s"))
				c.wantSamples(rule.answer(model), "TS.RANGE d - + LATEST")
				c.Want(fmt.Sprintf("[totalSamples %d ...", len(model)), "TS.INFO s")
			case n < 45:
				time = r.IntN(last + 1)
				fallthrough
			default:
				policy, want := strings.Fields("BLOCK FIRST LAST MIN MAX SUM")[r.IntN(6)], fmt.Sprint(time)
				old, taken := model[time]
				if model[time] = value; taken {
					model[time] = map[string]float64{"BLOCK": old, "FIRST": old, "LAST": value, "MIN": min(old, value),
						"MAX": max(old, value), "SUM": old + value}[policy]
				}
				if taken && policy == "BLOCK" {
					want = "ERR ...BLOCK..."
				}
				c.Want(want, fmt.Sprint("TS.ADD s ", time, value, " ON_DUPLICATE ", policy))
				last = max(last, time)
			}
			if step == 800 && seed < testseed.First()+2 {
				s.Restart()
				c = dial(t, s.Addr())
			}
		}
	}
}
