package generated

// This file calls every bundled write function, in every client, through a proxy that drops its first reply.

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

const unknownOutcome = "unknown outcome"

var rejection = regexp.MustCompile(`^-(ERR Function not found|ERR a call id|NOSCRIPT|NOCALLID)`)

// firstCalls prepares the data for a function's example before its first call, and has the proxy drop that call's reply.
type firstCalls struct {
	t         *testing.T
	server    *redis.Client
	functions map[string]scripts.Function // by name and by SHA1

	mu      sync.Mutex
	digests map[string][]any // of the data, after each answered call of a function
}

// exchange returns the server's reply, or nil to drop it.
func (p *firstCalls) exchange(words []string, send func() []byte) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	name, _, _ := strings.Cut(words[min(1, len(words)-1)], "@")
	f, isCall := p.functions[name]
	ctx, first := p.t.Context(), isCall && p.digests[f.Name] == nil
	if first {
		p.server.FlushDB(ctx)
		for _, line := range f.Before {
			setup, _ := reply.Words(line)
			p.server.Do(ctx, anys(setup)...)
		}
	}
	answer := send()
	if isCall && !rejection.Match(answer) {
		p.digests[f.Name] = append(p.digests[f.Name], p.server.Do(ctx, "DEBUG", "DIGEST").Val())
		if first {
			return nil
		}
	}
	return answer
}

// caller makes the calls against addr, and checks their results.
type caller func(t *testing.T, calls []contract, addr string)

func programCaller(program string, args ...string) caller {
	return func(t *testing.T, calls []contract, addr string) {
		text, err := json.Marshal(calls)
		if err != nil {
			t.Fatal(err)
		}
		file := t.TempDir() + "/contracts.json"
		putFile(t, file, string(text))
		run(t, len(calls), program, append(slices.Clone(args), file, addr)...)
	}
}

func goCaller(options client.Options) caller {
	return func(t *testing.T, calls []contract, addr string) {
		rdb := redis.NewClient(&redis.Options{Addr: addr})
		defer rdb.Close()
		evald := client.New(rdb, options)
		for _, c := range calls {
			got, err := evald.Call(t.Context(), c.Name, c.Keys, anys(c.Args)...)
			if errors.Is(err, client.ErrUnknownOutcome) {
				got, err = unknownOutcome, nil
			}
			if err != nil || !reflect.DeepEqual(got, c.Reply) {
				t.Errorf("%s: %v, %v; want %v", c.Name, got, err, c.Reply)
			}
		}
	}
}

func TestLostReply(t *testing.T) {
	t.Parallel()
	buildTS(t)
	interpreters, program := pythons(t, "redis"), t.TempDir()+"/contract"
	buildPython(t, interpreters[0])
	command(t, ".", nil, "go", "build", "-o", program, "-overlay", overlay(t), "contract/main.go")
	callers := map[string]caller{"go package": goCaller(client.Options{}), "go generated": programCaller(program),
		"go scripts": goCaller(client.Options{Scripts: true})}
	for i, layer := range []string{"package", "generated"} {
		for _, driver := range []string{"ioredis", "redis"} {
			callers["ts "+driver+" "+layer] = programCaller("node", "lost.mjs", driver, layer)
		}
		for _, mode := range []string{"threads", "asyncio"} {
			callers["python "+mode+" "+layer] = programCaller(interpreters[i%len(interpreters)], "-B", "lost.py", mode, layer)
		}
	}
	callers["ts sentinel generated"] = programCaller("node", "lost.mjs", "sentinel", "generated")
	callers["ts autopipelining"] = programCaller("node", "lost.mjs", "autopipelining", "package")
	bin := proctest.Build(t)
	// The store of call ids is at its limit from the first call on.
	addrs := map[string]string{"evald": proctest.Start(t, bin, "--set", "enable-debug-command=yes", "--set", "call-id-max-memory=1"),
		"off": proctest.Start(t, bin, "--set", "call-id-max-memory=0"), "redis": redistest.Start(t)}
	for server, addr := range addrs {
		rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
		defer rdb.Close()
		calls, functions, digests := writeExamples(t, rdb, server == "evald")
		for name, call := range callers {
			if server == "off" && !strings.HasSuffix(name, "generated") {
				continue // the packages add nothing to this case
			}
			t.Run(server+" "+name, func(t *testing.T) {
				p := &firstCalls{t: t, server: rdb, functions: functions, digests: map[string][]any{}}
				call(t, calls, tcpproxy.Start(t, addr, tcpproxy.Options{Exchange: p.exchange}).Addr)
				p.mu.Lock()
				defer p.mu.Unlock()
				for _, c := range calls {
					got, want := p.digests[c.Name], digests[c.Name]
					if want == nil && len(got) != 1 || want != nil && !slices.Equal(got, []any{want, want}) {
						t.Errorf("%s: the data after each attempt is %v, want %v", c.Name, got, want)
					}
				}
			})
		}
	}
}

// writeExamples runs the examples of the write functions without a proxy. For a server without ids, a few are enough.
func writeExamples(t *testing.T, rdb *redis.Client, ids bool) ([]contract, map[string]scripts.Function, map[string]any) {
	var calls []contract
	functions, digests := map[string]scripts.Function{}, map[string]any{}
	do := func(args ...any) string {
		v, err := rdb.Do(t.Context(), args...).Result()
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprint(v)
	}
	if ids {
		do("DEBUG", "CLOCK", time.Now().Add(time.Minute).UnixMicro()) // stops it
	}
	for _, lib := range scripts.Libraries() {
		do("FUNCTION", "LOAD", "REPLACE", lib.Source)
		for _, f := range lib.Functions {
			if slices.Contains(f.Flags, "no-writes") || !ids && !strings.HasPrefix(f.Name, "stock_") {
				continue
			}
			c := contractOf(t, rdb, f.Pattern)
			if ids {
				digests[f.Name] = do("DEBUG", "DIGEST")
			} else {
				c.Reply, c.Decoded = unknownOutcome, unknownOutcome
			}
			calls, functions[f.Name], functions[f.SHA1] = append(calls, c), f, f
		}
	}
	return calls, functions, digests
}
