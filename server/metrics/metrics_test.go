package metrics

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/console"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// newSite returns a site for a running server.
func newSite(t *testing.T, change func(o *Options)) (*Site, *server.Server) {
	t.Helper()
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	o := Options{Log: slog.New(slog.DiscardHandler)}
	if change != nil {
		change(&o)
	}
	site, err := Listen(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { site.Close() })
	site.Show(s)
	return site, s
}

// get asks for a page, and returns the answer's status and text. Each header is a name and a value.
func (s *Site) get(ctx context.Context, path string, headers ...string) (int, string) {
	r := httptest.NewRequestWithContext(ctx, "GET", path, nil)
	r.Host = "127.0.0.1:9121"
	for i := 0; i < len(headers); i += 2 {
		if r.Header.Set(headers[i], headers[i+1]); headers[i] == "Host" {
			r.Host = headers[i+1]
		}
	}
	w := httptest.NewRecorder()
	s.http.Handler.ServeHTTP(w, r)
	return w.Code, w.Body.String()
}

func do(t *testing.T, s *server.Server, commands ...[]string) {
	t.Helper()
	c := respclient.New(s.Dial())
	defer c.Close()
	for _, args := range commands {
		c.Do(args...)
	}
}

// TestFieldsExist holds that the server writes every field of INFO that a metric is made of.
func TestFieldsExist(t *testing.T) {
	files, _ := filepath.Glob("../*.go")
	subsystems, _ := filepath.Glob("../internal/*/*.go")
	source := ""
	for _, name := range slices.Concat(files, subsystems, []string{"../../persistence/metrics.go", "../internal/live/status.go",
		"../../cluster/replica/store.go"}) {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		source += string(text)
	}
	for _, f := range fields() {
		name := strings.TrimPrefix(f.info, "store_")
		if !strings.Contains(source, `"`+name+`"`) && !strings.Contains(source, name+":") {
			t.Errorf("INFO has no %s", f.info)
		}
	}
}

// TestPage looks at the page of a server whose client does what could spoil it.
func TestPage(t *testing.T) {
	site, s := newSite(t, nil)
	do(t, s, []string{"SET", "k", "v"}, []string{"GET", "k"},
		[]string{"EVAL", "return redis.error_reply('MINE x')", "0"},
		[]string{"EVAL", "return redis.error_reply('\xff x')", "0"}, []string{"EVAL", "return redis.error_reply('\xfe x')", "0"},
		[]string{"EVAL", "return redis.error_reply('A\"} 1\\nforged 1')", "0"})
	status, text := site.get(t.Context(), "/metrics")
	if status != http.StatusOK {
		t.Fatalf("%d: %s", status, text)
	}
	for _, want := range []string{
		"\nevald_db_keys{db=\"0\"} 1\n", "\nevald_keyspace_hits_total 1\n", "\nevald_leader 1\n",
		"\nevald_command_duration_seconds_count{command=\"set\"} 1\n", "\nevald_errors_total{code=\"MINE\"} 1\n",
		"\nevald_memory_share_bytes{share=\"data\"} ", "\nevald_memory_share_max_bytes{share=\"scripts\"} ",
		"\nevald_errors_total{code=\"other\"} 3\n", ",script_name=\"", "\nevald_script_errors_total{code=\"MINE\",script=\"",
		"\nevald_script_wait_seconds_total{cause=\"loop\",script=\"", "\nevald_script_wait_max_seconds{cause=\"fsync\",script=\"",
		"\nevald_script_long_waits_total{cause=\"gc\",script=\"",
		"\nevald_thread_busy_seconds_total{thread=\"0\"} ", "\nevald_thread_clients{thread=\"0\"} ",
		"\ngo_goroutines ", "\nprocess_open_fds ",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("the page has no %q", want)
		}
	}
	if strings.Contains(text, "\nforged") {
		t.Error("a script has forged a metric")
	}
	if faults, err := testutil.CollectAndLint(newCollector(site.readFigures)); err != nil || len(faults) > 0 {
		t.Error(faults, err)
	}
}

