package generated

// This file is the scenario runner for the Go client.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
)

// An operation is applied to an object. Its result becomes JSON, unless it is a new object.
type operation func(ctx context.Context, self any, args json.RawMessage) (any, error)

type object = map[string]any

// op gives an operation the types of its object and arguments.
func op[Self, Args any](f func(ctx context.Context, self Self, args Args) (any, error)) operation {
	return func(ctx context.Context, self any, text json.RawMessage) (_ any, err error) {
		defer func() { // constructors panic where those of the other clients throw
			if v := recover(); v != nil {
				err = fmt.Errorf("panic: %v", v)
			}
		}()
		var args Args
		if err := json.Unmarshal(text, &args); err != nil {
			return nil, err
		}
		return f(ctx, self.(Self), args)
	}
}

// millis is a duration in a scenario.
type millis int64

func (m millis) duration() time.Duration { return time.Duration(m) * time.Millisecond }

type connectOptions struct {
	Prefix, Address string
	Pool            int
	DriverTimeout   millis
	Over            *connection
}

// app is the object that connect makes.
type app struct {
	*client.Client
	mu       sync.Mutex
	warnings []string
}

func (a *app) Write(line []byte) (int, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.warnings = append(a.warnings, string(line))
	return len(line), nil
}

func goRunner(owner *testing.T, addr string) runner {
	rdb := redis.NewClient(&redis.Options{Addr: addr})
	owner.Cleanup(func() { rdb.Close() })
	operations := map[string]operation{
		"connect": op(func(_ context.Context, rdb redis.UniversalClient, o connectOptions) (any, error) {
			if o.Over != nil {
				rdb = o.Over.dial()
				owner.Cleanup(func() { rdb.Close() })
			}
			if o.Address != "" || o.Pool != 0 {
				rdb = redis.NewClient(&redis.Options{Addr: cmp.Or(o.Address, addr), MaxActiveConns: o.Pool, ReadTimeout: o.DriverTimeout.duration()})
				owner.Cleanup(func() { rdb.Close() })
			}
			a := &app{warnings: []string{}}
			a.Client = client.New(rdb, client.Options{Prefix: o.Prefix, Logger: slog.New(slog.NewTextHandler(a, nil))})
			return a, nil
		}),
		"connect.load": op(func(ctx context.Context, a *app, _ struct{}) (any, error) { return nil, a.Ensure(ctx) }),
		"connect.warnings": op(func(_ context.Context, a *app, _ struct{}) (any, error) {
			a.mu.Lock()
			defer a.mu.Unlock()
			return slices.Clone(a.warnings), nil
		}),
	}
	for _, area := range []map[string]operation{limiterOperations(), boardOperations(), mutexOperations(), queueOperations(),
		middlewareOperations(), sessionOperations(), cacheOperations(), workerOperations(), permitOperations(), callIDOperations(),
		accountOperations(), idempotentOperations(), shopOperations()} {
		maps.Copy(operations, area)
	}
	objects := map[string]any{"": rdb}
	return func(t *testing.T, r request) []byte {
		if operations[r.Op] == nil {
			t.Fatal("no operation ", r.Op)
		}
		result, err := operations[r.Op](t.Context(), objects[r.Self], r.Args)
		if err != nil {
			result = object{"error": errorClass(err) + err.Error()}
		} else if r.As != "" {
			objects[r.As], result = result, nil
		}
		text, err := json.Marshal(result)
		if err != nil {
			t.Fatal(err)
		}
		return text
	}
}

// errorClass returns the name that an error has in the other clients.
func errorClass(err error) string {
	if errors.Is(err, client.ErrNotStored) { // it may be ErrLost too
		return "NotStoredError: "
	}
	classes := map[string]error{"TakenError": client.ErrTaken, "LostError": client.ErrLost, "ConflictError": client.ErrConflict,
		"SettledError": client.ErrSettled}
	for class, kind := range classes {
		if errors.Is(err, kind) {
			return class + ": "
		}
	}
	return ""
}
