package peer

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/ctxtime"
)

// How a node finds its place. Of the nodes that --cluster lists, one founds the cluster: the only one that has data, or else
// the first in the list. It does so when it has reached all the others, because any of them might belong to a cluster
// already. Every other node asks the leader to take it in. There is no other way into a cluster.

const (
	askEvery = 500 * time.Millisecond
	sayEvery = 10 * time.Second // for what a node is waiting

	textAdd = "run evald cluster add" // in the refusal of a node that is not in the member list, from leaders of every release
)

// answer is what this node has heard from one address of the list.
type answer struct {
	addr string
	hello
	err error
}

// step is what a node without a cluster does next.
type step int

const (
	wait   step = iota // something is missing or wrong, and may change
	refuse             // this node must not start like this
	found
	join
)

// Settle returns when this node knows which cluster it belongs to: at once if its directory says so. Until then the log says
// what it is waiting for.
func (t *Transport) Settle(ctx context.Context) error {
	for waiting := (reason{t: t}); ; {
		self := *t.self.Load()
		if self.Cluster != "" {
			return nil
		}
		next, why := decide(self, t.askAll(ctx, self), time.Now())
		if t.opts.Rejoin && next == found {
			next, why = wait, "no other node belongs to a cluster, so there is nothing to rejoin: start without --rejoin"
		}
		switch next {
		case found:
			self.Cluster, self.Founder = newUUID(), true
			t.opts.Logf("bootstrapping cluster %s", self.Cluster)
			return t.become(self)
		case join:
			self.Cluster = why
			if err := forget(t.opts.Dir); err != nil {
				return err
			}
			return t.become(self)
		}
		rest := askEvery
		if next == refuse {
			rest = 4 * askEvery // the others shall hear of it too
		} else {
			waiting.say(why)
		}
		if !ctxtime.Sleep(ctx, rest) {
			return ctx.Err()
		}
		if next == refuse {
			return errors.New(why)
		}
	}
}

// reason says in the log why a node still waits, when that changes and now and then.
type reason struct {
	t    *Transport
	last string
	said time.Time
}

func (r *reason) say(why string) {
	if why != r.last || time.Since(r.said) > sayEvery {
		r.last, r.said = why, time.Now()
		r.t.opts.Logf("waiting to join the cluster: %s", why)
	}
}

// forget removes what a node had in its former life: no data, unless it rejoins, but perhaps the numbers of entries that this
// cluster does not know. The old identity goes last, when the new one is written.
func forget(dir string) error {
	for _, name := range []string{"log", presentStore, nextStore, incoming, abandonedFile} {
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("rejoin: %w", err)
		}
	}
	return nil
}

// become makes self known, to the directory first.
func (t *Transport) become(self Self) error {
	if err := self.Write(t.opts.Dir); err != nil {
		return err
	}
	t.self.Store(&self)
	return nil
}

// join asks the leader to take this node in, until the replica sees that it is a member. From then on a cluster without this
// node is one that has removed it.
func (t *Transport) join() {
	for waiting, awaitsAdd := (reason{t: t}), t.opts.AwaitsAdd; ; {
		self := *t.self.Load()
		if v := t.view(); v != nil && v.Node(self.ID) != nil {
			self.Member, self.Founder = true, false
			if err := t.become(self); err != nil {
				t.opts.Logf("%v", err)
			}
			return
		}
		why := t.askToJoin(t.askAll(t.ctx, self))
		if awaitsAdd != nil && strings.Contains(why, textAdd) {
			awaitsAdd()
			awaitsAdd = nil
		}
		if why != "" {
			waiting.say(why)
		}
		if !ctxtime.Sleep(t.ctx, askEvery) {
			return
		}
	}
}

// askToJoin asks the leader to take this node in. It returns why the leader does not.
func (t *Transport) askToJoin(answers []answer) string {
	i := slices.IndexFunc(answers, func(a answer) bool { return a.Leader != "" })
	if i < 0 {
		return "the cluster has no leader at the moment"
	}
	if _, err := t.ask(t.ctx, answers[i].Leader, wantToJoin); err != nil {
		return fmt.Sprintf("%s: %v", answers[i].Leader, err)
	}
	return ""
}

// askAll asks every other address of the list who answers there.
func (t *Transport) askAll(ctx context.Context, self Self) []answer {
	var answers []answer
	results := make(chan answer)
	for _, addr := range self.List {
		if addr == self.fullAddr() {
			continue
		}
		answers = append(answers, answer{addr: addr})
		go func() {
			h, err := t.ask(ctx, addr, "")
			results <- answer{addr, h, err}
		}()
	}
	for range answers {
		a := <-results
		i := slices.IndexFunc(answers, func(b answer) bool { return b.addr == a.addr })
		answers[i] = a
	}
	return answers
}

// ask connects to the peer port of an address, and returns what the node there says of itself.
func (t *Transport) ask(ctx context.Context, addr, want string) (hello, error) {
	n, err := cluster.ParseAddr(addr, PortOffset)
	if err != nil {
		return hello{}, err
	}
	c, theirs, err := t.greet(ctx, ctx, n, hello{Want: want})
	if err == nil {
		c.Close()
	}
	return theirs, err
}

