package lua

// Finds code that callers have stored in the state that a library shares through its exports.
//
// A CodeWatch inspects that state once, and claims its changeable objects for a region: their stamps get the region's id. The write
// barrier then inspects only the values that are stored in them, and claims these too. So a write costs as much as it adds, and writes
// to other state cost nothing. Whatever the barrier cannot prove harmless retires the region, and its watches inspect everything again.
//
// # Invariants
//
//  1. While a region is live, its watch accepts all that the region's objects reach, also those that the exports no longer reach.
//  2. An object belongs to one region. A watch that reaches another's objects depends on that region, and on those that it depends on.
//  3. Ids never repeat, so the objects of a retired region belong to none.

import (
	"slices"
	"unsafe"
)

// A CodeWatch finds out whether a caller of a library's exports may have stored code where these reach it. Code is a function,
// coroutine or userdata. That includes the exported functions and those that they create, which a caller could make run with values of
// its choice. It excludes pure functions, and what the library has stored itself (author.go).
type CodeWatch struct {
	state   *State
	source  *Proto
	exports Value
	trusted []*CodeWatch // this one, and those of the libraries that it requires
	region  *region      // of the last inspection that found nothing; may be nil
	foundAt uint64       // 1 + barrier.writes at the last one that found code

	// The code of the library as it was loaded, and the references to it.
	objects map[unsafe.Pointer]bool
	edges   map[edge]bool
	public  map[*Proto]bool // of the functions that the exports reached

	authorship
}

type edge struct{ from, to unsafe.Pointer }

// A region is the result of an inspection.
type region struct {
	id    stamp
	watch *CodeWatch
	needs []*region
	live  bool
	// private says that the inspection began at all entry points of the library, and not only at its exports.
	private bool
	// foreign says that a watch which does not trust this one depends on it. The barrier then cannot speak for both.
	foreign bool
	// volatile says that some of it can change without a barrier, such as the registers of a coroutine. It is then valid only
	// while barrier.writes equals clean.
	volatile bool
	clean    uint64
	// Watched objects are slow to write to. A region retires once the barrier has spent more on it, since the watch was last asked,
	// than another inspection would cost. The unit is that of State.visits.
	size, spent int64
}

// minRegionCost is the least that the barrier may spend on a region.
const minRegionCost = 1 << 12

// regions is the State's part.
type regions struct {
	newest stamp
	byID   map[stamp]*region
	author *CodeWatch              // may be nil
	pure   map[unsafe.Pointer]bool // see pureFunctions; nil before the first watch
}

// retire ends the region that a stamp names, if there is one.
func (all *regions) retire(object stamp) {
	if r := all.byID[object&regionIDs]; r != nil {
		r.live, r.needs = false, nil
		delete(all.byID, r.id)
	}
}

// valid reports whether all that was inspected for r is still harmless.
func (r *region) valid(s *State) bool {
	return r != nil && r.live && !slices.ContainsFunc(r.needs, func(other *region) bool { return !other.live }) &&
		(!r.volatile || r.clean == s.barrier.writes && !s.barrierOpen())
}

// WatchCode begins to watch the exports of the library whose main function is source. roots are all its entry points.
// It is called like Adopt.
func (s *State) WatchCode(source *Proto, exports Value, required []*CodeWatch, roots ...Value) *CodeWatch {
	w := &CodeWatch{state: s, source: source, exports: exports,
		objects: map[unsafe.Pointer]bool{}, edges: map[edge]bool{}, public: map[*Proto]bool{}}
	w.trusted, w.roots = append([]*CodeWatch{w}, required...), append([]Value{exports}, roots...)
	if s.regions.pure == nil {
		s.regions.pure = s.findPureFunctions()
	}
	walk := s.newLoadWalk()
	c := counter{s: s, seen: w.objects, skipsOldState: walk.skipsOldState}
	record := func(p unsafe.Pointer) {
		c.references(p, func(to unsafe.Pointer) {
			if (*header)(to).kind != tagTable || to == unsafe.Pointer(s.globals) {
				w.objects[to], w.edges[edge{p, to}] = true, true
			}
		})
	}
	walk.visit([]Value{exports}, func(p unsafe.Pointer) {
		if (*header)(p).kind == tagFunction {
			w.public[(*closure)(p).p] = true
		}
		record(p)
	})
	walk.visit(roots, record)
	return w
}

