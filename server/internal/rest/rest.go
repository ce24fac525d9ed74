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

	"github.com/evald/evald/internal/fair"
)

// Options say where a Gateway listens, and what it accepts.
type Options struct {
	Port int
	Bind []string    // addresses; * for all
	TLS  *tls.Config // nil: plain HTTP
	Log  *slog.Logger
	Node Node

	Barrier Barrier

	MaxBody     int     // bytes of one request
	MaxCommands int     // in a pipeline or transaction
	MaxRequests int     // in flight. As many subscriptions are allowed besides them
	Memory      *Budget // for all large bodies, their commands and their replies
}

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
	draining  chan struct{} // closed when closing is set
	forwarded atomic.Int64  // requests that wait for another node
	traffic   traffic

	connections               connections
	tokens                    tokens
	requests, subscriptions   places
	total, refused, displaced atomic.Int64
}

// Listen starts to serve.
func Listen(o Options) (*Gateway, error) {
	g := &Gateway{Options: o}
	g.connections.limit, g.connections.open = ConnectionsPerRequest*o.MaxRequests, map[net.Conn]*fair.Claim[net.Conn]{}
	g.tokens.checks = make(chan struct{}, 2*g.connections.limit)
	g.http = http.Server{Handler: g, ReadHeaderTimeout: headerTimeout, IdleTimeout: idleTimeout, MaxHeaderBytes: maxHeader,
		ConnContext: g.connections.accept, ConnState: g.connections.track, ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug)}
	g.draining = make(chan struct{})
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
		l = countingListener{l, &g.traffic}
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
	g.Drain()
	ctx, cancel := context.WithTimeout(context.Background(), closeTimeout)
	defer cancel()
	if g.http.Shutdown(ctx) != nil {
		g.http.Close()
	}
	for _, l := range g.listeners { // Serve may not have begun
		l.Close()
	}
}

// Info returns the names and values of the fields in INFO stats.
func (g *Gateway) Info() []any {
	requests, _ := g.requests.use(0)
	subscriptions, _ := g.subscriptions.use(0)
	return []any{"rest_requests", g.total.Load(), "rest_requests_refused", g.refused.Load(), "rest_requests_displaced", g.displaced.Load(),
		"rest_requests_in_flight", requests, "rest_subscriptions", subscriptions, "rest_memory", g.Memory.used()}
}

// Top calls show for requests and for subscriptions, with the n users who have the most.
func (g *Gateway) Top(n int, show func(pool string, holdings []fair.Holding)) {
	_, top := g.requests.use(n)
	show("rest_requests_in_flight", top)
	_, top = g.subscriptions.use(n)
	show("rest_subscriptions", top)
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
	x := &exchange{g: g, w: w, r: r, control: http.NewResponseController(w), client: Client{Queued: Plain}, user: anonymous, began: time.Now()}
	x.ctx, x.cancel = context.WithCancelCause(context.WithoutCancel(r.Context()))
	x.client.HalfClosed = r.Context().Done()
	x.body, x.replies = x.newBuffer(), x.newBuffer()
	x.answer()
	if x.uploading() {
		x.discardBody()
	}
}

func (x *exchange) answer() {
	defer x.finish()
	if err := x.admit(); err != nil {
		x.fail(err)
	}
}

// An exchange is one request and its response.
type exchange struct {
	g       *Gateway
	w       http.ResponseWriter
	r       *http.Request
	control *http.ResponseController

	user     string
	began    time.Time
	started  time.Time // when its commands were complete
	place    fair.Claim[*exchange]
	overtime *time.Timer // ends it after it has lost its place

	mu     sync.Mutex // orders GiveWay with the deadlines, and with changes of bodyRead
	ctx    context.Context
	cancel context.CancelCauseFunc

	client        Client
	endpoint      endpoint
	base64, resp2 bool // the format of the response
	bodyRead      bool
	unavailable   bool // the reply was a ServerError
	body, replies Buffer
	moved         []byte // continues a subscription at the next leader; nil: it starts again
	out           []byte // of the response, not written yet
}

// admit serves a request if its user gets a place for it. It returns the error of one that gets none.
func (x *exchange) admit() error {
	g := x.g
	path, query, err := x.readHeader()
	if err == nil {
		err = x.identify()
	}
	if err != nil {
		return err
	}
	inFlight, limit := &g.requests, "rest-max-requests"
	if x.endpoint == subscription {
		inFlight, limit = &g.subscriptions, "the limit of subscriptions, which is rest-max-requests"
	}
	if !inFlight.take(x) {
		return g.overLimit(http.StatusTooManyRequests, limit, g.MaxRequests)
	}
	defer inFlight.leave(x)
	if err := x.serve(path, query); err != nil {
		x.fail(err)
	}
	return nil
}

func (x *exchange) serve(path, query []string) error {
	g := x.g
	if !g.connections.assign(x.r, x.user, false) {
		return errGaveWay
	}
	space := g.chunks.Get().(*[smallBuffer / 2]byte)
	defer g.chunks.Put(space)
	x.body.Bytes = space[:0]
	if err := x.readBody(); err != nil {
		return err
	}
	if x.endpoint == subscription {
		return x.subscribe(path)
	}
	list, err := x.prepare(path, query)
	if err != nil {
		if refusal := x.authenticate(); refusal != nil {
			return refusal
		}
		return err
	}
	if err := x.run(list); err != nil {
		return err
	}
	return x.respond()
}
