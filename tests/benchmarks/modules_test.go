package benchmarks

// The CPU time, disk bytes and memory of the bundled modules, against their C originals.

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	batchCalls    = 500
	maxRoundCalls = 30_000 // the keys of the table have room for three such rounds
	slowRatio     = 0.6
)

var moduleModes = []string{everysec, raft, inMemory}

// A moduleRow has the microseconds and the bytes per call of each deployment, by mode.
type moduleRow struct {
	calls
	module  string
	results map[string][]measure.Result
}

// ratio compares the CPU time with that of the first peer. It is NaN without a measurement.
func (r *moduleRow) ratio(mode string) float64 {
	if results := r.results[mode]; len(results) > 1 {
		return results[1][0].Median() / results[0][0].Median()
	}
	return math.NaN()
}

func bundledModules(t *testing.T) {
	all, names := readModules(t), measure.Names(t, "redis88")
	table := measure.NewTable("call | module | mode", names, measure.Lower("us"), measure.Plain("bytes"), measure.Plain("us to flush"))
	var rows []*moduleRow
	for _, m := range all {
		first := len(rows)
		for _, c := range m.rows {
			rows = append(rows, &moduleRow{c, m.name, map[string][]measure.Result{}})
		}
		for _, mode := range moduleModes {
			selected := slices.DeleteFunc(slices.Clone(rows[first:]), func(r *moduleRow) bool { return !measure.Selected(r.line, m.name, mode) })
			if len(selected) > 0 {
				scope(t, func(t *testing.T) { m.measureRows(t, mode, selected, table) })
			}
		}
	}
	summarizeModules(all, rows)
	if len(names) > 1 {
		printTypicalAndSlowest(rows, names[1])
	}
	unpipelinedCalls(t, all)
	scope(t, func(t *testing.T) { minuteLoads(t, all) })
	section(t, emptyCommand, "empty command")
	section(t, exampleModule, "example module")
	section(t, func(t *testing.T) { moduleMemory(t, all) }, "memory of keys")
}

func (m *bundledModule) measureRows(t *testing.T, mode string, rows []*moduleRow, table measure.Table) {
	all, fixed := m.deploy(t, mode, "--auto-aof-rewrite-percentage", "0"), map[*deployment]usage{}
	for _, d := range all {
		fixed[d] = d.emptyFlush()
	}
	for _, r := range rows {
		writes, keys := all[0].writes(r.calls), len(all[0].created)
		for _, d := range all {
			d.create(m, m.needs(r.calls)...)
		}
		next, perRound := warmUp(r.calls, all)
		if writes || len(all[0].created) > keys {
			for _, d := range all {
				d.flush()
			}
		}
		sums, total := map[*deployment]usage{}, 0.0
		for range measure.Rounds(3) {
			p := r.pipeline(next, perRound, min(perRound, batchCalls))
			next, total = next+perRound, total+float64(perRound)
			for _, d := range all {
				before := d.used()
				p.send(d.Server)
				sums[d] = sums[d].plus(d.settle().minus(before))
			}
		}
		r.results[mode] = single(all, func(d *deployment) []float64 {
			var flush usage
			if writes {
				flush = d.flush().minus(fixed[d])
			}
			sum := sums[d].plus(flush)
			return []float64{sum.micros / total, math.Round(sum.bytes / total), flush.micros / total}
		})
		table.Row(r.results[mode], r.line, m.name, mode)
	}
}

// warmUp returns how many calls it has made, and how many the slowest deployment takes in the time of a round. All get the same calls,
// because the cost of many depends on how full their key is.
func warmUp(c calls, all []*deployment) (made, perRound int) {
	length := measure.Micros(measure.Time(60 * time.Millisecond))
	for n := 1; ; n *= 4 {
		p, slowest := c.pipeline(made, n, n), 0.0
		made += n
		for _, d := range all {
			before := d.used()
			p.send(d.Server)
			slowest = max(slowest, d.used().minus(before).micros)
			if n == 1 { // the first call may load the module
				d.settle()
			}
		}
		if n > 1 && (slowest > length/4 || n > batchCalls) {
			perRound = min(max(2, int(length/slowest*float64(n))), maxRoundCalls)
			if perRound > batchCalls {
				perRound -= perRound % batchCalls
			}
			return made, perRound
		}
	}
}

