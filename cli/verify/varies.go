package verify

// This file compares the replies of the module commands that declare how they vary. Package replyshape has the notation.

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/replyshape"
)

// wholeScan stands in for the first call of a scan, and joins up to 1,000 pages. ARGV has the call, and then the index of its cursor.
const wholeScan = `local at, items, page = tonumber(table.remove(ARGV)), {}
for _ = 1, 1000 do
  page = redis.pcall(unpack(ARGV))
  if type(page) ~= 'table' or type(page[2]) ~= 'table' then return page end
  for _, item in ipairs(page[2]) do items[#items + 1] = item end
  local cursor = type(page[1]) == 'table' and page[1].ok or page[1]
  ARGV[at] = type(cursor) == 'number' and string.format('%.0f', cursor) or cursor
  if ARGV[at] == '0' then break end
end
return {page[1], items}`

// A variation is the declaration of a command.
type variation struct {
	replyshape.Shape
	cursor int // its index in a call of a scan, or 0
}

// variations has them by the full name of their command.
type variations map[string]variation

// findVariations reads the tips of the modules' commands.
func (m *Modules) findVariations() variations {
	all := variations{}
	add := func(name string, spec *command.Spec) {
		shape, found := replyshape.FromTips(spec.Tips)
		if found && shape.IsScan() {
			all[name] = variation{shape, 1 + strings.Count(name, "|") + shape.CursorIndex(spec.Syntax)}
		} else if found {
			all[name] = variation{Shape: shape}
		}
	}
	for _, in := range m.all {
		for _, spec := range in.Commands {
			add(spec.Name, spec)
			for _, sub := range spec.Sub {
				add(spec.Name+"|"+sub.Name[strings.IndexByte(sub.Name, '|')+1:], &sub)
			}
		}
	}
	return all
}

// of returns the declaration for a call. It is the zero value, which is exact, if there is none.
func (all variations) of(args []string) variation {
	if len(all) == 0 || len(args) == 0 {
		return variation{}
	}
	name := strings.ToLower(args[0])
	if found, ok := all[name]; ok || len(args) == 1 {
		return found
	}
	return all[name+"|"+strings.ToLower(args[1])]
}

// beginsScan reports whether a call asks for the first page of a scan.
func (d variation) beginsScan(args []string) bool {
	return d.cursor > 0 && d.cursor < len(args) && args[d.cursor] == "0"
}

// A normal reply has its unordered lists sorted, and its times apart.
type normal struct {
	text  string // with placeholders for what may differ
	shown string // without
	times []duration
}

type duration struct{ value, unit float64 }

func join(parts []normal, left, right string) (all normal) {
	texts, shown := make([]string, len(parts)), make([]string, len(parts))
	for i, p := range parts {
		texts[i], shown[i], all.times = p.text, p.shown, append(all.times, p.times...)
	}
	all.text, all.shown = left+strings.Join(texts, ", ")+right, left+strings.Join(shown, ", ")+right
	return all
}

// normalize takes whatever does not have the declared shape as it is, such as an error, or the -1 that stands for no TTL.
// With unique, an unordered list loses its duplicates.
func (v *Verifier) normalize(s replyshape.Shape, r reply.Value, unique bool) normal {
	if len(s.Items) > 0 && r.IsAggregate() && !r.IsNull() && (s.Kind == replyshape.List || len(r.Elems)%len(s.Items) == 0) {
		return v.normalizeList(s, r.Elems, unique)
	}
	shown := v.render(r)
	n, placeholder := normal{text: shown, shown: shown}, "~"+string(r.Kind)
	switch s.Kind {
	case replyshape.Any:
		if r.Kind != '-' {
			n.text = "~"
		}
	case replyshape.Millis, replyshape.Seconds:
		if value, err := strconv.ParseFloat(r.Text, 64); err == nil && value >= 0 && !math.IsInf(value, 0) {
			n.text, n.times = placeholder, []duration{{value, 1}}
			if s.Kind == replyshape.Seconds {
				n.times[0].unit = 1000
			}
		}
	}
	return n
}

func (v *Verifier) normalizeList(s replyshape.Shape, elems []reply.Value, unique bool) normal {
	parts := make([]normal, len(elems))
	for i, e := range elems {
		var item replyshape.Shape
		if s.Kind != replyshape.List || i < len(s.Items) {
			item = s.Items[i%len(s.Items)]
		}
		parts[i] = v.normalize(item, e, s.IsScan())
	}
	if s.Kind != replyshape.Unordered {
		return join(parts, "[", "]")
	}
	var groups []normal
	for group := range slices.Chunk(parts, len(s.Items)) {
		groups = append(groups, join(group, "", ""))
	}
	slices.SortFunc(groups, func(a, b normal) int {
		return cmp.Or(strings.Compare(a.text, b.text),
			slices.CompareFunc(a.times, b.times, func(x, y duration) int { return cmp.Compare(x.value, y.value) }))
	})
	if unique {
		groups = slices.CompactFunc(groups, func(a, b normal) bool { return a.text == b.text })
	}
	return join(groups, "[", "]")
}

// compareReplies returns the difference between the replies to a call, or else why they are not identical. Times may differ by tolerance,
// in ms.
func (v *Verifier) compareReplies(args []string, a, b reply.Value, tolerance int64) (_ *Difference, cause string) {
	first, second := v.render(a), v.render(b)
	if first == second {
		return nil, ""
	}
	d := v.variations.of(args)
	if d.Kind == replyshape.Exact {
		return differ("reply", first, second), ""
	}
	if d.IsScan() && len(a.Elems) == 2 && len(b.Elems) == 2 && (!d.beginsScan(args) || a.Elems[0].Text != "0" || b.Elems[0].Text != "0") {
		return nil, byOrder // each server has its own pages
	}
	x, y := v.normalize(d.Shape, a, false), v.normalize(d.Shape, b, false)
	near := func(p, q duration) bool { return (math.Abs(p.value-q.value)-1)*p.unit+1 <= float64(tolerance) }
	switch {
	case x.text != y.text || !slices.EqualFunc(x.times, y.times, near):
		return differ("reply", x.shown, y.shown), ""
	case x.shown == y.shown:
		return nil, byOrder
	case slices.Equal(x.times, y.times):
		return nil, byInternals
	}
	return nil, byTime
}

// compareOutcomes is compareReplies for the i-th call of a unit. It also checks the replies that the tape has replaced inside a script.
func (v *Verifier) compareOutcomes(u *unit, i int) (d *Difference, cause string) {
	a, b, tolerance := u.outcomes[0][i], u.outcomes[1][i], v.toleranceFor(u.keys...)
	d, cause = v.compareReplies(u.calls[i].Args, a.reply, b.reply, tolerance)
	if d != nil && v.variations.of(u.calls[i].Args).Has(replyshape.Millis, replyshape.Seconds) {
		d, cause = v.compareReplies(u.calls[i].Args, a.reply, b.reply, tolerance+v.drift(u))
	}
	for _, r := range b.replaced {
		if d != nil || len(r.Elems) != 3 {
			break
		}
		var args []string
		for _, word := range r.Elems[0].Elems {
			args = append(args, word.Text)
		}
		if d, cause = v.compareReplies(args, r.Elems[1], r.Elems[2], tolerance); d != nil {
			d.What = "reply to its " + strings.ToUpper(args[0])
		}
	}
	return d, cause
}
