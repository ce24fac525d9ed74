package client

// This file creates boards. Only Create changes the options of an existing board, and only a score makes a missing one.

import (
	"cmp"
	"context"
	"fmt"
	"strings"
)

// Create makes the board or, if it is there, gives it these options. The first score makes the board too, so Create is
// needed only to change the cap, the expiry or the kind of ranks.
func (b *Board) Create(ctx context.Context) (err error) {
	if b.o.Ascending && b.o.Descending {
		return errBothOrders
	}
	b, found, err := b.locate(ctx)
	if err != nil {
		return err
	}
	return b.create(ctx, cmp.Or(found, &storedBoard{}))
}

// create calls lb_create. The order and ties that the options do not state are those of found.
func (b *Board) create(ctx context.Context, found *storedBoard, more ...any) error {
	order, ties, expireAt := cmp.Or(found.order, "desc"), cmp.Or(found.ties, "name"), int64(0)
	if b.o.Ascending {
		order = "asc"
	} else if b.o.Descending {
		order = "desc"
	}
	if b.o.FirstCome {
		ties = "first"
	}
	if !b.o.ExpireAt.IsZero() {
		expireAt = b.o.ExpireAt.UnixMilli()
	}
	_, err := b.c.Call(ctx, "lb_create", b.keys, append([]any{order, string(b.o.Ranks), ties, b.o.Cap, expireAt}, more...)...)
	if failedWith(err, "CONFLICT ") {
		return boardConflict{err}
	}
	return err
}

// failedWith reports whether a call got an error reply that begins with text.
func failedWith(err error, text string) bool {
	return err != nil && strings.Contains(err.Error(), ": "+text)
}

// ignoreMissing is for calls that have nothing to do on a missing board.
func ignoreMissing(err error) error {
	if failedWith(err, "NOBOARD ") {
		return nil
	}
	return err
}

// scoring says to which of its boards a call adds scores.
type scoring int

const (
	scoresNone  scoring = iota
	scoresAll           // a submission
	scoresFirst         // a merge, if another board has members
)

// onBoards makes a call with the keys of the boards. If one has no options yet, the call has not run: onBoards then
// prepares the boards and calls again.
func onBoards[T any](ctx context.Context, boards []*Board, s scoring, call func(keys []string) (T, error)) (v T, err error) {
	for prepared := false; ; prepared = true {
		keys, err := keysOf(ctx, boards)
		if err != nil {
			return v, err
		}
		v, err = call(keys)
		if failedWith(err, "BADARG keys: the ranks of ") {
			return v, boardConflict{fmt.Errorf("%s: %w", textDenseConflict, err)}
		}
		if prepared || !failedWith(err, "NOBOARD ") {
			return v, err
		}
		if err := prepareBoards(ctx, boards, s); err != nil {
			return v, err
		}
	}
}

const textDenseConflict = "CONFLICT the board and its options disagree on dense ranks"

// prepareBoards adopts plain sorted sets, and makes the missing boards that are about to get a score.
func prepareBoards(ctx context.Context, boards []*Board, s scoring) error {
	var wanted []*Board
	members := int64(0)
	for i := len(boards) - 1; i >= 0; i-- { // the sources of a merge before its destination
		b, found, err := boards[i].locate(ctx)
		switch {
		case err != nil:
			return err
		case found == nil:
			if s == scoresAll || s == scoresFirst && i == 0 && members > 0 {
				wanted = append(wanted, b)
			}
			continue
		case found.order == "":
			wanted = append(wanted, b)
		case (found.ranks == Dense) != (b.o.Ranks == Dense):
			return boardConflict{fmt.Errorf("%s: %s", textDenseConflict, b.name)}
		}
		members += found.total
	}
	for _, b := range wanted {
		if err := b.create(ctx, &storedBoard{}, 0); err != nil { // 0: keep the options if another client was first
			return err
		}
	}
	return nil
}
