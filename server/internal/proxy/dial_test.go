package proxy

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
)

func TestDialLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answers := map[uint64]chan net.Conn{1: make(chan net.Conn), 2: make(chan net.Conn), 3: make(chan net.Conn)}
		s := Set[int]{Dial: func(node uint64) (net.Conn, error) { return <-answers[node], nil }}
		answer := func(node uint64) (far net.Conn) {
			near, far := net.Pipe()
			answers[node] <- near
			return far
		}
		wantClosed := func(far net.Conn) {
			if _, err := far.Read(make([]byte, 1)); err != io.EOF {
				t.Errorf("reading from an abandoned dial: %v, want EOF", err)
			}
		}
		reached := make(chan Leader)
		go func() {
			_, leader, _ := s.DialLeader(t.Context(), Leader{Node: 2, Term: 5})
			reached <- leader
		}()
		successor := Leader{Node: 3, Term: 8}
		for _, l := range []Leader{{Node: 1, Term: 4}, {Term: 6}, {Node: 2, Term: 7}, successor} { // only the last is dialled
			s.SetLeader(l)
			synctest.Wait()
		}
		if answer(3); <-reached != successor {
			t.Error("the dial has not followed the leader")
		}
		wantClosed(answer(2))

		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if _, _, err := s.DialLeader(ctx, successor); !errors.Is(err, context.Canceled) {
			t.Errorf("a cancelled dial: %v", err)
		}
		wantClosed(answer(3))
	})
}
