package client

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"net/http"
	"strings"
	"sync"
	"time"
)

// SessionHTTP gives every request of net/http a session. A cookie holds its token. Scripts cannot read the
// cookie, and browsers send it only over TLS and not with requests that other sites make.
type SessionHTTP struct {
	Sessions *Sessions
	// CookieName is "__Host-session" by default: browsers accept it over TLS only and for no other host.
	CookieName string
	// Insecure allows plain HTTP, for development; the cookie is "session" then.
	Insecure bool
	// SameSite is Lax by default.
	SameSite http.SameSite
	// OnError is called when a session could not be read or stored. By default the request fails with 503.
	OnError func(w http.ResponseWriter, r *http.Request, err error)
	// Timeout is how long reading, storing, Login and Logout each wait for the server: 2 s by default. An outage is logged.
	Timeout time.Duration
}

// sessionTimeout is longer than defaultTimeout, because a request cannot do without its session.
const sessionTimeout = 2 * time.Second

func (h SessionHTTP) cookieName() string {
	switch {
	case h.CookieName != "":
		return h.CookieName
	case h.Insecure:
		return "session"
	}
	return "__Host-session"
}

// Handler wraps next. Within it, RequestSession returns the session. Changes are stored before the first
// byte of the answer. A session that is never written to is not stored at all.
func (h SessionHTTP) Handler(next http.Handler) http.Handler {
	guard := h.Sessions.c.newGuard("the session store "+h.Sessions.o.Prefix+" is unavailable", cmp.Or(h.Timeout, sessionTimeout))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		rs := &HTTPSession{h: h, guard: guard, set: map[string]string{}, removed: map[string]bool{}}
		// A cookie that names no session is not deleted: the browser may have a newer one by the time of the answer.
		if cookie, err := r.Cookie(h.cookieName()); err == nil {
			if err := rs.load(r.Context(), cookie.Value); err != nil {
				h.fail(w, r, err)
				return
			}
		}
		sw := &sessionWriter{ResponseWriter: w, r: r, rs: rs}
		next.ServeHTTP(sw, r.WithContext(context.WithValue(r.Context(), sessionKey{}, rs)))
		sw.commit()
	})
}

func (h SessionHTTP) fail(w http.ResponseWriter, r *http.Request, err error) {
	if h.OnError != nil {
		h.OnError(w, r, err)
		return
	}
	http.Error(w, http.StatusText(http.StatusServiceUnavailable), http.StatusServiceUnavailable)
}

func (h SessionHTTP) cookie(w http.ResponseWriter, value string, life time.Duration) {
	c := &http.Cookie{Name: h.cookieName(), Value: value, Path: "/", HttpOnly: true, Secure: !h.Insecure,
		SameSite: h.SameSite}
	if c.SameSite == 0 {
		c.SameSite = http.SameSiteLaxMode
	}
	if value == "" {
		c.MaxAge = -1
	} else {
		c.MaxAge = int(life / time.Second)
	}
	http.SetCookie(w, c)
	w.Header().Add("Cache-Control", `no-cache="Set-Cookie"`)
}

// varyByCookie keeps shared caches from serving one user's answer to another.
func varyByCookie(header http.Header) {
	for name := range strings.SplitSeq(strings.Join(header.Values("Vary"), ","), ",") {
		if strings.EqualFold(strings.TrimSpace(name), "Cookie") {
			return
		}
	}
	header.Add("Vary", "Cookie")
}

type sessionKey struct{}

// RequestSession returns the session of a request within SessionHTTP.Handler, and nil elsewhere.
func RequestSession(ctx context.Context) *HTTPSession {
	rs, _ := ctx.Value(sessionKey{}).(*HTTPSession)
	return rs
}

// HTTPSession is a request's session. It is safe for use by the goroutines of one request.
type HTTPSession struct {
	h       SessionHTTP
	guard   *guard
	mu      sync.Mutex
	sess    *Session // nil: none yet
	late    bool     // a login has just replaced the request's cookie
	set     map[string]string
	removed map[string]bool
	fresh   bool // the cookie must be sent
	ended   bool
}

func (rs *HTTPSession) load(ctx context.Context, token string) error {
	if _, _, err := parseToken(token); err != nil {
		return nil // the guard would take this for a reply
	}
	err := rs.guard.run(ctx, func(ctx context.Context) (err error) {
		rs.sess, err = rs.h.Sessions.find(ctx, token, 1)
		return err
	})
	if errors.Is(err, ErrNotFound) {
		rs.late = err == errSuperseded
		return nil
	}
	return err
}

// Get returns a field, "" if it is not set.
func (rs *HTTPSession) Get(name string) string {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if v, ok := rs.set[name]; ok {
		return v
	}
	if rs.sess == nil || rs.removed[name] {
		return ""
	}
	return rs.sess.Fields[name]
}

