package pubsub

// One node's stream, with scripted peers. server/internal/simulation runs whole groups.

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/resp"
)

const electionTimeout = 500

// A node has the ID 1, and links to and from the nodes 2 and 3.
type node struct {
	Stream
	t        testing.TB
	view     cluster.View
	now      int64
	applied  uint64
	told     []string // its subscribers
	to, from map[uint64]*peer
}

// A peer is the other end of a link, or a publisher.
type peer struct {
	*node
	link   *Link
	out    output.Buffer
	input  []string
	closed bool

	received uint64
}

func newNode(t testing.TB) *node {
	n := &node{t: t, now: 1, to: map[uint64]*peer{}, from: map[uint64]*peer{}}
	n.Host, n.view = (*host)(n), cluster.View{Self: 1, Nodes: []cluster.Node{{ID: 1}, {ID: 2}, {ID: 3}}}
	n.Start()
	for _, other := range n.view.Nodes[1:] {
		to, from := &peer{node: n}, &peer{node: n}
		to.link = &Link{Conn: to}
		n.Dialled(to.link, other.ID, "self")
		from.link, _, _ = Accepted(from, other.Name()+streamSuffix)
		n.to[other.ID], n.from[other.ID] = to, from
		to.got("MESSAGES self stream=1")
	}
	return n
}

type host node

func (h *host) View() *cluster.View  { return &h.view }
func (h *host) Now() int64           { return h.now }
func (h *host) Timeout() int64       { return electionTimeout }
func (h *host) Applied() uint64      { return h.applied }
func (h *host) Busy() bool           { return false }
func (h *host) HandsOver() bool      { return false }
func (h *host) HasSubscribers() bool { return true }
func (h *host) Unblocked()           {}
func (h *host) Deliver(m *Message)   { h.told = append(h.told, string(m.Payload)) }
func (h *host) Publish(m *Message)   { h.Deliver(m) }
func (h *host) Gap(string)           { h.told = append(h.told, "gap") }

func (p *peer) Output() *output.Buffer { return &p.out }
func (p *peer) Wrote()                 {}
func (p *peer) Received() uint64       { return p.received }
func (p *peer) Resume()                {}

func (p *peer) Close() {
	if !p.closed && p.link != nil {
		p.Closed(p.link)
	}
	p.closed = true
}

// sends passes commands, separated by semicolons, to the node.
func (p *peer) sends(commands string) {
	p.input = append(p.input, strings.Split(commands, "; ")...)
	p.run()
}

// run lets the node take input until all links wait.
func (n *node) run() {
	for progress := true; progress; {
		progress = false
		for _, p := range []*peer{n.from[2], n.from[3], n.to[2], n.to[3]} {
			for len(p.input) > 0 && !p.closed {
				result := n.Receive(p.link, bytes.Split([]byte(p.input[0]), []byte(" ")))
				if result == Wait {
					break
				}
				if p.input, progress = p.input[1:], true; result == Invalid {
					p.Close()
				}
			}
		}
	}
}

// got checks what the node has written since the last call.
func (p *peer) got(want string) {
	p.t.Helper()
	var in resp.Reader
	in.MaxBulk = 1 << 20
	in.Feed(bytes.Clone(p.out.Sendable()))
	p.out.Sent(len(p.out.Sendable()))
	var commands []string
	for args, _ := in.Next(); args != nil; args, _ = in.Next() {
		commands = append(commands, string(bytes.Join(args, []byte(" "))))
	}
	if got := strings.Join(commands, "; "); got != want {
		p.t.Errorf("the node has written %q, want %q", got, want)
	}
}

// has checks what the subscribers were told since the last call.
func (n *node) has(want string) {
	n.t.Helper()
	if got := strings.Join(n.told, " "); got != want {
		n.t.Errorf("the subscribers got %q, want %q", got, want)
	}
	n.told = nil
}

func (n *node) sees(leader, term uint64) {
	n.view.Leader, n.view.Term = leader, term
	n.Watch()
	n.run()
}

func (n *node) idles(ms int64) {
	for end := n.now + ms; n.now < end; n.run() {
		n.now += 100
		n.Watch()
	}
}

// follower returns a node that has the stream of node 2 in term 5.
func follower(t testing.TB) *node {
	n := newNode(t)
	n.sees(2, 5)
	n.from[2].sends("STREAM 5 0")
	n.told = nil
	return n
}

// submit publishes as a client, whose reply is the payload.
func (n *node) submit(payload string) *peer {
	p := &peer{node: n}
	p.out.Append(appendWords(nil, payload))
	if ticket := n.Submit(p, &Message{Channel: []byte("c"), Payload: []byte(payload)}); ticket != 0 {
		p.out.Delay(output.Mark{}, ticket)
	}
	return p
}

func TestSuccession(t *testing.T) {
	for _, x := range []struct{ name, next, former, want string }{
		{"handover", "STREAM 6 0; ITEM c b", "ITEM c a; END", "a b"},
		{"uncommitted items", "STREAM 6 0; ITEM c b", "ITEM c a; ABORT", "a gap gap b"},
		{"skipped term", "STREAM 7 0; ITEM c b", "ITEM c a; END", "a gap b"},
		{"skipped items", "STREAM 6 1; ITEM c b", "ITEM c a; END", "gap b"},
		{"deposed leader", "STREAM 4 0; ITEM c b", "ITEM c a", "a"},
		{"broken link", "STREAM 6 0; ITEM c b", "ITEM c a; nonsense", "a gap gap b"},
	} {
		t.Run(x.name, func(t *testing.T) {
			n := follower(t)
			n.from[3].sends(x.next)
			n.from[2].sends(x.former)
			n.has(x.want)
		})
	}
}

