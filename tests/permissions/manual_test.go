// Package permissions runs what each ACL example of the manual is for, as that example's user.
package permissions

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/testwait"
)

// An example is a user that a page defines.
type example struct {
	page, user string
	rules      []string
}

var exampleRE = regexp.MustCompile(`(?m)^ *(?:(?:\$ )?evald cli )?(?:ACL SETUSER|user) (\w+) (o(?:n|ff) .*)$`)

func readPage(t *testing.T, page string) string {
	text, err := os.ReadFile("../../docs/" + page)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func readExamples(t *testing.T) (examples []example) {
	pages, _ := fs.Glob(os.DirFS("../../docs"), "*/*.md")
	for _, page := range pages {
		for _, m := range exampleRE.FindAllStringSubmatch(readPage(t, page), -1) {
			examples = append(examples, example{page, m[1], strings.Fields(strings.ReplaceAll(m[2], "'", ""))})
		}
	}
	return examples
}

// A trial is a new server that has the user of an example.
type trial struct {
	*testing.T
	example
	server *evaldtest.Server
}

func (x trial) admin(args ...string) {
	x.Helper()
	if _, err := x.server.Do(args...); err != nil {
		x.Fatalf("%.60q: %v", args, err)
	}
}

// login creates the user, with further rules, and connects.
func (x trial) login(more ...string) *redis.Client {
	x.admin(slices.Concat([]string{"ACL", "SETUSER", x.user}, x.rules, more, []string{">test"})...)
	rdb := redis.NewClient(&redis.Options{Addr: x.server.Addr(), Username: x.user, Password: "test", ReadTimeout: testwait.Timeout})
	x.Cleanup(func() { rdb.Close() })
	return rdb
}

func TestExamplesOfTheManual(t *testing.T) {
	purposes := map[string]func(trial){
		"operate/security.md shop":      application,
		"build/live.md viewer":          liveQuery,
		"build/api.md ledger":           spending,
		"build/api.md acme":             spending,
		"operate/config.md ann":         module("ring"),
		"build/replace-a-module.md app": module("rank"),
	}
	found := map[string]bool{}
	for _, e := range readExamples(t) {
		name := e.page + " " + e.user
		found[name] = true
		if purposes[name] == nil {
			t.Errorf("%s: the example has no test", name)
			continue
		}
		t.Run(name, func(t *testing.T) { purposes[name](trial{t, e, evaldtest.Start(t)}) })
	}
	if len(found) != len(purposes) {
		t.Errorf("the manual has the examples %v, want %d", found, len(purposes))
	}
}

// application uses every bundled function, and the Go client's patterns that send wake-ups. These must also work without channels.
func application(x trial) {
	x.runExamples(x.login(), "shop:", func(scripts.Function) bool { return true })
	for _, rule := range []string{"on", "resetchannels", "-spublish"} {
		x.Run(rule, func(t *testing.T) {
			x := trial{t, x.example, evaldtest.Start(t)}
			c := client.New(x.login(rule), client.Options{Prefix: "shop"})
			useLocks(t, c)
			useCache(t, c)
			useLatch(t, c)
		})
	}
}

// runExamples calls the chosen functions as their headers show. An administrator makes the calls that prepare them.
func (x trial) runExamples(rdb *redis.Client, prefix string, chosen func(scripts.Function) bool) {
	words := func(line string) []string {
		args, keys := strings.Fields(strings.ReplaceAll(line, `""`, "\x00")), 1
		first := 1
		if strings.HasPrefix(args[0], "FCALL") {
			first = 3
			fmt.Sscan(args[2], &keys)
		}
		for i := range args {
			args[i] = strings.Trim(args[i], "\"\x00")
			if i >= first && i < first+keys {
				args[i] = prefix + args[i]
			}
		}
		return args
	}
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			if !chosen(f) {
				continue
			}
			x.admin("FLUSHALL")
			for _, line := range f.Before {
				x.admin(words(line)...)
			}
			var call []any
			for _, word := range words(f.Example) {
				call = append(call, word)
			}
			if err := rdb.Do(x.Context(), call...).Err(); err != nil && !errors.Is(err, redis.Nil) {
				x.Errorf("%v: %v", call, err)
			}
		}
	}
}

