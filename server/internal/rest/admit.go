package rest

// Whose request it is, and whether it gets a place. When all places are taken, the user who has the most loses its oldest request.

import (
	"context"
	"crypto/sha256"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/evald/evald/internal/fair"
)

const (
	// tokenAge is how long a token's user is remembered. That only decides whose share a request counts for: the loop checks each token.
	tokenAge = time.Second
	// finishTime is how long a request may run even if it loses its place. So it is blocked or stalled requests that fail.
	finishTime = time.Second

	textGaveWay = "a shared limit was reached, and this user holds the most of it"
)

var errGaveWay = &failure{http.StatusTooManyRequests, "ERR the request was not run: " + textGaveWay}

// tokens has the users of the tokens that were valid a moment ago.
type tokens struct {
	checks chan struct{} // bounds the checks that wait for a busy loop

	mu    sync.Mutex
	users map[[sha256.Size]byte]string
	since time.Time
}

// identify finds the request's user.
func (x *exchange) identify() error {
	t, sum := &x.g.tokens, sha256.Sum256([]byte(x.client.Token))
	t.mu.Lock()
	if x.began.Sub(t.since) > tokenAge {
		t.users, t.since = map[[sha256.Size]byte]string{}, x.began
	}
	user, known := t.users[sum]
	t.mu.Unlock()
	if !known {
		var err error
		if user, err = x.userOfToken(); err != nil {
			return err
		}
		t.mu.Lock()
		t.users[sum] = user
		t.mu.Unlock()
	}
	x.user = user
	return nil
}

// userOfToken asks the loop.
func (x *exchange) userOfToken() (string, error) {
	select {
	case x.g.tokens.checks <- struct{}{}:
		defer func() { <-x.g.tokens.checks }()
	default:
		return "", x.g.overLimit(http.StatusTooManyRequests, "rest-max-requests", x.g.MaxRequests)
	}
	out := x.newBuffer()
	user, valid := x.g.Node.Run(x.ctx, x.client, []byte(End), &out)
	switch {
	case len(out.Bytes) > 0:
		return "", replyFailure(firstLine(out.Bytes))
	case !valid: // the loop has ended
		return "", replyFailure(textNoNode)
	}
	return user, nil
}

// authenticate returns an error unless the token is valid now.
func (x *exchange) authenticate() error {
	_, err := x.userOfToken()
	return err
}

// places are the requests in flight, or the subscriptions.
type places struct {
	mu   sync.Mutex
	pool fair.Pool[*exchange]
}

// take gives x a place if it can.
func (p *places) take(x *exchange) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	fits := p.pool.MakeRoom(x.user, 1, int64(x.g.MaxRequests), func(other *exchange) {
		x.g.connections.assign(other.r, other.user, true) // it must not keep new connections out while it ends
		if other.endpoint == subscription {
			other.GiveWay()
		} else {
			other.overtime = time.AfterFunc(finishTime-time.Since(other.began), other.GiveWay)
		}
	})
	if fits {
		x.place.Item = x
		p.pool.Set(&x.place, x.user, 1)
	}
	return fits
}

func (p *places) leave(x *exchange) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pool.Release(&x.place); x.overtime != nil {
		x.overtime.Stop()
	}
}

// use returns how many places are taken, and by which n users the most.
func (p *places) use(n int) (int64, []fair.Holding) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pool.Total(), p.pool.Top(n)
}

// UserName implements Holder.
func (x *exchange) UserName() string { return x.user }

// GiveWay implements Holder. It interrupts whatever the request waits for: its body, its commands, or a client that does not read.
func (x *exchange) GiveWay() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.ctx.Err() != nil { // the connection may be serving its next request
		return
	}
	x.cancel(errGaveWay)
	x.g.displaced.Add(1)
	_ = x.control.SetWriteDeadline(time.Now().Add(closeTimeout))
	if x.uploading() {
		_ = x.control.SetReadDeadline(time.Unix(1, 0))
	}
}

func (x *exchange) gaveWay() bool { return errors.Is(context.Cause(x.ctx), errGaveWay) }

func (x *exchange) uploading() bool { return x.r.ContentLength != 0 && !x.bodyRead }

// unlessGaveWay runs f, which sets a deadline, unless GiveWay has set its own.
func (x *exchange) unlessGaveWay(f func()) error {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.gaveWay() {
		return errGaveWay
	}
	f()
	return nil
}

// finish frees the request's memory. Afterwards GiveWay does nothing, and the end of the response has the usual time.
func (x *exchange) finish() {
	x.mu.Lock()
	if x.cancel(nil); x.gaveWay() {
		_ = x.control.SetWriteDeadline(time.Now().Add(stallTimeout))
	}
	x.mu.Unlock()
	x.body.release()
	x.replies.release()
	x.g.connections.assign(x.r, x.user, true)
}
