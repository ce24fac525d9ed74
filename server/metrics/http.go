package metrics

import (
	"context"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/evald/evald/server"
	"github.com/evald/evald/server/console"
)

// Options say where the HTTP port is, and who may read it.
type Options struct {
	Port     int
	Bind     []string         // addresses; * for all
	Hosts    []string         // names by which it may be called, besides those that are always allowed
	Password string           // for /metrics and the profiles; "" for none
	Profile  bool             // serve /debug/pprof/
	TLS      *tls.Config      // nil: plain HTTP
	Console  *console.Console // pages for people; nil for none
	Traces   *Traces          // whose figures are shown; nil for none
	Log      *slog.Logger

	// With shards, the supervisor sets Shards, which returns a new slice. Each of its processes sets Listener instead of
	// Port and Bind. They share Token.
	Shards   func() []Shard
	Listener net.Listener
	Token    string
}

// Site answers over HTTP for a server. In a cluster one server follows another in the same process.
type Site struct {
	o         Options
	http      http.Server
	listeners []net.Listener
	open      atomic.Int32 // connections
	server    atomic.Pointer[server.Server]
	figures   recent[server.Figures]
	trouble   recent[string]
}

// Listen starts to answer. Until Show is called the server is alive, but not ready.
func Listen(o Options) (*Site, error) {
	s := &Site{o: o, figures: newRecent[server.Figures](), trouble: newRecent[string]()}
	if name, err := os.Hostname(); err == nil {
		s.o.Hosts = append(slices.Clone(o.Hosts), name)
	}
	s.http = http.Server{Handler: s.handler(), ReadHeaderTimeout: 5 * time.Second, IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		WriteTimeout: time.Minute, ConnState: s.count, ErrorLog: slog.NewLogLogger(o.Log.Handler(), slog.LevelDebug)}
	for _, host := range o.Bind {
		if host == "*" {
			host = ""
		}
		l, err := net.Listen("tcp", net.JoinHostPort(host, strconv.Itoa(o.Port)))
		if err != nil {
			return nil, errors.Join(fmt.Errorf("http-port: %w", err), s.Close())
		}
		if o.TLS != nil {
			l = tls.NewListener(l, o.TLS)
		}
		s.listeners = append(s.listeners, l)
	}
	for _, l := range s.listeners {
		go s.http.Serve(l)
		if o.Shards != nil {
			o.Log.Info("Ready for HTTP requests", "addr", l.Addr())
			continue
		}
		o.Log.Info("Ready for HTTP requests", "addr", l.Addr(), "console", o.Console != nil)
	}
	if o.Listener != nil {
		go s.http.Serve(o.Listener)
	}
	return s, nil
}

// count closes new connections while there are too many, so that they take no file descriptors from the server's clients.
func (s *Site) count(c net.Conn, state http.ConnState) {
	switch state {
	case http.StateNew:
		if s.open.Add(1) > server.HTTPFiles {
			c.Close()
		}
	case http.StateClosed:
		s.open.Add(-1)
	}
}

// Show names the server that the site answers for from now on.
func (s *Site) Show(of *server.Server) {
	s.server.Store(of)
	if s.o.Console != nil {
		s.o.Console.Show(of)
	}
}

// Addrs returns the addresses on which the site listens, one for each of Options.Bind.
func (s *Site) Addrs() (addrs []net.Addr) {
	for _, l := range s.listeners {
		addrs = append(addrs, l.Addr())
	}
	return addrs
}

// Close ends the site.
func (s *Site) Close() error {
	err := s.http.Close()
	for _, l := range s.listeners {
		l.Close()
	}
	if s.o.Console != nil {
		s.o.Console.Close()
	}
	return err
}

func (s *Site) handler() http.Handler {
	if s.o.Shards != nil {
		return (&front{Site: s}).handler()
	}
	all := prometheus.NewRegistry()
	all.MustRegister(newCollector(s.readFigures), collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	if s.o.Traces != nil {
		all.MustRegister(s.o.Traces.counters()...)
	}
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", s.private(promhttp.HandlerFor(all, promhttp.HandlerOpts{MaxRequestsInFlight: 4})))
	mux.HandleFunc("GET /healthz", s.healthz)
	mux.HandleFunc("GET /readyz", s.readyz)
	if s.o.Profile {
		mux.Handle("GET /debug/pprof/", s.private(http.HandlerFunc(pprof.Index)))
		mux.Handle("GET /debug/pprof/profile", s.private(http.HandlerFunc(pprof.Profile)))
		mux.Handle("GET /debug/pprof/trace", s.private(http.HandlerFunc(pprof.Trace)))
	}
	if s.o.Console != nil {
		mux.Handle("/console/", s.o.Console)
		mux.Handle("GET /{$}", http.RedirectHandler("/console/", http.StatusFound))
	}
	if s.o.Listener != nil {
		return s.supervised(mux)
	}
	return s.called(mux)
}

// called refuses requests for a name that is not this machine's. A web page can point a name of its own to this address, and
// would then read what it gets (DNS rebinding).
func (s *Site) called(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host := r.Host
		if h, _, err := net.SplitHostPort(host); err == nil {
			host = h
		}
		_, err := netip.ParseAddr(strings.Trim(host, "[]"))
		known := func(name string) bool { return strings.EqualFold(name, host) }
		if err != nil && !known("localhost") && !slices.ContainsFunc(s.o.Hosts, known) {
			http.Error(w, fmt.Sprintf("%q is not a name of this server: add it to http-hosts", host), http.StatusMisdirectedRequest)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// private asks for the password. Prometheus sends it by basic_auth, or as a bearer token by authorization.
func (s *Site) private(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, given, ok := r.BasicAuth()
		if !ok {
			given, _ = strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
		}
		if subtle.ConstantTimeCompare([]byte(given), []byte(s.o.Password)) == 0 && s.o.Password != "" {
			w.Header().Set("WWW-Authenticate", `Basic realm="evald"`)
			http.Error(w, "this page requires the password in http-password", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

// healthz answers whether the process is to go on. One that loads, follows or has a full disk is.
func (s *Site) healthz(w http.ResponseWriter, r *http.Request) {
	if _, err := s.readTrouble(r.Context()); err == errSilent {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	io.WriteString(w, "ok\n")
}

// readyz answers whether clients are to be sent here.
func (s *Site) readyz(w http.ResponseWriter, r *http.Request) {
	why, err := s.readTrouble(r.Context())
	switch {
	case err != nil:
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
	case why != "":
		http.Error(w, why, http.StatusServiceUnavailable)
	default:
		io.WriteString(w, "ok\n")
	}
}

func (s *Site) readFigures(ctx context.Context) (server.Figures, error) {
	return s.figures.get(ctx, s.server.Load(), (*server.Server).Figures)
}

func (s *Site) readTrouble(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	return s.trouble.get(ctx, s.server.Load(), (*server.Server).Trouble)
}
