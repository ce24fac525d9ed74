package evaldtest_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"reflect"
	"runtime"
	"strings"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/testwait"
)

// do runs a command that must not fail.
func do(t *testing.T, s *evaldtest.Server, args ...string) any {
	t.Helper()
	reply, err := s.Do(args...)
	if err != nil {
		t.Fatalf("%q: %v", args, err)
	}
	return reply
}

// want runs a command and compares its reply.
func want(t *testing.T, reply any, s *evaldtest.Server, args ...string) {
	t.Helper()
	if got := do(t, s, args...); !reflect.DeepEqual(got, reply) {
		t.Errorf("%q: %#v, want %#v", args, got, reply)
	}
}

func TestReplies(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"requirepass": "secret"}})
	want(t, "OK", s, "SET", "a", "1")
	want(t, int64(2), s, "INCR", "a")
	want(t, nil, s, "GET", "b")
	want(t, []any{"2", nil, []any{int64(7)}}, s, "EVAL", "return {redis.call('GET', 'a'), false, {7}}", "0")
	if _, err := s.Do("HGET", "a", "f"); err == nil || !strings.HasPrefix(err.Error(), "WRONGTYPE") {
		t.Errorf("HGET of a string: %v", err)
	}
}

// TestAdvance: everything that depends on time has happened when Advance returns.
func TestAdvance(t *testing.T) {
	noon := time.Date(2024, 2, 29, 12, 0, 0, 0, time.UTC)
	for name, o := range map[string]evaldtest.Options{"running": {}, "still": {Time: noon}} {
		t.Run(name, func(t *testing.T) {
			s := evaldtest.StartWith(t, o)
			if !o.Time.IsZero() {
				want(t, []any{"1709208000", "0"}, s, "TIME")
			}
			before := s.Now()
			do(t, s, "SET", "k", "v", "EX", "3600")
			s.Advance(3599 * time.Second)
			want(t, "v", s, "GET", "k")
			s.Advance(time.Second + time.Millisecond)
			want(t, int64(0), s, "DBSIZE") // the key is deleted, not only hidden
			if gone := s.Now().Sub(before); gone < time.Hour || gone > time.Hour+time.Minute {
				t.Errorf("%v have passed", gone)
			}
			s.Advance(-time.Hour)
			if gone := s.Now().Sub(before); gone < time.Hour {
				t.Errorf("time has run back: %v have passed", gone)
			}
		})
	}
}

// TestAdvanceEndsWaits: a client that waits for an hour is served when the test says so.
func TestAdvanceEndsWaits(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Time: time.Unix(1e9, 0)})
	rdb := redis.NewClient(&redis.Options{Addr: s.Addr()})
	defer rdb.Close()
	result := make(chan error, 1)
	go func() { result <- rdb.BLPop(context.Background(), time.Hour, "queue").Err() }()
	for !strings.Contains(do(t, s, "INFO", "clients").(string), "blocked_clients:1") {
		runtime.Gosched()
	}
	s.Advance(time.Hour)
	if err := <-result; !errors.Is(err, redis.Nil) {
		t.Errorf("BLPOP: %v", err)
	}
}

func TestFunctions(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Functions: os.DirFS("testdata/lua"), Time: time.Unix(1e9, 0)})
	do(t, s, "SET", "apples", "5")
	want(t, int64(2), s, "FCALL", "take", "1", "apples", "3")
	want(t, int64(-1), s, "FCALL", "take", "1", "apples", "3")
	want(t, "1000000000", s, "EVALSHA", "9fe91322e2d96260fe3a85ae45f77dd78d819671", "0")
	want(t, int64(-1), s, "FCALL", "lock_release", "1", "lock:a", "token") // of the pattern library

	_, err := evaldtest.New(evaldtest.Options{Functions: fstest.MapFS{
		"readme.md": {Data: []byte("not Lua")}, "sub/bad.lua": {Data: []byte("#!lua name=bad\nredis.register_function(")}}})
	if err == nil || !strings.Contains(err.Error(), "sub/bad.lua") || !strings.Contains(err.Error(), "2:") {
		t.Errorf("a library with a mistake: %v, want its file and line", err)
	}
}

