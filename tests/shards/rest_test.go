package shards

// A ledger of HTTP calls through failovers and slot moves. Each attempt goes to a random process, as behind a load balancer.

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const ledgerLibrary = `#!lua name=ledger
redis.register_function{function_name = 'book', flags = {'run-as-owner'}, callback = function(keys, args)
  return redis.call('RPUSH', keys[1], redis.caller() .. args[1])
end}`

type restReply struct {
	Result any
	Error  string
}

type restLedger struct {
	t               *testing.T
	urls            []string
	http            http.Client
	booked, retried atomic.Int64
}

// post returns one reply for each command, or false if the request has failed as a whole.
func (l *restLedger) post(token, path string, commands [][]string) (replies []restReply, ok bool) {
	body, _ := json.Marshal(commands)
	if path == "/" {
		body, _ = json.Marshal(commands[0])
	}
	request, _ := http.NewRequest(http.MethodPost, l.urls[rand.N(len(l.urls))]+path, strings.NewReader(string(body)))
	request.Header.Set("Authorization", "Bearer "+token)
	r, err := l.http.Do(request)
	if err != nil {
		return nil, false
	}
	defer r.Body.Close()
	if path == "/" || r.StatusCode != http.StatusOK {
		replies = make([]restReply, 1)
		err = json.NewDecoder(r.Body).Decode(&replies[0])
	} else {
		err = json.NewDecoder(r.Body).Decode(&replies)
	}
	return replies, err == nil && r.StatusCode != http.StatusServiceUnavailable
}

// deliver repeats a request until every command has a result.
func (l *restLedger) deliver(token, path string, commands [][]string) []restReply {
	interrupted := func(r restReply) bool {
		code, _, _ := strings.Cut(r.Error, " ")
		return slices.Contains([]string{"UNCONFIRMED", "TRYAGAIN", "CLUSTERDOWN", "LOADING"}, code)
	}
	for range testwait.Polls() {
		if replies, ok := l.post(token, path, commands); ok && !slices.ContainsFunc(replies, interrupted) {
			return replies
		}
		l.retried.Add(1)
	}
	return []restReply{{Error: "no service for a minute"}}
}

// book appends to the lists of one writer, and returns what they must contain. Each reply must be the position in its list.
func (l *restLedger) book(writer int, stop *atomic.Bool) map[string][]any {
	lists := map[string][]any{}
	for serial := 0; !stop.Load(); {
		path, n := []string{"/", "/pipeline", "/multi-exec"}[rand.N(3)], 1+rand.N(12)
		if path == "/" {
			n = 1
		}
		var commands [][]string
		var want []restReply
		for key := ""; len(commands) < n; serial++ {
			if key == "" || path == "/pipeline" {
				key = fmt.Sprintf("ledger:%d:%d", writer, rand.N(8))
			}
			id := fmt.Sprintf("-%d-%d", writer, serial)
			lists[key] = append(lists[key], "app"+id)
			commands = append(commands, []string{"FCALL", "book@" + id, "1", key, id})
			want = append(want, restReply{Result: float64(len(lists[key]))})
		}
		if got := l.deliver("app:pw", path, commands); !slices.Equal(got, want) {
			l.t.Errorf("%s %v = %v, want %v", path, commands, got, want)
			l.booked.Add(1 << 40) // ends the waiting
			return nil
		}
		l.booked.Add(int64(n))
	}
	return lists
}