// The supervisor of shards passes on that a request has come through a proxy.
func TestProxyBeforeSupervisor(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	newSite(t, func(o *Options) { o.Listener, o.Token, o.Console = l, "token", console.New(console.Options{Log: log}) })
	supervisor, err := Listen(Options{Log: log, Token: "token", Shards: func() []Shard { return []Shard{{Addr: l.Addr().String()}} }})
	if err != nil {
		t.Fatal(err)
	}
	defer supervisor.Close()
	for _, tt := range []struct {
		header http.Header
		want   int
	}{
		{http.Header{}, http.StatusOK},
		{http.Header{"X-Forwarded-For": {"192.0.2.1"}}, http.StatusForbidden},
		{http.Header{"Forwarded": {"proto=https"}, clientHeader: {"127.0.0.1:1"}}, http.StatusUnauthorized},
	} {
		r := httptest.NewRequest("POST", "http://127.0.0.1/shard/0/console/login", strings.NewReader("{}"))
		r.RemoteAddr, r.Header = "127.0.0.1:5000", tt.header
		r.Header.Set("Content-Type", "application/json")
		w := httptest.NewRecorder()
		if supervisor.http.Handler.ServeHTTP(w, r); w.Code != tt.want {
			t.Errorf("a login without a password and with %v: got %d, want %d", tt.header, w.Code, tt.want)
		}
	}
}

func TestScriptTimeByUser(t *testing.T) {
	site, s := newSite(t, nil)
	for _, user := range []string{"\xff", "\xfe", "a,calls=7", "b\x1c", `b\x1c`} {
		do(t, s, []string{"ACL", "SETUSER", user, "on", "nopass", "+@all"}, []string{"AUTH", user, "any"}, []string{"EVAL", "return 1", "0"})
	}
	_, text := site.get(t.Context(), "/metrics")
	for _, label := range []string{"hex ff", "hex fe", "a,calls=7", "b\x1c", `b\\x1c`} {
		if want := "\nevald_user_script_calls_total{user=\"" + label + "\"} 1\n"; !strings.Contains(text, want) {
			t.Errorf("the page has no %q", want)
		}
	}
}

func TestWhoMayRead(t *testing.T) {
	site, _ := newSite(t, func(o *Options) { o.Hosts, o.Password = []string{"db1.example.com"}, "s3cret" })
	basic := "Basic " + "dXNlcjpzM2NyZXQ=" // user:s3cret
	for _, tt := range []struct {
		path    string
		headers []string
		want    int
	}{
		{"/metrics", nil, http.StatusUnauthorized},
		{"/metrics", []string{"Authorization", "Bearer wrong"}, http.StatusUnauthorized},
		{"/metrics", []string{"Authorization", "Bearer s3cret"}, http.StatusOK},
		{"/metrics", []string{"Authorization", basic}, http.StatusOK},
		{"/metrics", []string{"Authorization", basic, "Host", "DB1.example.com:9121"}, http.StatusOK},
		{"/metrics", []string{"Authorization", basic, "Host", "localhost"}, http.StatusOK},
		{"/metrics", []string{"Authorization", basic, "Host", "[::1]:9121"}, http.StatusOK},
		{"/metrics", []string{"Authorization", basic, "Host", "evil.com"}, http.StatusMisdirectedRequest},
		{"/healthz", []string{"Host", "evil.com"}, http.StatusMisdirectedRequest},
		{"/healthz", nil, http.StatusOK},
		{"/readyz", nil, http.StatusOK},
		{"/debug/pprof/heap", []string{"Authorization", basic}, http.StatusNotFound},
	} {
		if got, text := site.get(t.Context(), tt.path, tt.headers...); got != tt.want {
			t.Errorf("%s %q: %d, want %d: %s", tt.path, tt.headers, got, tt.want, text)
		}
	}
	profiled, _ := newSite(t, func(o *Options) { o.Profile = true })
	if got, text := profiled.get(t.Context(), "/debug/pprof/heap?debug=1"); got != http.StatusOK {
		t.Errorf("%d: %s", got, text)
	}
}