// Put sets a field, which is stored with the answer. Names must not begin with "_".
func (rs *HTTPSession) Put(name, value string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.set[name] = value
	delete(rs.removed, name)
}

// Remove deletes a field.
func (rs *HTTPSession) Remove(name string) {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	delete(rs.set, name)
	rs.removed[name] = true
}

// Login starts a session of the user under a new token, and ends the old one at once. It keeps the fields that this
// request has put, and the others if the old session is anonymous or the same user's. Call it before writing the answer.
func (rs *HTTPSession) Login(ctx context.Context, user string) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	fields := rs.sess.fieldsFor(user)
	for name := range rs.removed {
		delete(fields, name)
	}
	maps.Copy(fields, rs.set)
	var fresh *Session
	err := rs.guard.run(ctx, func(ctx context.Context) (err error) {
		fresh, _, err = rs.h.Sessions.login(ctx, rs.sess, user, fields)
		return err
	})
	if err != nil {
		return err
	}
	rs.sess, rs.fresh, rs.ended = fresh, true, false
	clear(rs.set)
	clear(rs.removed)
	return nil
}

// Logout ends the session and its cookie.
func (rs *HTTPSession) Logout(ctx context.Context) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.ended = true
	clear(rs.set)
	clear(rs.removed)
	if rs.sess == nil {
		return nil
	}
	err := rs.guard.run(ctx, func(ctx context.Context) error { return rs.h.Sessions.Destroy(ctx, rs.sess) })
	rs.sess = nil
	return err
}

// store writes the fields that were put and removed. Another request may have changed the session meanwhile.
// Fields are set one by one, so that both requests' changes stay. A session that has ended stays ended.
func (rs *HTTPSession) store(ctx context.Context) error {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if len(rs.set) == 0 && len(rs.removed) == 0 {
		return nil
	}
	if rs.sess == nil {
		if len(rs.set) == 0 || rs.late { // a new cookie would replace that of the login
			return nil
		}
		return rs.guard.run(ctx, func(ctx context.Context) (err error) {
			rs.sess, _, err = rs.h.Sessions.Create(ctx, "", rs.set)
			rs.fresh = err == nil
			return err
		})
	}
	var remove []string
	for name := range rs.removed {
		remove = append(remove, name)
	}
	latest := *rs.sess
	latest.Version = -1
	err := rs.guard.run(ctx, func(ctx context.Context) error { return rs.h.Sessions.Update(ctx, &latest, rs.set, remove...) })
	if errors.Is(err, ErrNotFound) { // another request has logged in or out, and sends the cookie
		rs.sess = nil
		return nil
	}
	return err
}

// sessionWriter stores the session before the header is written.
type sessionWriter struct {
	http.ResponseWriter
	r  *http.Request
	rs *HTTPSession

	done, failed bool // done: commit has run; failed: the session was not stored, and the answer is an error
}

// Unwrap is for http.ResponseController.
func (w *sessionWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// FlushError stores the session before a flush sends the header. http.ResponseController calls it.
func (w *sessionWriter) FlushError() error {
	if !w.commit() {
		return http.ErrAbortHandler
	}
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// Flush implements http.Flusher.
func (w *sessionWriter) Flush() { w.FlushError() }

// Hijack implements http.Hijacker. It stores the session first, and returns http.ErrNotSupported with HTTP/2.
func (w *sessionWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if !w.commit() {
		return nil, nil, http.ErrAbortHandler
	}
	return http.NewResponseController(w.ResponseWriter).Hijack()
}

func (w *sessionWriter) WriteHeader(code int) {
	if (code >= 200 || code == http.StatusSwitchingProtocols) && !w.commit() {
		return
	}
	w.ResponseWriter.WriteHeader(code)
}

func (w *sessionWriter) Write(p []byte) (int, error) {
	if !w.commit() {
		return 0, http.ErrAbortHandler
	}
	return w.ResponseWriter.Write(p)
}

// commit stores the session, once. It returns false if that failed: the answer is then an error.
func (w *sessionWriter) commit() bool {
	if w.done {
		return !w.failed
	}
	w.done = true
	varyByCookie(w.Header())
	if err := w.rs.store(w.r.Context()); err != nil {
		w.failed = true
		w.rs.h.fail(w.ResponseWriter, w.r, err)
		return false
	}
	w.rs.mu.Lock()
	defer w.rs.mu.Unlock()
	switch {
	case w.rs.fresh && w.rs.sess != nil:
		w.rs.h.cookie(w.ResponseWriter, w.rs.sess.Token, w.rs.sess.Deadline)
	case w.rs.ended:
		w.rs.h.cookie(w.ResponseWriter, "", 0)
	}
	return true
}
