package peer

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// A listener remembers when it believes that it heard another node.
type listener struct {
	*node
	heard []time.Time
}

func (l *listener) HeardAgo(_ uint64, age time.Duration) {
	l.heard = append(l.heard, time.Now().Add(-age))
}

func TestWatchdogReportsWhenBytesArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, transport, ch := &listener{}, &Transport{}, &channel{start: time.Now()}
		transport.replica.Store(new(Replica(l)))
		ctx, stop := context.WithCancel(t.Context())
		go (&remote{t: transport, ctx: ctx, channels: []*channel{ch}}).watch()
		var want []time.Time
		for _, pause := range []time.Duration{time.Millisecond, watchEvery * 3 / 2, heartbeatEvery, heartbeatEvery + watchEvery/3} {
			time.Sleep(pause)
			ch.heard.Store(ch.now())
			want = append(want, time.Now())
		}
		time.Sleep(2 * heartbeatEvery)
		stop()
		if synctest.Wait(); !slices.EqualFunc(l.heard, want, time.Time.Equal) {
			t.Errorf("heard at %v, want %v", l.heard, want)
		}
	})
}
