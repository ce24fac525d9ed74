package diff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// Comparing with Redis does not find what both get wrong. Here evald is compared with itself: two servers differ only in the keys that a
// user has no right to. He must not be able to tell them apart, and must not change these keys.

// TestForeignKeysStaySecret runs a user's random commands on both.
func TestForeignKeysStaySecret(t *testing.T) {
	first := testseed.FirstOr(1)
	t.Logf("%d calls, seeds from %d", *decisions, first)
	s := newSecrets(t)
	for n := 0; n*callsInSecret < *decisions; n++ {
		if !s.round(first + uint64(n)) {
			return
		}
	}
}

const callsInSecret = 1000

// secrets are two servers and a user who has some of the keys.
type secrets struct {
	t     *testing.T
	g     *calls
	admin *both
	user  *both
	specs []*command.Spec // commands that have keys
}

func newSecrets(t *testing.T) *secrets {
	s := &secrets{t: t}
	var p pair
	for _, addr := range []*string{&p.redis, &p.own} {
		one, err := server.New(server.Options{Addr: "127.0.0.1:0", Dir: t.TempDir(), Clock: func() int64 { return 1_714_000_000_000_000 },
			Random: rand.New(rand.NewPCG(1, 15)).Uint64})
		if err != nil {
			t.Fatal(err)
		}
		if s.specs == nil {
			for _, c := range one.Table().All() {
				if len(c.Keys) > 0 && comparable(c) {
					s.specs = append(s.specs, c)
				}
			}
		}
		one.Start()
		t.Cleanup(one.Close)
		*addr = one.Addr()
	}
	var err error
	if s.admin, err = p.dial(); err != nil {
		t.Fatal(err)
	}
	if s.user, err = p.dial(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.admin.Close)
	t.Cleanup(s.user.Close)
	return s
}

// do sends commands to both servers.
func (s *secrets) do(c *both, commands ...[]string) (a, b []reply.Value) {
	s.t.Helper()
	a, b, err := c.do(commands)
	if err != nil {
		s.t.Fatal(err)
	}
	return a, b
}

// comparable tells commands whose replies depend on nothing but the keyspace.
func comparable(c *command.Spec) bool {
	switch c.FullName() {
	case "spop", "srandmember", "hrandfield", "zrandmember", "dump", "pfselftest", "pfdebug", "migrate", "memory|usage":
		return false // dice, and the order in tables
	}
	return c.Group != command.GroupScripting && c.Group != command.GroupTransactions && c.Flags&command.PubSub == 0
}

// round compares the replies to a user's commands, and looks after the foreign keys.
func (s *secrets) round(seed uint64) bool {
	u := newUsers(seed, s.specs)
	s.g = newCalls(seed, s.specs)
	s.g.anything = false // replies do not depend on the order in tables
	var patterns []string
	for range 1 + u.rng.IntN(4) {
		patterns = append(patterns, u.pick("~", "%R~")+u.keyPattern())
	}
	s.do(s.admin, append(s.g.setup(), append([]string{"ACL", "SETUSER", "ann", "reset", "on", "nopass", "+@all"}, patterns...))...)
	s.do(s.admin, []string{"PFCOUNT", "p1"}, []string{"PFCOUNT", "p2"}) // which keeps the count in the value
	s.do(s.user, []string{"AUTH", "ann", ""})
	for _, key := range s.g.all {
		if !matches(patterns, key, "") {
			s.admin.own.do([][]string{{"DEL", key}, {"RPUSH", key, "another", "value"}})
		}
	}
	before := s.protected(patterns)
	c := newComparer(redistest.Peer{Name: "evald"})
	var sent [][]string
	fail := func(format string, args ...any) bool {
		failure{c.peer.Name, seed, sent, fmt.Sprintf(format, args...)}.report(s.t)
		return false
	}
	for range callsInSecret / 50 {
		var list [][]string
		for range 50 {
			list = append(list, s.call())
		}
		a, b := s.do(s.user, list...)
		sent = append(sent, list...)
		for i, args := range list {
			if args[0] == "EVAL" {
				args = args[3:] // see call
			}
			if !equal(a[i], b[i]) && !c.same(args, a[i], b[i]) {
				return fail("to %s the reply depends on the keys of others: %s\n%s\n%s", patterns, reply.Line(list[i]), a[i], b[i])
			}
		}
		if after := s.protected(patterns); after != before {
			was, is := firstDifferent(before, after)
			return fail("%s has changed the keys of others from\n%s\nto\n%s\nby one of\n%s", patterns, was, is, lines(list))
		}
	}
	return true
}

// call returns a command, or a script with it, which may call blocking ones too.
func (s *secrets) call() []string {
	args := s.g.next(s.g.specs)
	if s.g.one(3) || blocks(args) || strings.HasPrefix(args[0], "xread") {
		return append([]string{"EVAL", "return redis.pcall(unpack(ARGV))", "0"}, args...)
	}
	return args
}

// matches tells whether one of the patterns that do not begin with except allows the key.
func matches(patterns []string, key, except string) bool {
	return slices.ContainsFunc(patterns, func(p string) bool {
		_, pattern, _ := strings.Cut(p, "~")
		return p == "~*" || (except == "" || !strings.HasPrefix(p, except)) && glob.Match([]byte(pattern), []byte(key))
	})
}

// protected returns all keys that the user may not write, with their contents, on both servers.
func (s *secrets) protected(patterns []string) string {
	var b strings.Builder
	for db := range 3 {
		for _, c := range []*connection{s.admin.redis, s.admin.own} {
			selected := []string{"SELECT", fmt.Sprint(db)}
			list, err := c.do([][]string{selected, {"KEYS", "*"}})
			if err != nil {
				s.t.Fatal(err)
			}
			var keys []string
			for _, v := range list[1].Elems {
				if !matches(patterns, v.Text, "%R") {
					keys = append(keys, v.Text)
				}
			}
			slices.Sort(keys)
			for _, key := range keys {
				v, err := c.do([][]string{{"DUMP", key}, {"PEXPIRETIME", key}, {"TYPE", key}})
				if err != nil {
					s.t.Fatal(err)
				}
				if v[2].Text == "stream" && matches(patterns, key, "") {
					continue // sic: XREADGROUP counts as reading, but changes the group
				}
				fmt.Fprintf(&b, "%d %q %x %s\n", db, key, v[0].Text, v[1].Text)
			}
		}
	}
	return b.String()
}
