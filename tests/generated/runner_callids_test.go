package generated

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

func callIDOperations() map[string]operation {
	type write struct {
		Name   string
		CallID *string
		Times  int
	}
	named := func(ctx context.Context, w write) context.Context {
		if w.CallID == nil {
			return ctx
		}
		return client.WithCallID(ctx, *w.CallID)
	}
	return map[string]operation{
		"connect.sequence": op(func(ctx context.Context, a *app, w write) (_ any, err error) {
			var first int64
			if w.Name == "" {
				w.Name = "n"
			}
			for i := 0; i < max(1, w.Times) && err == nil; i++ {
				first, err = a.Sequence(named(ctx, w), w.Name, 1)
			}
			if unknown, ok := errors.AsType[*client.UnknownOutcomeError](err); ok {
				return object{"unknown": strings.Contains(err.Error(), unknown.CallID), "callId": unknown.CallID}, nil
			}
			return object{"first": first}, err
		}),
		"connect.charge": op(func(ctx context.Context, a *app, w write) (any, error) {
			work := func(context.Context, *client.Hold) error { return nil }
			return nil, client.NewBalance(a.Client, "ann", client.BalanceOptions{}).Do(named(ctx, w), "work", 30, 0, work)
		}),
		"connect.score": op(func(ctx context.Context, a *app, w write) (any, error) {
			r, err := client.NewBoard(a.Client, "g", "goals", client.BoardOptions{}).Submit(named(ctx, w), "ann", 1, "incr", "")
			return r.Score, err
		}),
	}
}

// faultyServer returns the address of the proxy that scenarios/callids.txt describes.
func faultyServer(t *testing.T, rdb *redis.Client) string {
	refusals := map[string]string{"refuse": "MISCONF test", "full": "NOCALLID no memory for call ids", "missing": "ERR Function not found"}
	return tcpproxy.Start(t, rdb.Options().Addr, tcpproxy.Options{Exchange: func(words []string, send func() []byte) []byte {
		if !strings.EqualFold(words[0], "FCALL") {
			return send()
		}
		rdb.RPush(t.Context(), "sent", words[1])
		fault := rdb.LPop(t.Context(), "faults").Val()
		if text, ok := refusals[fault]; ok {
			return []byte("-" + text + "\r\n")
		}
		if answer := send(); fault != "lose" {
			return answer
		}
		return nil
	}}).Addr
}
