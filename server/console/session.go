package console

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/internal/httporigin"
)

// A session is a user in a browser. The browser has its id in a cookie, which scripts cannot read. With each request that may
// change something it sends the session's token, which another site's page cannot know.

const (
	sessionIdle  = 12 * time.Hour // without a request
	maxSessions  = 1000           // the one that was idle for the longest time ends
	maxFreeConns = 2              // of a session
	connIdle     = time.Minute
	maxBody      = 4 << 20
)

type session struct {
	id, token, user, password string
	remote                    bool // it began on another machine or through a proxy, so its user needs a password

	life   context.Context // ends with the session
	cancel context.CancelFunc

	mu   sync.Mutex
	used time.Time
	free []*conn // connections that no request uses

	requests requestIDs
}

// sessions are all sessions by id.
type sessions struct {
	now  func() time.Time
	mu   sync.Mutex
	byID map[string]*session
}

func (l *sessions) add(s *session) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byID == nil {
		l.byID = map[string]*session{}
	}
	if len(l.byID) >= maxSessions {
		var oldest *session
		for _, o := range l.byID {
			if oldest == nil || o.lastUse().Before(oldest.lastUse()) {
				oldest = o
			}
		}
		delete(l.byID, oldest.id)
		oldest.end()
	}
	l.byID[s.id] = s
}

// find returns the session of a request's cookie, or nil. Local and remote requests never share a session: a local one may lack a
// password, and its connections have the permissions of local clients.
func (l *sessions) find(r *http.Request) *session {
	id, err := r.Cookie(cookie(r))
	if err != nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if s := l.byID[id.Value]; s != nil && s.remote != httporigin.Of(r).Local() && l.now().Sub(s.lastUse()) <= sessionIdle {
		return s
	}
	return nil
}

func (l *sessions) all() []*session {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Values(l.byID))
}

func (l *sessions) remove(s *session) {
	l.mu.Lock()
	delete(l.byID, s.id)
	l.mu.Unlock()
	s.end()
}

func (l *sessions) closeAll() { l.tidy(l.now().Add(2 * sessionIdle)) }

// tidy ends old sessions, and closes connections that were not used lately.
func (l *sessions) tidy(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for id, s := range l.byID {
		switch idle := now.Sub(s.lastUse()); {
		case idle > sessionIdle:
			delete(l.byID, id)
			s.end()
		case idle > connIdle:
			s.release()
			s.requests.clear()
		}
	}
}

func (s *session) lastUse() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.used
}

func (s *session) end() {
	s.cancel()
	s.release()
}

// release closes the connections that no request uses.
func (s *session) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.free {
		c.Close()
	}
	s.free = nil
}

// take returns a connection of the session's user: a free one that the server has not closed, or a new one.
func (s *session) take(c *Console, r *http.Request) (*conn, error) {
	for {
		s.mu.Lock()
		s.used = c.sessions.now()
		n := len(s.free)
		if n == 0 {
			s.mu.Unlock()
			return c.connect(r, s.user, s.password)
		}
		x := s.free[n-1]
		s.free = s.free[:n-1]
		s.mu.Unlock()
		x.SetDeadline(time.Now().Add(runTime))
		if _, err := x.exchange([]string{"PING"}); err == nil {
			return x, nil
		}
		x.Close()
	}
}

// give returns a connection after a request.
func (s *session) give(c *conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.life.Err() != nil || len(s.free) >= maxFreeConns {
		c.Close()
		return
	}
	s.free = append(s.free, c)
}

// cookie names the cookie after the port, because browsers send a cookie to every port of a machine.
func cookie(r *http.Request) string {
	_, port, err := net.SplitHostPort(r.Host)
	if err != nil {
		port = "0"
	}
	return "evald-console-" + port
}

// view answers a request of a session.
type view func(w http.ResponseWriter, r *http.Request, s *session)

// userName returns the ACL user of a login, whose name may be empty.
func userName(given string) string { return cmp.Or(given, "default") }

// verify returns the ACL rules of a session's user. It ends the session if its login would now be refused.
func (c *Console) verify(s *session) (rules string, err error) {
	server := c.server.Load()
	if server == nil {
		return "", errNoServer
	}
	rules, known := server.LoginRules(userName(s.user), s.password)
	switch {
	case !known:
		return "", errNoServer
	case rules == "", s.life.Err() != nil, s.remote && server.TakesAnyPassword(s.user):
		c.sessions.remove(s)
		return "", errNoSession
	}
	return rules, nil
}

// with is withCookie for a session whose login is still valid. It refuses a request that has arrived before.
func (c *Console) with(v view) http.HandlerFunc {
	return c.withCookie(func(w http.ResponseWriter, r *http.Request, s *session) {
		if _, err := c.verify(s); err != nil {
			fail(w, status(err), err)
			return
		}
		if s.requests.repeated(r.Header.Get("X-Request")) {
			fail(w, http.StatusBadGateway, errLostAnswer)
			return
		}
		v(w, r, s)
	})
}