// useLocks hands each kind of lock from a holder to a waiter. The TTL is longer than the test, so only a release frees a lock.
func useLocks(t *testing.T, c *client.Client) {
	o := client.LockOptions{TTL: time.Hour, MinWait: time.Millisecond, MaxWait: time.Millisecond}
	for name, lock := range map[string]func(context.Context) (*client.Lock, error){
		"mutex":      client.NewMutex(c, "a", o).Lock,
		"read-write": client.NewRWMutex(c, "b", o).Lock,
		"fair":       client.NewFairMutex(c, "c", o).Lock,
		"reentrant":  client.NewReentrantMutex(c, "d", o).Lock,
		"semaphore": func(ctx context.Context) (*client.Lock, error) {
			return client.NewSemaphore(c, "e", 1, o).Acquire(ctx, 1)
		},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
		defer cancel()
		held, err := lock(ctx)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		waited := make(chan error, 1)
		go func() {
			next, err := lock(ctx)
			if err == nil {
				err = next.Release(ctx)
			}
			waited <- err
		}()
		if err := held.Release(ctx); err != nil {
			t.Errorf("%s: release: %v", name, err)
		} else if err := <-waited; err != nil {
			t.Errorf("%s: waiter: %v", name, err)
		}
	}
	forced, _, err := client.NewMutex(c, "a", o).Force(t.Context())
	if err == nil {
		err = forced.Release(t.Context())
	}
	if err != nil {
		t.Errorf("forcing a mutex: %v", err)
	}
}

func useCache(t *testing.T, c *client.Client) {
	loads := 0
	for range 2 {
		cache := client.NewCache[int](c, client.CacheOptions{Name: "prices", Timeout: testwait.Timeout})
		v, err := cache.Get(t.Context(), "price", func(context.Context) (int, error) { loads++; return 7, nil })
		if v != 7 || err != nil || loads != 1 {
			t.Errorf("the cache gives %d, %v after %d loads, want 7 after 1", v, err, loads)
			return
		}
	}
}

func useLatch(t *testing.T, c *client.Client) {
	latch := client.NewLatch(c, "f")
	if _, err := latch.Init(t.Context(), 1, time.Hour); err != nil {
		t.Fatal(err)
	}
	waited := make(chan error, 1)
	go func() { waited <- latch.Wait(t.Context()) }()
	if _, err := latch.Down(t.Context(), "last"); err != nil {
		t.Errorf("the last count of a latch: %v", err)
	} else if err := <-waited; err != nil {
		t.Errorf("waiting for a latch: %v", err)
	}
}

func liveQuery(x trial) {
	rdb := x.login()
	x.runExamples(rdb, "", func(f scripts.Function) bool {
		return f.Library == "leaderboard" && slices.Contains(f.Flags, "no-writes")
	})
	x.admin("FLUSHALL")
	x.admin("FCALL", "lb_create", "2", "lb:{chess}", "lb:{chess}:info", "desc")
	x.admin("FCALL", "lb_submit", "2", "lb:{chess}", "lb:{chess}:info", "ann", "1500")
	sub := rdb.Subscribe(x.Context(), regexp.MustCompile(`SUBSCRIBE '(.*)'`).FindStringSubmatch(readPage(x.T, x.page))[1])
	defer sub.Close()
	if m, err := sub.ReceiveMessage(x.Context()); err != nil || !strings.Contains(m.Payload, `"ann","1500"`) {
		x.Errorf("the live query gives %v, %v, want the board", m, err)
	}
}

// spending calls the page's function as its tenant, with the page's owner.
func spending(x trial) {
	x.admin("FUNCTION", "LOAD", regexp.MustCompile("(?s)```lua\n(.*?)```").FindStringSubmatch(readPage(x.T, x.page))[1])
	users := map[string]*redis.Client{}
	for _, x.example = range slices.DeleteFunc(readExamples(x.T), func(e example) bool { return e.page != x.page }) {
		users[x.user] = x.login()
	}
	x.admin("TRIGGER", "OWNER", "credits", "ledger")
	x.admin("SET", "credits:{acme}", "100")
	if left, err := users["acme"].FCall(x.Context(), "spend", []string{"credits:{acme}"}, "acme", 30).Int(); left != 70 || err != nil {
		x.Errorf("spend = %d, %v, want 70", left, err)
	}
}

// module calls a command of a module that has the example's category.
func module(name string) func(trial) {
	return func(x trial) {
		x.admin("FUNCTION", "LOAD", fmt.Sprintf(`#!lua name=%[1]s
local module = redis.register_module{name = '%[1]s', category = '%[1]s'}
module.command{syntax = '%[2]s.ADD key:key', callback = function() return 1 end}`, name, strings.ToUpper(name)))
		if n, err := x.login().Do(x.Context(), name+".add", "k").Int(); n != 1 || err != nil {
			x.Errorf("%s.add = %d, %v, want 1", name, n, err)
		}
	}
}

func TestConsoleUserReadsPatterns(t *testing.T) {
	m := regexp.MustCompile("bundled functions, so a user needs\\s+`(.*?)`").FindStringSubmatch(readPage(t, "operate/console.md"))
	if m == nil {
		t.Fatal("the page no longer gives the rules for the view Patterns")
	}
	x := trial{t, example{user: "reader", rules: strings.Fields("on ~* " + m[1])}, evaldtest.Start(t)}
	x.runExamples(x.login(), "", func(f scripts.Function) bool { return slices.Contains(f.Flags, "no-writes") })
}