// Release must be called when the library is removed. The watch remains usable. w may be nil.
func (w *CodeWatch) Release() {
	if w != nil {
		w.retireRegion()
		w.released = w.state.regions.author == w
	}
}

func (w *CodeWatch) retireRegion() {
	if w.region != nil {
		w.state.regions.retire(w.region.id)
		w.region = nil
	}
}

// Found reports whether there is such code now. It may have to visit all that the library reaches, so it can suspend or stop the run.
// A nil CodeWatch finds nothing.
func (w *CodeWatch) Found() bool {
	if w == nil {
		return false
	}
	w.Expose()
	if author := w.state.regions.author; author != nil && slices.Contains(w.trusted, author) {
		author.recordOwnCode()
	}
	found := w.found()
	if !found {
		w.region.spent, w.unasked = 0, 0
	}
	return found
}

// found is Found for an exposed library, while neither it nor one that it requires is the author.
func (w *CodeWatch) found() bool {
	s := w.state
	if w.region.valid(s) {
		return false
	}
	writes := s.barrier.writes
	if w.foundAt == 1+writes && !s.barrierOpen() {
		return true
	}
	if !w.inspect([]Value{w.exports}, nil) {
		w.foundAt = 1 + writes
		return true
	}
	return false
}

// inspect replaces the region by one of all that the roots reach. It returns false if there is a caller's code. If own is not nil, all
// code is the library's, and is recorded there.
func (w *CodeWatch) inspect(roots []Value, own map[slot]bool) bool {
	s := w.state
	w.retireRegion()
	s.regions.newest += regionStep
	r := &region{id: s.regions.newest, watch: w, volatile: s.suspended > 0, clean: s.barrier.writes}
	in, before := inspection{region: r, whole: true, own: own}, s.visits
	for _, v := range roots {
		if refersToMore(v) {
			in.reach(v.p)
		}
	}
	if s.unmetered(in.run); in.failed {
		return false
	}
	w.retireRegion() // that of a run during a suspension
	r.live, r.size, w.region, s.regions.byID[r.id] = true, s.visits-before, r, r
	return true
}

// watchStore precedes the storing of key and v in a watched object. from is the object that will refer to them.
func (s *State) watchStore(object *stamp, from unsafe.Pointer, key, v Value) {
	r := s.regions.byID[*object&regionIDs]
	if r == nil {
		*object &^= watched
		return
	}
	before := s.visits
	s.visits++
	if r.live && (refersToMore(key) || refersToMore(v)) {
		r.live = false // the run may be stopped half way
		in := inspection{region: r, failed: r.foreign}
		in.follow(from, Nil, key)
		in.follow(from, key, v)
		in.run()
		r.live = !in.failed && s.regions.byID[r.id] == r
		r.size += in.claimed
		r.spent -= in.claimed
	}
	if r.spent += s.visits - before; !r.live || r.spent > max(r.size, minRegionCost) {
		s.regions.retire(r.id)
	}
}

// refersToMore reports whether v is a table or code.
func refersToMore(v Value) bool { return tagTable <= v.n && v.n <= tagThread }

// An inspection checks the references of the objects that it reaches, and claims them for a region.
type inspection struct {
	*region
	whole   bool          // it begins at entry points; otherwise at a stored value, and it leaves the hard cases to a whole one
	own     map[slot]bool // see CodeWatch.inspect
	failed  bool
	claimed int64 // the visits of the objects that it has claimed
	todo    []unsafe.Pointer
	seen    map[unsafe.Pointer]bool // the objects that it has reached but not claimed
}

func (in *inspection) run() {
	s := in.watch.state
	c := counter{s: s, seen: in.watch.objects}
	var from unsafe.Pointer
	check := func(to unsafe.Pointer) { in.check(edge{from, to}, c.key) }
	for len(in.todo) > 0 && !in.failed {
		from, in.todo = in.todo[len(in.todo)-1], in.todo[:len(in.todo)-1]
		before := s.visits
		c.references(from, check)
		c.turn()
		if !in.seen[from] {
			in.claimed += s.visits - before
		}
	}
}

func (in *inspection) follow(from unsafe.Pointer, key, v Value) {
	if refersToMore(v) {
		in.check(edge{from, v.p}, key)
	}
}

