package client

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"sync/atomic"
	"time"
)

// Ranks says how members with equal scores are ranked.
type Ranks string

// For scores 9, 7, 7, 5:
const (
	Ordinal     Ranks = "ordinal"     // 1 2 3 4
	Competition Ranks = "competition" // 1 2 2 4
	Dense       Ranks = "dense"       // 1 2 2 3, at some memory
)

// Update says how a submitted score changes the present one.
type Update string

const (
	Set       Update = "set"   // replaces it
	Best      Update = "best"  // replaces it if it is better
	Worst     Update = "worst" // replaces it if it is worse
	Increment Update = "incr"  // is added to it
)

// BoardOptions are the options of a leaderboard. The server keeps them with the board. If Ascending, Descending or
// FirstCome contradicts an existing board, calls return ErrConflict. Options that are not set are the existing board's.
type BoardOptions struct {
	Ascending bool  // the lowest score is best
	Ranks     Ranks // Ordinal by default
	FirstCome bool  // of equal scores the one reached first ranks first; otherwise the member's bytes decide
	// Cap is the number of members that the board keeps, 0 = any number. It forgets the scores of all others, so such a
	// board refuses Increment and Worst. For those, leave it 0 and call [Board.Trim] when the period is over.
	Cap      int64
	ExpireAt time.Time

	// Descending demands that the highest score is best, as it is on a new board by default.
	Descending bool
}

// Board is a leaderboard. Its keys are lb:{group}:name...; boards of one group can be written together and
// merged.
type Board struct {
	c           *Client
	group, name string
	keys        []string
	o           BoardOptions
	opened      *atomic.Bool // the board was found under keys
}

// NewBoard returns the board of that name within the group. The first score makes the board.
func NewBoard(c *Client, group, name string, o BoardOptions) *Board {
	if o.Ranks == "" {
		o.Ranks = Ordinal
	}
	b := &Board{c: c, group: group, name: name, o: o, keys: o.keys(tagged("lb", group, name)), opened: new(atomic.Bool)}
	if b.ambiguous() {
		b.keys = o.keys(tagged("lb", group) + "(" + name + ")")
	}
	return b
}

func (b *Board) array(ctx context.Context, n int, name string, args ...any) (*reply, error) {
	s := scoresNone
	if name == "lb_submit" {
		s = scoresAll
	}
	return onBoards(ctx, []*Board{b}, s, func(keys []string) (*reply, error) { return b.c.array(ctx, n, name, keys, args...) })
}

// keysOf opens several boards, which must have one group, and returns their keys.
func keysOf(ctx context.Context, boards []*Board) (keys []string, err error) {
	for i, b := range boards {
		if b.group != boards[0].group {
			return nil, fmt.Errorf("call for several boards: board %d has a different group from the first", i)
		}
		if b, err = b.open(ctx); err != nil {
			return nil, err
		}
		keys = append(keys, b.keys...)
	}
	return keys, nil
}

// Row is a line of a board.
type Row struct {
	Rank   int64
	Member string
	Score  float64
	Meta   string
}

// Submission is the result of submitting a score.
type Submission struct {
	Applied  bool
	Score    float64 // the score that stands now
	Rank     int64   // ordinal; 0 = not on the board
	Previous int64   // rank before; 0 = was not on the board
	Total    int64
}

// Submit submits a score. meta is kept if the score is applied; "" leaves the present one.
func (b *Board) Submit(ctx context.Context, member string, score float64, op Update, meta string) (Submission, error) {
	args := []any{member, formatScore(score), string(op)}
	if meta != "" {
		args = append(args, meta)
	}
	r, err := b.array(ctx, 5, "lb_submit", args...)
	if err != nil {
		return Submission{}, err
	}
	return Submission{Applied: r.int() == 1, Score: r.score(), Rank: max(0, r.int()), Previous: max(0, r.int()),
		Total: r.int()}, r.err
}

