package client

import (
	"context"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testwait"
)

func lockLibraryAt(version string) string {
	_, lib, _ := scripts.LookupFunction("lock_inspect")
	return strings.Replace(lib.Source, "return '"+scripts.Version+"'", "return '"+version+"'", 1)
}

// beforeLoad is a hook that runs before every FUNCTION LOAD.
type beforeLoad struct {
	contract
	run func()
}

func (h beforeLoad) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "function" && cmd.Args()[1] == "load" {
			h.run()
		}
		return next(ctx, cmd)
	}
}

func TestClientsOfTwoVersionsRace(t *testing.T) {
	ctx, addr := t.Context(), redistest.Start(t)
	other, rdb := redis.NewClient(&redis.Options{Addr: addr}), redis.NewClient(&redis.Options{Addr: addr})
	defer other.Close()
	defer rdb.Close()
	version := func() any { return other.FCallRO(ctx, "lock_version", nil).Val() }
	c := New(rdb, Options{})
	inspect := func() {
		t.Helper()
		if _, err := c.Call(ctx, "lock_inspect", []string{"lock:{a}"}); err != nil {
			t.Fatal(err)
		}
	}

	rdb.AddHook(beforeLoad{run: func() { other.FunctionLoad(ctx, lockLibraryAt("99.0.0")) }}) // fails once there is a library
	if inspect(); version() != "99.0.0" {
		t.Errorf("version %v replaced a newer one that was loaded at the same time", version())
	}

	if err := other.FunctionLoadReplace(ctx, lockLibraryAt("0.0.9")).Err(); err != nil {
		t.Fatal(err)
	}
	state, _ := c.versions.Load("lock")
	state.(*versionCheck).due.Store(1) // the interval has passed
	inspect()
	testwait.For(t, "the downgrade is repaired", func() bool { return version() == scripts.Version })
}

func TestFirstCallUpgradesEveryPrimary(t *testing.T) {
	ctx := t.Context()
	rdb := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": redistest.Start(t), "b": redistest.Start(t)}})
	defer rdb.Close()
	err := rdb.ForEachShard(ctx, func(ctx context.Context, node *redis.Client) error {
		return node.FunctionLoad(ctx, lockLibraryAt("0.0.9")).Err()
	})
	if err == nil {
		_, err = New(rdb, Options{}).Call(ctx, "lock_inspect", []string{"lock:{a}"})
	}
	if err != nil {
		t.Fatal(err)
	}
	rdb.ForEachShard(ctx, func(ctx context.Context, node *redis.Client) error {
		if got := node.FCallRO(ctx, "lock_version", nil).Val(); got != scripts.Version {
			t.Errorf("%v has version %v", node, got)
		}
		return nil
	})
}
