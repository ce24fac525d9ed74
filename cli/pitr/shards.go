package pitr

// One instant for all shards. Their clocks differ a little, so at the instant of a handover the stores can disagree about who
// owns the slots. The restore then goes back to just before the handover. It never includes a commit after the instant asked for.

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive"
)

const (
	ownershipRow = "!slots"
	// maxSkew is twice the difference of clocks at which shards refuse to hand slots over, in us.
	maxSkew   = 500_000
	maxRewind = 4 * maxSkew
)

// A change is a shard's ownership from a commit on.
type change struct {
	time int64
	own  engine.Ownership
}

// changes returns the store's ownership, and how the held commits change it.
func (s *store) changes() (list []change, err error) {
	add := func(time int64, row []byte) {
		if list = append(list, change{time: time}); err == nil && json.Unmarshal(row, &list[len(list)-1].own) != nil {
			err = fmt.Errorf("%w: shard %d has no valid list of its slots", archive.ErrCorrupt, s.shard)
		}
	}
	row, err := s.row(ownershipRow)
	add(0, row)
	for _, c := range s.held {
		if row := persistence.LastValue(c.Rows, ownershipRow); row != nil {
			add(c.Time, row)
		}
	}
	return list, err
}

// cut returns the newest instant from earliest to until at which every slot has one owner, and the ownerships then.
func cut(shards [][]change, earliest, until int64) (instant int64, owners []engine.Ownership, err error) {
	instants := []int64{until}
	for _, changes := range shards {
		for _, c := range changes[1:] {
			instants = append(instants, c.time)
			if h := c.own.Released; h != nil && !slices.ContainsFunc(shards, func(s []change) bool { return s[0].own.Shard == h.Peer }) {
				earliest = until // going back would hide that a shard is missing
			}
		}
	}
	slices.Sort(instants)
	for _, instant := range slices.Backward(instants) {
		if instant < earliest {
			break
		}
		owners = owners[:0]
		for _, changes := range shards {
			n := 1
			for n < len(changes) && changes[n].time < instant {
				n++
			}
			owners = append(owners, changes[n-1].own)
		}
		problem := settle(owners, instant)
		if problem == nil {
			return instant, owners, nil
		}
		if err == nil {
			err = problem
		}
	}
	return 0, nil, err
}

// settle ends the moves that are in progress at an instant, and returns an error unless every slot then has one owner.
func settle(owners []engine.Ownership, instant int64) error {
	for _, source := range owners {
		// A target may prepare several times. Only well after the release is it certain to have the data of the last time.
		h := source.Released
		if h == nil || instant <= h.Time+maxSkew {
			continue
		}
		for i := range owners {
			if t := &owners[i]; t.Shard == h.Peer && t.Prepared != nil && t.Prepared.ID == h.ID && t.Prepared.Token == h.Token {
				t.Slots, t.Leftover, t.Epoch = t.Slots.With(h.Slots), t.Leftover.Without(h.Slots), max(t.Epoch, source.Epoch)+1
			}
		}
	}
	var owned slots.Set
	for i := range owners {
		o := &owners[i]
		if twice := o.Slots.Without(o.Slots.Without(owned)); twice.Len() > 0 {
			return fmt.Errorf("%w: shard %d and another one both own the slots %s at that time", ErrGap, o.Shard, twice.String())
		}
		owned, o.Prepared, o.Released = owned.With(o.Slots), nil, nil
	}
	all := slots.All()
	if rest := all.Without(owned); rest.Len() > 0 {
		return fmt.Errorf("%w: no archived shard owns the slots %s at that time. Is archive-url set on all machines?", ErrGap, rest.String())
	}
	return nil
}

// finishShards brings the stores to one instant, and closes them. The first is that of shard 0. It returns how many are left.
func finishShards(stores []*store, until int64) (instant int64, kept int, err error) {
	shards, earliest := make([][]change, len(stores)), until-maxRewind
	for i, s := range stores {
		if shards[i], err = s.changes(); err != nil {
			return 0, 0, err
		}
		if shards[i][0].own.Slots.Len() > 0 { // else its checkpoint may as well be newer
			earliest = max(earliest, s.from)
		}
	}
	instant, owners, err := cut(shards, earliest, until)
	if err != nil {
		return 0, 0, err
	}
	for i, s := range stores {
		for ; len(s.held) > 0 && s.held[0].Time < instant; s.held = s.held[1:] {
			if err := s.apply(s.held[0]); err != nil {
				return 0, 0, err
			}
		}
		row, _ := json.Marshal(&owners[i]) // plain data
		s.writer().Set([]byte(ownershipRow), row)
	}
	members, err := reconcile(stores, owners)
	if err != nil {
		return 0, 0, err
	}
	for _, s := range stores {
		err := s.close()
		switch to := backup.Dir(s.Dir, kept); {
		case err != nil:
		case !members[s.shard]:
			err = os.RemoveAll(s.dir)
		default:
			if kept++; to != s.dir {
				err = os.Rename(s.dir, to)
			}
		}
		if err != nil {
			return 0, 0, err
		}
	}
	return instant, kept, nil
}

// reconcile returns the shards of the restored cluster. It leaves out those without slots that were just joining or leaving,
// and removes them from shard 0's registry.
func reconcile(stores []*store, owners []engine.Ownership) (members map[int]bool, _ error) {
	name := string(rune(mesh.MemberRow))
	row, err := stores[0].row(name)
	if err != nil {
		return nil, err
	}
	var first mesh.Membership
	if json.Unmarshal(row, &first) != nil || first.Registry == nil {
		return nil, fmt.Errorf("%w: shard 0 has no valid list of shards", archive.ErrCorrupt)
	}
	members = map[int]bool{0: true}
	for i, s := range stores[1:] {
		var m mesh.Membership
		row, err := s.row(name)
		if err != nil {
			return nil, err
		}
		e := first.Registry.Entry(s.shard)
		members[s.shard] = json.Unmarshal(row, &m) == nil && !m.Leaving && e != nil && !e.Removed
		if !members[s.shard] && owners[i+1].Slots.Len() > 0 {
			return nil, fmt.Errorf("%w: shard %d was just joining or leaving: choose another second", ErrGap, s.shard)
		}
	}
	for number, e := range first.Registry.Entries {
		if !members[number] && !e.Removed {
			first.Registry = first.Registry.Remove(number)
		}
	}
	row, _ = json.Marshal(first) // plain data
	stores[0].writer().Set([]byte(name), row)
	return members, nil
}
