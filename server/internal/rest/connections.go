package rest

// The limit of open connections. At that limit, a new connection displaces one that has no admitted request.

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/evald/evald/internal/fair"
)

// ConnectionsPerRequest times MaxRequests is the limit of open connections.
const ConnectionsPerRequest = 4

// anonymous holds the connections that have shown no valid token. No user's name has a space.
const anonymous = "no user"

type connections struct {
	limit int

	mu   sync.Mutex
	open map[net.Conn]*fair.Claim[net.Conn]
	idle fair.Pool[net.Conn] // by the user of their last request
}

// connectionKey finds the net.Conn in a request's context.
type connectionKey struct{}

// accept is http.Server.ConnContext.
func (cs *connections) accept(ctx context.Context, c net.Conn) context.Context {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.open[c] = &fair.Claim[net.Conn]{Item: c}
	cs.idle.Set(cs.open[c], anonymous, 1)
	if len(cs.open) > cs.limit {
		// Anonymous connections go first. But every client begins as one, so a user's idle connections must not leave them without room.
		user := anonymous
		if cs.idle.Held(anonymous) <= int64(cs.limit/ConnectionsPerRequest) {
			user = cs.idle.Largest().User
		}
		victim := cs.idle.Oldest(user).Item
		cs.remove(victim)
		_ = victim.SetDeadline(time.Unix(1, 0)) // so that closing a TLS connection cannot block
		go victim.Close()
	}
	return context.WithValue(ctx, connectionKey{}, c)
}

// track is http.Server.ConnState.
func (cs *connections) track(c net.Conn, state http.ConnState) {
	if state == http.StateClosed {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.remove(c)
	}
}

func (cs *connections) remove(c net.Conn) {
	if claim := cs.open[c]; claim != nil {
		cs.idle.Release(claim)
		delete(cs.open, c)
	}
}

// assign gives the connection of a request to a user. It reports whether the connection is still open.
func (cs *connections) assign(r *http.Request, user string, idle bool) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	claim := cs.open[r.Context().Value(connectionKey{}).(net.Conn)]
	if claim == nil {
		return false
	}
	if cs.idle.Release(claim); idle {
		cs.idle.Set(claim, user, 1)
	}
	return true
}