// withCookie finds the request's session. A POST must have its token.
func (c *Console) withCookie(v view) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		s := c.sessions.find(r)
		if s == nil {
			fail(w, http.StatusUnauthorized, errNoSession)
			return
		}
		if r.Method != http.MethodGet && subtle.ConstantTimeCompare([]byte(r.Header.Get("X-Token")), []byte(s.token)) == 0 {
			fail(w, http.StatusForbidden, errors.New("the request does not come from the console's page"))
			return
		}
		v(w, r, s)
	}
}

// login begins a session. A user without a name is the one that a client is who does not log in.
func (c *Console) login(w http.ResponseWriter, r *http.Request) {
	var who struct{ User, Password string }
	if !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		fail(w, http.StatusUnsupportedMediaType, errors.New("the console requires JSON"))
		return
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 64<<10)).Decode(&who); err != nil {
		fail(w, http.StatusBadRequest, err)
		return
	}
	server := c.server.Load()
	if server == nil {
		fail(w, status(errNoServer), errNoServer)
		return
	}
	origin := httporigin.Of(r)
	from := network(origin.Addr.Addr())
	if who.User != "" {
		if wait := c.failures.begin(from, time.Now()); wait > 0 {
			seconds := strconv.Itoa(int(wait/time.Second) + 1)
			w.Header().Set("Retry-After", seconds)
			fail(w, http.StatusTooManyRequests, errors.New("too many failed logins: try again in "+seconds+" s"))
			return
		}
	}
	if !origin.Local() && (who.User == "" || server.TakesAnyPassword(who.User)) {
		fail(w, http.StatusUnauthorized, errors.New("log in as a user with a password: remote access requires one"))
		return
	}
	conn, err := c.connect(r, who.User, who.Password)
	if err != nil {
		fail(w, status(err), err)
		return
	}
	if who.User != "" {
		c.failures.succeed(from)
	}
	if previous := c.sessions.find(r); previous != nil {
		c.sessions.remove(previous)
	}
	s := &session{id: rand.Text(), token: rand.Text(), user: who.User, password: who.Password, remote: !origin.Local(),
		used: c.sessions.now()}
	s.life, s.cancel = context.WithCancel(context.Background())
	s.give(conn)
	c.sessions.add(s)
	http.SetCookie(w, &http.Cookie{Name: cookie(r), Value: s.id, Path: "/console/", HttpOnly: true, Secure: origin.TLS,
		SameSite: http.SameSiteStrictMode})
	c.showSession(w, r, s)
}

// showSession tells a page who it serves, and gives it the session's token.
func (c *Console) showSession(w http.ResponseWriter, r *http.Request, s *session) {
	answer(w, map[string]any{"user": userName(s.user), "token": s.token, "readOnly": c.o.ReadOnly, "open": s.user == ""})
}

func (c *Console) logout(w http.ResponseWriter, r *http.Request, s *session) {
	c.sessions.remove(s)
	http.SetCookie(w, &http.Cookie{Name: cookie(r), Path: "/console/", MaxAge: -1})
	w.WriteHeader(http.StatusNoContent)
}

func answer(w http.ResponseWriter, v any) {
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(v)
}

func fail(w http.ResponseWriter, code int, err error) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	json.NewEncoder(w).Encode(map[string]string{"error": err.Error()})
}

// failures slow down whoever guesses passwords: an address has five tries, and gets one back a minute.
type failures struct {
	mu     sync.Mutex
	byAddr map[string]time.Time // when all tries are back
}

const (
	freeTries   = 5
	tryAgain    = time.Minute
	maxGuessers = 10_000 // addresses remembered
)

// begin counts a try as failed before it is made, so that many at once do not help. It returns how long to wait instead.
func (f *failures) begin(from string, now time.Time) time.Duration {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.byAddr == nil || len(f.byAddr) >= maxGuessers {
		f.byAddr = map[string]time.Time{}
	}
	whole := f.byAddr[from]
	if whole.Before(now) {
		whole = now
	}
	if wait := whole.Sub(now) - (freeTries-1)*tryAgain; wait > 0 {
		return wait
	}
	f.byAddr[from] = whole.Add(tryAgain)
	return 0
}

// succeed gives back the try of somebody who has logged in, but none that failed: a user could guess another's password between
// two logins.
func (f *failures) succeed(from string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.byAddr[from] = f.byAddr[from].Add(-tryAgain)
}

// network returns by what tries are counted: an IPv4 address, or the IPv6 network of which one machine can have every address.
func network(addr netip.Addr) string {
	if addr.Is6() {
		prefix, _ := addr.Prefix(64)
		return prefix.String()
	}
	return addr.String()
}
