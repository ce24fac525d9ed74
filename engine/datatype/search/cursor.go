package search

// The cursors of FT.AGGREGATE. A cursor holds the finished results of its query, so its pages come from one snapshot and
// it keeps neither keys nor index from changing. It lives in the memory of the node that ran the query.

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/fair"
)

const (
	defaultPage = 1000 // results
	cursorSize  = 256  // bytes without results
)

type cursor struct {
	id       int
	index    string
	prefixes []string // of the index when the query ran
	user     string
	results  []pairs // not read yet
	total    int
	page     int
	bytes    int
	maxIdle  time.Duration
	deadline int64 // ns
	memory   fair.Claim[*cursor]

	withScores bool // each result ends with its score
}

type cursors struct {
	byID   map[int]*cursor
	bytes  int
	memory fair.Pool[*cursor] // the same by user. A read makes a cursor the newest
	sweep  int64              // ns; no cursor expires earlier
}

// userNamer is a command.Client with a user.
type userNamer interface{ UserName() string }

func (c *call) userName() string {
	if client, ok := c.x.Client.(userNamer); ok {
		return cmp.Or(c.x.Owner(), client.UserName())
	}
	return ""
}

// set gives a cursor its unread results, which take the given bytes. It exists as long as it has some.
func (cs *cursors) set(cur *cursor, results []pairs, bytes int) {
	if cs.byID[cur.id] == cur {
		cs.bytes -= cursorSize + cur.bytes
		cs.memory.Release(&cur.memory)
		delete(cs.byID, cur.id)
	}
	cur.results, cur.bytes = results, bytes
	if len(results) == 0 || cs.byID[cur.id] != nil {
		cur.results, cur.bytes = nil, 0
		return
	}
	if cs.byID == nil {
		cs.byID = map[int]*cursor{}
	}
	cs.byID[cur.id], cs.bytes, cs.sweep = cur, cs.bytes+cursorSize+bytes, min(cs.sweep, cur.deadline)
	cur.memory.Item = cur
	cs.memory.Set(&cur.memory, cur.user, int64(cursorSize+bytes))
}

// abandon ends a cursor for good. If undo gives it results again, it has expired.
func (cs *cursors) abandon(cur *cursor) {
	cs.set(cur, nil, 0)
	cur.deadline = math.MinInt64
}

func (cs *cursors) closeIndex(name string) {
	for _, cur := range cs.byID {
		if cur.index == name {
			cs.abandon(cur)
		}
	}
}

// ofIndex returns a pool with the cursors of an index.
func (cs *cursors) ofIndex(index string) *fair.Pool[*cursor] {
	var pool fair.Pool[*cursor]
	for _, cur := range cs.byID {
		if cur.index == index {
			pool.Set(&fair.Claim[*cursor]{Item: cur}, cur.user, 1)
		}
	}
	return &pool
}

// TopCursors returns the n users whose cursors take the most bytes.
func (cat *Catalog) TopCursors(n int) []fair.Holding { return cat.cursors.memory.Top(n) }

// ExpireCursors frees the cursors that have been idle for too long. now is by command.Env.Nanotime.
func (cat *Catalog) ExpireCursors(now int64) {
	cs := &cat.cursors
	if now < cs.sweep {
		return
	}
	cs.sweep = math.MaxInt64
	for _, cur := range cs.byID {
		if cur.deadline <= now {
			cs.abandon(cur)
		} else {
			cs.sweep = min(cs.sweep, cur.deadline)
		}
	}
}

func (c *call) cursorStatistics() pairs {
	cs := &c.cat.cursors
	c.cat.ExpireCursors(c.x.Env.Nanotime())
	return pairs{"global_idle", len(cs.byID), "global_total", len(cs.byID), "index_capacity", c.cat.setting("INDEX_CURSOR_LIMIT"),
		"index_total", int(cs.ofIndex(c.ix.name).Total()), "global_bytes", cs.bytes}
}

// newCursor reads the options after WITHCURSOR.
func (c *call) newCursor() *cursor {
	cur := &cursor{index: c.ix.name, prefixes: c.ix.prefixes, user: c.userName(), page: defaultPage}
	idle := c.cat.setting("CURSOR_MAX_IDLE")
	for {
		switch {
		case c.accept("COUNT"):
			cur.page = c.integer("COUNT", 1, math.MaxInt)
		case c.accept("MAXIDLE"):
			idle = min(c.cat.setting("CURSOR_MAX_IDLE"), c.integer("MAXIDLE", 1, math.MaxInt))
		default:
			cur.maxIdle = time.Duration(idle) * time.Millisecond
			return cur
		}
	}
}

func sizeOfResults(results []pairs) (n int) {
	for _, fields := range results {
		n += sizeOfAll(fields)
	}
	return n
}

