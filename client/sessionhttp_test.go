package client

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// site serves a shop over net/http. Its result requests a path with a token, and returns the answer and its body.
func site(t *testing.T, h SessionHTTP, during func()) func(path, token string) (*http.Response, string) {
	server := httptest.NewServer(h.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s, query := RequestSession(r.Context()), r.URL.Query()
		for name := range query {
			s.Put(name, query.Get(name))
		}
		switch r.URL.Path {
		case "/login":
			if err := s.Login(r.Context(), query.Get("user")); err != nil {
				t.Error(err)
			}
		case "/slow":
			during()
		case "/gzip":
			w.Header().Set("Vary", "Accept-Encoding")
		case "/flush":
			w.(http.Flusher).Flush()
		case "/hijack":
			conn, _, err := w.(http.Hijacker).Hijack()
			if err != nil {
				t.Error(err)
				return
			}
			io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\nhijacked")
			conn.Close()
			return
		}
		fmt.Fprintf(w, "%s,%s,%s", s.Get("user"), s.Get("role"), s.Get("cart"))
	})))
	t.Cleanup(server.Close)
	return func(path, token string) (*http.Response, string) {
		t.Helper()
		request, _ := http.NewRequest("GET", server.URL+path, nil)
		request.AddCookie(&http.Cookie{Name: "__Host-session", Value: token})
		response, err := server.Client().Do(request)
		if err != nil {
			t.Error(err)
			return &http.Response{}, ""
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return response, string(body)
	}
}

func shop(t *testing.T) SessionHTTP {
	return SessionHTTP{Sessions: NewSessions(dial(t, Options{}), SessionOptions{Name: name(), Grace: time.Hour}), Timeout: time.Minute}
}

func tokenOf(response *http.Response, _ string) string {
	if cookies := response.Cookies(); len(cookies) == 1 {
		return cookies[0].Value
	}
	return ""
}

func TestLoginInheritsNoForeignFields(t *testing.T) {
	get := site(t, shop(t), nil)
	ann := tokenOf(get("/login?user=ann&role=admin", tokenOf(get("/?cart=3", ""))))
	ann = tokenOf(get("/login?user=ann", ann))
	if _, body := get("/", ann); body != "ann,admin,3" {
		t.Errorf("Ann has %s", body)
	}
	if _, body := get("/", tokenOf(get("/login?user=bob", ann))); body != "bob,," {
		t.Errorf("Bob has %s", body)
	}
}

func TestLateRequestKeepsTheNewCookie(t *testing.T) {
	get := site(t, shop(t), nil)
	for _, first := range []string{"/?cart=3", "/login?user=ann"} {
		before := tokenOf(get(first, ""))
		get("/login?user=ann", before)
		for _, path := range []string{"/", "/?cart=4"} {
			if response, body := get(path, before); len(response.Cookies()) > 0 || strings.Contains(body, "ann") {
				t.Errorf("%s after %s: %s, cookies %v", path, first, body, response.Cookies())
			}
		}
	}
	if tokenOf(get("/?cart=4", "anon-1."+newSecret())) == "" {
		t.Error("an expired cookie is not replaced")
	}
}

func TestOverlappingRequestKeepsTheNewCookie(t *testing.T) {
	h := shop(t)
	other := site(t, h, nil)
	before := tokenOf(other("/?cart=3", ""))
	get := site(t, h, func() { other("/login?user=ann", before) })
	if response, _ := get("/slow?cart=4", before); len(response.Cookies()) > 0 {
		t.Error(response.Cookies())
	}
}

func TestSessionWriterInterfaces(t *testing.T) {
	get := site(t, shop(t), nil)
	token := tokenOf(get("/flush?cart=3", ""))
	if _, body := get("/hijack?role=guest", token); body != "hijacked" {
		t.Error(body)
	}
	response, body := get("/gzip", token)
	if vary := strings.Join(response.Header.Values("Vary"), ", "); body != ",guest,3" || vary != "Accept-Encoding, Cookie" {
		t.Errorf("%s, Vary: %s", body, vary)
	}
}

func TestSessionOutage(t *testing.T) {
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	rdb := redis.NewClient(&redis.Options{Addr: silent.Addr().String(), ReadTimeout: -1})
	defer rdb.Close()
	var log bytes.Buffer
	sessions := NewSessions(New(rdb, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))}), SessionOptions{Name: "shop"})
	get := site(t, SessionHTTP{Sessions: sessions, Timeout: time.Millisecond}, nil)
	for path, token := range map[string]string{"/": "anon-1." + newSecret(), "/?cart=3": ""} {
		if response, _ := get(path, token); response.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("%s: %s", path, response.Status)
		}
	}
	if !strings.Contains(log.String(), "the session store sess:shop is unavailable") {
		t.Errorf("logged %q", &log)
	}
}

func TestSessionOwnsItsFields(t *testing.T) {
	s, shared := shop(t).Sessions, map[string]string{}
	for _, fields := range []map[string]string{nil, shared} {
		sess, _, err := s.Create(t.Context(), "u", fields)
		if err == nil {
			err = s.Update(t.Context(), sess, map[string]string{"role": "admin"})
		}
		if err != nil || sess.Fields["role"] != "admin" || len(shared) > 0 {
			t.Fatal(sess, shared, err)
		}
	}
}

func TestTouchOutlastsTheOption(t *testing.T) {
	s := shop(t).Sessions
	sess, _, err := s.Create(t.Context(), "u", nil)
	if err != nil {
		t.Fatal(err)
	}
	s.Touch(t.Context(), sess.Token, 5*time.Hour)
	if ttl, err := s.Touch(t.Context(), sess.Token, 0); ttl != 5*time.Hour || err != nil {
		t.Error(ttl, err)
	}
}
