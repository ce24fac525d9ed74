package peer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
)

// Self is what a node tells the others of itself.
type Self struct {
	Identity
	List []string // the addresses given by --cluster, as cluster.Node.FullAddr writes them
	Data bool     // it has data of the time before it belonged to a cluster
}

// hello is what both nodes say first, once they have proved that they know the secret. The one who has dialled says what
// it wants, and the other one answers or refuses. Fields may be added: a node ignores those that it does not know.
type hello struct {
	Self
	Want    string `json:",omitempty"`
	To      uint64 `json:",omitempty"` // the node that the dialer wants to reach, 0 for whoever answers
	Leader  string `json:",omitempty"` // address of the node that leads, as far as known
	Now     int64  // unix ms
	Session string `json:",omitempty"` // see session.go. The listener repeats the dialer's
	Refusal string `json:",omitempty"` // why the listener refuses

	Boot  string `json:",omitempty"` // random for each start, so that two processes with one ID can be told apart
	Class class  `json:",omitempty"` // with wantChannel
	Shard bool   `json:",omitempty"` // with wantChannel: see remote.shard

	References []string `json:",omitempty"` // with wantToJoin: see Admission

	remote *remote // of the dialer of a channel, once welcome has admitted it
}

// What a dialer may want. Nothing: it has learned from the answer what it wanted to know.
const (
	wantChannel    = "channel"
	wantToJoin     = "join"
	wantShard      = "shard"
	wantHeartbeats = "heartbeats"
)

// refused is an error of a node that says no, or that must be refused.
type refused struct{ why string }

func (r refused) Error() string { return r.why }

func refusedf(format string, args ...any) error { return refused{fmt.Sprintf(format, args...)} }

const (
	helloTime = 5 * time.Second
	maxHello  = 64 << 10
	maxGap    = time.Minute // between the clocks of two nodes
)

// hello returns what this node says of itself now.
func (t *Transport) hello() hello {
	h := hello{Self: *t.self.Load(), Now: time.Now().UnixMilli(), Boot: t.boot}
	if v := t.view(); v != nil {
		if n := v.Node(v.Leader); n != nil {
			h.Leader = n.FullAddr()
		}
	}
	return h
}

// view returns what the replica knows of the cluster, nil while there is no replica.
func (t *Transport) view() *cluster.View {
	if r := t.replica.Load(); r != nil {
		return (*r).View()
	}
	return nil
}

// introduce is the dialer's half of the hellos.
func (t *Transport) introduce(c *secured, request hello) (hello, error) {
	if c.version < protocol {
		return hello{}, errTooOld
	}
	mine := t.hello()
	mine.Want, mine.To, mine.Session, mine.Class, mine.Shard = request.Want, request.To, request.Session, request.Class, request.Shard
	if request.Want == wantToJoin && t.opts.Admission != nil {
		mine.References = t.opts.Admission.References()
	}
	var theirs hello
	if err := errors.Join(c.SetDeadline(time.Now().Add(helloTime)), writeJSON(c, mine), readJSON(c, &theirs)); err != nil {
		return theirs, err
	}
	t.noteSecret(c, theirs)
	if theirs.Cluster == mine.Cluster {
		t.compare(theirs)
	}
	if theirs.Refusal != "" {
		return theirs, refused{theirs.Refusal}
	}
	return theirs, c.SetDeadline(time.Time{})
}

// welcome is the listener's half.
func (t *Transport) welcome(c *secured, from string) (hello, error) {
	var theirs hello
	if err := errors.Join(c.SetDeadline(time.Now().Add(helloTime)), readJSON(c, &theirs)); err != nil {
		return theirs, err
	}
	t.noteSecret(c, theirs)
	mine := t.hello()
	if c.version < protocol {
		mine.Refusal = theirs.Addr() + " " + cluster.TooOld
		t.log.printf("refused a connection from %s: %s", from, mine.Refusal)
		return theirs, errors.Join(writeJSON(c, mine), errTooOld)
	}
	if mine.Session = theirs.Session; theirs.Want == wantShard || theirs.Want == wantHeartbeats || theirs.Shard {
		err := t.welcomeAnyGroup(c, mine, &theirs)
		return theirs, err
	}
	switch mine.Refusal = refusal(mine, theirs); {
	case mine.Refusal != "":
	case theirs.Member && t.hasRemoved(theirs.ID):
		mine.Refusal = theirs.Addr() + " was removed from the cluster: with an empty directory it can join again"
		if theirs.Cluster != mine.Cluster {
			mine.Refusal = otherCluster(mine, theirs)
		}
	case theirs.Want == wantToJoin:
		mine.Refusal = t.takeIn(theirs)
	case theirs.Want == wantChannel:
		mine.Refusal = t.admitChannel(&theirs)
	}
	if mine.Refusal != "" {
		t.log.printf("refused %s (from %s): %s", theirs.Addr(), from, mine.Refusal)
	}
	t.compare(theirs)
	if err := writeJSON(c, mine); err != nil || mine.Refusal != "" {
		return theirs, errors.Join(err, refused{mine.Refusal})
	}
	return theirs, c.SetDeadline(time.Time{})
}