// openCursor replies the first page, and keeps the other results.
func (c *call) openCursor(cur *cursor, results []pairs, total int) {
	cs, n := &c.cat.cursors, min(cur.page, len(results))
	first, rest := results[:n], slices.Clone(results[n:])
	bytes, now := sizeOfResults(rest), c.x.Env.Nanotime()
	cur.total, cur.deadline = total, now+int64(cur.maxIdle)
	if len(rest) > 0 {
		c.cat.ExpireCursors(now)
		c.admitCursor(cursorSize + bytes)
		// Clients parse the id into 32 bits. It is random, so that it is unlikely to mean anything on another node.
		for cur.id == 0 || cs.byID[cur.id] != nil {
			cur.id = int(c.x.KS.Random() >> 33)
		}
	}
	cs.set(cur, rest, bytes)
	c.undoably(func() { c.replyPage(cur, first) }, func() { cs.abandon(cur) })
}

func (c *call) admitCursor(bytes int) {
	cs, fits := &c.cat.cursors, c.x.Env.Fits
	switch limit := c.cat.setting("INDEX_CURSOR_LIMIT"); {
	case !cs.ofIndex(c.ix.name).MakeRoom(c.userName(), 1, int64(limit), cs.abandon):
		fail("ERR the index has reached INDEX_CURSOR_LIMIT, %d cursors: read them to the end, or use FT.CURSOR DEL", limit)
	case !cs.memory.MakeRoom(c.userName(), int64(bytes), int64(c.cat.setting("CURSOR_MAX_MEMORY")), cs.abandon):
		fail("ERR the cursor needs %d bytes, and others hold %d: that exceeds CURSOR_MAX_MEMORY, so load fewer fields or raise it",
			bytes, cs.bytes)
	case fits != nil && !fits(int64(cs.bytes+bytes), int64(bytes)):
		fail("OOM the cursor needs %d bytes, which do not fit into maxmemory", bytes)
	}
}

// undoably runs reply after a change of a cursor, and undo if the unit is rolled back. The server does that to run a
// unit again later, so without undo a page would be skipped. A lone command leaves no touch, which would cost a commit.
func (c *call) undoably(reply, undo func()) {
	if c.x.Mode != command.FromClient {
		c.x.KS.OnUndo(undo)
		reply()
		return
	}
	done := false
	defer func() {
		if !done {
			undo()
		}
	}()
	reply()
	done = true
}

func (c *call) replyPage(cur *cursor, page []pairs) {
	next := cur.id
	if len(cur.results) == 0 {
		next = 0
	}
	c.x.Reply.Array(2)
	c.replyResults(cur.total, len(page), rowParts(cur.withScores), func(i int, part string) {
		switch last := len(page[i]) - 1; {
		case part == "score":
			c.reply(page[i][last])
		case cur.withScores:
			c.reply(page[i][:last])
		default:
			c.reply(page[i])
		}
	})
	c.reply(next)
}

// findCursor reads "subcommand index id". It returns nil for another user's cursor too.
func (c *call) findCursor() (cur *cursor, id int) {
	c.next("")
	ix := c.cat.find(c.next("the index"))
	id = c.integer("the cursor", 0, math.MaxInt)
	c.cat.ExpireCursors(c.x.Env.Nanotime())
	if cur = c.cat.cursors.byID[id]; cur == nil || ix == nil || ix.name != cur.index || cur.user != c.userName() {
		return nil, id
	}
	return cur, id
}

func (c *call) cursorRead() {
	cur, id := c.findCursor()
	if cur == nil {
		fail("Cursor not found, id: %d", id)
	}
	c.authorize(&index{schema: &schema{prefixes: cur.prefixes}}, command.Access)
	n := cur.page
	if c.accept("COUNT") {
		n = c.integer("COUNT", 1, math.MaxInt)
	}
	c.end()
	cur.page, cur.deadline = n, c.x.Env.Nanotime()+int64(cur.maxIdle)
	page, undo := c.cat.cursors.take(cur, n)
	c.undoably(func() { c.replyPage(cur, page) }, undo)
}

func (c *call) cursorDelete() {
	cur, _ := c.findCursor()
	if cur == nil {
		fail("Cursor does not exist")
	}
	_, undo := c.cat.cursors.take(cur, math.MaxInt)
	c.undoably(func() { c.x.Reply.Status("OK") }, undo)
}

// take removes a cursor's next n results. undo puts them in front again, so it loses none if others have read on meanwhile.
func (cs *cursors) take(cur *cursor, n int) (page []pairs, undo func()) {
	page, rest, bytes := cur.results, []pairs(nil), cur.bytes
	if n < len(page) {
		page, rest = slices.Clone(page[:n]), page[n:]
		bytes = sizeOfResults(page)
		clear(cur.results[:n])
	}
	cs.set(cur, rest, cur.bytes-bytes)
	return page, func() { cs.set(cur, slices.Concat(page, cur.results), bytes+cur.bytes) }
}
