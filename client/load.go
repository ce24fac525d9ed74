package client

// This file keeps the server's libraries at least as new as this program's. A newer library serves older clients too, so it is
// never replaced. Version checks run on goroutines of their own.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/scripts"
)

const (
	// checkWait is how long calls wait for the first version check, which a silent primary of other keys may delay.
	checkWait = 2 * time.Second
	// checkInterval is the time between later checks. FUNCTION LOAD has no compare-and-set, so an older client can still
	// overwrite a library that was upgraded after it looked; the next check repairs that.
	checkInterval = time.Minute
	checkRetry    = time.Second // after a first check that failed
)

// versionCheck is the state of one library's checks.
type versionCheck struct {
	due atomic.Int64 // Unix ms of the next check; 0 while calls wait for the first

	mu    sync.Mutex
	first context.Context // ends with the first check, or after checkWait; replaced if that failed
}

// checkVersion upgrades a library before its first call, and later in the background. A failure does not fail the call.
func (c *Client) checkVersion(ctx context.Context, lib scripts.Library, v *versionCheck) {
	if due := v.due.Load(); due != 0 {
		if now := time.Now(); now.UnixMilli() >= due && v.due.CompareAndSwap(due, now.Add(checkInterval).UnixMilli()) {
			go c.upgrade(context.WithoutCancel(ctx), lib, v)
		}
		return
	}
	v.mu.Lock()
	if v.first == nil || v.first.Err() != nil && v.due.Load() == 0 {
		first, done := context.WithTimeout(context.Background(), checkWait)
		v.first = first
		go func() {
			defer done()
			c.upgrade(context.WithoutCancel(ctx), lib, v)
		}()
	}
	first := v.first
	v.mu.Unlock()
	select {
	case <-first.Done():
	case <-ctx.Done():
	}
}

// answered stops calls from waiting for a check that keeps failing while the server answers them.
func (v *versionCheck) answered() {
	if v.due.Load() == 0 {
		v.due.CompareAndSwap(0, time.Now().Add(checkRetry).UnixMilli())
	}
}

// upgrade replaces older versions of a library on every primary. A missing library is left to the call that misses it.
func (c *Client) upgrade(ctx context.Context, lib scripts.Library, v *versionCheck) {
	ctx, cancel := context.WithTimeout(ctx, checkInterval)
	defer cancel()
	err := c.eachPrimary(ctx, func(ctx context.Context, node redis.UniversalClient) error {
		have, err := loadedVersion(ctx, node, lib)
		if err != nil {
			return err
		}
		if c.watchdog.Progress(); scripts.CompareVersion(have) >= 0 {
			return nil
		}
		err = lib.Load(libraryNode{ctx, node}, false)
		if errors.As(err, new(redis.Error)) {
			c.warnOnce(fmt.Sprintf("evald: the server keeps version %s of the library %s, because loading %s failed: %v",
				have, lib.Name, scripts.Version, err))
		} else if err != nil {
			return err
		}
		c.watchdog.Progress()
		return err
	})
	switch {
	case err == nil:
		v.due.Store(time.Now().Add(checkInterval).UnixMilli())
	case redis.HasErrorPrefix(err, "NOPERM"): // further attempts would only fill the ACL log
		v.due.Store(math.MaxInt64)
	}
}

// loadedVersion returns the version of a library on a node, or "" if it has none.
func loadedVersion(ctx context.Context, node redis.UniversalClient, lib scripts.Library) (string, error) {
	have, err := node.Do(ctx, "FCALL_RO", lib.Name+"_version", 0).Result()
	switch {
	case redis.HasErrorPrefix(err, "Function not found"), redis.HasErrorPrefix(err, "Can not execute a script with write flag"):
		return "", nil // the second is a user's function of that name
	case redis.HasErrorPrefix(err, "NOPERM"):
		return lib.LoadedVersion(libraryNode{ctx, node})
	}
	return fmt.Sprint(have), err
}

// loadLibrary loads a library on a node, unless the node has a newer version, which may be the one that evald bundles.
func loadLibrary(ctx context.Context, node redis.UniversalClient, lib scripts.Library) error {
	if have, err := loadedVersion(ctx, node, lib); err != nil || scripts.CompareVersion(have) > 0 {
		return err
	}
	return lib.Load(libraryNode{ctx, node}, false)
}

// libraryNode is a [scripts.Node].
type libraryNode struct {
	ctx context.Context
	rdb redis.UniversalClient
}

func (n libraryNode) Source(name string) (string, error) {
	list, err := n.rdb.FunctionList(n.ctx, redis.FunctionListQuery{LibraryNamePattern: name, WithCode: true}).Result()
	for _, l := range list {
		if l.Name == name {
			return l.Code, nil
		}
	}
	return "", err
}

func (n libraryNode) Load(source string, replace bool) error {
	if replace {
		return n.rdb.FunctionLoadReplace(n.ctx, source).Err()
	}
	return n.rdb.FunctionLoad(n.ctx, source).Err()
}
