package client

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// oneSlot is a hook that fails the test if a function's keys are in several slots, also where the client hides that error.
type oneSlot struct{ contract }

func (h oneSlot) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if f, keys, _, ok := functionCall(cmd.Args()); ok && redis.HasErrorPrefix(err, "CROSSSLOT") {
			h.t.Errorf("%s %q: %v", f.Name, keys, err)
		}
		return err
	}
}

// The patterns that the other clients have too are in tests/generated/scenarios/names.
func TestEveryNameAmongShards(t *testing.T) {
	testtier.Slow(t)
	addrs := map[int]string{}
	for _, shards := range []int{1, 3} {
		addrs[shards] = proctest.StartShards(t, proctest.Build(t), shards, 1, "--in-memory").Addr(0, 0)
	}
	for i, c := range []struct {
		shards       int
		prefix, name string
	}{{1, "", ""}, {1, "{}", "a"}, {3, "", ""}, {3, "", "}"}, {3, "", "}:a}"}, {3, "{}", "a"}, {3, "a{b", "a"}, {3, "{", ""}} {
		t.Run(fmt.Sprintf("%d %q %q", c.shards, c.prefix, c.name), func(t *testing.T) {
			rdb := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{addrs[c.shards]}})
			defer rdb.Close()
			rdb.AddHook(oneSlot{contract{t}})
			client := New(rdb, Options{Prefix: c.prefix, Scripts: i%2 == 1})
			testPlainKeys(t, client, c.name)
			callEveryMethod(t, client, c.name)
		})
	}
}

// testPlainKeys checks the keys that 0.7.0 could use among shards, and those that applications use by their names.
func testPlainKeys(t *testing.T, c *Client, name string) {
	ctx, tag := t.Context(), ":{"+name+"}"
	want := func(what string, got, want any, err error) {
		t.Helper()
		if err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", what, got, err, want)
		}
	}
	c.rdb.Set(ctx, c.prefixed("seq"+tag), 41, 0)
	first, err := c.Sequence(ctx, name, 1)
	want("the sequence after 41", first, int64(42), err)

	c.rdb.Set(ctx, c.prefixed("stock"+tag), 5, 0)
	NewStock(c, name).Reserve(ctx, "order", 2, time.Minute)
	left, err := c.rdb.Get(ctx, c.prefixed("stock"+tag)).Result()
	want("the stock after a reservation", left, "3", err)

	c.rdb.Set(ctx, c.prefixed("fence"+tag), 7, 0)
	ok, err := c.FencedSet(ctx, name, 6, "stale", 0)
	want("a write below the stored fence", ok, false, err)
	c.FencedSet(ctx, name, 7, "current", 0)
	value, err := c.rdb.Get(ctx, New(c.rdb, c.opts).Key("fenced"+tag)).Result()
	want("the fenced value", value, "current", err)

	res, _, err := NewNamedLimiter(c, "all").AllowAll(ctx, name, Named{"a", FixedWindow{Limit: 1, Window: time.Hour}, 1},
		Named{"b", SlidingLog{Limit: 1, Window: time.Hour}, 1})
	want("two algorithms at once", res.Allowed, true, err)
	want("a reset of all algorithms", nil, nil, NewNamedLimiter(c, "all").Reset(ctx, name))

	for _, function := range []string{"rl_concurrency", "sem_release"} {
		key, err := c.locate(ctx, function, "rl:api"+tag+":calls")
		want("the key of a concurrency limit", key, c.prefixed("rl:api"+tag+":calls"), err)
	}

	board := NewBoard(c, name, "watched", BoardOptions{})
	board.Submit(ctx, "ann", 1, Best, "")
	for rows, err := range board.Watch(ctx, 1) {
		want("the watched rows", len(rows), 1, err)
		break
	}
}

// callEveryMethod gives every object and every text argument the name. Only the hook judges the calls.
func callEveryMethod(t *testing.T, c *Client, name string) {
	o := LockOptions{TTL: time.Minute}
	for _, object := range []any{c, NewNamedLimiter(c, "api"), NewQueue(c, name), NewStock(c, name), NewLatch(c, name),
		NewBarrier(c, name, 1, time.Minute), NewWriteBehind(c, name, 0), NewHotItems(c, name, 10, time.Minute),
		NewCache[string](c, CacheOptions{Name: "c", Group: name, Sample: 1, Timeout: time.Minute}),
		NewCache[string](c, CacheOptions{Prefix: "c{}", Timeout: time.Minute}), NewSessions(c, SessionOptions{Prefix: "s{}"}),
		NewBloom(c, name, BloomOptions{Capacity: 10, TTL: time.Minute}), NewMutex(c, name, o), NewMultiMutex(c, name, []string{"a}", "b}"}, o),
		NewRWMutex(c, name, o), NewFairMutex(c, name, o), NewReentrantMutex(c, name, o), NewElection(c, name, "", o)} {
		for m := range reflect.TypeOf(object).NumMethod() {
			f := reflect.ValueOf(object).Method(m)
			var args []reflect.Value
			for p := range f.Type().NumIn() {
				args = append(args, sample(f.Type().In(p), c))
				if f.Type().In(p) == reflect.TypeFor[string]() {
					args[p].SetString(name)
				}
			}
			method := reflect.TypeOf(object).Method(m).Name
			if method == "Call" || strings.Contains(method, "Wait") { // nobody would open the latch
				continue
			}
			call := f.Call
			if f.Type().IsVariadic() {
				call = f.CallSlice
			}
			for _, result := range call(args) {
				if l, ok := result.Interface().(*Lock); ok && l != nil {
					if err := l.Release(t.Context()); err != nil {
						t.Errorf("release after %T.%s: %v", object, method, err)
					}
				} else if w, ok := result.Interface().(*Worker); ok {
					w.Stop(t.Context())
				}
			}
		}
	}
}
