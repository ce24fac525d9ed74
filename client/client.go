// Package client has locks, rate limits, leaderboards, sessions, caches and more, each call of which is one atomic
// function on the server: an evald, or any Redis 7. The first call loads a library that is missing or older.
//
//	c := client.New(redis.NewClient(&redis.Options{Addr: "127.0.0.1:6379"}), client.Options{})
//	err := client.NewMutex(c, "report", client.LockOptions{}).Do(ctx, work)
//
// The client below may be one for a single server, Sentinel, Cluster or Ring.
//
// # What to take for what
//
//   - One at a time: [Mutex]; [MultiMutex] for several things, [ReentrantMutex] for nested calls, [RWMutex] for many
//     readers, [FairMutex] for first come, first served, [Redlock] for several independent servers.
//   - Several at a time: [Semaphore]. One leader among processes: [Election]. Waiting for each other: [Latch], [Barrier].
//   - Limits: [Limiter] with [GCRA], [FixedWindow], [SlidingLog], [SlidingCounter] or [TokenBucket]; [LimitHTTP] for a
//     web server.
//   - Billing: [Balance] for prepaid credit and checkouts, [Limiter.Budget] for an allowance that refills.
//   - Ranks: [Board].
//   - Sessions: [Sessions]; [SessionHTTP] for a web server.
//   - Caching: [Cache], [WriteBehind], [HotItems].
//   - Work: [Queue]; [Client.Idempotent] for requests that come twice; [Stock] for what can be sold out.
//   - Small things: [Client.Once], [Client.FirstTime] and [Bloom] against repetition; [Client.Sequence] and
//     [Client.Snowflakes] for ids; [Client.AddBounded] and [Client.AddDecaying] to count.
//
// # What it does on errors
//
// If a function is not loaded ("Function not found", NOSCRIPT), it is loaded and called again, because it
// cannot have run. A write whose reply is lost is retried only with a call id, which makes evald apply it once.
// If the server takes no ids, or the retries fail too, the call returns an [UnknownOutcomeError]. [WithCallID] repeats it later.
// Calls that are safe to repeat say so, and the types of this package repeat those themselves.
//
// A call returns at most 50 ms after its context ends, even if the server is silent and go-redis keeps waiting.
//
// # Keys
//
// Every call's keys share one hash tag, so that everything works in a cluster: lock:{name}, rl:{id}, and so
// on. Any name works: among shards, keys whose tag would be empty get another.
//
// Each limiter, session store and cache has a name, which is part of its keys. [Options].Prefix separates applications.
//
// This package is part of evald's supported Go API.
package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/internal/wire/safecall"
	"github.com/evald/evald/scripts"
)

// Errors that callers tell apart by errors.Is. All other errors come from the server or the connection.
var (
	// ErrTaken means that somebody else holds the lock, permit or leadership.
	ErrTaken = errors.New("held by another owner")
	// ErrLost means that the caller does not hold it any more.
	ErrLost = errors.New("lost: it expired or was revoked")
	// ErrNotFound means that there is no such thing (session, cache entry, member, job).
	ErrNotFound = errors.New("not found")
	// ErrConflict means that the thing was changed since it was read.
	ErrConflict = errors.New("changed since it was read")
	// ErrUnknownOutcome means that the reply to a write was lost: the call ran once or not at all.
	ErrUnknownOutcome = safecall.ErrUnknownOutcome
)

// UnknownOutcomeError is an [ErrUnknownOutcome] with the write's call id.
type UnknownOutcomeError = safecall.UnknownOutcomeError

// WithCallID returns a context for one write, such as [Client.Sequence] or [Board.Submit]. The write has this call id, for example
// an order number, instead of an automatic one. For the server's call-id-ttl, a repeat with the same id and arguments gets the first reply.
// Another write with the id fails with CALLID, so do not pass the context to a worker. Locks, holds and checkouts ignore it.
func WithCallID(ctx context.Context, id string) context.Context { return safecall.WithCallID(ctx, id) }

// Options are the options of a Client. The zero value is ready for use.
type Options struct {
	// Scripts calls every function as a script (EVALSHA) instead of by FCALL. It is for users who may not
	// load functions.
	Scripts bool
	// Prefix and a colon are put before every key and channel, so that applications can share a server.
	Prefix string
	// Logger receives warnings: slog.Default() if it is nil.
	Logger *slog.Logger
}

