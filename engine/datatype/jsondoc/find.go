package jsondoc

// Evaluating a path.

import (
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const (
	maxMatches   = 1_000_000
	maxPositions = 16 * maxMatches // in the locations of all matches
	maxWork      = 50_000_000

	errMatches command.Error = "ERR the JSON path matches too many values (the limit is 1000000)"
	errWork    command.Error = "ERR the JSON path takes more than 50000000 steps"

	errSubtraction command.Error = "ERR invalid JSON path: " + textArithmetic
)

// location is the way from the root to a value: its position in each container.
type location []uint32

// A Finder evaluates paths, and reuses its memory. The zero value is ready.
type Finder struct {
	// KS, if set, lets the server preempt the running unit during Find, which can then raise engine.Conflict.
	KS *engine.Keyspace

	root     Value
	matches  []Value
	tally    tally
	operands []Value // a stack, for the comparisons in progress
	work     int
	err      error

	locate    bool // whether to record locations
	here      location
	positions []uint32
	ends      []int // of each match's location in positions
}

// tally takes the matches of a query inside a filter.
type tally struct {
	active, keep bool
	count        int
}

// Find returns the values that a path matches, valid until the next call. It fails if the path exceeds a limit.
func (f *Finder) Find(root Value, p *Path) ([]Value, error) {
	f.work = 0
	return f.find(root, p.steps, false)
}

func (f *Finder) find(root Value, steps []step, locate bool) ([]Value, error) {
	clear(f.matches)
	f.dropOperands(0)
	f.root, f.locate, f.err, f.tally = root, locate, nil, tally{}
	f.matches, f.here, f.positions, f.ends = f.matches[:0], f.here[:0], f.positions[:0], append(f.ends[:0], 0)
	if root.Exists() {
		f.walk(root, steps)
	}
	if f.err != nil {
		return nil, f.err
	}
	return f.matches, nil
}

func (f *Finder) location(match int) location { return f.positions[f.ends[match]:f.ends[match+1]] }

// spend accounts for n steps, and reports whether the evaluation continues.
func (f *Finder) spend(n int) bool {
	f.work += n
	if f.work > maxWork {
		f.err = errWork
	}
	pacer{ks: f.KS}.yield(16 * n)
	return f.err == nil
}

func (f *Finder) walk(v Value, steps []step) {
	if len(steps) == 0 {
		f.found(v)
		return
	}
	if !v.isContainer() {
		return
	}
	f.choose(v, &steps[0], steps[1:])
	if steps[0].recursive {
		c := v.entries(0)
		for c.next() && f.spend(1) {
			f.visit(c.value, c.pos, steps)
		}
	}
}

func (f *Finder) found(v Value) {
	switch {
	case f.tally.keep && len(f.operands) >= maxMatches:
		f.err = errMatches
	case f.tally.active:
		f.tally.count++
		if f.tally.keep {
			f.operands = append(f.operands, v)
		}
	case len(f.matches) == maxMatches || len(f.positions) > maxPositions:
		f.err = errMatches
	default:
		f.matches = append(f.matches, v)
		if f.locate {
			f.positions = append(f.positions, f.here...)
			f.ends = append(f.ends, len(f.positions))
		}
	}
}

func (f *Finder) visit(child Value, pos int, steps []step) {
	if child.Exists() {
		f.here = append(f.here, uint32(pos))
		f.walk(child, steps)
		f.here = f.here[:len(f.here)-1]
	}
}

// seekCost is the number of steps that finding one entry of a container counts as.
func seekCost(v Value) int {
	if v.tag == tagRef {
		return maxLeaf / 128
	}
	return 1 + len(v.b)/128
}

// choose visits the children of a container that one selector picks.
func (f *Finder) choose(v Value, s *step, next []step) {
	switch {
	case !f.spend(seekCost(v)):
	case s.selector == byName:
		child, pos := v.member(s.name)
		if s.minuend > 0 && !child.Exists() {
			if left, _ := v.member(s.name[:s.minuend]); left.IsNumber() {
				f.err = errSubtraction
			}
		}
		f.visit(child, pos, next)
	case s.selector == byUnion:
		for i := range s.union {
			f.choose(v, &s.union[i], next)
		}
	case s.selector == byWildcard || s.selector == byFilter:
		c := v.entries(0)
		for c.next() && f.spend(1) {
			if s.filter == nil || f.test(s.filter, c.value) {
				f.visit(c.value, c.pos, next)
			}
		}
	case v.Kind() != Array:
	case s.selector == bySlice:
		f.slice(v, s, next)
	case s.index >= 0:
		f.element(v, s.index, next)
	default:
		f.element(v, v.Len()+s.index, next)
	}
}

func (f *Finder) element(array Value, pos int, next []step) {
	if pos >= 0 {
		_, child := array.entry(pos)
		f.visit(child, pos, next)
	}
}

// clampIndex resolves an index that counts from the end if it is negative, and limits it to low <= i <= high.
func clampIndex(i, length, low, high int) int {
	if i < 0 {
		i += length
	}
	return max(min(i, high), low)
}

func (f *Finder) slice(array Value, s *step, next []step) {
	n := array.Len()
	from, to := 0, n
	if s.stride < 0 {
		from, to = n-1, -1
	}
	low, high := min(from, to), max(from, to)
	if s.index != omitted {
		from = clampIndex(s.index, n, low, high)
	}
	if s.end != omitted {
		to = clampIndex(s.end, n, low, high)
	}
	if s.stride == 1 {
		c := array.entries(from)
		for c.next() && c.pos < to && f.spend(1) {
			f.visit(c.value, c.pos, next)
		}
		return
	}
	for i := from; (s.stride > 0 && i < to || s.stride < 0 && i > to) && f.spend(seekCost(array)); i += s.stride {
		f.element(array, i, next)
	}
}
