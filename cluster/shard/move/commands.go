package move

// The arguments and replies of the commands, which follow Valkey's.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/slots"
)

const (
	errSlot     command.Error = "ERR Invalid or out of range slot"
	errNotOwned command.Error = "ERR Slots are not served by this node."
	errSelf     command.Error = "ERR Target node can not be this node."
	errMetric   command.Error = "ERR Unrecognized sort metric for ORDERBY."
	errLimit    command.Error = "ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."
)

func errorf(format string, args ...any) error {
	return command.Error("ERR " + fmt.Sprintf(format, args...))
}

func parseRange(args [][]byte) (slots.Range, error) {
	if len(args) < 2 {
		return slots.Range{}, command.ErrSyntax
	}
	first, ok1 := command.ParseInt(args[0])
	last, ok2 := command.ParseInt(args[1])
	switch {
	case !ok1 || !ok2 || min(first, last) < 0 || max(first, last) >= slots.Count:
		return slots.Range{}, errSlot
	case first > last:
		return slots.Range{}, errorf("Start slot number %d is greater than end slot number %d.", first, last)
	}
	return slots.Range{First: int(first), Last: int(last)}, nil
}

func shardOf(t *shard.Topology, node []byte) (int, error) {
	for i := range t.Shards {
		if slices.ContainsFunc(t.Shards[i].Nodes, func(n cluster.Node) bool { return n.Name() == string(node) }) {
			return i, nil
		}
	}
	if len(node) != 40 {
		return 0, errorf("Invalid node name: %.128s", node)
	}
	return 0, errorf("Unknown node name: %s", node)
}

// Migrate is CLUSTER MIGRATESLOTS. After an error it has started nothing.
func (m *Machine) Migrate(x *command.Ctx, t *shard.Topology) error {
	own, moving := m.host.Ownership(), m.Exporting()
	var moves []engine.Handover
	var ranges []slots.Range
	for i := 2; i < len(x.Args); i += 2 {
		if !x.Is(i, "slotsrange") {
			return command.ErrSyntax
		}
		first := len(ranges)
		for i++; i < len(x.Args) && !x.Is(i, "node"); i += 2 {
			r, err := parseRange(x.Args[i:])
			if err == nil {
				err = claim(r, ranges, &own.Slots, &moving)
			}
			if err != nil {
				return err
			}
			ranges = append(ranges, r)
		}
		if len(ranges) == first || i+1 >= len(x.Args) {
			return command.ErrSyntax
		}
		target, err := shardOf(t, x.Args[i+1])
		if err != nil {
			return err
		}
		if target == own.Shard {
			return errSelf
		}
		moves = append(moves, engine.Handover{Peer: target, Slots: slots.Of(ranges[first:]...)})
	}
	for i := range moves {
		m.Start(moves[i].Slots, moves[i].Peer)
	}
	x.Reply.Status("OK")
	return nil
}

// claim adds r to moving.
func claim(r slots.Range, earlier []slots.Range, owned, moving *slots.Set) error {
	for slot := r.First; slot <= r.Last; slot++ {
		switch {
		case !owned.Has(slot):
			return errNotOwned
		case moving.Has(slot):
			for _, p := range earlier {
				if p.First <= slot && slot <= p.Last {
					return errorf("Slot range %d-%d overlaps with previous range %d-%d.", r.First, r.Last, p.First, p.Last)
				}
			}
			return errorf("I am already migrating slot %d.", slot)
		}
		moving.Add(slot)
	}
	return nil
}

func replyMap(r command.Reply, fields ...any) {
	r.Map(len(fields) / 2)
	for _, f := range fields {
		switch f := f.(type) {
		case string:
			r.BulkString(f)
		case int:
			r.Int(int64(f))
		case int64:
			r.Int(f)
		}
	}
}

// List is CLUSTER GETSLOTMIGRATIONS.
func (m *Machine) List(r command.Reply, t *shard.Topology) {
	leader := func(number int) string {
		if number >= len(t.Shards) {
			return ""
		}
		return (&cluster.Node{ID: t.Shards[number].Leader}).Name()
	}
	r.Array(len(m.history))
	for _, s := range slices.Backward(m.history) {
		operation, source, target := "IMPORT", s.Peer, m.host.Ownership().Shard
		if s.Export {
			operation, source, target = "EXPORT", target, source
		}
		var ranges []string
		for _, r := range s.Slots.Ranges() {
			ranges = append(ranges, fmt.Sprintf("%d-%d", r.First, r.Last))
		}
		replyMap(r, "name", fmt.Sprintf("%016x%024d", s.ID, 0), "operation", operation, "slot_ranges", strings.Join(ranges, " "),
			"target_node", leader(target), "source_node", leader(source), "create_time", s.Created/1e6,
			"last_update_time", s.Updated/1e6, "last_ack_time", s.Heard/1e6, "state", string(s.State), "message", s.Message,
			"cow_size", 0, "remaining_repl_size", s.Unacked, "source_shard", source, "target_shard", target,
			"keys_total", s.Keys, "keys_copied", s.KeysCopied, "bytes_copied", s.Bytes, "freeze_us", s.Freeze.Microseconds())
	}
}

type slotStat struct {
	slot int
	engine.SlotUsage
}

// SlotStats is CLUSTER SLOT-STATS on a shard.
func SlotStats(x *command.Ctx) (err error) {
	r := slots.Range{Last: slots.Count - 1}
	switch {
	case x.Is(2, "slotsrange") && len(x.Args) == 5:
		if r, err = parseRange(x.Args[3:]); err != nil {
			return err
		}
	case !x.Is(2, "orderby"):
		return command.ErrSyntax
	}
	var list []slotStat
	for slot := r.First; slot <= r.Last; slot++ {
		if x.KS.Ownership().Slots.Has(slot) {
			list = append(list, slotStat{slot, x.KS.SlotUsage(slot)})
		}
	}
	if x.Is(2, "orderby") {
		if list, err = orderStats(x, list); err != nil {
			return err
		}
	}
	x.KS.SawAll()
	x.Reply.Array(len(list))
	for _, s := range list {
		x.Reply.Array(2)
		x.Reply.Int(int64(s.slot))
		replyMap(x.Reply, "key-count", s.Keys, "memory-bytes", s.Bytes)
	}
	return nil
}

func orderStats(x *command.Ctx, list []slotStat) ([]slotStat, error) {
	byKeys, limit, sign := x.Is(3, "key-count"), int64(16), -1
	if !byKeys && !x.Is(3, "memory-bytes") {
		return nil, errMetric
	}
	for i := 4; i < len(x.Args); i++ {
		switch {
		case x.Is(i, "asc"):
			sign = 1
		case x.Is(i, "desc"):
			sign = -1
		case x.Is(i, "limit") && i+1 < len(x.Args):
			i++
			if limit, _ = command.ParseInt(x.Args[i]); limit < 1 || limit > slots.Count {
				return nil, errLimit
			}
		default:
			return nil, command.ErrSyntax
		}
	}
	slices.SortFunc(list, func(a, b slotStat) int {
		order := cmp.Compare(a.Bytes, b.Bytes)
		if byKeys {
			order = a.Keys - b.Keys
		}
		return cmp.Or(sign*order, a.slot-b.slot)
	})
	return list[:min(int(limit), len(list))], nil
}
