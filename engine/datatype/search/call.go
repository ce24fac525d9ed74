package search

// One running command: its permissions, its limits, and its access to an index.

import (
	"math"
	"time"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

const errUnknownIndex command.Error = "Unknown index name"

const (
	lightStep   = 64      // effort of any step, in bytes read
	heavyStep   = 2048    // of indexing a document or merging a bitmap
	checkEffort = 1 << 14 // between two yield points
	valueSize   = 32      // bytes of a value without its text
	inlineBuild = 16      // steps of a build that a command does before it waits
	// The server preempts only so many commands inside each other. Further long queries wait for their turn.
	maxLongQueries = 4
	longQuery      = int64(time.Millisecond)
)

type call struct {
	args
	x         *command.Ctx // nil while only syntax is checked
	cat       *Catalog
	ix        *index
	began     int64 // ns, by clock
	timeout   time.Duration
	work      workTime
	effort    int
	eagerness int
	budget    command.Budget
	counted   roaring.Bitmap // the documents whose size the budget allows for
	full      bool           // the receiver takes no more of the reply
	late      bool           // writers were already waiting for the index

	buildLimit time.Duration // how long it may wait for a build; 0: any time
	state      state         // set once the index is acquired
	snapshot   *snapshot     // nil if writers wait instead
	record     record        // the document being read
	profile    *profile      // nil outside FT.PROFILE
}

func (cat *Catalog) handler(do func(*call)) command.Handler {
	return func(x *command.Ctx) error {
		c := &call{x: x, cat: cat, eagerness: cat.eagerness, budget: x.Budget(), args: make(args, len(x.Args)-1)}
		for i, arg := range x.Args[1:] {
			c.args[i] = string(arg)
		}
		c.began = c.clock()
		c.record.finder.KS = x.KS
		cat.running++
		defer func() {
			cat.running--
			c.releaseSnapshot()
		}()
		defer c.work.cpu.Stop()
		return try(func() { do(c) })
	}
}

// clock stops while the command is preempted.
func (c *call) clock() int64 { return c.x.Env.Nanotime() - c.x.Env.Away }

// tick counts a step over n bytes. It is a yield point, and can raise a timeout or engine.Conflict.
func (c *call) tick(n int) {
	c.effort += n + lightStep + c.eagerness
	if c.effort >= checkEffort {
		c.yield()
	}
}

func (c *call) yield() {
	c.effort = 0
	now := c.clock()
	took := now - c.began
	c.checkTimeout(now)
	// Without the rule for late queries, overlapping ones would starve writers.
	if c.x.Mode&command.InScript == 0 && c.repeatable() &&
		(c.late && !c.x.KS.HasSuspended() || took > longQuery && (c.late || c.cat.running > maxLongQueries)) {
		panic(engine.Conflict{})
	}
	c.aside(now, func() { c.x.KS.YieldPoint(checkEffort) })
}

// repeatable reports whether Conflict may postpone the unit. A script is preempted instead, and a unit that causes
// a build would cause it again.
func (c *call) repeatable() bool {
	x, ks := c.x, c.x.KS
	return (x.Mode&command.InScript == 0 || x.Script != nil && x.Script.Callback) &&
		!ks.RunsOnce() && !ks.Replaying && !ks.ReplacedViews()
}

// prefixChecker is a command.Client with key permissions.
type prefixChecker interface {
	AllowedPrefix(x *command.Ctx, prefix string, use command.KeyUse) error
}

// authorize requires permission for every key that an index can contain. Filtering the hits instead would leak other
// keys through scores and statistics.
func (c *call) authorize(ix *index, use command.KeyUse) {
	prefixes := ix.prefixes
	if ix.broken != nil {
		prefixes = []string{""}
	}
	for _, prefix := range prefixes {
		if client, ok := c.x.Client.(prefixChecker); ok {
			check(client.AllowedPrefix(c.x, prefix, use))
		} else if !c.x.Client.ReadsAllKeys(c.x) {
			fail("NOPERM this client may not read all keys")
		}
	}
}

// lookup reads an index's name or alias, and sets c.ix.
func (c *call) lookup() {
	c.ix = c.cat.find(c.next("the index"))
	if c.ix == nil {
		check(errUnknownIndex)
	}
	c.authorize(c.ix, command.Access)
}

// open is lookup for a command that needs the schema.
func (c *call) open() {
	c.lookup()
	if c.ix.broken != nil {
		fail("ERR this release cannot read the definition of the index: upgrade, or drop it (%v)", c.ix.broken)
	}
}

// mayAdvance raises Conflict if a preempted unit is reading the index, or has uncommitted changes for it.
func (c *call) mayAdvance() {
	if read, changed := c.x.KS.PreemptedViews(); c.ix.behind() && (read|changed)&c.ix.view != 0 {
		panic(engine.Conflict{})
	}
}

// built advances a build by a few steps, which is enough for a small keyspace, and reports whether it is complete.
func (c *call) built() bool {
	c.requireAllKeys()
	c.mayAdvance()
	for i := 0; i < inlineBuild && c.ix.building; i++ {
		c.cat.advance(c.ix, true)
	}
	return !c.ix.building
}

// advance does a part of the work of an index that is behind. It is a yield point.
func (c *call) advance() {
	if !c.cat.advance(c.ix, true) {
		if c.repeatable() {
			panic(engine.Conflict{})
		}
		check(errIndexWaits)
	}
	c.tick(heavyStep)
}

// acquire brings the index up to date, and keeps it and its keys unchanged by others until the unit ends.
func (c *call) acquire() {
	c.awaitBuild()
	c.x.KS.ReadViews(c.ix.view)
	c.catchUp()
	c.acquired()
}

// acquireToRead is acquire for a command that only reads. If that is the whole unit, it takes a snapshot instead.
func (c *call) acquireToRead() {
	ix, ks := c.ix, c.x.KS
	if c.x.Mode != command.FromClient {
		c.acquire()
		return
	}
	c.awaitBuild()
	ks.ReadSnapshot(ix.view)
	for steps := len(ix.queue) + len(ix.retired) + largeBacklog; ix.behind(); steps-- {
		if steps == 0 { // the writers are faster
			ks.ReadViews(ix.view)
		}
		c.advance()
	}
	ks.ReadSnapshot(ix.view) // the reply also waits for what they have written
	c.acquired()
	c.takeSnapshot()
}

func (c *call) acquired() {
	ix := c.ix
	if ix.stopped != nil {
		check(errIndexStopped)
	}
	c.budget.Allow(int(ix.memory())) // for sets of documents, scores and expanded terms
	c.late, c.state = c.cat.contended&ix.view != 0, state{ix.all, ix.docs.count, ix.words}
}

// awaitBuild returns when the index is built. Until then, Conflict makes the server run the unit again after Step. One that is not
// repeatable builds the index. A callback waits without a limit, because its failure would refuse a write or leave a dead letter.
func (c *call) awaitBuild() {
	if row := c.cat.row(indexRow + c.ix.name); row == nil || row.index != c.ix { // since a yield point in the parser
		panic(engine.Conflict{})
	}
	if c.built() {
		return
	}
	limit := int64(c.buildLimit)
	if s := c.x.Script; limit == 0 || s != nil && s.Callback {
		limit = math.MaxInt64
	}
	check := func(waited int64) {
		if waited > limit {
			fail("Timeout limit was reached: the index is being built, %.0f%% done", 100*c.ix.progress())
		}
	}
	if c.repeatable() {
		if postponed := c.x.Env.Postponed; postponed != nil {
			check(postponed())
		}
		panic(engine.Conflict{})
	}
	c.forOthers(func() {
		for c.ix.building {
			check(c.clock() - c.began)
			c.advance()
		}
	})
}
