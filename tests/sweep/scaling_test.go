package sweep

// The scaling sweep: each case at N and 10N, in each dimension and on each route. docs/internals/testing.md describes it.

import (
	"cmp"
	"embed"
	"flag"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testtier"
)

var everyRoute = flag.Bool("every-route", false, "run each case of the scaling sweep on every route that can carry it")

//go:embed scaling/*.txt
var scalingFiles embed.FS

func scalingText(t *testing.T) (text string) {
	files, err := scalingFiles.ReadDir("scaling")
	check(t, err)
	for _, f := range files {
		data, err := scalingFiles.ReadFile("scaling/" + f.Name())
		check(t, err)
		text += string(data)
	}
	return text
}

// scalingCases returns one row for each case. It leaves out the workloads of cases.txt that only repeat a command at a size of their own.
func scalingCases(t *testing.T) (rows []row, skipped []string) {
	rows, _ = parseCases(t, casesText)
	rows = slices.DeleteFunc(rows, func(r row) bool { return r.size.name == ownSize && r.scaling.n == 0 })
	more, skipped := parseCases(t, scalingText(t))
	return slices.CompactFunc(append(rows, more...), func(a, b row) bool { return a.name == b.name }), skipped
}

// specs returns the commands that a case measures. One that its setup registers is left out.
func (r row) specs() (list []*command.Spec) {
	for _, words := range r.commands {
		if words[0] == "each" {
			words = words[1:]
		}
		s := commands().Lookup([]byte(words[0]))
		if s == nil {
			continue
		}
		for i := range s.Sub {
			if len(words) > 1 && strings.EqualFold(s.Sub[i].Name, words[1]) {
				s = &s.Sub[i]
				break
			}
		}
		list = append(list, s)
	}
	return list
}

func (r row) writes() bool {
	return slices.ContainsFunc(r.specs(), func(s *command.Spec) bool { return s.Flags&command.Write != 0 })
}

// sendsPayload reports whether a case sends what DUMP, FUNCTION DUMP or a SCANDUMP has returned.
func (r row) sendsPayload() bool {
	return slices.ContainsFunc(r.words(), func(w string) bool { return strings.HasPrefix(w, "$dump") }) ||
		slices.ContainsFunc(slices.Concat(r.setup...), func(w string) bool { return strings.HasSuffix(w, "DUMP") })
}

func (r row) needsNewServers() bool { return r.scaling.alone || r.scaling.frees || r.scaling.accounted }

func (r row) runsOn(via route) bool {
	o := r.scaling
	switch {
	case len(o.routes) > 0 && o.routes[0] != "all":
		return slices.Contains(o.routes, via.name)
	case via.carries != nil && slices.ContainsFunc(r.specs(), func(s *command.Spec) bool { return !via.carries(s) }):
		return false
	case slices.Contains(o.except, via.name):
		return false
	case via.name == "http" && r.sendsPayload():
		return false // JSON cannot carry one
	}
	return len(o.routes) > 0 || *everyRoute || via.usual != nil && via.usual(r)
}

// A dimension is what grows. Those other than n and bytes surround the case, and are defined in scaling/dimensions.txt.
type dimension struct {
	name         string
	surroundings *row
}

func dimensions(t *testing.T) []dimension {
	list := []dimension{{name: "n"}, {name: "bytes"}}
	for _, d := range definitions(t, scalingText(t)) {
		if d.head[0] == "dimension" {
			r := definition{d.head[1:], d.body}.rows(t, nil)[0]
			r.setup, r.commands = r.commands, nil
			list = append(list, dimension{r.name, &r})
		}
	}
	return list
}

// plan returns N and the growth that the job needs. N is 0 if the dimension does not apply.
func (d dimension) plan(r row, via route) (n int, needs growth) {
	has := func(is func(word string) bool) bool { return slices.ContainsFunc(r.words(), is) }
	n = measure.Scaled(cmp.Or(r.scaling.n, 1000))
	switch {
	case slices.Contains(r.scaling.except, d.name):
	case d.name == "n" && r.scaling.power == 0 && has(func(w string) bool { return w == "clients" }):
		return n, unaffected
	case d.name == "n" && via.name == "script" && has(func(w string) bool { return w == "{" }):
		return min(n, 150), growth(r.scaling.power) // unpack returns at most 8,000 values
	case d.name == "n" && (repeats(r.setup) || repeats(r.commands) || has(func(w string) bool {
		return fixtureOf(w) != "" && w != "$counter" || w == "$v" || strings.Contains(w, "%n")
	})):
		return n, growth(r.scaling.power)
	case d.name == "n", r.scaling.frees, r.scaling.accounted, r.scaling.maxMB > 0:
	case d.name == "bytes":
		if has(func(w string) bool { return fixtureOf(w) != "" || w == "$v" || w == "$e" }) && (via.name == "direct" || r.scaling.routes != nil || *everyRoute) {
			return 8 * n, max(linear, growth(r.scaling.power))
		}
	case slices.Contains(r.scaling.linearIn, d.name):
		return measure.Scaled(d.surroundings.scaling.n), linear
	case !repeats(r.commands) && (via.name == "direct" || r.scaling.routes != nil || *everyRoute):
		return measure.Scaled(d.surroundings.scaling.n), unaffected
	}
	return 0, 0
}

