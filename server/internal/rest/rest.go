// Package rest serves commands over HTTP, in the format of Upstash's REST API.
//
// It runs no command itself. Each request becomes a new, short-lived client of the event loop, so no connection state outlives it. If
// another node must run a command, that client ends with a redirect, and the remaining commands go to a new client there (route.go).
// Everything here runs on the goroutines of net/http.
package rest

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// Options say where a Gateway listens, and what it accepts.
type Options struct {
	Port int
	Bind []string    // addresses; * for all
	TLS  *tls.Config // nil: plain HTTP
	Log  *slog.Logger
	Node Node

	MaxBody     int // bytes of one request
	MaxCommands int // in a pipeline or transaction
	MaxRequests int // in flight. As many subscriptions are allowed besides them
	MaxMemory   int // bytes of all large bodies and replies
}

// ConnectionsPerRequest times MaxRequests is the limit of open connections.
const ConnectionsPerRequest = 4

const (
	headerTimeout = 5 * time.Second
	stallTimeout  = 30 * time.Second // without progress in a body or a response
	idleTimeout   = 2 * time.Minute
	closeTimeout  = time.Second // for responses that are in flight at a shutdown
	maxHeader     = 64 << 10    // with the path, which can hold a command
)

// A Gateway is the HTTP port of one server.
type Gateway struct {
	Options
	http      http.Server
	listeners []net.Listener
	chunks    sync.Pool // for reading bodies
	closing   atomic.Bool

	requests, subscriptions, memory atomic.Int64 // in use
	total, refused                  atomic.Int64

	mu   sync.Mutex
	open int
	idle map[net.Conn]struct{} // open connections without a request
}

// Listen starts to serve.
func Listen(o Options) (*Gateway, error) {
	g := &Gateway{Options: o, idle: map[net.Conn]struct{}{}}
	g.http = http.Server{Handler: g, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ConnState: g.track, ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug)}
	g.chunks.New = func() any { return new([smallBuffer / 2]byte) }
	if len(o.Bind) == 0 {
		return nil, errors.New("rest-bind names no address")
	}
	var listeners []net.Listener
	for _, host := range o.Bind {
		if host == "*" {
			host = ""
		}
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(o.Port)))
		if err != nil {
			for _, l := range listeners {
				l.Close()
			}
			return nil, fmt.Errorf("rest-port: %w", err)
		}
		if o.TLS != nil {
			l = tls.NewListener(l, o.TLS)
		}
		listeners = append(listeners, l)
	}
	g.listeners = listeners
	for _, l := range listeners {
		go g.http.Serve(l) //nolint:errcheck // it ends with Close
		o.Log.Info("Ready for REST requests", "addr", l.Addr(), "tls", o.TLS != nil)
	}
	return g, nil
}

// Close frees the port, and gives the responses that are in flight a moment.
func (g *Gateway) Close() {
	g.closing.Store(true)
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if g.http.Shutdown(ctx) != nil {
		g.http.Close()
	}
	for _, l := range g.listeners { // Serve may not have begun
		l.Close()
	}
}

// track limits the open connections. A new one displaces an idle one, so that clients without a token cannot fill the port.
func (g *Gateway) track(c net.Conn, state http.ConnState) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch state {
	case http.StateNew:
		if g.open++; g.open > ConnectionsPerRequest*g.MaxRequests {
			victim := c
			for victim = range g.idle {
				break
			}
			delete(g.idle, victim)
			_ = victim.SetDeadline(time.Unix(1, 0)) // so that closing a TLS connection cannot block
			go victim.Close()
			if victim == c {
				return
			}
		}
		g.idle[c] = struct{}{}
	case http.StateIdle:
		g.idle[c] = struct{}{}
	case http.StateActive:
		delete(g.idle, c)
	default:
		delete(g.idle, c)
		g.open--
	}
}

// Info returns the names and values of the fields in INFO stats.
func (g *Gateway) Info() []any {
	return []any{"rest_requests", g.total.Load(), "rest_requests_refused", g.refused.Load(), "rest_requests_in_flight", g.requests.Load(),
		"rest_subscriptions", g.subscriptions.Load(), "rest_memory", g.memory.Load()}
}

// A failure is the response to a request as a whole.
type failure struct {
	status int
	text   string
}

func (f *failure) Error() string { return f.text }

func badRequest(format string, args ...any) error {
	return &failure{http.StatusBadRequest, "ERR " + fmt.Sprintf(format, args...)}
}

// overLimit returns the refusal of a request that has not run.
func (g *Gateway) overLimit(status int, parameter string, limit int) error {
	g.refused.Add(1)
	return &failure{status, fmt.Sprintf("ERR the request was not run: it exceeds %s (%d)", parameter, limit)}
}

// ServeHTTP implements http.Handler.
func (g *Gateway) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	g.total.Add(1)
	x := &exchange{g: g, w: w, r: r, control: http.NewResponseController(w), client: Client{Queued: Plain}}
	x.body.g, x.replies.g = g, g
	defer x.body.release()
	defer x.replies.release()
	if err := x.serve(); err != nil {
		x.fail(err)
	}
}

// An exchange is one request and its response.
type exchange struct {
	g       *Gateway
	w       http.ResponseWriter
	r       *http.Request
	control *http.ResponseController

	client        Client
	endpoint      endpoint
	base64, resp2 bool // the format of the response
	bodyRead      bool
	body, replies Buffer
	out           []byte // of the response, not written yet
}

func (x *exchange) serve() error {
	g := x.g
	path, query, err := x.readHeader()
	if err != nil {
		return err
	}
	inFlight, limit := &g.requests, "rest-max-requests"
	if x.endpoint == subscription {
		inFlight, limit = &g.subscriptions, "the limit of subscriptions, which is rest-max-requests"
	}
	admit := func() error {
		if inFlight.Add(1) > int64(g.MaxRequests) {
			inFlight.Add(-1)
			return g.overLimit(http.StatusTooManyRequests, limit, g.MaxRequests)
		}
		return nil
	}
	space := g.chunks.Get().(*[smallBuffer / 2]byte)
	defer g.chunks.Put(space)
	x.body.Bytes = space[:0]
	// Only a known user may hold memory or a place among the requests while its body arrives.
	large, err := x.readBody(smallBuffer)
	if err == nil && large {
		err = x.authenticate()
	}
	if err == nil {
		err = admit()
	}
	if err != nil {
		return err
	}
	defer inFlight.Add(-1)
	if large {
		if _, err := x.readBody(g.MaxBody); err != nil {
			return err
		}
	}
	if x.endpoint == subscription {
		return x.subscribe(path)
	}
	list, err := x.parse(path, query)
	if err != nil {
		if refusal := x.authenticate(); refusal != nil {
			return refusal
		}
		return err
	}
	x.body.Bytes = nil // its share of the memory now stands for the commands
	if err := x.run(list); err != nil {
		return err
	}
	return x.respond()
}