// Client calls functions of the pattern library. It is safe for use by many goroutines.
type Client struct {
	rdb  redis.UniversalClient
	opts Options
	load sync.Mutex // one goroutine loads, the others wait and find it done
	seen *sync.Map  // logged warnings, and the limit of each middleware

	loaded   *sync.Map // when each library was last ensured
	versions *sync.Map // *versionCheck by library
	writes   *safecall.Sender
	watchdog *watchdog
	capacity capacity
	local    *localCounts
	wakeups  *wakeups
	slots    slots
}

// New returns a client over rdb. The caller closes rdb.
func New(rdb redis.UniversalClient, opts Options) *Client {
	c := &Client{rdb: rdb, opts: opts, seen: new(sync.Map), loaded: new(sync.Map), versions: new(sync.Map), watchdog: new(watchdog),
		local: new(localCounts)}
	c.wakeups = &wakeups{channels: map[string]*subscription{}}
	c.writes = &safecall.Sender{Observer: c.watchdog}
	return c
}

// Redis returns the connection below.
func (c *Client) Redis() redis.UniversalClient { return c.rdb }

// Ensure loads the libraries on every primary, except where a newer version is loaded. Calls load missing libraries
// and replace older ones by themselves. Ensure at start finds errors early. A user's library of the same name is never replaced.
func (c *Client) Ensure(ctx context.Context) error {
	for _, lib := range scripts.Libraries() {
		if _, err := interruptible(ctx, func() (any, error) { return nil, c.ensure(ctx, lib, time.Now()) }, nil); err != nil {
			return err
		}
	}
	return nil
}

// ensure loads a library, unless another goroutine has done so after missed.
func (c *Client) ensure(ctx context.Context, lib scripts.Library, missed time.Time) error {
	c.load.Lock()
	defer c.load.Unlock()
	if at, ok := c.loaded.Load(lib.Name); ok && at.(time.Time).After(missed) {
		return nil
	}
	err := c.eachPrimary(ctx, func(ctx context.Context, node redis.UniversalClient) error {
		if c.opts.Scripts {
			for _, f := range lib.Functions {
				if err := node.ScriptLoad(ctx, f.Script).Err(); err != nil {
					return err
				}
			}
			return nil
		}
		return loadLibrary(ctx, node, lib)
	})
	if err != nil {
		return fmt.Errorf("load the library %s: %w", lib.Name, err)
	}
	c.loaded.Store(lib.Name, time.Now())
	return nil
}

// eachPrimary runs f on every primary: functions and scripts belong to a node.
func (c *Client) eachPrimary(ctx context.Context, f func(ctx context.Context, node redis.UniversalClient) error) error {
	node := func(ctx context.Context, r *redis.Client) error { return f(ctx, r) }
	switch rdb := c.rdb.(type) {
	case *redis.ClusterClient:
		return rdb.ForEachMaster(ctx, node)
	case *redis.Ring:
		return rdb.ForEachShard(ctx, node)
	default:
		return f(ctx, rdb)
	}
}

// Call calls a function by its name and returns its reply as go-redis decodes it: int64, string, []any,
// nil. The keys get the client's Prefix, and a time.Duration is sent in the unit of its argument. The typed calls of this package use it.
func (c *Client) Call(ctx context.Context, name string, keys []string, args ...any) (any, error) {
	f, lib, ok := scripts.LookupFunction(name)
	if !ok {
		return nil, fmt.Errorf("call %s: no such function in the pattern library", name)
	}
	var write *safecall.SentWrite // nil for a read
	var unknown func(error) error
	if !slices.Contains(f.Flags, "no-writes") {
		if safecall.HasCallID(ctx) && f.Auxiliary {
			ctx = safecall.WithoutCallID(ctx)
		}
		if f.Stamped {
			ctx = safecall.WithStamp(ctx)
		}
		write = c.writes.Begin(ctx, f.Idempotent)
		unknown = write.Unknown
		defer write.End()
	}
	var v any
	var err error
	if ctx.Done() == nil {
		v, err = c.call(ctx, f, lib, write, keys, args)
	} else {
		keys, args := slices.Clone(keys), cloneArgs(args)
		v, err = interruptible(ctx, func() (any, error) { return c.call(ctx, f, lib, write, keys, args) }, unknown)
	}
	if err != nil {
		return nil, fmt.Errorf("call %s: %w", name, err)
	}
	return v, nil
}

