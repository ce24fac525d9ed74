package server

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
)

// restClient sends requests with a token and further headers.
type restClient struct {
	t          *testing.T
	http       *http.Client
	url, token string
	headers    []string
}

func newRESTClient(t *testing.T, port string) restClient {
	c := restClient{t: t, http: &http.Client{Transport: &http.Transport{}, Timeout: time.Minute},
		url: "http://127.0.0.1:" + port, token: "app:pw"}
	t.Cleanup(c.http.CloseIdleConnections)
	return c
}

// fewRequests is a rest-max-requests whose connections fit into a limit of 1,024 open files.
const fewRequests = "64"

// startREST returns a client of the user app, and a connection of the default user.
func startREST(t *testing.T, config map[string]string) (restClient, *wire, *logBuffer) {
	port, log := proctest.FreePort(t), new(logBuffer)
	s := startServer(t, func(o *Options) {
		o.Config["rest-port"], o.Config["loglevel"], o.Log = port, "debug", logs.New(log)
		o.Config["rest-max-requests"] = fewRequests
		maps.Copy(o.Config, config)
	})
	w := newWire(t, s.Dial())
	w.expect("ACL SETUSER app on >pw ~* &* +@all", "OK")
	return newRESTClient(t, port), w, log
}

func (c restClient) as(token string) restClient        { c.token = token; return c }
func (c restClient) with(headers ...string) restClient { c.headers = headers; return c }

func (c restClient) open(ctx context.Context, path string, body io.Reader) (*http.Response, error) {
	r, _ := http.NewRequestWithContext(ctx, http.MethodPost, c.url+path, body)
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	for i := 0; i < len(c.headers); i += 2 {
		r.Header.Set(c.headers[i], c.headers[i+1])
	}
	return c.http.Do(r)
}

// post returns the status and the body.
func (c restClient) post(path, body string) string {
	return responseText(c.open(c.t.Context(), path, strings.NewReader(body)))
}

func responseText(r *http.Response, err error) string {
	if err != nil {
		return err.Error()
	}
	defer r.Body.Close()
	text, _ := io.ReadAll(r.Body)
	return fmt.Sprintf("%d %s", r.StatusCode, text)
}

// starts fails unless the status and the body start with want.
func (c restClient) starts(path, body, want string) {
	c.t.Helper()
	if got := c.post(path, body); !strings.HasPrefix(got, want) {
		c.t.Errorf("%s %.200s\n got %.300s\nwant %s", path, body, got, want)
	}
}

// events subscribes, and returns a function that fails unless the next event starts with want.
func (c restClient) events(path string) func(want string) {
	r, err := c.open(c.t.Context(), path, nil)
	if err != nil || r.StatusCode != http.StatusOK {
		c.t.Fatal(responseText(r, err))
	}
	c.t.Cleanup(func() { r.Body.Close() })
	lines := bufio.NewScanner(r.Body)
	return func(want string) {
		c.t.Helper()
		got := ""
		for lines.Scan() && (lines.Text() != "" || got == "") {
			if strings.HasPrefix(lines.Text(), "data:") {
				got += lines.Text() + "\n"
			}
		}
		if !strings.HasPrefix(got, want) {
			c.t.Fatalf("event = %q, want %q", got, want)
		}
	}
}