// admitChannel finds the remote of a dialer, or says why it gets no channel.
func (t *Transport) admitChannel(theirs *hello) (refusal string) {
	if theirs.Class >= classCount || theirs.Class < classControl || theirs.Shard && theirs.Class < classStreams {
		return fmt.Sprintf("connection class %d is unknown", theirs.Class)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if theirs.Shard {
		theirs.remote = t.other(theirs.Node())
	} else if theirs.remote = t.answerable(theirs.Node()); theirs.remote == nil {
		return "two nodes have the name " + theirs.Addr()
	}
	if err := theirs.remote.admits(theirs.Boot); err != nil {
		return err.Error()
	}
	return ""
}

// refusal says why a node must not have what it wants, "" if it may.
func refusal(mine, theirs hello) string {
	switch {
	case theirs.Want == "" || theirs.Want == wantToJoin: // join.go decides
		return ""
	case mine.Cluster == "":
		return mine.Addr() + " does not belong to a cluster yet"
	case theirs.Cluster != mine.Cluster:
		return otherCluster(mine, theirs)
	case theirs.ID == mine.ID:
		if theirs.Boot == mine.Boot {
			return "the name of another node leads to this one, " + mine.Addr()
		}
		return fmt.Sprintf("%s and %s have the same identity: one data directory is a copy of the other. Empty one of them",
			theirs.Addr(), mine.Addr())
	case theirs.To != 0 && theirs.To != mine.ID:
		return fmt.Sprintf("%s has a new identity and data directory, or the address of another node", mine.Addr())
	}
	return ""
}

func otherCluster(mine, theirs hello) string {
	return fmt.Sprintf("%s belongs to cluster %s, and %s to cluster %s", theirs.Addr(), theirs.cluster(), mine.Addr(), mine.Cluster)
}

// hasRemoved reports whether the cluster that this node leads does without a node that was a member.
func (t *Transport) hasRemoved(id uint64) bool {
	v := t.view()
	return v != nil && v.Elected && v.Leader == v.Self && v.Node(id) == nil
}

func (s Self) cluster() string {
	if s.Cluster == "" {
		return "none"
	}
	return s.Cluster
}

// compare names what differs between two nodes and should not. It does no harm among members: the cluster's time is the
// leader's, which goes on from that of the leader before, and the list only serves to find the cluster.
func (t *Transport) compare(theirs hello) {
	if text := clockGap(theirs, time.Now()); text != "" {
		t.log.printf("%s", text)
	}
	if own := t.self.Load(); theirs.Member && own.Member && !slices.Equal(theirs.List, own.List) {
		t.log.printf("%s was started with --cluster %s, and this node with --cluster %s: give both the same at their next start",
			theirs.Addr(), strings.Join(theirs.List, ","), strings.Join(own.List, ","))
	}
}

// clockGap describes how far a node's clock is from now, "" if it is near enough.
func clockGap(theirs hello, now time.Time) string {
	gap := time.UnixMilli(theirs.Now).Sub(now)
	switch {
	case gap > maxGap:
		return fmt.Sprintf("the clock of %s is %s ahead of this machine's", theirs.Addr(), gap.Round(time.Minute))
	case gap < -maxGap:
		return fmt.Sprintf("the clock of %s is %s behind this machine's", theirs.Addr(), (-gap).Round(time.Minute))
	}
	return ""
}

// A frame is a length u32 and as many bytes.

func writeJSON(w io.Writer, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return err
	}
	_, err = w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(text))), text...))
	return err
}

func readJSON(r io.Reader, v any) error {
	text, err := readFrame(r, nil, maxHello)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, v)
}

// readFrame reads a frame of at most limit bytes, into buf if it has room.
func readFrame(r io.Reader, buf []byte, limit int) ([]byte, error) {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	if n > limit {
		return nil, fmt.Errorf("a message of %d bytes exceeds the limit of %d", n, limit)
	}
	if n > cap(buf) {
		buf = make([]byte, n)
	}
	_, err := io.ReadFull(r, buf[:n])
	return buf[:n], err
}