// smallN is the number of elements while another dimension grows.
const smallN = 8

// sized returns the case with the dimension at n.
func (d dimension) sized(r row, n int) row {
	s := size{keys: 1, elements: smallN, element: 20}
	if r.size.name == ownSize && r.scaling.power < 2 {
		s.element = r.size.element
	}
	if slices.ContainsFunc(r.words(), func(w string) bool { return fixtureOf(w) != "" && strings.ContainsAny(w, "23") }) {
		s.keys = 3
	}
	if d.name == "n" {
		s.elements = n
	}
	s.strings, s.text = s.keys, 16*s.elements
	if d.name == "bytes" {
		s.element, s.text, s.padding = n, n, n
	}
	s.bitmap = s.text
	r.size = s
	return r
}

// A run takes the cases through one dimension on one route.
type run struct {
	meter
	dimension
	via     route
	owner   *testing.T
	servers map[int]*deployment // by the size of the surroundings
	timings *[]timing
}

// deployment returns servers that have the surroundings at size n.
func (x *run) deployment(t *testing.T, n int) *deployment {
	if x.surroundings == nil {
		n = 0
	}
	if x.servers[n] == nil {
		d := x.deploy(x.owner, x.via)
		if x.servers[n] = d; n > 0 {
			r := dimension{name: "n"}.sized(*x.surroundings, n)
			d.prepare(d.dial(t, d.processes[0].Addr), x.owner, r, newGenerator(r))
			d.open = nil // these clients stay
		}
	}
	return x.servers[n]
}

func (x *run) discard() {
	for n, d := range x.servers {
		d.stop()
		delete(x.servers, n)
	}
}

// calls returns how often a case is called in one measurement. A constant cost is an average.
func (x *run) calls(r row) int {
	if r.scaling.once || r.scaling.power > 0 || x.name == "bytes" || slices.Contains(r.scaling.linearIn, x.name) {
		return 1
	}
	return 12
}

func (x *run) usage(t *testing.T, r row, n, rounds int) usage {
	alone := r.needsNewServers()
	if alone && x.surroundings == nil {
		x.discard()
	}
	d := x.deployment(t, n)
	u := d.measure(t, x.sized(r, n), rounds, x.calls(r), "")
	if alone {
		x.discard()
	} else {
		d.clear(t, r)
	}
	return u
}

// floor returns what a case may use beyond its limit.
func (x *run) floor(r row, n int, needs growth) usage {
	floor := noiseFloor
	floor.work *= int64(1 + 2*x.via.nodes)
	recounted := r.scaling.replaces && x.name == "libraries" && x.via.nodes > 1
	if recounted || x.name == "n" && r.scaling.traced || x.surroundings != nil && x.surroundings.scaling.traced {
		const blocksPerEntry = 150
		floor.work += int64(max(1, x.via.nodes) * blocksPerEntry * 10 * n)
	}
	if needs > constant { // at N, a job may allocate nothing, because it fits into the buffers that a server keeps
		s := x.sized(r, 10*n).size
		floor.allocated += int64(1+2*x.via.nodes) * int64(min(10*n<<12, 16<<20)+4*s.elements*s.element)
	}
	return floor
}

