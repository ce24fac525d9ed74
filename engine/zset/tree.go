package zset

// The counted B+tree: where an element is, insertion and removal.

import (
	"bytes"
	"math"

	"github.com/evald/evald/engine/internal/paged"
)

const (
	leafCap  = 63
	innerCap = 31

	// A node less than half full is merged with a neighbour if the two fill no more than this. Some room
	// must be left, or the next insertion would split them again.
	leafMerge  = leafCap * 7 / 8
	innerMerge = innerCap * 7 / 8

	maxHeight = 12 // 15^12 elements, if every node is only half full

	none = math.MaxUint32
)

// leaf holds elements in order. Its score copies make the search local to the leaf.
type leaf struct {
	scores     [leafCap]float64
	entries    [leafCap]paged.Ref
	next, prev uint32 // indexes in tree.leaves, or none
	n          int
}

// inner holds kids in order. Pair i of scores and entries, the separator, is the first element below kid i. So it never
// refers to a removed member, whose page may be gone. Pair 0 has no meaning.
type inner struct {
	scores  [innerCap]float64
	entries [innerCap]paged.Ref
	counts  [innerCap]int    // elements below each kid
	kids    [innerCap]uint32 // indexes in tree.leaves at height 1, in tree.inners higher up
	height  int32
	n       int
}

// tree orders the records of members. It has no node until the first insertion.
type tree struct {
	members paged.Scores
	leaves  paged.Array[leaf]
	inners  paged.Array[inner]
	root    uint32 // a leaf if height is 0, else an inner node
	height  int32
}

type by uint8

const (
	byKey   by = iota // score, then member
	byScore           // score only
	byLex             // member only
)

// probe is a place to look for: before is true for the elements in front of the place and false for the rest.
type probe struct {
	score   float64
	member  []byte
	by      by
	orEqual bool // the place is behind the elements that equal the probe
}

func (p *probe) before(t *tree, score float64, e paged.Ref) bool {
	if p.by != byLex {
		if score != p.score {
			return score < p.score
		}
		if p.by == byScore {
			return p.orEqual
		}
	}
	c := bytes.Compare(t.members.Member(e), p.member)
	return c < 0 || c == 0 && p.orEqual
}

// find returns how many of the pairs are before the probe.
func (p *probe) find(t *tree, scores []float64, entries []paged.Ref) int {
	low, high := 0, len(scores)
	if p.by != byLex {
		low = countBelow(scores, p.score)
		if low == high || !p.before(t, scores[low], entries[low]) {
			return low // as nearly always: no equal score before the probe
		}
	}
	for low < high {
		if mid := int(uint(low+high) / 2); p.before(t, scores[mid], entries[mid]) {
			low = mid + 1
		} else {
			high = mid
		}
	}
	return low
}

// countBelow returns how many of the ordered scores are below score. It looks at one score of every cache
// line, then at all in one line. These are more comparisons than a binary search makes, but the loads don't
// wait for each other.
func countBelow(scores []float64, score float64) int {
	const line = 8
	n := 0
	for i := line - 1; i < len(scores); i += line {
		n += below(scores[i], score)
	}
	n *= line
	for _, s := range scores[n:min(n+line, len(scores))] {
		n += below(s, score)
	}
	return n
}

// below is 1 or 0, without a branch.
func below(a, b float64) int {
	n := 0
	if a < b {
		n = 1
	}
	return n
}

// path is the way from the root down to a leaf.
type path struct {
	steps [maxHeight]step
	n     int
}

type step struct {
	node *inner
	i    int // the kid taken
}

func (s step) kid() uint32 { return s.node.kids[s.i] }

func (p *path) push(node *inner, i int) {
	p.steps[p.n] = step{node, i}
	p.n++
}

// rank returns how many elements are in the leaves before the path's.
func (p *path) rank() int {
	rank := 0
	for _, s := range p.steps[:p.n] {
		for _, c := range s.node.counts[:s.i] {
			rank += c
		}
	}
	return rank
}

// add changes the counts along the path.
func (p *path) add(delta int) {
	for _, s := range p.steps[:p.n] {
		s.node.counts[s.i] += delta
	}
}