func TestRESTLedger(t *testing.T) {
	p := movePair{proctest.NewShards(t, proctest.Build(t), 2, 3), t}
	l := &restLedger{t: t, http: http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{MaxIdleConnsPerHost: 8}}}
	for machine := range 3 {
		port, _ := strconv.Atoi(proctest.FreePorts(t, 2))
		p.Start(t, machine, "--set", "rest-port="+strconv.Itoa(port))
		l.urls = append(l.urls, fmt.Sprint("http://127.0.0.1:", port), fmt.Sprint("http://127.0.0.1:", port+1))
	}
	p.AwaitWhole(t)
	p.want(0, "FUNCTION LOAD", "ledger", ledgerLibrary)
	p.want(0, "ACL SETUSER app on >pw ~ledger:* +fcall|book +multi +exec", "OK")
	p.want(0, "ACL SETUSER audit on >pw ~* +@all", "OK")
	for shard := range 2 {
		for machine := range 3 {
			proctest.Eventually(t, func() error {
				_, err := proctest.Do(p.Addr(shard, machine), "AUTH", "audit", "pw")
				return err
			})
		}
	}

	var stop atomic.Bool
	var writers sync.WaitGroup
	results := make([]map[string][]any, 6)
	for i := range results {
		writers.Go(func() { results[i] = l.book(i, &stop) })
	}
	defer writers.Wait()
	defer stop.Store(true)
	progress := func() {
		from := l.booked.Load()
		proctest.Await(t, "calls", func() bool { return l.booked.Load() > from+300 || t.Failed() })
	}
	for _, fault := range []func(){
		func() { p.KillShard(t, p.LeaderAddr(t, 0)) },
		func() { p.move(0, "0 5000", "success") },
		func() { p.KillShard(t, p.LeaderAddr(t, 1)) },
		func() { p.move(1, "9000 16383", "success") },
	} {
		progress()
		fault()
		p.AwaitWhole(t)
	}
	progress()
	stop.Store(true)
	writers.Wait()

	for _, lists := range results {
		for key, want := range lists {
			if got, _ := l.deliver("audit:pw", "/", [][]string{{"LRANGE", key, "0", "-1"}})[0].Result.([]any); !slices.Equal(got, want) {
				t.Errorf("%s has %d entries, and differs from the %d that were acknowledged", key, len(got), len(want))
			}
		}
	}
	if t.Logf("%d calls, %d repeated requests", l.booked.Load(), l.retried.Load()); l.retried.Load() == 0 {
		t.Error("no request was interrupted")
	}
	across := l.deliver("audit:pw", "/multi-exec", [][]string{{"SET", "{b}", "1"}, {"SET", "{a}", "1"}}) // slots 3300 and 15495
	if !strings.HasPrefix(across[0].Error, "CROSSSLOT") {
		t.Errorf("a transaction across shards = %v, want CROSSSLOT", across)
	}
	for i := range 12 {
		got := l.deliver("audit:pw", "/pipeline", [][]string{{"EVAL", "return redis.call('CLUSTER', 'MYSHARDID')", "0"}, {"DBSIZE"}})
		want := p.do(0, "CLUSTER MYSHARDID").String()
		if got[0].Result != want || !strings.Contains(got[1].Error, "covers only one shard") {
			t.Fatalf("attempt %d: commands without keys = %v, want a run on the shard %s, and a refusal", i, got, want)
		}
	}
}

// The status tells the server's errors from those of scripts, whichever shard they come from.
func TestRESTStatus(t *testing.T) {
	t.Parallel()
	s := proctest.NewShards(t, proctest.Build(t), 3, 1)
	port, _ := strconv.Atoi(proctest.FreePorts(t, 3))
	s.Start(t, 0, "--set", "rest-port="+strconv.Itoa(port))
	s.AwaitWhole(t)
	first, last := s.DialShard(t, 0, 0), s.DialShard(t, 2, 0)
	first.WantMatch("OK", "ACL SETUSER app on >pw ~* +@all")
	want := func(want string, shard int, command ...string) {
		t.Helper()
		body, _ := json.Marshal(command)
		r, err := http.Post(fmt.Sprintf("http://127.0.0.1:%d/?_token=app:pw", port+shard), "", strings.NewReader(string(body)))
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		text, _ := io.ReadAll(r.Body)
		if got := fmt.Sprintf("%d %s", r.StatusCode, text); !strings.HasPrefix(got, want) {
			t.Errorf("%q on shard %d = %s, want %s", command, shard, got, want)
		}
	}
	for shard := range 3 {
		want(`400 {"error":"TRYAGAIN mine"}`, shard, "EVAL", "redis.call('INCR', KEYS[1]) return redis.error_reply('TRYAGAIN mine')", "1", "{a}n")
	}
	last.WantMatch("^3", "GET {a}n")
	first.WantMatch("OK", "FT.CREATE ix PREFIX 1 {a}doc: SCHEMA n NUMERIC")
	last.WantMatch("^1", "HSET {a}doc:1 n 1")
	last.AwaitMatch("doc:1", "FT.SEARCH ix *")

	resume := suspend(last)
	want(`503 {"error":"UNCONFIRMED`, 1, "FUNCTION", "LOAD", returning(1)) // shard 0 words this error
	resume()
	last.AwaitMatch("^1", "FCALL f 0")

	defer suspend(first)()
	want("503 ", 2, "FUNCTION", "DELETE", "lib")
	want(`503 {"error":"UNCONFIRMED`, 2, "FT.DROPINDEX", "ix", "DD")
	last.WantMatch("^0", "EXISTS {a}doc:1")
}