// check inspects a reference. key is its key in a table, or nil.
func (in *inspection) check(e edge, key Value) {
	if !slices.ContainsFunc(in.watch.trusted, func(lib *CodeWatch) bool { return lib.accepts(e) }) {
		at := slot{edge: e}
		if key.IsString() {
			at.field = key.Str()
		}
		switch {
		case in.own != nil:
			in.own[at] = true
		case in.watch.own[at]:
		case !in.whole: // a library that it requires may drop its record, so the author needs one of its own
			in.failed = true
		case !slices.ContainsFunc(in.watch.trusted, func(lib *CodeWatch) bool { return lib.own[at] }):
			in.failed = true
		}
	}
	if !in.failed {
		in.reach(e.to)
	}
}

// reach lists an object for inspection, unless that has happened.
func (in *inspection) reach(p unsafe.Pointer) {
	st := stampOf(p)
	if st != nil && in.owns(*st) || in.seen[p] || in.watch.state.isConstantRoot(p) {
		return
	}
	in.todo = append(in.todo, p)
	switch (*header)(p).kind {
	case tagFunction:
		f := (*closure)(p)
		in.unseenWrites(f.envKept)
		in.failed = in.failed || f.envKept && in.own != nil // setfenv passes no barrier, so any run may have called it
		for i := range int(f.nup) {
			u := f.upvalue(i)
			in.unseenWrites(u.v != &u.closed)
			in.claim(&u.stamp)
		}
	case tagThread:
		status := (*Thread)(p).status
		in.unseenWrites(status == threadRunning || status == threadNormal)
	}
	if st == nil || !changeable(p) || !in.claim(st) {
		if in.seen == nil {
			in.seen = map[unsafe.Pointer]bool{}
		}
		in.seen[p] = true
	}
}

// unseenWrites notes whether an object can change without a barrier.
func (in *inspection) unseenWrites(can bool) {
	if can && in.whole {
		in.volatile = true
	} else if can {
		in.failed = true
	}
}

func (r *region) owns(object stamp) bool { return object&watched != 0 && object&regionIDs == r.id }

// claim adds an object to the region. It returns false if the object stays in another one.
func (in *inspection) claim(object *stamp) bool {
	s := in.watch.state
	if other := s.regions.byID[*object&regionIDs]; other != nil && other != in.region && *object&watched != 0 {
		switch {
		case !in.whole:
			in.failed = true
			return false
		case other.valid(s) && !slices.Contains(other.watch.trusted, in.watch):
			in.dependOn(other)
			return false
		}
		s.regions.retire(other.id) // shared state belongs to the library that the other one requires
	}
	object.observe(watched, regionIDs, in.id)
	return true
}

func (r *region) dependOn(other *region) {
	if slices.Contains(r.needs, other) && (other.foreign || slices.Contains(r.watch.trusted, other.watch)) {
		return
	}
	other.foreign = other.foreign || !slices.Contains(r.watch.trusted, other.watch)
	r.volatile = r.volatile || other.volatile
	for _, needed := range append([]*region{other}, other.needs...) {
		if !slices.Contains(r.needs, needed) {
			r.needs = append(r.needs, needed)
		}
	}
}

// accepts reports whether a reference leads to data, to a pure function, or to code that the library's source shows to be its own.
func (w *CodeWatch) accepts(e edge) bool {
	kind, captured := (*header)(e.to).kind, (*header)(e.from).kind == tagFunction
	if kind == tagTable { // the walk continues in it, unless it is the table of globals, which every function has
		return e.to != unsafe.Pointer(w.state.globals) || captured || w.edges[e]
	}
	return w.edges[e] || captured && w.objects[e.to] || w.state.regions.pure[e.to] ||
		kind == tagFunction && w.private((*closure)(e.to).p)
}

// private reports whether p is part of the library's source, and outside of all functions that the exports reached.
func (w *CodeWatch) private(p *Proto) bool {
	for p != nil && p != w.source && !w.public[p] {
		p = p.parent
	}
	return p == w.source
}

// references calls f for each object that p refers to directly, except strings and integers. c.seen must not be nil.
func (c *counter) references(p unsafe.Pointer, f func(to unsafe.Pointer)) {
	c.reached = f
	c.walk(p)
	c.reached = nil
}
