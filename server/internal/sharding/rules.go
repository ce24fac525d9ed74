package sharding

// Finds the compaction rules that a split would break, for `evald cluster rebalance`. It reads the index terms that
// scripts/modules/timeseries_links.lua stores, so it needs neither the module's code nor a recent sample.

import (
	"bytes"

	"github.com/evald/evald/cluster/shard/move"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/table"
)

const (
	seriesType = "TSDB-TYPE"
	// A link's term is module.key(side, source, destination). These are its first element, and the tag of a string.
	sourceSide      = "\x10\xbf\xf0\x00\x00\x00\x00\x00\x00"
	destinationSide = "\x10\xc0\x00\x00\x00\x00\x00\x00\x00"
	stringTag       = 0x30

	ruleScanSteps = 2000 // values and terms in one call
	maxRuleNames  = 10
)

// slotStats is CLUSTER SLOT-STATS.
func slotStats(x *command.Ctx) error {
	if x.Is(2, "rules") && len(x.Args) == 4 {
		return scanRules(x)
	}
	return move.SlotStats(x)
}

// scanRules replies the next cursor, the number of series whose rules cross slots, and some of those that the client may read.
func scanRules(x *command.Ctx) error {
	cursor, err := x.Int(3)
	if err != nil || cursor < 0 {
		return command.Error("ERR invalid cursor")
	}
	var count int64
	var names [][]byte
	next := x.KS.ScanTerms(seriesType, []byte(sourceSide[:1]), int(cursor), ruleScanSteps, func(key, term []byte) bool {
		if !crossesSlots(x.KS, key, term) {
			return true
		}
		count++
		if len(names) < maxRuleNames && disclose.Key(x, key) {
			names = append(names, key)
		}
		return false
	})
	x.Reply.Array(3)
	x.Reply.Int(int64(next))
	x.Reply.Int(count)
	x.Reply.Array(len(names))
	for _, name := range names {
		x.Reply.Bulk(name)
	}
	return nil
}

// crossesSlots reports whether a link of a series names a key in another slot. A link keeps the old names for a while after a RENAME,
// and a shard cannot follow those to another slot either.
func crossesSlots(ks *engine.Keyspace, key, term []byte) bool {
	names, isSource := bytes.CutPrefix(term, []byte(sourceSide))
	if !isSource {
		names = bytes.TrimPrefix(term, []byte(destinationSide))
	}
	source, rest, hasSource := cutName(names)
	destination, _, hasDestination := cutName(rest)
	if slot := engine.Slot(key); !hasSource || !hasDestination || engine.Slot(source) == slot && engine.Slot(destination) == slot {
		return false
	}
	// A destination keeps its link after the source has been deleted.
	return isSource || ks.HasTerm(engine.Term{Text: append([]byte(sourceSide), names[:len(names)-len(rest)]...), Prefix: true})
}

func cutName(b []byte) (name, rest []byte, ok bool) {
	if len(b) == 0 || b[0] != stringTag {
		return nil, nil, false
	}
	return table.CutEscaped(b[1:])
}
