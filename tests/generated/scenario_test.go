package generated

// This file plays the scenarios in scenarios/*.txt with every client. A file has one area. Its lines are:
//
//	== title                          starts a scenario, on an empty server with a running clock
//	== title (one process)            the same, but it is not played with the clients mixed
//	app = connect {"prefix": "shop"}  makes a client
//	app = connect {"address": "$down"} makes one for a port that refuses connections; "$silent" accepts and never replies
//	app = connect {"address": "$slow"} reaches the server through a proxy that passes 125 calls a second
//	app = connect {"address": "$hangup"} makes one for a proxy without a server, which closes every connection
//	app = connect {"address": "$rival"} before each of its lb_create, a rival makes lb:{g}:raced with competition ranks and a cap of 100
//	app = connect {"address": "$lossy"} loses the first reply to each idem_complete
//	app = connect {"pool": 10}        limits the driver to so many requests at once; "driverTimeout" sets its own timeout in ms
//	login = app.limiter {"name": ...} a method of a client makes an object, whose kind is the method's name
//	login.take {"id": "7"} => {"allowed": true}
//	s = shop.create {"user": "ann"}   keeps a result; later JSON can have "$s.token" in it
//	redis EXISTS rl:{7} => 1          a command of the server
//	eventually redis GET k => "v"     repeats a command, or any other step, until it has that result
//	room 20                           sets maxclients so that the server takes only so many more connections
//	clock 1500                        stops the server's clock, and moves it by so many ms
//
// A step passes if its result has the fields after "=>", or without "=>" if it does not fail. An error is the result
// {"error": "its class and text"}. An expected string that begins with ~ is a regular expression. Comments begin with #.
//
// A runner maps the operation KIND.METHOD to its client. Each area has one file of operations per language:
// runner_AREA_test.go, runner/AREA.mjs and runner/AREA.py. In the mixed run every runner makes each object, and
// the runners take turns with the other steps. Workers are stopped when their scenario ends.

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testwait"
)

// request asks a runner to apply Op to the object Self. If As is set, the runner keeps the result under that name.
type request struct {
	Op   string          `json:"op"`
	Self string          `json:"self"`
	As   string          `json:"as"`
	Args json.RawMessage `json:"args"`
}

// A runner answers a request with JSON.
type runner func(t *testing.T, r request) []byte

var runnerNames = []string{"go", "ts", "python", "asyncio"}

func TestScenarios(t *testing.T) {
	t.Parallel()
	teams := map[string][]string{"mixed": runnerNames}
	for _, name := range runnerNames {
		teams[name] = []string{name}
	}
	for team, names := range teams {
		t.Run(team, func(t *testing.T) {
			t.Parallel()
			playWith(t, "scenarios/*.txt", names...)
		})
	}
}

// TestDefaultTimeout runs alone: the load of other tests can keep the server silent for that long.
func TestDefaultTimeout(t *testing.T) {
	for _, name := range runnerNames {
		t.Run(name, func(t *testing.T) { playWith(t, "scenarios/alone/*.txt", name) })
	}
}

// playWith plays files on a new server, with new runners.
func playWith(t *testing.T, pattern string, names ...string) {
	addr := proctest.Start(t, proctest.Build(t), "--set", "enable-debug-command=yes")
	rdb := redis.NewClient(&redis.Options{Addr: addr, Protocol: 2})
	defer rdb.Close()
	var runners []runner
	for _, name := range names {
		runners = append(runners, startRunner(t, name, addr))
	}
	playFiles(t, rdb, pattern, runners...)
}

// startRunner returns a runner that lives as long as t, which is skipped if the language is missing.
func startRunner(t *testing.T, name, addr string) runner {
	switch name {
	case "go":
		return goRunner(t, addr)
	case "ts":
		return processRunner(t, "node", "runner/main.mjs", buildTS(t), addr)
	}
	python := pythons(t, "redis, flask, fastapi, httpx")[0]
	return processRunner(t, python, "-B", "runner/main.py", buildPython(t, python), addr, name)
}

// processRunner starts a program that reads requests and writes results, one per line.
func processRunner(owner *testing.T, program string, args ...string) runner {
	cmd := proctest.Command(program, args...)
	cmd.Stderr = os.Stderr
	in, _ := cmd.StdinPipe()
	out, _ := cmd.StdoutPipe()
	if err := cmd.Start(); err != nil {
		return func(t *testing.T, _ request) []byte { t.Fatal(err); return nil }
	}
	owner.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	results := bufio.NewReader(out)
	return func(t *testing.T, r request) []byte {
		hung := time.AfterFunc(time.Minute, func() { cmd.Process.Kill() })
		defer hung.Stop()
		line, _ := json.Marshal(r)
		io.WriteString(in, string(line)+"\n")
		result, err := results.ReadBytes('\n')
		if err != nil {
			t.Fatalf("%s ended or hung in %s: %v", program, line, err)
		}
		return result
	}
}

