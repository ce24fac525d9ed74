package move

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
)

// accepted returns a source whose offer of slot 0 was accepted by a target with that clock skew.
func accepted(skew time.Duration) (*node, *Status) {
	n := &node{world: &world{rng: rand.New(rand.NewPCG(1, 1)), seen: map[string]int{}}}
	n.live.own = &engine.Ownership{Slots: slots.Set{3}}
	n.startClock()
	n.m = New(n)
	n.m.Start(slots.Set{1}, 1)
	n.m.Step()
	s, now := n.m.history[0], n.NowMicros()
	n.m.Receive(1, &Message{Kind: Accept, ID: s.ID, Token: 1, Echo: now, Time: now + skew.Microseconds()})
	return n, s
}

func TestSkewIsRefused(t *testing.T) {
	for _, skew := range []time.Duration{-21 * ms, -20 * ms, 20 * ms, 21 * ms} {
		n, s := accepted(skew)
		if s.State.Final() {
			t.Errorf("%v: the clocks got no time to converge", skew)
		}
		n.now += timeout
		n.m.Receive(1, &Message{Kind: Accept, ID: s.ID, Token: 1, Echo: n.NowMicros(), Time: n.NowMicros() + skew.Microseconds()})
		if (s.State == Failed && strings.Contains(s.Message, "clocks")) != (skew.Abs() > 20*ms) {
			t.Errorf("%v: %s %s", skew, s.State, s.Message)
		}
	}
}

func TestBackpressure(t *testing.T) {
	n, s := accepted(0)
	n.packets, n.exporter.changed = nil, make([][2]int, 1000)
	for n.m.Step() {
	}
	if len(n.packets) != windowCount {
		t.Errorf("%d messages are unacknowledged", len(n.packets))
	}
	if !n.m.Waits(0, true) || n.m.Waits(0, false) || n.m.Waits(1, true) {
		t.Error("only the writers of the moving slot must wait")
	}
	n.now += maxThrottle
	n.m.Step()
	if n.m.Waits(0, true) {
		t.Error("writers wait for a silent target")
	}
	n.now += timeout
	n.m.Step()
	if s.State != Failed || n.exporter != nil {
		t.Errorf("the move is %s", s.State)
	}
}

func FuzzFrame(f *testing.F) {
	var seed bytes.Buffer
	_ = writeFrame(&seed, &Message{Kind: Offer, ID: 1<<63 + 1, Slots: &slots.Set{5}, Records: []byte("x")})
	f.Add(seed.Bytes())
	f.Fuzz(func(t *testing.T, frame []byte) {
		var first, second Message
		var b bytes.Buffer
		if len(frame) > 4 && frame[4] != 0 || readFrame(bytes.NewReader(frame), &first) != nil { // at most 16 MB
			return
		}
		if writeFrame(&b, &first) != nil || readFrame(&b, &second) != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%+v became %+v", first, second)
		}
	})
}
