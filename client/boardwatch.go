package client

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/evald/evald/internal/wire/safecall"
)

// Watch yields the first count rows, and again whenever they change, until ctx ends. A caller that is slow gets only the newest.
// It needs evald, and a connection of its own, which it opens again after a failover or a slot move. An error ends the sequence.
//
//	for rows, err := range board.Watch(ctx, 10) {
func (b *Board) Watch(ctx context.Context, count int64) iter.Seq2[[]Row, error] {
	return func(yield func([]Row, error) bool) {
		if err := b.watch(ctx, count, func(rows []Row) bool { return yield(rows, nil) }); err != nil && ctx.Err() == nil {
			yield(nil, err)
		}
	}
}

func (b *Board) watch(ctx context.Context, count int64, yield func([]Row) bool) error {
	keys, err := onBoards(ctx, []*Board{b}, scoresNone, func(keys []string) (prefixed []any, err error) {
		for _, key := range keys {
			name, err := b.c.locate(ctx, "lb_top", key)
			if err != nil {
				return nil, err
			}
			prefixed = append(prefixed, name)
		}
		_, err = b.c.Call(ctx, "lb_top", keys, count)
		return prefixed, err
	})
	if err != nil {
		return err
	}
	var seen []Row
	first := true
	for v, err := range safecall.LiveReplies(ctx, b.c.rdb, "lb_top", keys, []any{count}) {
		if err != nil {
			return fmt.Errorf("watch lb_top: %w", err)
		}
		list, _ := v.([]any)
		r := &reply{list: list}
		r.int() // the number of members, which may be all that has changed
		rows := r.rows()
		if r.err != nil {
			return r.err
		}
		if (first || !slices.Equal(rows, seen)) && !yield(slices.Clone(rows)) {
			break
		}
		seen, first = rows, false
	}
	return nil
}