func playFiles(t *testing.T, rdb *redis.Client, pattern string, runners ...runner) {
	files, _ := filepath.Glob(pattern)
	if len(files) == 0 {
		t.Fatal("no files match ", pattern)
	}
	for _, file := range files {
		for _, text := range strings.Split("\n"+fileText(t, file), "\n== ")[1:] {
			lines := strings.Split(text, "\n")
			if len(runners) > 1 && strings.HasSuffix(lines[0], "(one process)") {
				continue
			}
			t.Run(strings.TrimSuffix(filepath.Base(file), ".txt")+"/"+lines[0], func(t *testing.T) {
				p := &play{t: t, rdb: rdb, runners: runners, kinds: map[string]string{}, results: map[string]any{}}
				p.results["down"], p.results["silent"] = "127.0.0.1:"+proctest.FreePort(t), silentServer(t)
				p.results["slow"] = slowServer(t, rdb.Options().Addr)
				p.results["lossy"] = lossyServer(t, rdb.Options().Addr)
				p.results["rival"], p.results["faulty"] = rivalServer(t, rdb), faultyServer(t, rdb)
				p.results["server"], p.results["hangup"] = rdb.Options().Addr, hangupServer(t)
				p.must("DEBUG", "CLOCK", "REAL")
				p.must("CONFIG", "SET", "maxmemory", "0", "call-id-max-memory", "128mb")
				p.must("FLUSHALL")
				for _, line := range lines[1:] {
					if line != "" && line[0] != '#' {
						p.step(line)
					}
				}
			})
		}
	}
}

// silentServer returns the address of a listener that never reads. The kernel completes its connections.
func silentServer(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	return ln.Addr().String()
}

// hangupServer returns the address of a listener that closes each connection at once.
func hangupServer(t *testing.T) string {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	go func() {
		for c, err := ln.Accept(); err == nil; c, err = ln.Accept() {
			c.Close()
		}
	}()
	return ln.Addr().String()
}

// slowServer returns the address of a proxy that passes one FCALL every 8 ms, of all its connections together.
func slowServer(t *testing.T, addr string) string {
	turns := time.Tick(testwait.Workload(8 * time.Millisecond))
	return tcpproxy.Start(t, addr, tcpproxy.Options{ByLine: true, BeforeRequest: func(line []byte) {
		if bytes.EqualFold(line, []byte("FCALL\r\n")) {
			<-turns
		}
	}}).Addr
}

// rivalServer returns the address of a proxy whose clients lose the race to make a board.
func rivalServer(t *testing.T, rdb *redis.Client) string {
	return tcpproxy.Start(t, rdb.Options().Addr, tcpproxy.Options{ByLine: true, BeforeRequest: func(line []byte) {
		if bytes.HasPrefix(line, []byte("lb_create")) {
			rdb.FCall(t.Context(), "lb_create", []string{"lb:{g}:raced", "lb:{g}:raced:info"}, "desc", "competition", "name", 100)
		}
	}}).Addr
}

// lossyServer returns the address of a proxy that cuts the connection instead of passing on the first reply to a completion.
func lossyServer(t *testing.T, addr string) string {
	var tokens sync.Map
	return tcpproxy.Start(t, addr, tcpproxy.Options{Exchange: func(command []string, send func() []byte) []byte {
		reply := send()
		if len(command) > 4 && strings.HasPrefix(command[1], "idem_complete") {
			if _, seen := tokens.LoadOrStore(command[4], true); !seen {
				return nil
			}
		}
		return reply
	}}).Addr
}

// play is the state of one scenario.
type play struct {
	t       *testing.T
	rdb     *redis.Client
	runners []runner
	turn    int
	kinds   map[string]string // of the objects
	results map[string]any
}

var (
	stepSyntax = regexp.MustCompile(`^(?:(\w+) = )?(?:(\w+)\.)?(\w+)(.*?)(?: => (.*))?$`)
	reference  = regexp.MustCompile(`"\$[\w.]+"`)
)

func (p *play) step(line string) {
	line, repeat := strings.CutPrefix(line, "eventually ")
	var wrong []byte
	for range testwait.Polls() {
		if wrong = p.attempt(line); wrong == nil {
			return
		}
		if !repeat {
			break
		}
	}
	if p.kinds["app"] == "connect" {
		p.t.Logf("the client's warnings: %s", p.call(request{Op: "warnings", Self: "app"}))
	}
	p.t.Fatalf("%s\ngot %s", line, wrong)
}

// attempt plays a step once. It returns the result that does not match, if there is one.
func (p *play) attempt(line string) []byte {
	m := stepSyntax.FindStringSubmatch(reference.ReplaceAllStringFunc(line, p.lookup))
	if m == nil {
		p.t.Fatalf("bad step: %s", line)
	}
	as, self, op, args, want := m[1], m[2], m[3], strings.TrimSpace(m[4]), m[5]
	var results [][]byte
	switch {
	case self == "" && op == "clock":
		p.moveClock(args)
	case self == "" && op == "room":
		p.leaveRoom(args)
	case self == "" && op == "redis":
		results = append(results, p.command(args))
	default:
		results = p.call(request{Op: op, Self: self, As: as, Args: json.RawMessage(args)})
	}
	for _, result := range results {
		got := p.decode(string(result))
		fields, _ := got.(map[string]any)
		if want == "" && fields["error"] != nil || want != "" && !matches(p.decode(want), got) {
			return result
		}
		p.results[as] = got
	}
	return nil
}

