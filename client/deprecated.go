package client

// Boards with the deprecated options Meta or Dense. They make the calls of the first release, in which the options
// belong to the Board value: two values may read one board with different ranks.

import (
	"context"
	"slices"
)

func (o BoardOptions) legacy() bool { return o.Meta || o.Dense }

// legacyShape has the options on which the boards of one legacy call must agree.
type legacyShape struct{ parts, order string }

func (o BoardOptions) legacyShape() (s legacyShape) {
	if !o.legacy() {
		return s
	}
	if o.Meta {
		s.parts += "m"
	}
	if o.Dense {
		s.parts += "d"
	}
	if o.FirstCome {
		s.parts += "f"
	}
	s.order = "desc"
	if o.Ascending {
		s.order = "asc"
	}
	return s
}

func (o BoardOptions) legacyKeys(board string) []string {
	keys := []string{board}
	if o.Meta {
		keys = append(keys, board+":meta")
	}
	if o.Dense {
		keys = append(keys, board+":distinct", board+":counts")
	}
	if o.FirstCome {
		keys = append(keys, board+":stamps")
	}
	return keys
}

// keysFor returns the keys for a function. Two legacy calls take only the sorted set.
func (o BoardOptions) keysFor(function string, keys []string) []string {
	if o.legacy() && (function == "lb_percentile" || function == "lb_score_at") {
		return keys[:1]
	}
	return keys
}

// args adds the options to the arguments of a function if the board makes legacy calls.
func (o BoardOptions) args(function string, args ...any) []any {
	if !o.legacy() {
		return args
	}
	s, expireAt := o.legacyShape(), int64(0)
	if !o.ExpireAt.IsZero() {
		expireAt = o.ExpireAt.UnixMilli()
	}
	insert := func(at int, options ...any) []any {
		return slices.Concat([]any{s.parts}, args[:at], options, args[at:])
	}
	switch function {
	case "lb_percentile", "lb_score_at":
		return []any{s.order, args[0]}
	case "lb_submit":
		return insert(3, s.order, o.Cap, expireAt)
	case "lb_submit_many":
		return insert(1, s.order, o.Cap, expireAt)
	case "lb_rank", "lb_around":
		return insert(len(args), s.order, string(o.Ranks))
	case "lb_trim", "lb_merge":
		return insert(0, s.order)
	case "lb_rollover":
		return insert(2, s.order)
	case "lb_remove":
		return insert(0)
	}
	return insert(0, s.order, string(o.Ranks))
}

// legacyArray makes a legacy call, and gives rows without metadata today's fourth column.
func (b *Board) legacyArray(ctx context.Context, n int, function string, args []any) (*reply, error) {
	r, err := b.c.array(ctx, n, function, b.o.keysFor(function, b.keys), b.o.args(function, args...)...)
	if err != nil || b.o.Meta || !slices.Contains([]string{"lb_top", "lb_page", "lb_around", "lb_by_score"}, function) {
		return r, err
	}
	list := slices.Clone(r.list[:n])
	for row := range slices.Chunk(r.list[n:], 3) {
		list = append(append(list, row...), nil)
	}
	return &reply{list: list}, nil
}
