package patterns

import (
	"cmp"
	"fmt"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// boardModel is a board as a list, best first; members with equal scores in the order they reached them, or by name.
type boardModel struct {
	rows   []boardRow
	seq    int
	desc   bool
	byName bool
}

type boardRow struct {
	member string
	score  float64
	meta   string
	seq    int
}

func (b *boardModel) find(member string) int {
	return slices.IndexFunc(b.rows, func(r boardRow) bool { return r.member == member })
}

func (b *boardModel) better(x, y float64) bool {
	if b.desc {
		return x > y
	}
	return x < y
}

func (b *boardModel) sort() {
	slices.SortFunc(b.rows, func(x, y boardRow) int {
		switch {
		case b.better(x.score, y.score):
			return -1
		case b.better(y.score, x.score):
			return 1
		case b.byName && b.desc:
			return strings.Compare(y.member, x.member)
		case b.byName:
			return strings.Compare(x.member, y.member)
		}
		return x.seq - y.seq
	})
}

func (b *boardModel) rank(i int, mode string) int {
	if mode == "ordinal" {
		return i + 1
	}
	rank, distinct := 1, map[float64]bool{}
	for _, r := range b.rows {
		if b.better(r.score, b.rows[i].score) {
			rank++
			distinct[r.score] = true
		}
	}
	if mode == "dense" {
		return len(distinct) + 1
	}
	return rank
}

func (b *boardModel) submit(member string, score float64, op string, limit int, meta string) (applied bool, stands float64, prev int) {
	i := b.find(member)
	prev = -1
	if i >= 0 {
		old := b.rows[i].score
		prev = i + 1
		switch op {
		case "incr":
			score += old
		case "best":
			if !b.better(score, old) {
				return false, old, prev
			}
		case "worst":
			if !b.better(old, score) {
				return false, old, prev
			}
		}
		if score != old {
			b.seq++
			b.rows[i].score, b.rows[i].seq = score, b.seq
		}
		if meta != "" {
			b.rows[i].meta = meta
		}
	} else {
		if n := len(b.rows); limit > 0 && n >= limit && !b.better(score, b.rows[n-1].score) {
			return false, score, prev
		}
		b.seq++
		b.rows = append(b.rows, boardRow{member, score, meta, b.seq})
	}
	b.sort()
	if limit > 0 && len(b.rows) > limit {
		b.rows = b.rows[:max(limit, len(b.rows)-100)]
	}
	return true, score, prev
}

func (b *boardModel) text(from, to int, mode string) string {
	var s strings.Builder
	for i := max(0, from); i < min(to, len(b.rows)); i++ {
		r, meta := b.rows[i], b.rows[i].meta
		if meta == "" {
			meta = "nil"
		}
		fmt.Fprintf(&s, " %d %s %s %s", b.rank(i, mode), r.member, number17Short(r.score), meta)
	}
	return s.String()
}

func number17Short(f float64) string {
	if f == 0 {
		return "0" // a board has no minus zero
	}
	return strings.ToLower(strings.TrimPrefix(strconv.FormatFloat(f, 'g', -1, 64), "+"))
}

// boardCall calls a function, and writes the scores of its reply as number17Short does. It keeps a minus zero.
func (m *modeler) boardCall(name string, keys []string, args ...any) any {
	m.t.Helper()
	short := func(v any) any {
		s, _ := v.(string)
		if f, err := strconv.ParseFloat(s, 64); err == nil && f != 0 {
			return number17Short(f)
		}
		return v
	}
	reply := m.call(name, keys, args...)
	list, _ := reply.([]any)
	for i := range list {
		list[i] = short(list[i])
	}
	return short(reply)
}

// score returns a score that is likely to tie with others, or one at an edge of float64.
func (m *modeler) score() float64 {
	if m.rng.IntN(4) > 0 {
		return float64(m.rng.IntN(20)-5) / 2
	}
	return pick(m, 1.0, -1) * pick(m, 0, 0, 0.1, 1<<53, math.SmallestNonzeroFloat64, math.MaxFloat64, math.Inf(1), math.Inf(1))
}

// merge replaces the rows with the weighted union of sources. As in ZUNIONSTORE, a result that is not a number counts as 0.
func (b *boardModel) merge(sources []*boardModel, weights []float64, aggregate string, limit int) {
	number := func(f float64) float64 {
		if math.IsNaN(f) {
			return 0
		}
		return f
	}
	b.rows = nil
	for s, source := range sources {
		for _, r := range source.rows {
			score, i := number(float64(r.score*weights[s])), b.find(r.member)
			if i < 0 {
				b.seq++
				b.rows = append(b.rows, boardRow{r.member, score, r.meta, b.seq})
				continue
			}
			old := &b.rows[i]
			old.score = map[string]float64{"sum": number(old.score + score), "min": min(old.score, score), "max": max(old.score, score)}[aggregate]
			old.meta = cmp.Or(old.meta, r.meta)
		}
	}
	if b.sort(); limit > 0 && len(b.rows) > limit {
		b.rows = b.rows[:limit]
	}
}

// mergeInto merges two new boards into b, whose keys are k. Half of the time they are plain, so that ZUNIONSTORE can do it.
func (m *modeler) mergeInto(b *boardModel, k []string, limit int) {
	var sources []*boardModel
	var weights []float64
	all, aggregate, plain := slices.Clone(k), pick(m, "sum", "min", "max"), pick(m, true, false)
	args := []any{aggregate}
	for range 2 {
		order, ties := pick(m, "desc", "asc"), "name"
		if !plain {
			ties = pick(m, "name", "first")
		}
		source, keys := &boardModel{desc: order == "desc", byName: ties == "name"}, m.board("m", order, "ordinal", ties)
		for range m.rng.IntN(25) {
			member, score, meta := fmt.Sprint("m", m.rng.IntN(30)), m.score(), ""
			row := []any{member, number17Short(score), "set"}
			if !plain && m.rng.IntN(2) == 0 {
				meta = pick(m, "x", "y")
				row = append(row, meta)
			}
			source.submit(member, score, "set", 0, meta)
			m.call("lb_submit", keys, row...)
		}
		weight := pick(m, 1, 1, -1, 0, 0.5, -2)
		sources, weights, all, args = append(sources, source), append(weights, weight), append(all, keys...), append(args, weight)
	}
	b.merge(sources, weights, aggregate, limit)
	m.check(m.call("lb_merge", all, args...), fmt.Sprint(len(b.rows)), "lb_merge", args, limit)
}

// checkScoreAt compares lb_score_at with exact arithmetic. Next to an infinite score it is that score, and between both the nearer one.
func (m *modeler) checkScoreAt(b *boardModel, k []string, percentile int) {
	got, n := m.boardCall("lb_score_at", k, percentile), len(b.rows)
	if n == 0 {
		m.check(got, "nil", "lb_score_at")
		return
	}
	low, part := (n-1)*percentile/10000, (n-1)*percentile%10000
	x, y := b.rows[n-1-low].score, b.rows[max(0, n-2-low)].score
	want, tolerance := x, 0.0
	switch bothInfinite := math.IsInf(x, 0) && y == -x; {
	case bothInfinite && part == 5000:
		want = 0
	case part == 0, math.IsInf(x, 0) && (!bothInfinite || part < 5000):
	case math.IsInf(y, 0):
		want = y
	default:
		exact := new(big.Rat).Sub(new(big.Rat).SetFloat64(y), new(big.Rat).SetFloat64(x))
		want, _ = exact.Mul(exact, big.NewRat(int64(part), 10000)).Add(exact, new(big.Rat).SetFloat64(x)).Float64()
		tolerance = max(math.Abs(x), math.Abs(y))*1e-13 + math.SmallestNonzeroFloat64
	}
	if f, err := strconv.ParseFloat(text(got), 64); err != nil || f != want && !(math.Abs(f-want) <= tolerance) {
		m.t.Fatalf("lb_score_at %d between %v and %v = %v, want %v", percentile, x, y, got, want)
	}
}

// worse returns how many members have a worse score.
func (b *boardModel) worse(score float64) (n int) {
	for _, r := range b.rows {
		if b.better(score, r.score) {
			n++
		}
	}
	return n
}

func TestBoardEdges(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		for _, x := range [][]string{ // two scores, and their median
			{"10", "inf", "inf"}, {"10", "-inf", "-inf"}, {"inf", "inf", "inf"}, {"-inf", "inf", "0"}, {"-1e308", "1e308", "0"},
		} {
			for _, order := range []string{"asc", "desc"} {
				b := c.board("e", order)
				c.call("lb_submit_many", b, "set", 1, "ann", x[0], 1, "bob", x[1])
				c.want(x[2], "lb_score_at", b, 5000)
			}
		}

		b := c.board("e")
		for i := range 99 {
			c.call("lb_submit", b, i, 0)
		}
		c.call("lb_submit", b, "top", 50)
		c.want("[100 0 100 0]", "lb_rank", b, 0)
		c.want("0", "lb_beats", b, 0)
		c.want("[1 50 100 10000]", "lb_rank", b, "top")
		c.want("10000", "lb_beats", b, "top")

		for _, ties := range []string{"name", "first"} {
			capped := c.board("e", "desc", "ordinal", ties, 10)
			c.want("10", "lb_merge", slices.Concat(capped, b), "sum", 1)
			c.want("[10 1 top 50 nil]", "lb_top", capped, 1)

			x, y, sum := c.board("e"), c.board("e"), c.board("e", "desc", "competition", ties)
			c.call("lb_submit_many", slices.Concat(x, y), "set", 1, "ann", 5, 2, "ann", "inf")
			c.call("lb_merge", slices.Concat(sum, x, y), "sum", 1, 0)
			c.want("[1 1 ann 5 nil]", "lb_top", sum) // 5 + 0 * inf
		}

		// Only a large sorted set keeps a minus zero on every server.
		large, negated := c.board("e"), c.board("e", "desc", "competition")
		for i := range 200 {
			c.call("lb_submit", large, i, 0)
		}
		c.call("lb_merge", slices.Concat(negated, large), "sum", -1)
		c.call("lb_submit", negated, "zed", 0)
		c.want("[201 1 zed 0 nil 1 99 0 nil]", "lb_top", negated, 2)
	})
}