func TestRESTFormat(t *testing.T) {
	c, _, _ := startREST(t, nil)
	c.starts("/", `["SET", "k", "a\"\u00e9\n\ud83d\ude00", "EX", 100]`, `200 {"result":"OK"}`)
	c.starts("/get/k", "", `200 {"result":"a\"é\n😀"}`)
	c.starts("/set/a%2Fb?EX=100&NX", "\xff\x00", `200 {"result":"OK"}`)
	c.starts("/", `["MGET", "a/b", "none"]`, "200 {\"result\":[\"\ufffd\\u0000\",null]}")
	c.starts("/", `["INCRBY", "n", 9223372036854775807]`, `200 {"result":9223372036854775807}`)
	c.starts("/", `["ECHO", true]`, `200 {"result":"true"}`)
	c.starts("/incr/k", "", `400 {"error":"ERR value is not an integer`)
	c.starts("/post", "", `400 {"error":"ERR unknown command`)
	c.starts("/pipeline", `[["DEL","n"],["INCR","k"],["NOPE"],["INCR","n"]]`, `200 [{"result":1},{"error":"ERR value is not an integer or `+
		`out of range"},{"error":"ERR unknown command 'NOPE'`)
	c.starts("/pipeline", `[]`, `200 []`)
	c.starts("/multi-exec", `[["INCR","n"],["INCR","k"]]`, `200 [{"result":2},{"error":"ERR value`)
	c.starts("/multi-exec", `[]`, `200 []`)

	c.with("Upstash-Encoding", "base64").starts("/pipeline", `[["GET","a/b"],["SET","o","OK"],["GET","o"],["PING"],
		["EVAL","return {redis.status_reply('OK'), {1}, redis.error_reply('E x')}",0]]`,
		`200 [{"result":"/wA="},{"result":"OK"},{"result":"T0s="},{"result":"UE9ORw=="},{"result":["T0s=",[1],{"error":"E x"}]}]`)
	c.with("Upstash-Response-Format", "resp2").starts("/pipeline", `[["GET","a/b"],["PING"]]`, "200 $2\r\n\xff\x00\r\n+PONG\r\n")
	c.with("Upstash-Response-Format", "xml").starts("/ping", "", "400 ")

	long := strings.Repeat("é\"x", 100_000)
	quoted, _ := json.Marshal(long)
	c.starts("/set/long", long, "200 ")
	c.starts("/get/long", "", `200 {"result":`+string(quoted)+"}")
	c.with("Upstash-Encoding", "base64").starts("/get/long", "", `200 {"result":"`+base64.StdEncoding.EncodeToString([]byte(long))+`"}`)
}

// rawPath sends a path as it is. net/http would escape it again.
func (c restClient) rawPath(path string) (*http.Response, error) {
	r, _ := http.NewRequestWithContext(c.t.Context(), http.MethodGet, c.url, nil)
	r.URL.Opaque = path
	r.Header.Set("Authorization", "Bearer "+c.token)
	return c.http.Do(r)
}

// Clients such as curl and fetch leave some characters unescaped. Only a literal slash separates arguments.
func TestRESTPathSegments(t *testing.T) {
	c, w, _ := startREST(t, nil)
	get := func(path, want string) {
		t.Helper()
		if got := responseText(c.rawPath(path)); !strings.HasPrefix(got, want) {
			t.Errorf("GET %s = %s, want %s", path, got, want)
		}
	}
	w.expect("MSET {acme}:docs 1 orders 1 {acme}:docs/orders 1", "OK")
	get("/del/{acme}:docs%2Forders", `200 {"result":1}`)
	w.expect("EXISTS {acme}:docs orders", "2")

	texts := []string{"é", "😀", "..", "."}
	for b := '!'; b <= '~'; b++ {
		if !strings.ContainsRune("%/?", b) {
			texts = append(texts, string(b))
		}
	}
	for _, text := range texts {
		get("/echo/"+text+"%2F%252F%20%2f", fmt.Sprintf(`200 {"result":%q}`, text+"/%2F /"))
	}
	get("/rpush/{l}/.././/a%2Fb?{c}%2Fd%26e=f%3Dg", `200 {"result":6}`) // the path is not cleaned
	get("/lrange/{l}/0/-1", `200 {"result":["..",".","","a/b","{c}/d&e","f=g"]}`)
	get("/echo%2F{a}", `400 {"error":"ERR unknown command`)
	get("/echo/{a}%2", "400 ")

	for _, verb := range []string{"subscribe", "psubscribe"} {
		r, err := c.rawPath("/" + verb + "/{a}%2Fé")
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := bufio.NewReader(r.Body).ReadString('\n'); got != "data: "+verb+",{a}/é,1\n" {
			t.Errorf("first event = %q, want a %s to {a}/é", got, verb)
		}
		r.Body.Close()
	}
}

// wantOwnErrorsGet400 runs code that writes, and then fails with an error that the server also uses. w is connected to the leader.
func wantOwnErrorsGet400(c restClient, w *wire) {
	c.t.Helper()
	const fail = "redis.call('INCR', KEYS[1]) return redis.error_reply(ARGV[1])"
	w.load("#!lua name=own\nredis.register_function('own', function(KEYS, ARGV) " + fail + " end)")
	codes := []string{"TRYAGAIN", "LOADING", "CLUSTERDOWN", "MASTERDOWN", "UNCONFIRMED", "WRONGPASS", "BUSY", "NOAUTH"}
	for _, code := range codes {
		want := `400 {"error":"` + code + ` mine"}`
		c.starts("/fcall/own/1/runs/"+code+"%20mine", "", want)
		c.starts("/", `["EVAL","`+fail+`",1,"runs","`+code+` mine"]`, want)
		c.with("Upstash-Response-Format", "resp2").starts("/fcall/own/1/runs/"+code+"%20mine", "", "400 -"+code+" mine\r\n")
		c.starts("/multi-exec", `[["FCALL","own",1,"runs","`+code+` mine"]]`, `200 [{"error":"`+code+` mine"}]`)
	}
	c.starts("/get/runs", "", fmt.Sprintf(`200 {"result":"%d"}`, 4*len(codes)))
}