// call sends a request that makes an object to all runners, and any other to the next one.
func (p *play) call(r request) (results [][]byte) {
	runners := p.runners
	if r.Self == "" || p.kinds[r.Self] == "connect" && r.As != "" && r.Op != "sequence" {
		p.kinds[r.As] = r.Op
		if r.Op == "worker" {
			p.t.Cleanup(func() { p.stopWorker(r.As) })
		}
	} else {
		runners, r.As = runners[p.turn%len(runners):][:1], ""
		p.turn++
	}
	if r.Self != "" {
		r.Op = p.kinds[r.Self] + "." + r.Op
	}
	if len(r.Args) == 0 {
		r.Args = json.RawMessage("{}")
	}
	if options, _ := p.decode(string(r.Args)).(map[string]any); r.Op == "connect.middleware" {
		r.Args = withTimeout(options)
	}
	for _, run := range runners {
		results = append(results, run(p.t, r))
	}
	return results
}

// middlewareTimeout, in ms, outlasts a stall of the server on a busy machine. The backlogs of burst.txt outlast it in turn.
const middlewareTimeout = 2000

// withTimeout returns a middleware's options. Without a timeout they get middlewareTimeout, and -1 stands for the client's default.
func withTimeout(options map[string]any) json.RawMessage {
	switch options["timeout"] {
	case nil:
		options["timeout"] = middlewareTimeout
	case -1.0:
		delete(options, "timeout")
	}
	text, _ := json.Marshal(options)
	return text
}

// stopWorker keeps a worker away from the next scenario. It waits for running jobs, but not long for a server that is down.
func (p *play) stopWorker(name string) {
	for _, run := range p.runners {
		run(p.t, request{Op: "worker.stop", Self: name, Args: json.RawMessage(`{"timeout": 200}`)})
	}
}

// lookup returns the JSON of a reference such as "$jobs.0.id".
func (p *play) lookup(reference string) string {
	var v any = p.results
	for name := range strings.SplitSeq(strings.Trim(reference, `"$`), ".") {
		switch parent := v.(type) {
		case map[string]any:
			v = parent[name]
		case []any:
			i, _ := strconv.Atoi(name)
			v = parent[i]
		}
	}
	if v == nil {
		p.t.Fatalf("%s has no value", reference)
	}
	text, _ := json.Marshal(v)
	return string(text)
}

func (p *play) command(line string) []byte {
	var words []any
	for word := range strings.FieldsSeq(line) {
		words = append(words, strings.Trim(word, `"`))
	}
	v, err := p.rdb.Do(p.t.Context(), words...).Result()
	if err != nil && err != redis.Nil {
		v = map[string]string{"error": err.Error()}
	}
	text, _ := json.Marshal(v)
	return text
}

func (p *play) moveClock(ms string) {
	n, err := strconv.ParseInt(ms, 10, 64)
	now, timeErr := p.rdb.Time(p.t.Context()).Result()
	if err != nil || timeErr != nil {
		p.t.Fatal(err, timeErr)
	}
	// A running clock may have passed the new time already.
	for margin := int64(0); margin < 60_000; margin = 2*margin + 1 {
		if err = p.rdb.Do(p.t.Context(), "DEBUG", "CLOCK", ((now.UnixMicro()+999)/1000+n+margin)*1000).Err(); err == nil {
			return
		}
	}
	p.t.Fatal(err)
}

// leaveRoom limits the server's connections until the scenario ends.
func (p *play) leaveRoom(connections string) {
	n, err := strconv.Atoi(connections)
	if err != nil {
		p.t.Fatal(err)
	}
	limit := 1 // stays full even if other connections close
	if n > 0 {
		limit = n + strings.Count(p.rdb.ClientList(p.t.Context()).Val(), "\n")
	}
	p.must("CONFIG", "SET", "maxclients", limit)
	p.t.Cleanup(func() { p.rdb.ConfigSet(context.Background(), "maxclients", "10000") })
}

func (p *play) must(words ...any) {
	if err := p.rdb.Do(p.t.Context(), words...).Err(); err != nil {
		p.t.Fatal(words, err)
	}
}

func (p *play) decode(text string) (v any) {
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		p.t.Fatalf("%s: %v", text, err)
	}
	return v
}

// matches reports whether got has everything that want has. Lists must have the same length.
func matches(want, got any) bool {
	switch want := want.(type) {
	case map[string]any:
		fields, ok := got.(map[string]any)
		for name := range want {
			ok = ok && matches(want[name], fields[name])
		}
		return ok && (fields["error"] == nil || want["error"] != nil)
	case []any:
		list, ok := got.([]any)
		return ok && slices.EqualFunc(want, list, matches)
	case string:
		if pattern, ok := strings.CutPrefix(want, "~"); ok {
			return got != nil && regexp.MustCompile(pattern).MatchString(fmt.Sprint(got))
		}
	}
	return want == got
}
