package diff

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testseed"
)

var decisions = flag.Int("decisions", 5000, "how many decisions about users' rights to compare")

// rights are two servers that must decide alike.
type rights struct {
	*pair
	bin      string
	files    []string // the servers' aclfiles
	table    *command.Table
	specs    []*command.Spec // commands that both servers have
	reviewed []reviewed
	decided  int
	failed   int
}

// TestSameRights gives the same users to both servers, asks both for what the users may do, in every way, and compares the answers.
func TestSameRights(t *testing.T) {
	r := &rights{bin: proctest.Build(t), reviewed: reviewedRights()}
	r.startWithFile(t)
	r.findCommands(t)
	first := testseed.FirstOr(1)
	t.Logf("%d decisions, seeds from %d", *decisions, first)
	next := *decisions / 10
	for n := first; r.decided < *decisions && r.failed < *rounds; n++ {
		r.round(t, n)
		if r.decided >= next {
			t.Logf("%d decisions, seed %d", r.decided, n)
			next += *decisions / 10
		}
	}
	for _, x := range r.reviewed {
		t.Logf("%6d times reviewed: %s", x.count, x.why)
	}
}

// findCommands fills the table and specs.
func (r *rights) findCommands(t *testing.T) {
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	r.table = s.Table()
	s.Start()
	s.Close()
	c, err := dial(r.redis)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	list, err := c.do([][]string{{"COMMAND", "LIST"}})
	if err != nil {
		t.Fatal(err)
	}
	known := map[string]bool{}
	for _, v := range list[0].Elems {
		known[v.Text] = true
	}
	for _, s := range r.table.All() {
		if known[s.FullName()] && s.Do != nil && len(s.Sub) == 0 {
			r.specs = append(r.specs, s)
		}
	}
}

// round defines users, from one of the sources that users may come from, and compares what they may do.
func (r *rights) round(t *testing.T, seed uint64) {
	u := newUsers(seed, r.specs)
	define := r.bySetUser
	switch seed % 20 {
	case 7, 14:
		define = r.byFile
	case 19:
		before := r.pair
		defer func() { r.pair = before }()
		define = r.byConfiguration
	}
	said, names, err := define(t, u)
	if err == nil && names != nil {
		err = r.compare(t, names, newCalls(seed, r.specs))
	}
	if err == nil {
		return
	}
	r.failed++
	failure{peer: "redis70", seed: seed, problem: fmt.Sprintf("after\n%s\n%v", said, err)}.report(t)
	var lost net.Error
	if errors.As(err, &lost) || errors.Is(err, io.EOF) {
		t.Fatal("a server is gone")
	}
}

// compare compares what the users are and what they may do.
func (r *rights) compare(t *testing.T, names []string, g *calls) error {
	admin, err := r.login("admin", "admin")
	if err != nil {
		return err
	}
	defer admin.Close()
	if _, _, err := admin.do([][]string{{"FUNCTION", "LOAD", "REPLACE", library}}); err != nil {
		return err
	}
	var list []decision
	for _, name := range names {
		if err := r.sameUser(admin, name); err != nil {
			return err
		}
		asked, err := r.ask(admin, name, g)
		if err != nil {
			return err
		}
		list = append(list, asked...)
	}
	r.decided += len(list)
	var bad []string
	for i := range list {
		if d := &list[i]; d.redis != d.own && !r.isReviewed(d) {
			bad = append(bad, d.String())
		}
	}
	if bad != nil {
		return fmt.Errorf("%d different decisions, the first:\n%s", len(bad), strings.Join(bad[:min(len(bad), 4)], "\n"))
	}
	return nil
}

// login returns connections of a user.
func (r *rights) login(user, password string) (*both, error) {
	b, err := r.dial()
	if err != nil {
		return nil, err
	}
	redis, own, err := b.do([][]string{{"AUTH", user, password}})
	if err == nil && (redis[0].Kind == '-' || own[0].Kind == '-') {
		err = fmt.Errorf("AUTH %s: redis: %s, evald: %s", user, redis[0], own[0])
	}
	if err != nil {
		b.Close()
		return nil, err
	}
	return b, nil
}

// sameUser compares the user itself. 7.0 shows rules about commands in another way than later versions: there the user is the same if
// Redis makes the same one of the rules that evald shows.
func (r *rights) sameUser(admin *both, name string) error {
	_, own, err := admin.do([][]string{{"ACL", "LIST"}})
	if err != nil {
		return err
	}
	i := slices.IndexFunc(own[0].Elems, func(v reply.Value) bool { return strings.HasPrefix(v.Text, "user "+name+" ") })
	if i < 0 {
		return fmt.Errorf("ACL LIST has no user %s", name)
	}
	rules := strings.Split(own[0].Elems[i].Text, " ")[2:]
	copyUser := func(c *connection, rules []string) ([]reply.Value, error) {
		return c.do([][]string{{"ACL", "DELUSER", "copy"}, append([]string{"ACL", "SETUSER", "copy"}, rules...),
			{"ACL", "GETUSER", name}, {"ACL", "GETUSER", "copy"}})
	}
	if own, err = copyUser(admin.own, rules); err != nil {
		return err
	}
	redis, err := copyUser(admin.redis, rules)
	switch {
	case err != nil:
		return err
	case redis[1].Kind == '-' || own[1].Kind == '-':
		return fmt.Errorf("the rules that evald shows\n%q\nredis: %s\nevald: %s", rules, redis[1], own[1])
	case !strings.EqualFold(redis[2].String(), redis[3].String()): // later versions show first arguments in lower case
		return fmt.Errorf("%s is another user to redis\n%s\nthan the rules make that evald shows\n%s", name, redis[2], redis[3])
	case own[2].String() != own[3].String():
		return fmt.Errorf("%s is another user to evald\n%s\nthan the rules make that it shows\n%s", name, own[2], own[3])
	}
	return nil
}