func TestRESTStatusOfAScriptsError(t *testing.T) {
	c, w, _ := startREST(t, nil)
	wantOwnErrorsGet400(c, w)
	for range 2 { // the second is the stored reply
		c.starts("/fcall/own@id/1/once/TRYAGAIN%20mine", "", `400 {"error":"TRYAGAIN mine"}`)
	}

	w.load("#!lua name=veto\nredis.register_trigger{name='veto', prefix='v:', callback=function(e) " +
		"return redis.error_reply(e.key:sub(3) .. ' mine') end}")
	for _, code := range []string{"TRYAGAIN", "WRONGPASS"} {
		c.starts("/set/v:"+code+"/1", "", `400 {"error":"`+code+" mine")
		c.starts("/multi-exec", `[["SET","v:`+code+`",1]]`, `400 {"error":"`+code+" mine")
	}
}

func TestRESTStatusOfARefusal(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"replica-serve-stale-data": "no"})
	primary, err := net.Listen("tcp", "127.0.0.1:0") // it never answers
	if err != nil {
		t.Fatal(err)
	}
	defer primary.Close()
	w.expect("REPLICAOF "+strings.Replace(primary.Addr().String(), ":", " ", 1), "OK")
	c.starts("/get/k", "", `503 {"error":"MASTERDOWN`)
	c.with("Upstash-Response-Format", "resp2").starts("/get/k", "", "503 -MASTERDOWN")
	c.starts("/multi-exec", `[["GET","k"]]`, `503 {"error":"MASTERDOWN`)
	c.starts("/pipeline", `[["GET","k"],["GET","k"]]`, `200 [{"error":"MASTERDOWN`)
	c.with("Upstash-Response-Format", "resp2").starts("/nope", "", "400 -ERR unknown command")
}

func TestRESTRunsNothingOfABadRequest(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"rest-max-commands": "3", "rest-max-body": "100kb"})
	const set = `["SET","k",1]`
	for _, tail := range []string{`,["GET"`, `,[]]`, `,["GET",null]]`, `,["GET",[]]]`, `,[""]]`, `,"GET"]`, `]x`, ",[\"GET\",\"\xff\"]]"} {
		c.starts("/pipeline", "["+set+tail, "400 ")
		c.starts("/multi-exec", "["+set+tail, "400 ")
	}
	c.starts("/pipeline", "["+strings.Repeat(set+",", 3)+set+"]",
		`413 {"error":"ERR the request was not run: it exceeds rest-max-commands (3)`)
	c.starts("/set/k", strings.Repeat("x", 102_401), `413 {"error":"ERR the request was not run: it exceeds rest-max-body`)
	chunked := struct{ io.Reader }{strings.NewReader(strings.Repeat("x", 102_401))}
	if got := responseText(c.open(t.Context(), "/set/k", chunked)); !strings.HasPrefix(got, "413") {
		t.Errorf("a long body of unknown length: %s", got)
	}
	for _, command := range []string{`["EXEC"]`, `["DISCARD"]`, `["MULTI"]`, `["RESET"]`, `["NOPE"]`, `["GET"]`} {
		c.starts("/multi-exec", "["+set+","+command+","+set+"]", `400 {"error":"ERR`)
	}
	w.expect("ACL SETUSER app -multi", "OK")
	c.starts("/multi-exec", "["+set+"]", `400 {"error":"NOPERM`)
	w.expect("DBSIZE", "0")
}