func (x *run) test(t *testing.T, r row, n int, needs growth) {
	defer func() {
		if t.Failed() {
			for _, d := range x.servers {
				d.logCrashes(t)
			}
			x.discard()
		}
	}()
	if x.surroundings == nil && !r.needsNewServers() {
		x.usage(t, r, min(n, smallN), 1) // what a server does only once must not raise the limit
	}
	small, large := x.usage(t, r, n, 1), x.usage(t, r, 10*n, 1)
	if x.timed {
		for range measure.Rounds(3) - 1 {
			large, small = large.least(x.usage(t, r, 10*n, 1)), small.least(x.usage(t, r, n, 1))
		}
		*x.timings = append(*x.timings, timing{x.name + ", " + x.via.name + ", " + r.name, n, small.cpu, large.cpu, needs})
		return
	}
	floor := x.floor(r, n, needs)
	// New servers have no background work from earlier cases, and no buffers that the first attempt has left.
	beyondNoise := usage{work: 500e6, allocated: 1 << 30, memory: 1 << 30}
	for i := 1; i < attempts && excess(small, large, floor, needs, constant) != "" && excess(small, large, beyondNoise, needs, constant) == ""; i++ {
		t.Logf("again: %s", excess(small, large, floor, needs, constant))
		x.discard()
		if x.surroundings == nil {
			x.usage(t, r, max(n/10, 1), 1)
		} else {
			// A case that is called once has no rounds, and any of its first calls may build a Lua state or compile a loop.
			for range 2 {
				large = large.least(x.usage(t, r, 10*n, 1))
			}
		}
		large = large.least(x.usage(t, r, 10*n, 3)) // the setup may have left work for one of the first calls
	}
	t.Logf("N = %d: %+v; 10N: %+v", n, small, large)
	if limit := int64(r.scaling.maxMB) << 20; limit > 0 && large.allocated > limit {
		t.Errorf("bytes allocated: %d, want at most %d", large.allocated, limit)
	}
	if found := excess(small, large, floor, needs, constant); found != "" {
		t.Errorf("with N = %d, %s", n, found)
		x.explain(t, r, 10*n)
	}
}

// explain logs where the servers spend their work.
func (x *run) explain(t *testing.T, r row, n int) {
	d := x.deployment(t, n)
	d.measure(t, x.sized(r, n), 1, x.calls(r), "clear")
	d.read(t, "exit")
	for _, p := range d.processes {
		<-p.Done
		t.Logf("the busiest blocks of %s:%s", p.Addr, x.busiest(t, p.PID()))
	}
}

// TestScaling has subtests such as n/direct/hset. The benchmark takes rows such as "n, direct, hset".
func TestScaling(t *testing.T) {
	testtier.Slow(t)
	m := newMeter(t)
	rows, _ := scalingCases(t)
	var timings []timing
	t.Cleanup(func() { reportTimings(timings) })
	for _, d := range dimensions(t) {
		t.Run(d.name, func(t *testing.T) {
			if !m.timed {
				t.Parallel()
			}
			for _, via := range routes() {
				t.Run(via.name, func(t *testing.T) {
					if !m.timed {
						t.Parallel()
					}
					x := &run{m, d, via, t, map[int]*deployment{}, &timings}
					for _, r := range rows {
						if n, needs := d.plan(r, via); n > 0 && r.runsOn(via) && measure.Selected(d.name, via.name, r.name) {
							t.Run(r.name, func(t *testing.T) { x.test(t, r, n, needs) })
						}
					}
				})
			}
		})
	}
}

// reportTimings begins with the rows that are closest to their limit, or furthest beyond it.
func reportTimings(timings []timing) {
	if len(timings) == 0 {
		return
	}
	slices.SortFunc(timings, func(a, b timing) int { return cmp.Compare(b.ratio()/b.needs.limit(), a.ratio()/a.needs.limit()) })
	measure.Header(timingHeader)
	for _, r := range timings {
		measure.Row(r.cells()...)
	}
}

func TestEveryCommandHasAScalingCase(t *testing.T) {
	rows, skipped := scalingCases(t)
	measured, names := map[string]bool{}, map[string]bool{}
	for _, r := range rows {
		if names[r.name] {
			t.Errorf("two cases have the name %s", r.name)
		}
		names[r.name] = true
		for _, s := range r.specs() {
			measured[s.FullName()] = true
		}
		except := slices.DeleteFunc(slices.Clone(r.scaling.except), func(name string) bool {
			return slices.ContainsFunc(routes(), func(via route) bool { return via.name == name })
		})
		for _, name := range slices.Concat(r.scaling.linearIn, except) {
			if !slices.ContainsFunc(dimensions(t), func(d dimension) bool { return d.name == name }) {
				t.Errorf("%s names %s, which is no dimension", r.name, name)
			}
		}
		if !slices.ContainsFunc(routes(), r.runsOn) {
			t.Errorf("%s runs on no route", r.name)
		}
	}
	known := map[string]bool{}
	for _, s := range commands().All() {
		name := s.FullName()
		if known[name] = true; s.Do != nil && !measured[name] && !slices.Contains(skipped, name) {
			t.Errorf("scaling/*.txt has no case for %s, and no line that skips it", name)
		}
	}
	for _, name := range skipped {
		if !known[name] || measured[name] {
			t.Errorf("scaling/*.txt skips %s, which has a case or is not a command", name)
		}
	}
}
