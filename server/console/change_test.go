package console

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
)

const clerk = "ACL SETUSER clerk on >secret ~k* +@read +@write +@connection -@dangerous"

// change sends a change of the key k. A step is a command, which " => " and the expected reply may follow.
func (b *browser) change(ask change, steps ...string) string {
	b.t.Helper()
	ask.Key = "k"
	for _, line := range steps {
		run, expect, _ := strings.Cut(line, " => ")
		ask.Steps = append(ask.Steps, step{strings.Fields(run), expect})
	}
	body, _ := json.Marshal(ask)
	_, answer := b.send("change", string(body))
	return answer
}

func (b *browser) wantPart(got, part string) {
	b.t.Helper()
	if !strings.Contains(got, part) {
		b.t.Errorf("got %.300s, want %s in it", got, part)
	}
}

const written = `"Failed":-1`

func TestChangeIsAllOrNothing(t *testing.T) {
	b := newConsole(t, Options{}, clerk+" -hdel", "HSET k f 1", "SET k2 v")
	b.login("clerk", "secret")
	for failing, want := range map[string]string{
		"HGET k f => =1":       `"Failed":1,"Replies":["2"]`,
		"HGET k f => nil":      `"Failed":1,"Replies":["2"]`,
		"HGET k g => =":        `"Failed":1,"Replies":[null]`,
		"HKEYS k => =f":        `"Failed":1,"Replies":[["f"]]`,
		"LPUSH k x":            "WRONGTYPE",
		"HDEL k f":             "NOPERM",
		"DEL k2":               "data commands on its key",
		"DEL k k2":             "data commands on its key",
		"EVAL return(1) 1 k":   "data commands on its key",
		"CONFIG GET maxmemory": "data commands on its key",
		"HGET k":               "wrong number of arguments",
		" => nil":              "syntax error",
	} {
		b.wantPart(b.change(change{}, "HSET k f 2", failing), want)
		if got := b.run("HGET", "k", "f"); got != `["1"]` {
			t.Fatalf("after a change that failed at %q, the field is %s", failing, got)
		}
	}
	b.wantPart(b.change(change{}, "TYPE k => =hash", "HGET k f => =1", "HGET k g => nil", "HSET k f 2 => =0", "HGET k f"),
		`"Failed":-1,"Replies":[null,null,null,null,"2"]`)
}

func TestChangeNeedsPermission(t *testing.T) {
	b := newConsole(t, Options{}, "ACL SETUSER ann on >secret ~other +@all", "SET k v")
	b.login("ann", "secret")
	b.wantPart(b.change(change{}, "GET k => =guess"), "NOPERM")
	b.wantPart(b.change(change{Delete: "1"}), "NOPERM")
	client := respclient.New(b.console.server.Load().Dial())
	defer client.Close()
	if _, err := client.Do(server.GuardedChange, "k"); err == nil || !strings.Contains(err.Error(), "unknown command") {
		t.Errorf("a client that is no console gets %v", err)
	}
	b = newConsole(t, Options{ReadOnly: true}, "SET k v")
	b.login("", "")
	b.wantPart(b.change(change{}, "SET k w"), "read-only")
	b.wantPart(b.change(change{Delete: "1"}), "read-only")
	b.wantPart(b.run("GET", "k"), `"v"`)
}

// A counter that two clients raise loses no step, one by INCR and one by compare-and-set.
func TestChangeLosesNoWrite(t *testing.T) {
	b := newConsole(t, Options{}, "HSET k n 0")
	b.login("", "")
	client := respclient.New(b.console.server.Load().Dial())
	defer client.Close()
	const rounds = 200
	total := 0
	for range rounds {
		done := make(chan error)
		seen := total
		go func() {
			_, err := client.Do("HINCRBY", "k", "n", "1")
			done <- err
		}()
		if strings.Contains(b.change(change{}, fmt.Sprint("HGET k n => =", seen), fmt.Sprint("HSET k n ", seen+1000)), written) {
			total += 1000
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		total++
	}
	b.wantPart(b.run("HGET", "k", "n"), fmt.Sprintf(`"%d"`, total))
}

// A change that meets the key of a preempted script runs again after it, and compares the script's result.
func TestChangeWaitsForScript(t *testing.T) {
	b := newConsole(t, Options{}, "SET k old")
	b.login("", "")
	client := respclient.New(b.console.server.Load().Dial())
	defer client.Close()
	client.Send("EVAL", "redis.call('SET', KEYS[1], 'half') for i = 1, 5e6 do end redis.call('SET', KEYS[1], 'whole')", "1", "k")
	if err := client.Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		answer := b.change(change{}, "GET k => =half", "SET k mine")
		if !strings.Contains(answer, `["old"]`) {
			b.wantPart(answer, `"Failed":0,"Replies":["whole"]`)
			return
		}
	}
}