func TestRESTTokens(t *testing.T) {
	c, w, log := startREST(t, nil)
	for _, token := range []string{"", "anything", "default:", "app", "app:secret1", "secret2:pw"} { // the default user has nopass
		c.as(token).starts("/ping", "", "401 ")
		c.as(token).starts("/pipeline", "[", "401 ")
		c.as(token).starts("/subscribe/c", "", "401 ")
		c.as(token).starts("/set/k", strings.Repeat("x", 70_000), "401 ")
	}
	w.expect("ACL SETUSER a:b on >secret3:d ~a:* &* +get +subscribe +blpop", "OK")
	tenant := c.as("a:b:secret3:d")
	tenant.starts("/get/a:1", "", "200 ")
	tenant.starts("/get/b:1", "", `400 {"error":"NOPERM`)
	c.as("").starts("/get/a:1?_token=a:b:secret3:d", "", `200 {"result":null}`)

	next := tenant.events("/subscribe/c")
	next("data: subscribe,c,1")
	blocked := make(chan string)
	go func() { blocked <- tenant.post("/blpop/a:list/0", "") }()
	w.untilContains("blocked_clients:1", "INFO clients", 1)
	shown := w.do("CLIENT LIST")
	w.expect("ACL SETUSER a:b resetpass >other", "OK")
	next("data: error,,WRONGPASS")
	if got := <-blocked; !strings.HasPrefix(got, "503 ") {
		t.Errorf("a blocked request of a revoked token: %s", got)
	}
	tenant.starts("/get/a:1", "", "401 ")

	w.expect("CONFIG SET requirepass secret4", "OK")
	c.as("secret4").starts("/acl/whoami", "", `200 {"result":"default"}`)
	if shown += w.do("ACL LOG 100") + log.String(); strings.Contains(shown, "secret") || !strings.Contains(shown, `"username" "app"`) {
		t.Errorf("the logs have a token, or lack a failed login: %s", shown)
	}
}

func TestRESTKeepsNoConnectionState(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"enable-debug-command": "local"})
	for _, path := range []string{"/select/1", "/multi", "/watch/k", "/hello/3", "/auth/app/pw", "/client/reply/off", "/monitor", "/quit",
		"/script/debug/yes", "/psync/x/-1", "/client/tracking/on", "/ssubscribe/c"} {
		c.starts(path, "", `400 {"error":"ERR '`)
	}
	c.starts("/", `["SUBSCRIBE","c"]`, `400 {"error":"ERR over HTTP, subscribe with`)
	c.starts("/debug/sleep/0", "", `400 {"error":"ERR DEBUG command not allowed`)
	c.starts("/client/setname/x", "", "200 ")
	c.starts("/client/getname", "", `200 {"result":null}`)
	w.untilContains("connected_clients:1\\r", "INFO clients", 1)
}

func TestRESTLimits(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"rest-max-requests": "1", "rest-max-memory": "100kb"})
	c.events("/subscribe/c")("data: subscribe")
	c.starts("/subscribe/c", "", "429 ")
	ctx, leave := context.WithCancel(t.Context())
	go func() { responseText(c.open(ctx, "/blpop/list/0", nil)) }()
	w.untilContains("blocked_clients:1", "INFO clients", 1)
	c.starts("/set/k/v", "", `429 {"error":"ERR the request was not run: it exceeds rest-max-requests (1)"}`)
	leave()
	w.untilContains("rest_requests_in_flight:0", "INFO stats", 1)
	w.expect("RPUSH list x", "1")
	w.expect("EXISTS list k", "1")

	c.starts("/set/k", strings.Repeat("x", 200_000), `429 {"error":"ERR the request was not run: it exceeds rest-max-memory`)
	w.expect("SETRANGE big 200000 x", "200001")
	c.starts("/get/big", "", `503 {"error":"UNCONFIRMED the replies exceed rest-max-memory`)
	w.untilContains("rest_memory:0", "INFO stats", 1)

	for range 20 { // clients that say nothing do not fill the port
		nc := dialNet(t, strings.TrimPrefix(c.url, "http://"))
		defer nc.Close()
	}
	c.http.CloseIdleConnections()
	c.starts("/ping", "", "200 ")
}

func TestRESTWhileAScriptIsBusy(t *testing.T) {
	c, w, _ := startREST(t, map[string]string{"busy-reply-threshold": "10", "script-concurrency": "no"})
	go c.post("/", `["EVAL", "while true do end", 0]`)
	w.untilContains("BUSY", "GET k", 1)
	c.starts("/get/k", "", `400 {"error":"BUSY`)
	c.starts("/script/kill", "", `200 {"result":"OK"}`)
}

