package client

// This file keeps the server's libraries at least as new as this program's. A newer library serves older clients too, so it is
// never replaced. Version checks run on goroutines of their own.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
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
		err = node.FunctionLoadReplace(ctx, lib.Source).Err()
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
	case redis.HasErrorPrefix(err, "Function not found"):
		return "", nil
	case redis.HasErrorPrefix(err, "NOPERM"):
		source, err := loadedSource(ctx, node, lib)
		return scripts.SourceVersion(source), err
	}
	return fmt.Sprint(have), err
}

func loadedSource(ctx context.Context, node redis.UniversalClient, lib scripts.Library) (string, error) {
	list, err := node.FunctionList(ctx, redis.FunctionListQuery{LibraryNamePattern: lib.Name, WithCode: true}).Result()
	for _, l := range list {
		if l.Name == lib.Name {
			return l.Code, nil
		}
	}
	return "", err
}

// loadLibrary loads a library on a node, unless the node has the same source or a newer version.
func loadLibrary(ctx context.Context, node redis.UniversalClient, lib scripts.Library) error {
	source, err := loadedSource(ctx, node, lib)
	if err != nil || source == lib.Source {
		return err
	}
	have, err := loadedVersion(ctx, node, lib)
	if err == nil && have == "" { // without REPLACE, a library that another client has just loaded stays
		if err := node.FunctionLoad(ctx, lib.Source).Err(); err == nil || !strings.Contains(err.Error(), "already exists") {
			return err
		}
		have, err = loadedVersion(ctx, node, lib)
	}
	if err != nil || scripts.CompareVersion(have) > 0 {
		return err
	}
	return node.FunctionLoadReplace(ctx, lib.Source).Err()
}