func TestChangeWithoutMemory(t *testing.T) {
	b := newConsole(t, Options{}, "HSET k f 1 g 2", "CONFIG SET maxmemory 1")
	b.login("", "")
	b.wantPart(b.change(change{}, "HSET k f 2"), "OOM")
	b.wantPart(b.change(change{}, "HDEL k f"), written)
	b.wantPart(b.change(change{Delete: "1"}), written)
	b.wantPart(b.change(change{Restore: "1"}), "OOM")
	b.must("CONFIG SET maxmemory 0")
	b.wantPart(b.change(change{Restore: "1"}), written)
}

func TestDeletedKeyIsRestored(t *testing.T) {
	admin := newConsole(t, Options{}, clerk)
	admin.login("", "")
	b := &browser{t: t, console: admin.console, from: admin.from}
	b.login("clerk", "secret")
	for _, c := range [][]string{
		{"GET k", "SET k 12"},
		{"LRANGE k 0 -1", "RPUSH k b a b", "PEXPIREAT k 9007199254740993"},
		{"SMEMBERS k", "SADD k 3 1 2"},
		{"ZRANGE k 0 -1 WITHSCORES", "ZADD k -inf a 0.1 b 1e300 c inf d"},
		{"HPEXPIRETIME k FIELDS 2 f g", "HSET k f 1 g 2", "HEXPIRE k 1000 FIELDS 1 g", "EXPIRE k 2000"},
	} {
		for _, user := range []*browser{admin, b} {
			admin.must("DEL k")
			for _, line := range c[1:] {
				admin.must(line)
			}
			state := func() string { return admin.run(strings.Fields(c[0])...) + admin.run("PEXPIRETIME", "k") }
			before := state()
			b.wantPart(user.change(change{Delete: "1"}), written)
			b.wantPart(admin.run("EXISTS", "k"), "0")
			if user == b {
				b.wantPart(b.change(change{Restore: "1"}), "NOPERM")
			}
			b.wantPart(user.change(change{Restore: "1", Rebuild: user == b}), written)
			if after := state(); after != before {
				t.Errorf("%s is restored as %s, want %s", c[1], after, before)
			}
		}
	}
	b.wantPart(b.change(change{Delete: "mine"}), written)
	b.wantPart(admin.change(change{Restore: "mine"}), errNotKept.Error())
}

func TestKeyTooLargeToKeep(t *testing.T) {
	b := newConsole(t, Options{})
	b.login("", "")
	client := respclient.New(b.console.server.Load().Dial())
	defer client.Close()
	noise := make([]byte, server.MaxStepReplies) // which DUMP cannot compress
	rand.NewChaCha8([32]byte{}).Read(noise)
	if _, err := client.Do("SET", "k", string(noise)); err != nil {
		t.Fatal(err)
	}
	b.wantPart(b.change(change{Delete: "1"}), "too large to keep")
	b.wantPart(b.change(change{}, "GET k => =small", "DEL k"), server.ErrStepTooLarge.Error())
	b.wantPart(b.run("EXISTS", "k"), "1")
}

func TestDeletedKeysAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var d deletedKeys
		first, second := &session{}, &session{}
		first.life, first.cancel = context.WithCancel(t.Context())
		second.life, second.cancel = context.WithCancel(t.Context())
		payload, kept := make([]byte, 10<<20), 0
		for ; d.reserve(); kept++ {
			d.keep([]*session{first, second}[kept%2], fmt.Sprint(kept), &deletedKey{payload: payload})
			d.unreserve()
		}
		if kept < 2 || kept*len(payload) > maxDeleted {
			t.Errorf("%d values are kept", kept)
		}
		time.Sleep(deletedFor - time.Second)
		first.end()
		synctest.Wait()
		if d.find(first, "0") != nil || d.find(second, "1") == nil {
			t.Error("the end of a session must drop its values, and only those")
		}
		time.Sleep(time.Second)
		synctest.Wait()
		if len(d.all) != 0 || d.bytes != 0 {
			t.Errorf("%d values and %d bytes remain", len(d.all), d.bytes)
		}
	})
}