func summarizeModules(all []*bundledModule, rows []*moduleRow) {
	measure.Header(fmt.Sprintf("mode | module | rows | geometric mean | worst row | rows below %vx", slowRatio))
	for _, mode := range moduleModes {
		for _, m := range append([]*bundledModule{{name: "all"}}, all...) {
			var ratios measure.Sample
			slow := 0
			for _, r := range rows {
				if ratio := r.ratio(mode); (m.name == "all" || m.name == r.module) && !math.IsNaN(ratio) {
					ratios = append(ratios, ratio)
					if ratio < slowRatio {
						slow++
					}
				}
			}
			if len(ratios) > 0 {
				measure.Row(mode, m.name, len(ratios), measure.Ratio(ratios.GeometricMean()), measure.Ratio(ratios.Quantile(0)), slow)
			}
		}
	}
}

// printTypicalAndSlowest prints rows with their figures for everysec, and their ratios in every mode.
func printTypicalAndSlowest(rows []*moduleRow, peer string) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r *moduleRow) bool { return len(r.results) < len(moduleModes) })
	list := func(title string, rows []*moduleRow) {
		measure.Header(fmt.Sprintf("%s | evald us | %s us | evald bytes | %[2]s bytes | everysec | Raft | in memory", title, peer))
		for _, r := range rows {
			ours, theirs := r.results[everysec][0], r.results[everysec][1]
			measure.Row("`"+r.line+"`", ours[0].Median(), theirs[0].Median(), ours[1].Median(), theirs[1].Median(),
				measure.Ratio(r.ratio(everysec)), measure.Ratio(r.ratio(raft)), measure.Ratio(r.ratio(inMemory)))
		}
	}
	list("typical call", slices.DeleteFunc(slices.Clone(rows), func(r *moduleRow) bool { return !r.typical }))
	slices.SortFunc(rows, func(a, b *moduleRow) int { return cmp.Compare(a.ratio(everysec), b.ratio(everysec)) })
	list("slowest call", rows[:min(8, len(rows))])
}

// minuteLoads runs all loads at once, at a fixed rate and each on its own servers, which checkpoint and rewrite as they do by default.
// Then evald flushes, so that nothing is left unwritten.
func minuteLoads(t *testing.T, all []*bundledModule) {
	type load struct {
		calls
		servers []*deployment
	}
	var loads []load
	before := map[*deployment]usage{}
	for _, m := range all {
		for _, c := range m.minutes {
			if !measure.Selected(c.line, m.name, "minute") {
				continue
			}
			l := load{c, m.deploy(t, everysec)}
			for _, d := range l.servers {
				d.create(m, m.needs(c)...)
				d.flush()
				before[d] = d.used()
			}
			loads = append(loads, l)
		}
	}
	if len(loads) == 0 {
		return
	}
	rate := measure.Rate(50_000)
	total := measure.Scaled(60*rate/batchCalls) * batchCalls
	tick := time.NewTicker(testwait.Workload(batchCalls * time.Second / time.Duration(rate)))
	defer tick.Stop()
	for first := 0; first < total; first += batchCalls {
		<-tick.C
		for _, l := range loads {
			p := l.pipeline(first, batchCalls, batchCalls)
			for _, d := range l.servers {
				p.send(d.Server)
			}
		}
	}
	table := measure.NewTable("load for a minute", measure.Names(t, "redis88"), measure.Lower("MB"), measure.Lower("us"),
		measure.Plain("MB to flush"))
	for _, l := range loads {
		table.Row(single(l.servers, func(d *deployment) []float64 {
			proctest.Await(t, "the end of the AOF rewrite", func() bool { return d.Number("aof_rewrite_in_progress") == 0 })
			flush, cpu := d.flush(), d.Section("cpu")
			u, children := d.used().minus(before[d]), cpu.Float("used_cpu_sys_children")+cpu.Float("used_cpu_user_children")
			return []float64{u.bytes / 1e6, (u.micros + 1e6*children) / float64(total), flush.bytes / 1e6}
		}), "`"+l.line+"`")
	}
}