// SubmitAll submits one member's score to several boards of one group (day, week, all time).
func SubmitAll(ctx context.Context, boards []*Board, member string, score float64, op Update) (applied []bool, err error) {
	if len(boards) == 0 {
		return nil, nil
	}
	args := []any{string(op)}
	for i := range boards {
		args = append(args, i+1, member, formatScore(score))
	}
	r, err := onBoards(ctx, boards, scoresAll, func(keys []string) (*reply, error) {
		return boards[0].c.array(ctx, len(boards), "lb_submit_many", keys, args...)
	})
	if err != nil {
		return nil, err
	}
	for range boards {
		applied = append(applied, r.int() == 1)
	}
	return applied, r.err
}

// Page reads count rows (up to 1000) from offset on, and how many members there are.
func (b *Board) Page(ctx context.Context, offset, count int64) ([]Row, int64, error) {
	r, err := b.array(ctx, 1, "lb_page", offset, count)
	if err != nil {
		return nil, 0, err
	}
	total := r.int()
	return r.rows(), total, r.err
}

// Top reads the first rows.
func (b *Board) Top(ctx context.Context, count int64) ([]Row, error) {
	r, err := b.array(ctx, 1, "lb_top", count)
	if err != nil {
		return nil, err
	}
	r.int()
	return r.rows(), r.err
}

// Standing is a member's place on a board.
type Standing struct {
	Rank       int64
	Score      float64
	Total      int64
	Percentile float64 // share of the others that have a worse score, 0 to 100
}

// Rank returns a member's standing, or ErrNotFound if the member is not on the board.
func (b *Board) Rank(ctx context.Context, member string) (Standing, error) {
	r, err := b.array(ctx, 4, "lb_rank", member)
	if err != nil {
		return Standing{}, err
	}
	rank := r.int()
	if rank < 0 {
		return Standing{}, ErrNotFound
	}
	return Standing{Rank: rank, Score: r.score(), Total: r.int(), Percentile: float64(r.int()) / 100}, r.err
}

// StrictlyBeats returns the share (0 to 100) of the other members that have a worse score, or ErrNotFound if the member is not on the
// board. It equals the Percentile of [Board.Rank].
func (b *Board) StrictlyBeats(ctx context.Context, member string) (float64, error) {
	share, err := onBoards(ctx, []*Board{b}, scoresNone, func(keys []string) (int64, error) {
		return b.c.integer(ctx, "lb_beats", keys, member)
	})
	if err != nil {
		return 0, err
	}
	if share < 0 {
		return 0, ErrNotFound
	}
	return float64(share) / 100, nil
}

// Around reads the rows around a member, filled up at the ends of the board, and the member's index among them.
func (b *Board) Around(ctx context.Context, member string, before, after int64) (rows []Row, own int, err error) {
	r, err := b.array(ctx, 2, "lb_around", member, before, after)
	if err != nil {
		return nil, 0, err
	}
	r.int()
	if own = int(r.int()); own < 0 {
		return nil, 0, ErrNotFound
	}
	return r.rows(), own, r.err
}

// RanksOf reads rank and score of several members (up to 1000), such as friends; those not on the board are
// left out.
func (b *Board) RanksOf(ctx context.Context, members ...string) ([]Row, error) {
	r, err := b.array(ctx, 2*len(members), "lb_ranks_for", anys(members)...)
	if err != nil {
		return nil, err
	}
	var rows []Row
	for _, m := range members {
		if rank := r.int(); rank > 0 {
			rows = append(rows, Row{Rank: rank, Member: m, Score: r.score()})
		} else {
			r.next()
		}
	}
	return rows, r.err
}

// ByScore reads up to limit rows with scores from low to high, and how many there are.
func (b *Board) ByScore(ctx context.Context, low, high float64, limit int64) ([]Row, int64, error) {
	r, err := b.array(ctx, 1, "lb_by_score", formatScore(low), formatScore(high), limit)
	if err != nil {
		return nil, 0, err
	}
	total := r.int()
	return r.rows(), total, r.err
}

// Percentile returns the share (0 to 100) of members that a score beats. The score need not be on the board.
func (b *Board) Percentile(ctx context.Context, score float64) (float64, error) {
	r, err := b.array(ctx, 3, "lb_percentile", formatScore(score))
	if err != nil {
		return 0, err
	}
	return float64(r.int()) / 100, r.err
}

