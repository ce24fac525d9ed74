package outage

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// commands are an operator's, with what each replies in every outage.
var commands = [][2]string{
	{"PING", "^(PONG|MISCONF)"}, {"AUTH default any", "OK"}, {"HELLO 2", "server"}, {"ROLE", "master|slave"},
	{"INFO everything", "oldest_uncommitted_ms"}, {"MEMORY STATS", "peak.allocated"}, {"MEMORY DOCTOR", "^[^E]"}, {"CLIENT LIST", "cmd="},
	{"CLIENT KILL ID 1234567", "^0"}, {"SLOWLOG LEN", `^\d`}, {"LATENCY DOCTOR", "atency"}, {"CONFIG GET maxmemory", "maxmemory"},
	{"CONFIG SET loglevel notice", "OK"}, {"ACL WHOAMI", "default"}, {"ACL LOG", `^\[`}, {"CLUSTER INFO", "cluster_state"},
	{"CLUSTER NODES", "myself"}, {"CLUSTER SHARDS", "slots"}, {"LASTSAVE", `^\d`}, {"READONLY", "OK"}, {"COMMAND DOCS", "summary"},
}

func TestDiagnosis(t *testing.T) {
	for _, o := range outages() {
		t.Run(o.name, func(t *testing.T) {
			g := startGroup(t, o.freezable)
			s := o.plant(g)
			for _, node := range s.running {
				g.diagnose(node, s)
			}
			for _, repair := range s.repairs {
				repair()
			}
			for node, addr := range g.Addrs {
				proctest.Await(t, "a write through "+addr, func() bool { _, err := g.Do(node, "SET", "after", "v"); return err == nil })
				g.Dial(t, node).AwaitMatch("oldest_uncommitted_ms:0\r", "INFO replication")
			}
		})
	}
}

// The leader must not wait for commits that cannot happen.
func TestShutdownNow(t *testing.T) {
	for _, o := range outages() {
		t.Run(o.name, func(t *testing.T) {
			g := startGroup(t, o.freezable)
			o.plant(g)
			began := time.Now()
			g.Dial(t, g.leader).Send("SHUTDOWN NOSAVE NOW FORCE")
			g.Nodes[g.leader].AwaitExit(t, "SHUTDOWN was called")
			if took, limit := time.Since(began), testwait.Promised(10*time.Second); took > limit {
				t.Errorf("the shutdown took %v, want at most %v", took, limit)
			}
		})
	}
}

func (g *group) diagnose(node int, s symptoms) {
	t, web := g.t, g.browse(node)
	if s.waitsFor != nil {
		g.Nodes[node].AwaitLog(t, "commits have stalled")
	}
	for _, c := range commands {
		conn := g.Dial(t, node)
		conn.Addr += ": " + c[0] // for the report of a timeout
		conn.WantMatch(c[1], c[0])
	}
	if s.reads {
		proxied := g.Dial(t, node)
		proxied.Await("v", "GET before")
		proxied.WantMatch("oldest_uncommitted_ms", "INFO")
	}
	web.await("/healthz", "200")
	web.await("/readyz", map[bool]string{true: "200", false: "503"}[s.ready])
	web.await("/metrics", "evald_oldest_uncommitted_seconds")
	web.login()
	if got := web.post("/console/run", `{"Commands":[["INFO"],["CLUSTER","NODES"],["CLIENT","LIST"]]}`); !strings.Contains(got, "myself") {
		t.Errorf("the console of node %d: %.200s", node, got)
	}
	web.await("/console/history", "series")
	status := proctest.Tool(t, g.bin, s.check, "cluster", "status", "--check", "--addr", g.Addrs[node])
	for _, awaited := range s.waitsFor {
		addr, cause, _ := strings.Cut(strings.TrimSuffix(awaited, ")"), " (")
		web.await("/metrics", fmt.Sprintf("evald_commit_waits_for{cause=%q,peer=%q} 1", cause, addr))
		web.await("/console/live", awaited)
		if !strings.Contains(status, awaited) || !strings.Contains(g.Nodes[node].Log(), awaited) {
			t.Errorf("the status or the log of node %d lacks %q:\n%s", node, awaited, status)
		}
	}
}

// A browser asks a node's HTTP port.
type browser struct {
	http.Client
	t          *testing.T
	url, token string
}

func (g *group) browse(node int) *browser {
	jar, _ := cookiejar.New(nil)
	return &browser{Client: http.Client{Jar: jar, Timeout: testwait.Timeout}, t: g.t, url: "http://" + g.http[node]}
}

// await repeats a request until its status or body has a text. Of a stream it reads as much as that takes.
func (b *browser) await(path, text string) {
	b.t.Helper()
	proctest.Await(b.t, fmt.Sprintf("%q from %s%s", text, b.url, path), func() bool {
		r, err := b.Get(b.url + path)
		if err != nil {
			b.t.Fatal(err)
		}
		defer r.Body.Close()
		for seen, chunk := fmt.Sprintln(r.StatusCode), make([]byte, 64<<10); ; {
			n, err := r.Body.Read(chunk)
			if seen += string(chunk[:n]); err != nil || strings.Contains(seen, text) {
				return strings.Contains(seen, text)
			}
		}
	})
}

func (b *browser) post(path, body string) string {
	request, _ := http.NewRequest(http.MethodPost, b.url+path, strings.NewReader(body))
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("X-Token", b.token)
	r, err := b.Do(request)
	if err != nil {
		b.t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		b.t.Fatalf("POST %s%s = %d %s, %v; want 200", b.url, path, r.StatusCode, text, err)
	}
	return string(text)
}

func (b *browser) login() {
	var session struct{ Token string }
	if err := json.Unmarshal([]byte(b.post("/console/login", "{}")), &session); err != nil {
		b.t.Fatal(err)
	}
	b.token = session.Token
}
