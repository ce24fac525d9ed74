package search

// The commands that define indexes and aliases.

import (
	"strings"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	maxIndexes = 1024
	maxRows    = 100_000
	maxName    = 1024
)

const (
	errIndexExists  command.Error = "Index already exists"
	errAliasExists  command.Error = "Alias already exists"
	errUnknownAlias command.Error = "Alias does not exist"

	errSkipsScan command.Error = "ERR SKIPINITIALSCAN is not supported, because an index always covers the existing keys: " +
		"omit it, and use a new prefix or FILTER to leave keys out"
	errSkippedKeys command.Error = "ERR DD is refused, because the index was created with SKIPINITIALSCAN but also covers " +
		"the older keys: drop it without DD, and delete the keys yourself"
)

// redefine is the permission on an index's prefixes that changing the index or its aliases needs.
const redefine = command.Access | command.Update

// define makes the handler of a command that replies OK. It tolerates errors with the given prefix, and a primary's
// commands on definitions that the full sync has left out.
func define(do func(*call), tolerated command.Error) func(*call) {
	return func(c *call) {
		switch err := try(func() { do(c) }); {
		case err != nil && tolerated != "" && strings.HasPrefix(err.Error(), string(tolerated)):
		case c.x.KS.Replaying && (err == errUnknownIndex || err == errUnknownAlias):
		case err == errUnknownAlias && c.cat.distributed():
		default:
			check(err)
		}
		c.x.Reply.Status("OK")
	}
}

func limitName(name string) {
	if len(name) > maxName {
		fail("ERR a name is limited to %d bytes", maxName)
	}
}

func (c *call) reserve(rows int) {
	if c.cat.rows.Len()+rows > maxRows {
		fail("ERR indexes, aliases, synonyms and dictionary words are limited to %d in total", maxRows)
	}
}

func (c *call) store(kind, name, value string) {
	limitName(name)
	if c.cat.row(kind+name) == nil {
		c.reserve(1)
	}
	row := c.cat.newRow(kind+name, value)
	if row.index != nil {
		check(row.index.broken)
		switch old := c.cat.find(name); {
		case c.x.KS.Replaying: // a primary has accepted them
		case old != nil:
			row.index.checkPaths(len(old.fields))
		case row.index.skipsScan:
			check(errSkipsScan)
		default:
			row.index.checkPaths(0)
		}
		c.authorize(row.index, redefine)
		if c.cat.distributed() && row.index.slot() == AllSlots {
			check(ErrUntagged)
		}
	}
	c.cat.change(kind+name, row)
}

func (c *call) create() {
	name := c.next("the index")
	switch {
	case c.x.DB.Index() != 0:
		fail("Cannot create index on db != 0")
	case c.repeats(c.cat.find(name), reply.Line(c.args)):
		return
	case c.cat.find(name) != nil:
		check(errIndexExists)
	case len(c.cat.indexes) >= maxIndexes:
		fail("ERR there are already %d indexes", maxIndexes)
	}
	c.reserve(2)
	c.store(indexRow, name, reply.Line(c.args))
	c.store(graphRow, name, reply.Line(c.args))
}

// refuseSkipping refuses SKIPINITIALSCAN, unless a primary has accepted it. Every node derives an index from the keys, again at each
// start, and a key does not tell when it was written.
func (c *call) refuseSkipping() {
	if c.accept("SKIPINITIALSCAN") && !c.x.KS.Replaying {
		check(errSkipsScan)
	}
}

func (c *call) alter() {
	c.open()
	c.refuseSkipping()
	c.oneOf("option", "SCHEMA")
	c.oneOf("option", "ADD")
	if c.repeats(c.ix, reply.Line(c.args)) {
		return
	}
	c.store(indexRow, c.ix.name, c.ix.definition+"\n"+reply.Line(c.args))
}

func (c *call) dropIndex() {
	name := c.next("the index")
	deletes := c.accept("DD")
	if c.accept("_FORCEKEEPDOCS") { // from a primary
		deletes = false
	}
	if c.more() && c.args[0] == "" { // older redis-py sends it in place of DD
		c.next("")
	}
	c.end()
	c.args = args{name}
	if c.cat.distributed() && c.cat.find(name) == nil {
		return
	}
	if deletes {
		c.deleteDocuments()
		if o := c.x.KS.Ownership(); o != nil && o.Shard != 0 {
			return // the server has shard 0 drop the definition
		}
	} else {
		c.lookup()
		c.authorize(c.ix, redefine)
	}
	for _, alias := range c.cat.names(aliasRow) {
		if c.cat.find(alias) == c.ix {
			c.cat.change(aliasRow+alias, nil)
		}
	}
	c.dropSynonyms()
	c.cat.change(indexRow+c.ix.name, nil)
	if c.cat.row(graphRow+c.ix.name) != nil {
		c.cat.change(graphRow+c.ix.name, nil)
	}
}

func (c *call) deleteDocuments() {
	if c.x.KS.Replaying && c.cat.find(c.args[0]) == nil {
		fail("ERR the keys to delete are unknown, because the full sync did not copy this index")
	}
	c.open()
	c.authorize(c.ix, command.Delete)
	if c.ix.skipsScan {
		check(errSkippedKeys)
	}
	var keys []string
	if err := try(c.acquire); err == errIndexStopped {
		keys = c.scanDocuments()
	} else {
		check(err)
		for id := range roaring.Values(c.ix.all) {
			keys = append(keys, c.ix.docs.at(id).key)
		}
	}
	db := c.x.KS.DB(0)
	for _, name := range keys {
		if key := []byte(name); db.Delete(key) {
			db.Notify(engine.EventGeneric, "del", key)
		}
		c.tick(heavyStep)
	}
}

// scanDocuments returns the keys that a stopped index would contain. A key may come twice.
func (c *call) scanDocuments() (keys []string) {
	var r record
	for cursor, more := uint64(0), true; more; more = cursor != 0 {
		cursor = c.x.KS.DB(0).PeekKeys(cursor, func(key []byte) {
			if c.ix.covers(key) && r.open(c.ix, string(key)) && c.ix.extract(&r) != nil {
				keys = append(keys, string(key))
			}
			r.close()
		})
		c.tick(heavyStep)
	}
	return keys
}

func (c *call) aliasAdd() {
	repeated := c.cat.distributed() && c.cat.find(c.args[0]) == c.cat.find(c.args[1])
	if c.cat.row(aliasRow+c.args[0]) != nil && !repeated {
		check(errAliasExists)
	}
	c.aliasUpdate()
}

func (c *call) aliasUpdate() {
	alias := c.next("the alias")
	c.open()
	c.authorize(c.ix, redefine)
	if c.cat.row(indexRow+alias) != nil {
		fail("ERR an index has the name of the alias")
	}
	if old := c.cat.find(alias); old != nil {
		c.authorize(old, redefine)
	}
	c.store(aliasRow, alias, c.ix.name)
}

func (c *call) aliasDelete() {
	name := aliasRow + c.args[0]
	if c.cat.row(name) == nil {
		check(errUnknownAlias)
	}
	c.lookup()
	c.authorize(c.ix, redefine)
	c.cat.change(name, nil)
}
