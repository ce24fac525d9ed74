package prompt

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
)

type slowClose struct {
	net.Conn
	proceed chan struct{}
}

func (c slowClose) Close() error { <-c.proceed; return nil }

func TestStopWaitsForPendingClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := slowClose{proceed: make(chan struct{})}
		s := &session{conn: conn}
		ctx, cancel := context.WithCancel(t.Context())
		stop, stopped := s.closeWhenDone(ctx), make(chan struct{})
		cancel()
		go func() { stop(); close(stopped) }()
		synctest.Wait()
		select {
		case <-stopped:
			t.Error("stop returned while the close was pending")
		default:
		}
		close(conn.proceed)
		<-stopped
	})
}
