package generated

import (
	"cmp"
	"context"

	"github.com/evald/evald/client"
)

func boardOperations() map[string]operation {
	type options struct {
		Group, Name, Order, Ranks, Ties string
		Cap                             int64
	}
	type score struct {
		Member string
		Score  float64
		Op     client.Update
	}
	return map[string]operation{
		"connect.board": op(func(_ context.Context, a *app, o options) (any, error) {
			return client.NewBoard(a.Client, o.Group, o.Name, client.BoardOptions{Ascending: o.Order == "asc",
				Descending: o.Order == "desc", Ranks: client.Ranks(o.Ranks), FirstCome: o.Ties == "first", Cap: o.Cap}), nil
		}),
		"board.create": op(func(ctx context.Context, b *client.Board, _ struct{}) (any, error) { return nil, b.Create(ctx) }),
		"board.submit": op(func(ctx context.Context, b *client.Board, s score) (any, error) {
			r, err := b.Submit(ctx, s.Member, s.Score, cmp.Or(s.Op, client.Best), "")
			return object{"rank": r.Rank, "total": r.Total}, err
		}),
		"board.remove": op(func(ctx context.Context, b *client.Board, s score) (any, error) { return b.Remove(ctx, s.Member) }),
		"board.top": op(func(ctx context.Context, b *client.Board, _ struct{}) (any, error) {
			rows, err := b.Top(ctx, 10)
			members := []string{}
			for _, row := range rows {
				members = append(members, row.Member)
			}
			return members, err
		}),
	}
}