// TestRestart: what was in memory is lost, and clients find the new server where the old one was.
func TestRestart(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Functions: os.DirFS("testdata/lua")})
	do(t, s, "SET", "apples", "1")
	addr, seen := s.Addr(), make(chan string)
	go func() { seen <- s.Addr() }() // the race detector watches
	if err := s.Restart(); err != nil {
		t.Fatal(err)
	}
	if during := <-seen; during != addr || s.Addr() != addr {
		t.Errorf("the address was %s, then %s, and is %s", addr, during, s.Addr())
	}
	want(t, int64(-1), s, "FCALL", "take", "1", "apples", "1")
}

// TestBubble: the program under test lives in a bubble of testing/synctest, whose time is not the server's.
func TestBubble(t *testing.T) {
	s := evaldtest.Start(t)
	synctest.Test(t, func(t *testing.T) {
		for _, o := range []*redis.Options{{Addr: s.Addr()}, {Addr: s.Addr(), Dialer: s.Dial}} {
			rdb := redis.NewClient(o)
			rdb.Set(t.Context(), "k", "v", time.Minute)
			<-time.After(time.Hour) // takes no time
			if v := rdb.Get(t.Context(), "k").Val(); v != "v" {
				t.Errorf("GET before Advance: %q", v)
			}
			s.Advance(time.Hour)
			if err := rdb.Get(t.Context(), "k").Err(); !errors.Is(err, redis.Nil) {
				t.Errorf("GET after Advance: %v", err)
			}
			rdb.Close()
		}
	})
}

// TestClose: nothing of a server stays behind, and a closed server says so.
func TestClose(t *testing.T) {
	before := runtime.NumGoroutine()
	for range 3 {
		s, err := evaldtest.New(evaldtest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		conn, err := s.Dial(t.Context(), "", "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		s.Close()
		s.Close()
		s.Advance(time.Second)
		if err := s.Restart(); err == nil {
			t.Error("a closed server starts again")
		}
		if _, err := s.Dial(t.Context(), "", ""); err == nil {
			t.Error("a closed server takes connections")
		}
	}
	if !testwait.Until(func() bool { return runtime.NumGoroutine() <= before }) {
		all := make([]byte, 1<<20)
		t.Fatalf("goroutines are left:\n%s", all[:runtime.Stack(all, true)])
	}
}

func TestWrongOptions(t *testing.T) {
	for name, o := range map[string]evaldtest.Options{
		"maxmemory-policy": {Config: map[string]string{"maxmemory-policy": "sometimes"}},
		"no-such-thing":    {Config: map[string]string{"no-such-thing": "1"}},
	} {
		if _, err := evaldtest.New(o); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestLog: the author of a script sees what it says.
func TestLog(t *testing.T) {
	var log bytes.Buffer
	s := evaldtest.StartWith(t, evaldtest.Options{Log: logs.New(&log)})
	do(t, s, "EVAL", "redis.log(redis.LOG_WARNING, 'three apples')", "0")
	s.Close()
	if !strings.Contains(log.String(), "three apples") {
		t.Errorf("the log:\n%s", &log)
	}
}

// TestProcess: the server leaves the process as it is, whose tests read files beside them.
func TestProcess(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"enable-protected-configs": "yes"}})
	if _, err := s.Do("CONFIG", "SET", "dir", t.TempDir()); err == nil {
		t.Error("CONFIG SET dir changes the directory of the whole process")
	}
	if _, err := os.Stat("evaldtest_test.go"); err != nil {
		t.Error(err)
	}
}

// BenchmarkStart measures how long a test waits for its server, and for the server's end.
func BenchmarkStart(b *testing.B) {
	for b.Loop() {
		s, err := evaldtest.New(evaldtest.Options{})
		if err != nil {
			b.Fatal(err)
		}
		s.Close()
	}
}