// call runs a function. It names the keys once, because every attempt with one call id must have the same.
func (c *Client) call(ctx context.Context, f scripts.Function, lib scripts.Library, write *safecall.SentWrite, keys []string,
	args []any) (any, error) {
	state, ok := c.versions.Load(lib.Name)
	if !ok {
		state, _ = c.versions.LoadOrStore(lib.Name, new(versionCheck))
	}
	version := state.(*versionCheck)
	if !c.opts.Scripts {
		c.checkVersion(ctx, lib, version)
	}
	words := append(make([]any, 0, 3+len(keys)+len(args)), "FCALL", f.Name, len(keys))
	switch {
	case c.opts.Scripts:
		words[0], words[1] = "EVALSHA", f.SHA1
	case write == nil:
		words[0] = "FCALL_RO"
	}
	for _, k := range keys {
		name, err := c.locate(ctx, f.Name, k)
		if err != nil {
			return nil, err
		}
		words = append(words, name)
	}
	words = appendArgs(words, f.Args, args)
	attempt := func() (any, error) {
		v, err := c.sendOrLoad(ctx, f, lib, write, words)
		if err == nil {
			version.answered()
		}
		return v, err
	}
	if write == nil {
		return attempt()
	}
	return write.Deliver(ctx, c.rdb, attempt)
}

// sendOrLoad makes one attempt. If the server lacks the function, it loads that and sends the call again.
func (c *Client) sendOrLoad(ctx context.Context, f scripts.Function, lib scripts.Library, write *safecall.SentWrite,
	words []any) (any, error) {
	start := time.Now()
	v, err := c.send(ctx, write, words)
	switch {
	case err == nil:
	case strings.HasPrefix(err.Error(), "NOSCRIPT"):
		c.watchdog.Progress()
		if c.rdb.ScriptLoad(ctx, f.Script).Err() == nil { // EVAL cannot carry a call id
			c.watchdog.Progress()
			v, err = c.send(ctx, write, words)
		}
		if err != nil && strings.HasPrefix(err.Error(), "NOSCRIPT") {
			// EVAL runs it on the node that lacks it, and keeps it there.
			v, err = c.send(ctx, write, append([]any{"EVAL", f.Script}, words[2:]...))
		}
	case strings.HasPrefix(err.Error(), "ERR Function not found"):
		c.watchdog.Progress()
		if err = c.ensure(ctx, lib, start); err == nil {
			v, err = c.send(ctx, write, words)
		}
	}
	return v, err
}

// send makes one request. write is nil for a read.
func (c *Client) send(ctx context.Context, write *safecall.SentWrite, words []any) (v any, err error) {
	if write == nil {
		request := redis.NewCmd(ctx, words...)
		err = c.rdb.Process(ctx, request)
		v = request.Val()
	} else {
		v, err = write.Send(ctx, c.rdb, words)
	}
	if errors.Is(err, redis.Nil) {
		return nil, nil
	}
	return v, err
}

// reply reads an array reply, position by position. A wrong shape is remembered as an error.
type reply struct {
	list []any
	at   int
	err  error
}

// array calls a function that replies with an array of at least n elements. A nil reply is ErrNotFound.
func (c *Client) array(ctx context.Context, n int, name string, keys []string, args ...any) (*reply, error) {
	v, err := c.Call(ctx, name, keys, args...)
	if err != nil {
		return nil, err
	}
	if v == nil {
		return nil, ErrNotFound
	}
	list, ok := v.([]any)
	if !ok || len(list) < n {
		return nil, fmt.Errorf("call %s: unexpected reply %v", name, v)
	}
	return &reply{list: list}, nil
}

// integer calls a function that replies with an integer.
func (c *Client) integer(ctx context.Context, name string, keys []string, args ...any) (int64, error) {
	v, err := c.Call(ctx, name, keys, args...)
	if err != nil {
		return 0, err
	}
	n, ok := v.(int64)
	if !ok {
		return 0, fmt.Errorf("call %s: unexpected reply %v", name, v)
	}
	return n, nil
}

func (r *reply) more() bool { return r.at < len(r.list) }

func (r *reply) next() any {
	if !r.more() {
		r.fail("the reply is too short")
		return nil
	}
	r.at++
	return r.list[r.at-1]
}

func (r *reply) fail(what string) {
	if r.err == nil {
		r.err = fmt.Errorf("unexpected reply %v: %s", r.list, what)
	}
}

func (r *reply) int() int64 {
	n, ok := r.next().(int64)
	if !ok {
		r.fail("not an integer")
	}
	return n
}

// str reads a string; nil reads as "".
func (r *reply) str() string {
	v := r.next()
	if v == nil {
		return ""
	}
	s, ok := v.(string)
	if !ok {
		r.fail("not a string")
	}
	return s
}
