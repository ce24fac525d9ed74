package generated

// The shop of docs/build/checkout.md. Its calls run in the background.

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/evald/evald/client"
	"github.com/evald/evald/examples/checkout"
)

// A shopCall is one request to a shop: pay, buy, charge or refund.
type shopCall struct {
	Call   string `json:"call"`
	User   string `json:"user"`
	ID     string `json:"id"`
	Item   string `json:"item"`
	Amount int64  `json:"amount"`
}

// A shopResult has a status, or else an error.
type shopResult struct {
	Status string `json:"status"`
	Body   string `json:"body"`
	Error  string `json:"error"`
}

type goShop struct {
	checkout.Shop
	cancels []context.CancelFunc
	results []*atomic.Pointer[shopResult]
}

// remoteWarehouse is the URL of the test's warehouse.
type remoteWarehouse string

func (w remoteWarehouse) ask(ctx context.Context, path ...string) (string, error) {
	request, _ := http.NewRequestWithContext(ctx, "GET", string(w)+"/"+strings.Join(path, "/"), nil)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch response.StatusCode {
	case http.StatusOK:
		return string(body), err
	case http.StatusGone:
		return "", checkout.ErrSoldOut
	}
	return "", errors.New(response.Status)
}

func (w remoteWarehouse) Deliver(ctx context.Context, user, order, item string) (string, error) {
	return w.ask(ctx, "deliver", user, order, item)
}

func (w remoteWarehouse) TakeBack(ctx context.Context, user, order string) error {
	_, err := w.ask(ctx, "back", user, order)
	return err
}

func (s *goShop) run(ctx context.Context, c shopCall) *shopResult {
	r, err := &shopResult{Status: "200"}, error(nil)
	switch c.Call {
	case "pay":
		err = s.Pay(ctx, c.User, c.ID, c.Amount)
	case "buy":
		r.Status, r.Body, err = s.Buy(ctx, c.User, c.ID, c.Item)
	case "refund":
		err = s.Refund(ctx, c.User, c.ID)
	case "charge":
		if _, err = s.Wallet(c.User).Charge(ctx, c.ID, c.Amount); errors.As(err, new(*client.InsufficientError)) {
			r.Status, err = "402", nil
		}
	}
	if err != nil {
		return &shopResult{Error: err.Error()}
	}
	return r
}

func shopOperations() map[string]operation {
	type options struct {
		Warehouse remoteWarehouse
		Prices    map[string]int64
	}
	type started struct{ Number int }
	return map[string]operation{
		"connect.shop": op(func(_ context.Context, a *app, o options) (any, error) {
			return &goShop{Shop: checkout.Shop{Evald: a.Client, Warehouse: o.Warehouse, Prices: o.Prices}}, nil
		}),
		"shop.start": op(func(ctx context.Context, s *goShop, c shopCall) (any, error) {
			ctx, cancel := context.WithCancel(ctx)
			result := new(atomic.Pointer[shopResult])
			s.cancels, s.results = append(s.cancels, cancel), append(s.results, result)
			go func() { result.Store(s.run(ctx, c)) }()
			return len(s.results) - 1, nil
		}),
		"shop.cancel": op(func(_ context.Context, s *goShop, c started) (any, error) {
			s.cancels[c.Number]()
			return nil, nil
		}),
		"shop.result": op(func(_ context.Context, s *goShop, c started) (any, error) { return s.results[c.Number].Load(), nil }),
	}
}
