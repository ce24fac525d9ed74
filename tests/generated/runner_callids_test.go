package generated

import (
	"cmp"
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
		Words  []string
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
		"connect.command": op(func(ctx context.Context, a *app, w write) (any, error) {
			return a.Command(named(ctx, w), w.Words[0], w.Words[1], anys(w.Words[2:])...)
		}),
		"connect.spend": op(func(ctx context.Context, a *app, w write) (any, error) {
			r, err := a.Call(named(ctx, w), "counter_bounded", []string{"stock"}, -8, 0, 1000, 60_000, 0)
			if err != nil {
				return nil, err
			}
			return r.([]any)[1] != int64(0), nil
		}),
		"connect.score": op(func(ctx context.Context, a *app, w write) (any, error) {
			r, err := client.NewBoard(a.Client, "g", "goals", client.BoardOptions{}).Submit(named(ctx, w), "ann", 1, "incr", "")
			return r.Score, err
		}),
	}
}

// faultyServer returns the address of the proxy that scenarios/callids.txt describes.
func faultyServer(t *testing.T, rdb *redis.Client) string {
	refusals := map[string]string{"refuse": "MISCONF test", "full": "NOCALLID no memory for call ids", "missing": "ERR Function not found",
		"off": "NOCALLID call ids are off", "old": "ERR a call id must have 1 to 64 bytes, none of them @", "oom": "OOM test",
		"denied": "NOPERM test", "loading": "LOADING test"}
	return tcpproxy.Start(t, rdb.Options().Addr, tcpproxy.Options{Exchange: func(words []string, send func() []byte) []byte {
		ctx, name := t.Context(), words[0]
		switch {
		case strings.EqualFold(name, "FCALL"):
			name = words[1]
		case strings.EqualFold(name, "FUNCTION") && rdb.Exists(ctx, "no-loading").Val() == 1:
			rdb.Del(ctx, "no-loading")
			return []byte("-ERR test\r\n")
		case !strings.ContainsAny(name, ".@"): // other than a module's command, or one with an id
			return send()
		}
		rdb.RPush(ctx, "sent", name)
		fault := cmp.Or(rdb.LPop(ctx, "faults").Val(), rdb.Get(ctx, "lasting").Val())
		if text, ok := refusals[fault]; ok {
			return []byte("-" + text + "\r\n")
		}
		switch fault {
		case "unknown":
			return []byte("-ERR unknown command '" + words[0] + "', with args beginning with: \r\n")
		case "delay":
			rdb.RPush(ctx, "delayed", anys(words)...)
			return nil
		case "release":
			answer := send()
			rdb.Set(ctx, "stock", 100, 0)
			rdb.Do(ctx, anys(rdb.LRange(ctx, "delayed", 0, -1).Val())...)
			return answer
		}
		answer := send()
		switch fault {
		case "lose":
			return nil
		case "unconfirmed":
			return []byte("-UNCONFIRMED test\r\n")
		case "flush":
			rdb.FunctionFlush(ctx)
			return nil
		}
		return answer
	}}).Addr
}