func TestRESTEvents(t *testing.T) {
	c, w, _ := startREST(t, nil)
	next := c.events("/psubscribe/c*")
	next("data: psubscribe,c*,1\n")
	w.call("PUBLISH", "c,\n", "a\nmessage,x,y\r\n b")
	next("data: pmessage,c*,c%2C%0A,a\ndata:message,x,y\ndata:  b\n")

	w.load("#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, " +
		"callback=function(k) return redis.call('GET', k[1]) end}")
	const channel = "__live__%3A%5B%22f%22%2C%5B%22k%22%5D%2C%5B%5D%5D"
	next = c.events("/subscribe/" + channel)
	next("data: subscribe," + channel + ",1")
	next("data: message," + channel + `,{"value":null`)
	w.do("SET k v")
	next("data: message," + channel + `,{"value":"v"`)
	c.starts("/subscribe/"+url.PathEscape("__live__:["), "", "400 ")
}

func TestRESTOverTLS(t *testing.T) {
	ca := certtest.New(t)
	cert, key := ca.Issue("server", nil)
	c, _, _ := startREST(t, map[string]string{"rest-tls": "yes", "tls-cert-file": cert, "tls-key-file": key, "tls-ca-cert-file": ca.CA})
	pem, _ := os.ReadFile(ca.CA)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	c.starts("/ping", "", "400 Client sent an HTTP request")
	c.url, c.http.Transport = strings.Replace(c.url, "http", "https", 1), &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}
	c.starts("/ping", "", `200 {"result":"PONG"}`)
}

func TestRESTOnAFollower(t *testing.T) {
	var nodes []restClient
	cluster := newFakeCluster(t, 3, func(o *Options) {
		o.Config["rest-port"], o.Config["rest-max-requests"] = proctest.FreePort(t), fewRequests
		nodes = append(nodes, newRESTClient(t, o.Config["rest-port"]))
	})
	w, c := cluster.dial(0), nodes[2]
	w.expect("ACL SETUSER app on >pw ~* &* +@all", "OK")
	cluster.dial(2).untilContains("app", "ACL USERS", 1)
	c.starts("/pipeline", `[["PING"],["INCR","a"],["INCR","b"],["MGET","a","b"]]`,
		`200 [{"result":"PONG"},{"result":1},{"result":1},{"result":["1","1"]}]`)
	c.starts("/multi-exec", `[["INCR","a"],["INCR","b"]]`, `200 [{"result":2},{"result":2}]`)
	c.starts("/", `["EVAL","redis.call('INCR','a') return redis.error_reply('MOVED 0 127.0.0.1:1')",0]`, `400 {"error":"MOVED`)
	c.starts("/get/a", "", `200 {"result":"3"}`) // a script cannot make its call run again
	wantOwnErrorsGet400(c, w)

	next := c.events("/subscribe/c")
	next("data: subscribe,c,1")

	// A reply waits for its commit. If that never comes, the command is not sent again.
	cluster.hold()
	lost := make(chan string)
	go func() { lost <- c.post("/incr/a", "") }()
	leader := cluster.running(0)
	leader.await(t, "the proposal", func() bool {
		return slices.ContainsFunc(leader.gate.held, func(c *conn) bool {
			return c.last != nil && c.last.Name == "incr" && c.out.Saw() <= leader.commits.newest
		})
	})
	cluster.elect(1)
	if got := <-lost; !strings.HasPrefix(got, `503 {"error":"UNCONFIRMED`) {
		t.Errorf("a write that was not committed: %s", got)
	}
	cluster.release()
	c.starts("/get/a", "", `200 {"result":"3"}`)
	next("data: subscribe,c,1") // the old leader has restarted
	c.starts("/publish/c/after", "", "200 ")
	next("data: message,c,after")
}

func TestRESTPortIsFreedAndRefusedIfTaken(t *testing.T) {
	port := proctest.FreePort(t)
	o := Options{Addr: "none", Dir: t.TempDir(), Config: map[string]string{"rest-port": port, "rest-max-requests": fewRequests}}
	s := startServer(t, func(own *Options) { own.Config = o.Config })
	if _, err := New(o); err == nil || !strings.Contains(err.Error(), "rest-port") {
		t.Errorf("a second server on the port: %v", err)
	}
	s.Close()
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
}

func TestRESTSubscriptionAtMaxClients(t *testing.T) {
	c, w, _ := startREST(t, nil)
	w.expect("CONFIG SET maxclients 1", "OK")
	c.starts("/subscribe/news", "", `503 {"error":"ERR max number of clients reached"}`)
	w.expect("CONFIG SET maxclients 2", "OK")
	c.events("/subscribe/news")
}