func TestModelLeaderboard(t *testing.T) {
	models(t, func(m *modeler) func() {
		var b *boardModel
		var k []string
		mode, ties, most := "", "", 0
		fresh := func() {
			m.rdb.FlushDB(ctx)
			order := pick(m, "desc", "asc")
			mode, most = pick(m, "ordinal", "competition", "dense"), pick(m, 0, 0, 12, 25)
			ties = pick(m, "first", "name")
			b, k = &boardModel{desc: order == "desc", byName: ties == "name"}, m.board("m", order, mode, ties, most)
		}
		fresh()
		rank := func(member, mode string) string {
			i := b.find(member)
			if i < 0 {
				return "-1 nil"
			}
			return fmt.Sprintf("%d %s", b.rank(i, mode), number17Short(b.rows[i].score))
		}
		return func() {
			if m.rng.IntN(100) == 0 {
				fresh()
			} else if m.rng.IntN(50) == 0 {
				if most = pick(m, 0, 12, 25); mode != "dense" {
					mode = pick(m, "ordinal", "competition")
				}
				m.check(m.call("lb_create", k, map[bool]string{true: "desc", false: "asc"}[b.desc], mode, ties, most), "0", "lb_create")
			} else if m.rng.IntN(20) == 0 {
				m.mergeInto(b, k, most)
				m.check(m.boardCall("lb_top", k, 100), fmt.Sprintf("[%d%s]", len(b.rows), b.text(0, 100, mode)), "lb_top after lb_merge", mode)
				checkBoard(m, k, b)
			}
			member := fmt.Sprint("m", m.rng.IntN(30))
			n := len(b.rows)
			switch m.rng.IntN(13) {
			case 0, 1, 2, 3, 4:
				score, op := m.score(), pick(m, "set", "best", "worst", "incr")
				if op == "incr" && math.IsInf(score, 0) {
					op = "set" // an increment must be finite
				}
				if most > 0 && (op == "incr" || op == "worst") {
					op = "best" // see TestCapRefusesWhatNeedsForgottenScores
				}
				args := []any{member, number17Short(score), op}
				meta := pick(m, "", "x", "y")
				if meta != "" {
					args = append(args, meta)
				}
				applied, stands, prev := b.submit(member, score, op, most, meta)
				now := "-1"
				if i := b.find(member); i >= 0 {
					now = fmt.Sprint(i + 1)
				}
				flag := 0
				if applied {
					flag = 1
				}
				want := fmt.Sprintf("[%d %s %s %d %d]", flag, number17Short(stands), now, prev, len(b.rows))
				m.check(m.boardCall("lb_submit", k, args...), want, args)
			case 5:
				from, count := m.rng.IntN(20), m.rng.IntN(20)+1
				m.check(m.boardCall("lb_page", k, from, count), fmt.Sprintf("[%d%s]", n, b.text(from, from+count, mode)), "lb_page", from, count, mode)
			case 6:
				i, want, beats := b.find(member), fmt.Sprintf("[-1 nil %d -1]", n), -1
				if i >= 0 {
					beats = 10000
					if n > 1 {
						beats = 10000 * b.worse(b.rows[i].score) / (n - 1)
					}
					want = fmt.Sprintf("[%s %d %d]", rank(member, mode), n, beats)
				}
				m.check(m.boardCall("lb_rank", k, member), want, "lb_rank", member, mode)
				m.check(m.boardCall("lb_beats", k, member), fmt.Sprint(beats), "lb_beats", member)
			case 7:
				before, after := m.rng.IntN(6), m.rng.IntN(6)
				want := fmt.Sprintf("[%d -1]", n)
				if i := b.find(member); i >= 0 {
					from := max(0, min(i-before, n-before-after-1))
					want = fmt.Sprintf("[%d %d%s]", n, i-from, b.text(from, from+before+after+1, mode))
				}
				m.check(m.boardCall("lb_around", k, member, before, after), want, "lb_around", member, before, after)
			case 8:
				other := fmt.Sprint("m", m.rng.IntN(30))
				m.check(m.boardCall("lb_ranks_for", k, member, other), "["+rank(member, mode)+" "+rank(other, mode)+"]", "lb_ranks_for")
			case 9:
				want := 0
				if i := b.find(member); i >= 0 {
					want, b.rows = 1, slices.Delete(b.rows, i, i+1)
				}
				m.check(m.call("lb_remove", k, member), fmt.Sprint(want), "lb_remove", member)
			case 10:
				keep, limit := m.rng.IntN(40), m.rng.IntN(5)+1
				cut := max(0, min(limit, n-keep))
				want := fmt.Sprintf("[%d", cut)
				for i := range cut {
					want += " " + b.rows[n-1-i].member
				}
				b.rows = b.rows[:n-cut]
				m.check(m.call("lb_trim", k, keep, limit), want+"]", "lb_trim", keep, limit)
			case 11:
				m.checkScoreAt(b, k, pick(m, 0, 1, 5000, 9999, 10000, m.rng.IntN(10001)))
			case 12:
				score, beats := m.score(), 10000
				if n > 0 {
					beats = 10000 * b.worse(score) / n
				}
				better := (&boardModel{rows: b.rows, desc: !b.desc}).worse(score)
				m.check(m.call("lb_percentile", k, number17Short(score)), fmt.Sprintf("[%d %d %d]", beats, better, n), "lb_percentile", score)
			}
			if m.rng.IntN(50) == 0 {
				checkBoard(m, k, b)
			}
		}
	})
}

// checkBoard compares what belongs to the board with the model: no count, stored name or metadata too many.
func checkBoard(m *modeler, k []string, b *boardModel) {
	counts, want := map[float64]int{}, map[string]int{}
	for _, r := range b.rows {
		counts[r.score]++
		if !b.byName {
			want["f"]++
		}
		if r.meta != "" {
			want["m"]++
		}
	}
	if len(k) == 3 {
		want["c"] = len(counts)
		if got := m.rdb.ZCard(ctx, k[2]).Val(); got != int64(len(counts)) {
			m.t.Fatalf("%d distinct scores, want %d", got, len(counts))
		}
	}
	got := map[string]int{}
	for field, n := range m.rdb.HGetAll(ctx, k[1]).Val() {
		kind, name, part := strings.Cut(field, ":")
		if !part {
			continue
		}
		got[kind]++
		if f, _ := strconv.ParseFloat(name, 64); kind == "c" && fmt.Sprint(counts[f]) != n {
			m.t.Fatalf("%s members have score %s, want %d", n, name, counts[f])
		}
	}
	for _, kind := range []string{"c", "f", "m"} {
		if got[kind] != want[kind] {
			m.t.Fatalf("%d fields %s:, want %d", got[kind], kind, want[kind])
		}
	}
}
