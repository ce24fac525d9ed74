// Package checkout is the shop of docs/build/checkout.md. tests/generated runs it through network faults.
package checkout

import (
	"context"
	"errors"
	"time"

	"github.com/evald/evald/client"
)

// ErrSoldOut means that the warehouse has delivered nothing.
var ErrSoldOut = errors.New("sold out")

// Warehouse is your own system. Both methods take effect once for each user and order.
type Warehouse interface {
	Deliver(ctx context.Context, user, order, item string) (receipt string, err error)
	TakeBack(ctx context.Context, user, order string) error
}

// Shop sells items for prepaid credit.
type Shop struct {
	Evald     *client.Client
	Warehouse Warehouse
	Prices    map[string]int64
}

// Wallet returns a user's balance.
func (s Shop) Wallet(user string) *client.Balance {
	return client.NewBalance(s.Evald, user, client.BalanceOptions{Retention: 90 * 24 * time.Hour})
}

// Pay credits a payment.
func (s Shop) Pay(ctx context.Context, user, payment string, amount int64) error {
	_, _, err := s.Wallet(user).TopUp(ctx, payment, amount)
	return err
}

// Buy returns the status and the body of the HTTP response.
func (s Shop) Buy(ctx context.Context, user, order, item string) (status, body string, err error) {
	deliver := func(ctx context.Context) (string, string, error) {
		receipt, err := s.Warehouse.Deliver(ctx, user, order, item)
		if err != nil && !errors.Is(err, ErrSoldOut) {
			err = &client.UnknownOutcomeError{Err: err}
		}
		return "201", receipt, err
	}
	status, body, err = s.Wallet(user).Checkout(ctx, order, s.Prices[item], client.CheckoutOptions{Fingerprint: item}, deliver)
	switch {
	case errors.Is(err, ErrSoldOut):
		return "410", "sold out", nil
	case errors.As(err, new(*client.InsufficientError)):
		return "402", "top up first", nil
	case errors.Is(err, client.ErrTaken):
		return "409", "the order is in progress", nil
	case errors.Is(err, client.ErrConflict):
		return "422", "the order was for another item", nil
	}
	return status, body, err
}

// Refund undoes an order.
func (s Shop) Refund(ctx context.Context, user, order string) error {
	if _, err := s.Wallet(user).Refund(ctx, order); err != nil {
		return err
	}
	return s.Warehouse.TakeBack(ctx, user, order)
}
