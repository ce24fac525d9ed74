package jsondoc

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/inprocess"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// node is a value of the naive model.
type node struct {
	name     string // in its object
	text     string // a scalar, "[]" or "{}"
	children []*node
}

func (n *node) append(b []byte) []byte {
	if len(n.children) == 0 {
		return append(b, n.text...)
	}
	b = append(b, n.text[0])
	for _, c := range n.children {
		if n.text == "{}" {
			b = append(append(append(b, '"'), c.name...), `":`...)
		}
		b = append(c.append(b), ',')
	}
	return append(b[:len(b)-1], n.text[1])
}

func (n *node) String() string { return string(n.append(nil)) }

func (n *node) remove(i int) {
	if last := len(n.children) - 1; n.text == "{}" {
		n.children[i], i = n.children[last], last
	}
	n.children = slices.Delete(n.children, i, i+1)
}

type generator struct {
	*rand.Rand
	names int
}

// value returns a value of roughly that many bytes.
func (g *generator) value(size int) *node {
	g.names++
	n := &node{name: "m" + strconv.Itoa(g.names), text: []string{"[]", "{}"}[g.IntN(2)]}
	if g.IntN(2000) == 0 {
		n.name += strings.Repeat("n", 2000)
	}
	switch {
	case size < 10:
		n.text = strconv.Itoa(g.IntN(1000))
	case size < 6000 && g.IntN(2) == 0:
		n.text = `"` + strings.Repeat("s", size) + `"`
	default:
		count := min(size/12, []int{0, 3, 20, 125, 600}[g.IntN(5)])
		for range count {
			n.children = append(n.children, g.value(g.IntN(2*size/count)))
		}
	}
	return n
}

func (g *generator) size() int { return []int{1, 1, 50, 700, 1000, 4000, 20000, 150000}[g.IntN(8)] }

// change changes the model, and returns the command that does the same.
func (g *generator) change(n *node, path string) []string {
	count := len(n.children)
	i := g.IntN(max(count, 1))
	child := fmt.Sprintf("%s[%d]", path, i)
	if n.text == "{}" && count > 0 {
		child = path + "." + n.children[i].name
	}
	switch op := g.IntN(12); {
	case count > 0 && (op < 4 || path == "$"):
		return g.change(n.children[i], child)
	case count > 0 && op == 4:
		n.remove(i)
		return []string{"JSON.DEL", "k", child}
	case op == 5 && g.IntN(2) == 0:
		n.children = nil
		return []string{"JSON.DEL", "k", path + ".*"}
	case op <= 6:
		v := g.value(g.size())
		n.text, n.children = v.text, v.children
		return []string{"JSON.SET", "k", path, v.String()}
	case n.text == "{}":
		return []string{"JSON.MERGE", "k", path, g.patch(n).String()}
	case n.text == "[]" && op == 7 && count > 0:
		last := i + g.IntN(count-i)
		n.children = n.children[i : last+1]
		return []string{"JSON.ARRTRIM", "k", path, strconv.Itoa(i), strconv.Itoa(last)}
	case n.text == "[]" && op == 8:
		for j := count - 1; j >= 0; j -= 2 {
			n.remove(j)
		}
		return []string{"JSON.DEL", "k", path + "[::-2]"}
	case n.text == "[]":
		i = g.IntN(count + 1)
		args, size := []string{"JSON.ARRINSERT", "k", path, strconv.Itoa(i)}, g.size()
		for j := range 1 + g.IntN(200) {
			v := g.value(size / 100)
			n.children, args = slices.Insert(n.children, i+j, v), append(args, v.String())
		}
		return args
	case n.text[0] == '"':
		tail := strings.Repeat(`\n`, g.IntN(900)) + `"`
		n.text = n.text[:len(n.text)-1] + tail
		return []string{"JSON.STRAPPEND", "k", path, `"` + tail}
	}
	old, _ := strconv.Atoi(n.text)
	n.text = strconv.Itoa(old + 900)
	return []string{"JSON.NUMINCRBY", "k", path, "900"}
}

func (g *generator) patch(n *node) *node {
	patch := &node{text: "{}"}
	for range g.IntN(len(n.children)/2 + 1) {
		i := g.IntN(len(n.children))
		patch.children = append(patch.children, &node{name: n.children[i].name, text: "null"})
		n.remove(i)
	}
	if len(n.children) > 0 && n.children[0].text == "{}" {
		inner := g.patch(n.children[0])
		inner.name = n.children[0].name
		patch.children = append(patch.children, inner)
	}
	size := g.size()
	for range g.IntN(250) {
		v := g.value(size / 150)
		n.children, patch.children = append(n.children, v), append(patch.children, v)
	}
	return patch
}

// checkStructure verifies that each buffer has one owner, and that each member is found by its name.
func (w *world) checkStructure() {
	w.KS.Begin(false)
	defer w.KS.End()
	root, _ := Open(w.KS.DB(0), []byte("k"))
	var stored []uint32
	for id := range root.m.Buffers() {
		if id > counterBuffer {
			stored = append(stored, id)
		}
	}
	if owned := slices.Sorted(slices.Values(root.appendBuffers(pacer{}, nil))); !slices.Equal(owned, stored) {
		w.t.Fatalf("%d buffers are stored and %d referenced", len(stored), len(owned))
	}
	var check func(v Value)
	check = func(v Value) {
		c := v.entries(0)
		for c.next() {
			if found, pos := v.member(c.name.b); c.object && (!found.Exists() || pos != c.pos) {
				w.t.Fatalf("member %s at %d is not found", c.name.b, c.pos)
			}
			check(c.value)
		}
	}
	check(root)
}

func TestAgainstModel(t *testing.T) {
	testtier.Slow(t)
	for seed := range testseed.Range(3) {
		w, g := newWorld(t), generator{Rand: rand.New(rand.NewPCG(uint64(seed), 1))}
		root := &node{text: "[]", children: []*node{{text: "[]"}, {text: "{}"}}}
		w.want("OK", "JSON.SET", "k", "$", root.String())
		for step := range 120 {
			w.Trial = [8]inprocess.Trial{inprocess.Rollback, inprocess.Savepoint}[g.IntN(8)]
			args := g.change(root, "$")
			if reply := w.do(args...); reply[0] == '-' || w.do("JSON.GET", "k") != root.String() {
				t.Fatalf("seed %d, step %d: the document differs after %.40q: %.100s", seed, step, args[:3], reply)
			}
			if step%5 == 0 {
				w.checkStructure()
			}
			if step%40 == 30 {
				w.Restart()
				w.KS.Codecs = w.Table().Codecs()
				w.want("OK", "RESTORE", "k", "0", w.do("DUMP", "k"), "REPLACE")
			}
		}
	}
}