const emptyModule = `#!lua name=empty
local module = redis.register_module{}
local Empty = module.type{name = 'empty'}
module.command{syntax = 'EMPTY.CREATE key', callback = function(key) Empty.create(key) end}
module.command{syntax = 'EMPTY.READ key', flags = {'no-writes'}, callback = function(key) Empty.open(key) end}
module.command{syntax = 'EMPTY.WRITE key', callback = function(key) Empty.open(key) end}`

// emptyCommand compares a command that only opens its key with GET.
func emptyCommand(t *testing.T) {
	s := measure.Config{Fsync: everysec}.Start(t, "evald")
	s.Do("FUNCTION LOAD", emptyModule)
	s.Do("EMPTY.CREATE value")
	s.Do("SET text 1")
	results := measure.Rotate(measure.Rounds(21), []string{"GET text", "EMPTY.READ value", "EMPTY.WRITE value"},
		func(line string, _ int) []float64 {
			return []float64{parseCalls(line).pipeline(0, measure.Scaled(50_000), batchCalls).cost(s)}
		})
	measure.Header("command that only opens its key | us | GET us | us more")
	for i, label := range []string{"with `no-writes`", "that may write"} {
		get, empty := results[0][0].Median(), results[1+i][0].Median()
		measure.Row(label, empty, get, empty-get)
	}
}

func exampleModule(t *testing.T) {
	source, err := os.ReadFile(measure.Root + "/examples/modules/multiboard.lua")
	must(t, err)
	servers := measure.Config{}.StartAll(t, "redis88")
	costTable(t, "redis88").Row(measure.Alternate(measure.Rounds(5), servers, func(s *measure.Server, round int) []float64 {
		line := "ZADD board #%de-3 member:#"
		if s.Evald {
			line = "MB.ADD board member:# #%de-3 1"
		}
		if s.Evald && round == 0 {
			s.Do("FUNCTION LOAD", string(source))
		}
		return []float64{newPipeline(50, 16, measure.Scaled(100_000), numbered(fmt.Sprintf(line, round*7%5), 0)).cost(s)}
	}), "the example module's MB.ADD, against ZADD")
}

func moduleMemory(t *testing.T, all []*bundledModule) {
	table := measure.NewTable("key", measure.Names(t, "redis88"), measure.Lower("bytes"))
	for _, m := range all {
		scope(t, func(t *testing.T) {
			servers := m.deploy(t, inMemory)
			row := func(label string, bytes func(d *deployment) float64) {
				table.Row(single(servers, func(d *deployment) []float64 { return []float64{bytes(d)} }), label)
			}
			switch m.name {
			case "TS":
				for _, series := range [][2]string{{"flat", "1"}, {"gauge", "math.floor(200 + 50 * math.sin(i / 99) + i * i % 7) / 10"},
					{"counter", "i"}} {
					row("TS, "+series[0], func(d *deployment) float64 {
						fill(d.Server, 1, 100_000, "redis.call('TS.ADD', '"+series[0]+"', i * 1000, "+series[1]+")")
						return float64(d.Int("MEMORY USAGE", series[0]))
					})
				}
			case "Roaring":
				row("Roaring, dense", func(d *deployment) float64 { return fillBitmaps(d.Server, 4e6) })
				row("Roaring, sparse", func(d *deployment) float64 { return fillBitmaps(d.Server, 4e8) })
			default:
				key := map[string]string{"BF": "bf", "CF": "cf", "CMS": "cms", "TOPK": "top", "TDIGEST": "td", "arrays": "full"}[m.name]
				row(m.name, func(d *deployment) float64 {
					d.create(m, key)
					return float64(d.Int("MEMORY USAGE", key))
				})
			}
		})
	}
}

// fillBitmaps returns the memory of two bitmaps, each with a million random integers below span.
func fillBitmaps(s *measure.Server, span int) float64 {
	s.Do("FLUSHALL")
	before, rng := s.Number("used_memory"), rand.New(rand.NewPCG(1, 2))
	for batch := range 200 {
		list := make([]string, measure.Scaled(10_000))
		for j := range list {
			list[j] = strconv.Itoa(rng.IntN(span))
		}
		s.Do("R.APPENDINTARRAY "+[]string{"a", "b"}[batch%2], list...)
	}
	return s.Number("used_memory") - before
}