// decide says what a node without a cluster does, after what the others have answered: with wait and refuse why, with join
// the cluster.
func decide(self Self, answers []answer, now time.Time) (step, string) {
	if why := wrongAddress(self, answers); why != "" {
		return wait, why
	}
	member := answer{}
	for _, a := range answers {
		switch {
		case a.Cluster == "" || a.Cluster == member.Cluster:
		case member.Cluster != "":
			return refuse, fmt.Sprintf("%s belongs to cluster %s, and %s to cluster %s: one list must not name both",
				member.addr, member.Cluster, a.addr, a.Cluster)
		default:
			member = a
		}
	}
	if member.Cluster != "" {
		if self.Data {
			return refuse, fmt.Sprintf("this node has data of its own, and %s belongs to a cluster already: start it with an "+
				"empty --dir, and copy the data with evald import if the cluster needs it", member.addr)
		}
		return join, member.Cluster
	}
	return decideFounder(self, answers, now)
}

// wrongAddress finds names that lead to the wrong node.
func wrongAddress(self Self, answers []answer) string {
	for _, a := range answers {
		switch {
		case a.err != nil:
		case a.ID == self.ID:
			return fmt.Sprintf("%s resolves to this node, which is %s", a.addr, self.Addr())
		case a.fullAddr() != a.addr:
			return fmt.Sprintf("the node at %s is named %s: each name must resolve to its own node", a.addr, a.fullAddr())
		}
	}
	return ""
}

// decideFounder says who founds the cluster, when nobody has seen one.
func decideFounder(self Self, answers []answer, now time.Time) (step, string) {
	var missing, data []string
	if self.Data {
		data = append(data, self.fullAddr())
	}
	for _, a := range answers {
		switch gap := clockGap(a.hello, now); {
		case a.err != nil:
			missing = append(missing, fmt.Sprintf("%s (%v)", a.addr, a.err))
		case !slices.Equal(a.List, self.List):
			return wait, fmt.Sprintf("%s was started with --cluster %s, and this node with --cluster %s: "+
				"they must name the same nodes in the same order",
				a.addr, strings.Join(a.List, ","), strings.Join(self.List, ","))
		case gap != "":
			return wait, gap + ": correct it first"
		case a.Data:
			data = append(data, a.addr)
		}
	}
	switch {
	case len(data) > 1:
		next := wait // for one of them to be emptied
		if self.Data {
			next = refuse
		}
		return next, fmt.Sprintf("%s have data, and only one node can seed a cluster: start the others with an empty --dir, "+
			"and copy their data with evald import afterwards", strings.Join(data, " and "))
	case len(missing) > 0:
		return wait, "no answer from " + strings.Join(missing, ", ")
	case len(data) == 0:
		data = self.List[:1]
	}
	if data[0] == self.fullAddr() {
		return found, ""
	}
	return wait, data[0] + " must bootstrap the cluster"
}

// takeIn makes a node a member, or says why not. It runs at the leader.
func (t *Transport) takeIn(theirs hello) string {
	self, r, v := t.self.Load(), t.replica.Load(), t.view()
	if v == nil || v.Leader != v.Self {
		return self.Addr() + " is not the leader"
	}
	if v.Node(theirs.ID) != nil {
		return ""
	}
	i := slices.IndexFunc(v.Nodes, func(n cluster.Node) bool { return n.Host == theirs.Host && n.Port == theirs.Port })
	change := cluster.Change{Add: theirs.Node()}
	switch gap := clockGap(theirs, time.Now()); {
	case gap != "":
		return gap + ": correct it first"
	case i >= 0 && v.Nodes[i].Alive:
		return fmt.Sprintf("another node with the address %s is alive", theirs.Addr())
	case t.opts.Admission != nil && !t.opts.Admission.Admits(theirs.References):
		steps := textAdd + " " + theirs.fullAddr()
		if i >= 0 {
			steps = "run evald cluster remove " + theirs.Addr() + ", and then " + steps
		}
		return "the cluster has no cluster-secret, and the new node lacks its current password: log in and " + steps
	case i >= 0:
		change.Remove = v.Nodes[i].ID
	case !slices.Contains(self.List, theirs.fullAddr()):
		return fmt.Sprintf("%s is not in the member list of %s: "+textAdd+" %[1]s", theirs.fullAddr(), self.Addr())
	}
	if id, err := t.IdentifyNode(theirs.Node()); err != nil || id != theirs.ID {
		return fmt.Sprintf("%s reaches another node at %s, or none (%v)", self.Addr(), theirs.Addr(), err)
	}
	(*r).Change(change, func(err error) {
		if err != nil {
			t.log.printf("%s has not joined yet: %v", theirs.Addr(), err) // it asks again
			return
		}
		t.opts.Logf("%s joins the cluster", theirs.Addr())
	})
	return ""
}

// IdentifyNode returns the id of the node with the address of n, if that node could join this one's cluster.
func (t *Transport) IdentifyNode(n cluster.Node) (uint64, error) {
	theirs, err := t.ask(t.ctx, n.FullAddr(), "")
	self := t.self.Load()
	switch {
	case err != nil:
		return 0, err
	case theirs.Cluster != "" && theirs.Cluster != self.Cluster:
		return 0, refusedf("%s belongs to cluster %s, and %s to cluster %s", theirs.Addr(), theirs.Cluster, self.Addr(), self.Cluster)
	case theirs.fullAddr() != n.FullAddr():
		return 0, refusedf("the node at %s is named %s", n.FullAddr(), theirs.fullAddr())
	case theirs.Data:
		return 0, refusedf("%s has data of its own: start it with an empty --dir", theirs.Addr())
	}
	return theirs.ID, nil
}