// TestCommandsAreShared: several requests read the same figures at once, so none of them may sort these.
func TestCommandsAreShared(t *testing.T) {
	list := []server.CommandFigures{{Name: "quick"}, {Name: "slow"}}
	list[1].Nanos = 1
	newCollector(nil).collectCommands(page{make(chan prometheus.Metric, 10)}, list)
	if list[0].Name != "quick" {
		t.Error("the figures are in another order")
	}
}

// TestConnectionsAreBounded holds as many connections as there may be. The next one is closed, until one of them ends.
func TestConnectionsAreBounded(t *testing.T) {
	site, _ := newSite(t, func(o *Options) { o.Bind = []string{"127.0.0.1"} })
	dial := func() net.Conn {
		c, err := net.Dial("tcp", site.listeners[0].Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(time.Minute))
		return c
	}
	answers := func(c net.Conn) bool {
		io.WriteString(c, "GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
		_, err := c.Read(make([]byte, 1))
		return err == nil
	}
	first := dial()
	for range server.HTTPFiles - 1 {
		dial()
	}
	if answers(dial()) {
		t.Error("there are too many connections")
	}
	if !answers(first) {
		t.Error("a connection that was there before is closed")
	}
	first.Close()
	testwait.For(t, "the site to notice the end of the first connection", func() bool { return answers(dial()) })
}

// TestHealth stops the command loop, and then the server.
func TestHealth(t *testing.T) {
	site, s := newSite(t, nil)
	soon, cancel := context.WithTimeout(t.Context(), testwait.Workload(10*time.Millisecond))
	defer cancel()
	stopped, goOn := make(chan struct{}), make(chan struct{})
	go s.Do(func() { close(stopped); <-goOn })
	<-stopped
	for _, path := range []string{"/healthz", "/readyz"} {
		if status, text := site.get(soon, path); status != http.StatusServiceUnavailable || text != "the event loop is not responding\n" {
			t.Errorf("%s: %d, %s", path, status, text)
		}
	}
	close(goOn)
	if status, text := site.get(t.Context(), "/readyz"); status != http.StatusOK {
		t.Errorf("%d, %s", status, text)
	}
	next, err := Listen(site.o)
	if err != nil {
		t.Fatal(err)
	}
	defer next.Close()
	if status, text := next.get(t.Context(), "/readyz"); status != http.StatusServiceUnavailable || text != "the server is starting\n" {
		t.Errorf("%d, %s", status, text)
	}
	next.Show(s)
	s.Close()
	if status, text := next.get(t.Context(), "/readyz"); status != http.StatusServiceUnavailable || text != "the server has stopped\n" {
		t.Errorf("%d, %s", status, text)
	}
}

// TestTLS reads a page by TLS, before there is a server.
func TestTLS(t *testing.T) {
	a := certtest.New(t)
	site, err := Listen(Options{Bind: []string{"127.0.0.1"}, Log: slog.New(slog.DiscardHandler), TLS: a.Client("server")})
	if err != nil {
		t.Fatal(err)
	}
	defer site.Close()
	addr := site.listeners[0].Addr().String()
	client := http.Client{Transport: &http.Transport{TLSClientConfig: a.Client("")}}
	defer client.CloseIdleConnections()
	r, err := client.Get("https://" + addr + "/healthz")
	if err != nil {
		t.Fatal(err)
	}
	if r.Body.Close(); r.StatusCode != http.StatusOK {
		t.Error(r.Status)
	}
	if r, err := http.Get("http://" + addr + "/healthz"); err == nil && r.StatusCode != http.StatusBadRequest {
		t.Errorf("plain text is answered: %s", r.Status)
	}
}
