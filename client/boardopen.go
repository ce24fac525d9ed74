package client

// This file finds the keys of a board, and checks its options against those on the server.

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

func (o BoardOptions) keys(board string) []string {
	if o.Ranks == Dense {
		return []string{board, board + ":info", board + ":scores"}
	}
	return []string{board, board + ":info"}
}

// ambiguous reports whether lb:{group}:name can also be a key of another board. Such a board is made under
// lb:{group}(name), but one that exists under the plain key stays there.
func (b *Board) ambiguous() bool {
	return strings.HasSuffix(b.name, ":info") || strings.HasSuffix(b.name, ":scores")
}

// storedBoard is the reply of lb_inspect. The options are empty for a plain sorted set.
type storedBoard struct {
	total       int64
	order, ties string
	ranks       Ranks
}

// locate returns the board with the keys under which it exists or is to be made, and lb_inspect's reply (nil: there is
// no such board).
func (b *Board) locate(ctx context.Context) (*Board, *storedBoard, error) {
	r, err := b.c.array(ctx, 4, "lb_inspect", b.keys[:2])
	if errors.Is(err, ErrNotFound) && b.ambiguous() {
		plain := tagged("lb", b.group, b.name)
		keys := []string{plain, plain + ":info"}
		if other, ok := strings.CutSuffix(plain, ":scores"); ok {
			keys = append(keys, other+":info")
		}
		if r, err = b.c.array(ctx, 4, "lb_inspect", keys); err == nil {
			at := *b
			at.keys = b.o.keys(plain)
			b = &at
		}
	}
	if errors.Is(err, ErrNotFound) {
		return b, nil, nil
	}
	if err != nil {
		return b, nil, err
	}
	found := &storedBoard{total: r.int(), order: r.str(), ranks: Ranks(r.str()), ties: r.str()}
	return b, found, r.err
}

// open is locate for a call other than Create. It refuses a board that ranks differently from what the options
// demand, and checks that every time: the board can be deleted or expire, and be made again with other options.
func (b *Board) open(ctx context.Context) (*Board, error) {
	o := b.o
	if o.Ascending && o.Descending {
		return nil, errBothOrders
	}
	stated := o.Ascending || o.Descending || o.FirstCome
	if !stated && (b.opened.Load() || !b.ambiguous()) {
		return b, nil
	}
	at, found, err := b.locate(ctx)
	if found == nil || err != nil {
		return at, err
	}
	order, ties := found.order, found.ties
	if o.Ascending && order == "desc" || o.Descending && order == "asc" || o.FirstCome && ties == "name" {
		return nil, boardConflict{fmt.Errorf("CONFLICT board %s has order %s and ties %s", b.name, order, ties)}
	}
	b.opened.Store(at == b && order != "")
	return at, nil
}

var errBothOrders = errors.New("a board cannot be both Ascending and Descending")

// boardConflict is an ErrConflict with a text of its own.
type boardConflict struct{ error }

func (e boardConflict) Unwrap() []error { return []error{ErrConflict, e.error} }
