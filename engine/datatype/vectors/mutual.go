package vectors

// A graph in which every link has its reverse, as Redis requires of a saved one.

import "github.com/evald/evald/engine/datatype/search/ann"

// Mutual has the links of each vector by level. Vectors are numbered from 0 in the order of their ids.
type Mutual [][][]uint32

// maxMutual bounds the links of a vector to which many others lead.
const maxMutual = 4096

// MutualLinks adds the reverse to each link of a complete index. The nearest links are taken first. A vector that has twice its share
// accepts only those that have hardly any.
func (x *Index) MutualLinks(yield func(bytes int)) Mutual {
	slots, ranks := make([]ann.Slot, 0, len(x.slots)), make([]uint32, len(x.ids))
	for at := (cursor{}); !at.done; {
		yield(at.batch(x.set, scanBytes, func(id, _ []byte) {
			slot := x.slots[string(id)]
			if slot != 0 {
				ranks[slot] = uint32(len(slots))
			}
			slots = append(slots, slot)
		}))
	}
	g, limit := make(Mutual, len(slots)), min(4*x.options.M, maxMutual)
	linked, mark := make([]int, len(slots)), 0 // linked[other] == mark: the current list has it
	for rank, slot := range slots {
		g.reach(uint32(rank), 0)
		for level, neighbours := range x.store.Graph().Links(slot) {
			if len(neighbours) == 0 {
				continue
			}
			ours := g.reach(uint32(rank), level)
			mark++
			linked[rank] = mark
			for _, other := range *ours {
				linked[other] = mark
			}
			for _, neighbour := range neighbours {
				other := ranks[neighbour]
				theirs := g.reach(other, level)
				if linked[other] != mark && len(*ours) < limit && (len(*theirs) < limit || len(*ours) < 2 && len(*theirs) < maxMutual) {
					*ours, *theirs, linked[other] = append(*ours, other), append(*theirs, uint32(rank)), mark
				}
			}
			yield(len(neighbours) * vectorOverhead)
		}
	}
	return g
}

// reach returns a vector's list of one level, which it adds if need be.
func (g Mutual) reach(rank uint32, level int) *[]uint32 {
	for len(g[rank]) <= level {
		g[rank] = append(g[rank], nil)
	}
	return &g[rank][level]
}