func TestElectedNodeWaitsOnlyForALivePredecessor(t *testing.T) {
	for _, silent := range []bool{false, true} {
		n := follower(t)
		n.idles(1000)
		if silent {
			n.view.Nodes[1].Lag = 1e9
		}
		if n.sees(1, 6); n.MayLead() != silent {
			t.Errorf("silent %v: MayLead = %v", silent, !silent)
		}
		if n.idles(2 * electionTimeout); !n.MayLead() {
			t.Errorf("silent %v: it still waits after two election timeouts", silent)
		}
		n.has("gap")
	}
}

func TestOnlyALogWithoutProgressIsAGap(t *testing.T) {
	n := follower(t)
	n.from[2].sends("AFTER 100; ITEM c a")
	for range 10 {
		n.applied++
		n.idles(2 * electionTimeout)
	}
	n.has("")
	n.idles(patience * electionTimeout)
	n.has("gap")
}

func TestRefusedSubmissionsKeepTheirOrder(t *testing.T) {
	n := follower(t)
	a, b := n.submit("a"), n.submit("b")
	n.to[2].got("SUBMIT 5 c a; SUBMIT 5 c b")
	n.from[2].sends("END")
	n.from[3].sends("STREAM 6 0")
	c := n.submit("c")
	n.to[2].sends("TAKEN")
	n.to[3].got("")
	a.got("a")
	n.to[2].sends("REFUSED")
	n.to[3].got("SUBMIT 6 c b; SUBMIT 6 c c")
	b.got("")
	n.to[3].sends("TAKEN")
	b.got("b")
	if n.idles(answerTimeouts*electionTimeout + 100); !c.closed || b.closed || n.Submitting() {
		t.Errorf("closed: %v with an answer, %v without one", b.closed, c.closed)
	}
}

func TestPendingSubmissionsAreBounded(t *testing.T) {
	n, payload := follower(t), strings.Repeat("x", 1<<20)
	for i := 0; !n.submit(payload).closed; i++ {
		if n.Accepts() != (i < crowdedBytes>>20-1) || i > maxPendingBytes>>20 {
			t.Fatalf("with %d MB pending, Accepts = %v", i+1, n.Accepts())
		}
	}
}

func TestLeaderSendsItsStreamToEveryNode(t *testing.T) {
	n := newNode(t)
	n.sees(1, 5)
	n.Lead(5, nil)
	n.applied = 9
	n.Broadcast(appendWords(nil, Item, "c", "a"))
	n.Resign(true, nil)
	n.to[2].got("STREAM 5 0; AFTER 9; ITEM c a; END")
	n.to[3].got("STREAM 5 0; AFTER 9; ITEM c a; END")
}

func TestOnlyTheDirectSuccessorExpectsSubscribers(t *testing.T) {
	for term, want := range map[uint64]string{6: "news", 7: "gap"} {
		n := follower(t)
		n.from[2].sends("MOVES 2 0 news; END")
		n.Lead(term, func(m Move) { n.told = append(n.told, string(m[3])) })
		n.has(want)
	}
}

func TestALargeItemDoesNotEndTheWaitForAPredecessor(t *testing.T) {
	n := follower(t)
	n.sees(1, 6)
	for range 10 {
		n.from[2].received += 1000
		if n.idles(electionTimeout); n.MayLead() {
			t.Fatal("it has given up on a stream that makes progress")
		}
	}
}

func TestALongLoadIsNoReasonToRefuseCommands(t *testing.T) {
	n := newNode(t)
	n.idles(100 * electionTimeout)
	if n.Loaded(); n.Overdue() || !n.Attaching() {
		t.Errorf("after the load, Overdue = %v and Attaching = %v", n.Overdue(), n.Attaching())
	}
}

func TestItemsDoNotAllocate(t *testing.T) {
	n := follower(t)
	item := bytes.Fields([]byte("ITEM c x"))
	if allocs := testing.AllocsPerRun(100, func() { n.told = n.told[:0]; n.Receive(n.from[2].link, item) }); allocs > 0 {
		t.Errorf("%v allocations for an item", allocs)
	}
}

// FuzzLinks takes lines of a link's number and a command. No input may make the node panic, or keep a publisher waiting for ever.
func FuzzLinks(f *testing.F) {
	f.Add("0AFTER 1\n0ITEM c a\n2TAKEN\n0MOVES 2 0 c\n0END\n1STREAM 6 0\n2REFUSED\n3TAKEN\n1SUBMIT 6 c x")
	f.Add("2REFUSED\n2TAKEN\n2TAKEN\n2TAKEN\n0END 99999999999999999999\n0STREAM 5 0")
	f.Fuzz(func(t *testing.T, lines string) {
		n := follower(t)
		var publishers []*peer
		for line := range strings.SplitSeq(lines, "\n") {
			if len(line) > 1 {
				publishers = append(publishers, n.submit(fmt.Sprint(len(publishers))))
				[]*peer{n.from[2], n.from[3], n.to[2], n.to[3]}[line[0]%4].sends(line[1:])
			}
		}
		n.idles(2 * answerTimeouts * electionTimeout)
		for i, p := range publishers {
			if p.out.Held() && !p.closed {
				t.Errorf("publisher %d still waits", i)
			}
		}
	})
}
