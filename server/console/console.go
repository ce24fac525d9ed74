// Package console shows a server in a browser: what it does now, what its functions cost, its keys. People log in as ACL
// users. Whatever a page does it does by commands of that user, over a connection like any client's.
package console

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/evald/evald/internal/httporigin"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/server"
)

// Options say what the console may do.
type Options struct {
	ReadOnly bool // refuse every command that changes something
	Log      *slog.Logger
	Now      func() time.Time // the clock by which sessions expire; nil for the system's
}

// Console answers the requests below /console/. In a cluster one server follows another in the same process.
type Console struct {
	o        Options
	server   atomic.Pointer[server.Server]
	sessions sessions
	deleted  deletedKeys
	failures failures
	history  history
	streams  atomic.Int32 // of live
	handler  http.Handler
	allowed  allowlist
	checker  *check.Checker
	end      context.CancelFunc
}

//go:embed web
var files embed.FS

// New returns a console, which begins to watch the server that Show names.
func New(o Options) *Console {
	commands := server.Commands()
	c := &Console{o: o, allowed: allowlist{commands}, checker: check.New(commands)}
	if c.sessions.now = o.Now; o.Now == nil {
		c.sessions.now = time.Now
	}
	c.history.init()
	c.handler = c.routes()
	ctx, end := context.WithCancel(context.Background())
	c.end = end
	go c.watch(ctx)
	return c
}

// Show names the server that the console shows from now on.
func (c *Console) Show(of *server.Server) { c.server.Store(of) }

// Close ends all sessions.
func (c *Console) Close() {
	c.end()
	c.sessions.closeAll()
}

// handlers returns every route by its pattern.
func (c *Console) handlers() map[string]http.HandlerFunc {
	return map[string]http.HandlerFunc{
		"GET /console/":          pages().ServeHTTP,
		"POST /console/login":    c.login,
		"POST /console/logout":   c.withCookie(c.logout),
		"GET /console/session":   c.with(c.showSession),
		"POST /console/run":      c.with(c.run),
		"POST /console/change":   c.with(c.change),
		"POST /console/may":      c.with(c.may),
		"POST /console/check":    c.with(c.check),
		"POST /console/header":   c.with(c.header),
		"POST /console/breaking": c.with(c.breaking),
		"GET /console/history":   c.with(c.showHistory),
		"GET /console/patterns":  c.with(c.patterns),
		"GET /console/leader":    c.with(c.showLeader),
		"GET /console/live":      c.with(c.live),
	}
}

func (c *Console) routes() http.Handler {
	mux := http.NewServeMux()
	for pattern, handler := range c.handlers() {
		mux.Handle(pattern, handler)
	}
	return http.NewCrossOriginProtection().Handler(mux)
}

// ServeHTTP answers browsers on this machine, and others if they speak TLS: a password must not cross a network in clear.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h := w.Header()
	h.Set("Content-Security-Policy", "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "+
		"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'")
	h.Set("X-Content-Type-Options", "nosniff")
	h.Set("Referrer-Policy", "no-referrer")
	h.Set("Cross-Origin-Opener-Policy", "same-origin")
	h.Set("Cross-Origin-Resource-Policy", "same-origin")
	h.Set("Cache-Control", "no-store")
	if from := httporigin.Of(r); !from.Local() && !from.TLS {
		http.Error(w, "Remote access to the console requires TLS: set http-tls, or use an SSH tunnel. "+
			"A proxy on this machine that serves HTTPS must send X-Forwarded-Proto: https.", http.StatusForbidden)
		return
	}
	c.handler.ServeHTTP(w, r)
}

// pages serves the embedded files. A browser keeps them, and asks each time whether they have changed.
func pages() http.Handler {
	type file struct {
		text []byte
		tag  string
	}
	web := map[string]file{}
	err := fs.WalkDir(files, "web", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := files.ReadFile(name)
		sum := sha256.Sum256(text)
		web[strings.TrimPrefix(name, "web/")] = file{text, `"` + hex.EncodeToString(sum[:8]) + `"`}
		return err
	})
	if err != nil {
		panic(err) // the files are part of the binary
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		name := cmp.Or(strings.TrimPrefix(r.URL.Path, "/console/"), "index.html")
		f, ok := web[name]
		if !ok {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Cache-Control", "no-cache")
		w.Header().Set("ETag", f.tag)
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(f.text))
	})
}

// peer is the console's end of a connection. The server sees the browser's address at the other end.
type peer struct {
	net.Conn
	remote, local  net.Addr
	user, password string
}

// ConsoleLogin makes the server close the connection when these credentials are revoked.
func (p peer) ConsoleLogin() (user, password string) { return p.user, p.password }

func (p peer) RemoteAddr() net.Addr { return p.remote }
func (p peer) LocalAddr() net.Addr  { return p.local }

// dial opens a connection to the server for a request's browser. It returns nil if there is no server yet.
func (c *Console) dial(r *http.Request, user, password string) net.Conn {
	s := c.server.Load()
	if s == nil {
		return nil
	}
	p := peer{remote: net.TCPAddrFromAddrPort(httporigin.Of(r).Addr), local: &net.TCPAddr{}, user: userName(user), password: password}
	if at, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		p.local = at
	}
	ours, theirs := net.Pipe()
	p.Conn = theirs
	s.ServeConn(p)
	return ours
}