// setSeparator makes the first element of l the separator in front of the path's leaf.
func (p *path) setSeparator(l *leaf) {
	for d := p.n - 1; d >= 0; d-- {
		if s := p.steps[d]; s.i > 0 {
			s.node.scores[s.i], s.node.entries[s.i] = l.scores[0], l.entries[0]
			return
		}
	}
}

// locate returns the leaf and index of the first element that is not before the probe. If the index is the
// leaf's n, the element is the next leaf's first, if there is one. locate fills in p, which must be empty.
func (t *tree) locate(pr *probe, p *path) (*leaf, int) {
	down := *pr
	down.orEqual = pr.orEqual || pr.by == byKey // an element equal to a separator is to its right
	at := t.root
	for range t.height {
		node := t.inners.At(at)
		i := down.find(t, node.scores[1:node.n], node.entries[1:node.n])
		p.push(node, i)
		at = node.kids[i]
	}
	l := t.leaves.At(at)
	return l, pr.find(t, l.scores[:l.n], l.entries[:l.n])
}

// at returns the leaf and index of the element of a rank, which must exist.
func (t *tree) at(rank int, p *path) (*leaf, int) {
	at := t.root
	for range t.height {
		node := t.inners.At(at)
		i := 0
		for rank >= node.counts[i] {
			rank -= node.counts[i]
			i++
		}
		p.push(node, i)
		at = node.kids[i]
	}
	return t.leaves.At(at), rank
}

// mustLocate returns where the element e with the score is.
func (t *tree) mustLocate(score float64, e paged.Ref, p *path) (*leaf, int) {
	l, i := t.locate(&probe{by: byKey, score: score, member: t.members.Member(e)}, p)
	if i == l.n || l.entries[i] != e {
		panic("zset: an entry of the table is not in the tree")
	}
	return l, i
}

func (t *tree) insert(score float64, e paged.Ref) {
	if t.leaves.Len() == 0 {
		t.root = t.newLeaf(none, none)
	}
	pr := &probe{by: byKey, score: score, member: t.members.Member(e)}
	for {
		var p path
		l, i := t.locate(pr, &p)
		if l.n < leafCap {
			copy(l.scores[i+1:l.n+1], l.scores[i:l.n])
			copy(l.entries[i+1:l.n+1], l.entries[i:l.n])
			l.scores[i], l.entries[i] = score, e
			l.n++
			p.add(1)
			return
		}
		t.makeRoom(&p, l, i, score, e)
	}
}

// move changes the score of an element from old to score. It does so in place if the neighbours allow, as
// they mostly do when a score grows a little.
func (t *tree) move(old float64, e paged.Ref, score float64) {
	var p path
	l, i := t.mustLocate(old, e, &p)
	pr := probe{by: byKey, score: score, member: t.members.Member(e)}
	left := l.prev == none || score >= old
	if i > 0 {
		left = pr.before(t, l.scores[i-1], l.entries[i-1])
	}
	right := l.next == none || score <= old
	if i < l.n-1 {
		right = !pr.before(t, l.scores[i+1], l.entries[i+1])
	}
	if left && right {
		l.scores[i] = score
		if i == 0 {
			p.setSeparator(l)
		}
		return
	}
	t.cut(&p, l, i, 1)
	t.insert(score, e)
}

func (t *tree) remove(score float64, e paged.Ref) {
	var p path
	l, i := t.mustLocate(score, e, &p)
	t.cut(&p, l, i, 1)
}

// removeRun removes up to limit members from rank on, but only those in one leaf. It calls fn for each
// before, and returns how many.
func (t *tree) removeRun(rank, limit int, fn func(member []byte, score float64)) int {
	var p path
	l, i := t.at(rank, &p)
	n := min(limit, l.n-i)
	t.members.Prefetch(l.entries[i : i+n])
	for j := i; j < i+n && fn != nil; j++ {
		fn(t.members.Member(l.entries[j]), l.scores[j])
	}
	freed := 0
	for _, e := range l.entries[i : i+n] {
		t.members.Unlink(t.members.Member(e))
		freed += t.members.Free(e)
	}
	t.cut(&p, l, i, n)
	t.members.Compact(freed, t)
	return n
}