// ScoreAt returns the score at a percentile (0 to 100); ErrNotFound on an empty board.
func (b *Board) ScoreAt(ctx context.Context, percentile float64) (float64, error) {
	v, err := onBoards(ctx, []*Board{b}, scoresNone, func(keys []string) (any, error) {
		return b.c.Call(ctx, "lb_score_at", keys, int64(math.Round(percentile*100)))
	})
	if err != nil {
		return 0, err
	}
	if v == nil {
		return 0, ErrNotFound
	}
	r := reply{list: []any{v}}
	return r.score(), r.err
}

// Remove removes members with all their data and returns how many there were.
func (b *Board) Remove(ctx context.Context, members ...string) (int64, error) {
	removed, err := onBoards(ctx, []*Board{b}, scoresNone, func(keys []string) (int64, error) {
		return b.c.integer(ctx, "lb_remove", keys, anys(members)...)
	})
	return removed, ignoreMissing(err)
}

// Trim drops the worst members beyond keep, a thousand at a time, and returns how many.
func (b *Board) Trim(ctx context.Context, keep int64) (int64, error) {
	for dropped := int64(0); ; {
		r, err := b.array(ctx, 1, "lb_trim", keep, 1000)
		if err != nil {
			return dropped, ignoreMissing(err)
		}
		n := r.int()
		if dropped += n; n < 1000 {
			return dropped, r.err
		}
	}
}

// Rollover turns the board into the archive of that name, which lives for expire (0 = for ever). The next
// score starts a new season. Rollover returns how many members the archive has.
func (b *Board) Rollover(ctx context.Context, archive string, expire time.Duration) (int64, error) {
	return b.RolloverTop(ctx, archive, expire, 0)
}

// RolloverTop is Rollover, but the archive keeps only the first rows (up to 1000; 0 = all).
func (b *Board) RolloverTop(ctx context.Context, archive string, expire time.Duration, rows int64) (int64, error) {
	to := NewBoard(b.c, b.group, archive, b.o)
	to.o.Ascending, to.o.Descending, to.o.FirstCome = false, false, false // it gets the live board's options
	to, err := to.open(ctx)
	if err != nil {
		return 0, err
	}
	r, err := onBoards(ctx, []*Board{b}, scoresNone, func(keys []string) (*reply, error) {
		return b.c.array(ctx, 2, "lb_rollover", slices.Concat(keys, to.keys), ms(expire), rows)
	})
	if failedWith(err, "NOBOARD ") { // as for an empty board
		_, found, err := to.locate(ctx)
		if found == nil {
			return 0, err
		}
		return found.total, err
	}
	if err != nil {
		return 0, err
	}
	r.int()
	return r.int(), r.err
}

// Merge says how the scores of one member on several boards are combined.
type Merge string

const (
	Sum Merge = "sum"
	Min Merge = "min"
	Max Merge = "max"
)

// MergeFrom fills the board anew from others of its group. Each score is multiplied by its board's weight (nil:
// 1 each). MergeFrom returns how many members the board has, which is at most its cap. If a board has metadata, dense ranks or
// first-come ties, the sources may have up to 1000 members together.
func (b *Board) MergeFrom(ctx context.Context, how Merge, weights []float64, sources ...*Board) (int64, error) {
	args := []any{string(how)}
	for i := range sources {
		weight := 1.0
		if i < len(weights) {
			weight = weights[i]
		}
		args = append(args, formatScore(weight))
	}
	members, err := onBoards(ctx, append([]*Board{b}, sources...), scoresFirst, func(keys []string) (int64, error) {
		return b.c.integer(ctx, "lb_merge", keys, args...)
	})
	return members, ignoreMissing(err)
}

func anys(list []string) []any {
	out := make([]any, len(list))
	for i, s := range list {
		out[i] = s
	}
	return out
}

func (r *reply) score() float64 {
	f, err := strconv.ParseFloat(r.str(), 64)
	if err != nil {
		r.fail("not a score")
	}
	return f
}

func (r *reply) rows() []Row {
	var rows []Row
	for r.more() && r.err == nil {
		rows = append(rows, Row{Rank: r.int(), Member: r.str(), Score: r.score(), Meta: r.str()})
	}
	return rows
}

func formatScore(f float64) string { return strconv.FormatFloat(f, 'g', -1, 64) }
