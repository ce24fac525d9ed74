package server

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// upload sends the header of a request with a body of that size.
func (c restClient) upload(path string, size int) net.Conn {
	nc := newWire(c.t, dialNet(c.t, strings.TrimPrefix(c.url, "http://"))).conn
	fmt.Fprintf(nc, "POST %s HTTP/1.1\r\nHost: h\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n", path, c.token, size)
	return nc
}

func wantResponse(t *testing.T, nc net.Conn, want string) {
	t.Helper()
	if got := responseText(http.ReadResponse(bufio.NewReader(nc), nil)); !strings.HasPrefix(got, want) {
		t.Fatalf("response = %.300s, want %s", got, want)
	}
}

// Many clients read only when their upload is complete.
func TestRESTRefusalOutlastsTheUpload(t *testing.T) {
	c, _, _ := startREST(t, map[string]string{"rest-max-body": "30mb", "rest-max-memory": "1mb"})
	body := make([]byte, 32<<20) // more than the kernel's buffers take
	for _, test := range []struct {
		token, want string
		size        int
	}{{c.token, "413 ", 32 << 20}, {c.token, "429 ", 30 << 20}, {"wrong", "401 ", 30 << 20}} {
		nc := c.as(test.token).upload("/set/k", test.size)
		if _, err := nc.Write(body[:test.size]); err != nil {
			t.Fatalf("upload before a %s: %v", test.want, err)
		}
		wantResponse(t, nc, test.want)
	}
}

func TestRESTAcceptsAByteOrderMarkAndADoubledSlash(t *testing.T) {
	c, w, _ := startREST(t, nil)
	c.starts("//", "\ufeff"+`["INCR","n"]`, `200 {"result":1}`)
	c.starts("//pipeline", "\ufeff"+`[["INCR","n"]]`, `200 [{"result":2}]`)
	c.starts("//set/k", "\ufeffv", "200 ")
	w.expect("STRLEN k", "4") // a value keeps it
}

// behindNginx returns a client of packaging/nginx.conf, which has the server of c and another node as upstreams.
func (c restClient) behindNginx(other string) restClient {
	t, dir, port := c.t, c.t.TempDir(), proctest.FreePort(c.t)
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("needs nginx in PATH: Debian's package nginx has it")
	}
	site, err := os.ReadFile("../packaging/nginx.conf")
	if err != nil {
		t.Fatal(err)
	}
	own := strings.TrimPrefix(c.url, "http://")
	text := "daemon off; master_process off; pid pid; events {}\nhttp {\n"
	for _, kind := range []string{"client_body", "proxy", "fastcgi", "uwsgi", "scgi"} {
		text += kind + "_temp_path " + kind + ";\n"
	}
	text += strings.NewReplacer("node1:8079", strings.TrimPrefix(other, "http://")+" max_fails=0", "node2:8079", own, "node3:8079", own,
		"listen 8080", "listen 127.0.0.1:"+port).Replace(string(site)) + "}"
	if err := os.WriteFile(dir+"/conf", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := proctest.Command(nginx, "-p", dir, "-c", "conf", "-e", "stderr")
	cmd.Stderr = t.Output()
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	c = newRESTClient(t, port)
	testwait.For(t, "nginx", func() bool { return strings.HasPrefix(c.post("/ping", ""), "200 ") })
	return c
}

func (c restClient) send(method, path string, body io.Reader) string {
	r, _ := http.NewRequest(method, c.url+path, body)
	r.Header.Set("Authorization", "Bearer "+c.token)
	return responseText(c.http.Do(r))
}

func TestBehindNginx(t *testing.T) {
	testtier.Slow(t)
	direct, w, _ := startREST(t, nil)
	methods := []string{http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPost}
	c := direct.behindNginx(direct.url)
	for _, method := range methods {
		c.send(method, "/rpush/"+method+"/a%2Fb//%252F/..", strings.NewReader("body"))
		w.expect("LRANGE "+method+" 0 -1", `["a/b" "" "%2F" ".." "body"]`)
	}
	c.starts("/set/"+strings.Repeat("k", 20_000), strings.Repeat("x", 2<<20), "200 ")
	c.events("/subscribe/c")("data: subscribe,c,1")

	var lost atomic.Int64
	dying := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		lost.Add(1)
		panic(http.ErrAbortHandler)
	}))
	defer dying.Close()
	c = direct.behindNginx(dying.URL)
	for _, method := range methods {
		lost.Store(0)
		for range 9 {
			c.send(method, "/incr/n", nil)
		}
		if got := w.do("GETDEL n"); lost.Load() == 0 || got != strconv.Quote(fmt.Sprint(9-lost.Load())) {
			t.Errorf("%s: of 9 writes, %d have reached the dying node and %s the others", method, lost.Load(), got)
		}
	}

	c = direct.behindNginx("127.0.0.1:" + proctest.FreePort(t)) // a node that is down
	for i := range 6 {
		c.starts("/incr/n", "", fmt.Sprintf(`200 {"result":%d}`, i+1))
	}
}
