package generated

// This file makes the calls of modules/calls.txt with the clients that are generated for modules/lab.lua, in each language and over each
// kind of connection.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/check"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

type moduleCall struct {
	Method, ID string
	Args       json.RawMessage
	want       string
}

func readText(t *testing.T, path string) string {
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// moduleCalls returns the calls for a prefix. Unless lossy, it leaves out those that need a lost reply.
func moduleCalls(t *testing.T, prefix string, lossy bool) (calls []moduleCall) {
	for line := range strings.Lines(readText(t, "modules/calls.txt")) {
		call, want, ok := strings.Cut(strings.TrimSuffix(line, "\n"), " => ")
		if !ok || line[0] == '#' || !lossy && strings.Contains(line, "lostlist") {
			continue
		}
		method, args, _ := strings.Cut(call, " ")
		c := moduleCall{Method: method, want: strings.ReplaceAll(want, "P:", prefix+":")}
		if before, id, found := strings.Cut(args, `,"call_id":"`); found {
			args, c.ID = before+"}", prefix+strings.TrimSuffix(id, `"}`)
		}
		c.Args = json.RawMessage(args)
		calls = append(calls, c)
	}
	return calls
}

func labClient(t *testing.T, language string) string {
	file := filepath.Join(t.TempDir(), "client")
	proctest.Tool(t, proctest.Build(t), "^$", "generate", language, "modules", "--out", file)
	return readText(t, file)
}

// labPrograms returns the command line of each language's program, without the arguments that they share.
func labPrograms(t *testing.T) map[string][]string {
	source := strings.Replace(labClient(t, "go"), "package functions\n\nimport (", "package main\n\nimport (\n\"os\"", 1)
	program, python := filepath.Join(t.TempDir(), "lab"), pythons(t, "redis")[0]
	command(t, ".", nil, "go", "build", "-o", program, writeClient(t, "go", []byte(source+readText(t, "modules/main.go.txt"))))
	module := writeClient(t, "py", []byte(labClient(t, "python")))
	return map[string][]string{
		"go":      {program},
		"ts":      {"node", "modules/main.mjs", transpile(t, writeClient(t, "mts", []byte(labClient(t, "ts"))))},
		"python":  {python, "-B", "modules/main.py", module, "threads"},
		"asyncio": {python, "-B", "modules/main.py", module, "asyncio"},
	}
}

func playModuleCalls(t *testing.T, program []string, kind, addr, prefix string, calls []moduleCall) {
	text, err := json.Marshal(calls)
	if err != nil {
		t.Fatal(err)
	}
	out := command(t, ".", nil, program[0], slices.Concat(program[1:], []string{kind, addr, prefix, string(text)})...)
	results := slices.DeleteFunc(strings.Split(strings.TrimSuffix(out, "\n"), "\n"), func(line string) bool {
		return strings.HasPrefix(line, "redis: ") // go-redis logs
	})
	if len(results) != len(calls) {
		t.Fatalf("%d results for %d calls:\n%s", len(results), len(calls), out)
	}
	for i, c := range calls {
		part, fails := strings.CutPrefix(c.want, "!")
		got := results[i]
		if got != c.want && !(fails && got[0] == '!' && strings.Contains(strings.ToLower(got), strings.ToLower(part))) {
			t.Errorf("%s %s = %s, want %s", c.Method, c.Args, got, c.want)
		}
	}
}

// dropFirstReplies starts a proxy that drops the first reply for each key that has "lost" in it.
func dropFirstReplies(t *testing.T, addr string) string {
	var dropped sync.Map
	return tcpproxy.Start(t, addr, tcpproxy.Options{Exchange: func(words []string, send func() []byte) []byte {
		reply := send()
		if i := slices.IndexFunc(words, func(word string) bool { return strings.Contains(word, "lost") }); i >= 0 {
			if _, again := dropped.LoadOrStore(words[i], true); !again {
				return nil
			}
		}
		return reply
	}}).Addr
}

func TestModuleCommands(t *testing.T) {
	t.Parallel()
	bin, programs := proctest.Build(t), labPrograms(t)
	prepare := func(t *testing.T, c *proctest.Conn) {
		c.Want("lab", "FUNCTION LOAD", readText(t, "modules/lab.lua"))
		c.Want("OK", "ACL SETUSER web on >secret ~* +@all")
	}
	t.Run("single", func(t *testing.T) {
		rest := proctest.FreePort(t)
		n := proctest.StartNode(t, bin, "--in-memory", "--set", "rest-port="+rest)
		prepare(t, n.Dial())
		proxy := dropFirstReplies(t, n.Addr)
		for language, program := range programs {
			kinds := []string{"resp2", "resp3"}
			if language == "ts" {
				kinds = append(kinds, "ioredis", "ioredis-prefix", "http")
			}
			for _, kind := range kinds {
				t.Run(language+" "+kind, func(t *testing.T) {
					prefix, addr := language+"-"+kind, proxy
					if kind == "http" {
						addr = "127.0.0.1:" + rest
					}
					c := n.Dial()
					c.Do("RPUSH", prefix+":list", "first")
					c.Do("RPUSH", prefix+":lostlist", "first", "second", "third")
					playModuleCalls(t, program, kind, addr, prefix, moduleCalls(t, prefix, true))
				})
			}
		}
	})
	t.Run("shards", func(t *testing.T) {
		rest := proctest.FreePort(t)
		s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "rest-port="+rest)
		prepare(t, s.DialLeader(t, 0))
		s.DialLeader(t, 1).Await("nothing", "LAB.NOTHING")
		for shard := range 2 {
			s.DialLeader(t, shard).Do("CONFIG RESETSTAT")
		}
		play := func(language, kind, addr string) {
			t.Run(language+" "+kind, func(t *testing.T) {
				prefix := language + "-" + kind
				for shard := range 2 { // one of them has the key
					s.DialLeader(t, shard).Try("RPUSH", prefix+":list", "first")
				}
				playModuleCalls(t, programs[language], kind, addr, prefix, moduleCalls(t, prefix, false))
			})
		}
		for language := range programs {
			play(language, "cluster", s.Addr(0, 0))
		}
		play("ts", "ioredis-cluster", s.Addr(0, 0))
		play("ts", "ioredis-prefix-cluster", s.Addr(0, 0))

		keyless := 0
		for shard := range 2 {
			for line := range strings.Lines(s.DialLeader(t, shard).Try("INFO commandstats")) {
				if strings.HasPrefix(line, "cmdstat_lab") && !strings.Contains(line, "rejected_calls=0,") {
					t.Errorf("shard %d has redirected a call: %s", shard, line)
				}
				if strings.HasPrefix(line, "cmdstat_lab.nothing:") {
					keyless++
				}
			}
		}
		if keyless != 1 {
			t.Errorf("%d shards got the write without keys, want 1: a resend must find its call id", keyless)
		}
		play("ts", "http-shards", "127.0.0.1:"+rest)
	})
}

// wordCommands returns a client in which each word of the lab's client names a command, a value, a flag and a column.
func wordCommands(t *testing.T, language, lab string) []byte {
	source, seen := "#!lua name=words\nlocal module = redis.register_module{name = 'words'}\n", map[string]bool{}
	for _, word := range anyWord.FindAllString(commentLine.ReplaceAllString(lab, "")+" lambda yield constructor toString valueOf", -1) {
		if upper := strings.ToUpper(word); !seen[upper] && len(word) < 20 && !strings.HasPrefix(upper, "Z") {
			seen[upper] = true
			source += fmt.Sprintf("-- @reply a (count)\n-- @reply b... (string)\nmodule.command{callback = function() end, "+
				"syntax = '%[1]s %[2]s:key [ZA za:integer] [ZB zb:number...] [ZC (zc zd)...] [%[1]s]'}\n"+
				"module.command{callback = function() end, syntax = 'Z.%[1]s [Z %[2]s]'}\n"+
				"module.command{callback = function() end, syntax = 'ZZ.%[1]s (%[2]s z)...'}\n", upper, strings.ToLower(word[:1])+word[1:])
		}
	}
	loaded, lib := scripting.ReadRegistered([]string{source}, nil)["words"], generate.Library{Name: "words"}
	headerAt := check.CommandHeaders(source)
	for _, c := range loaded.Commands {
		lib.Commands = append(lib.Commands, generate.NewCommand(c, headerAt(c.Lines)))
	}
	client, err := generate.Client(language, []generate.Library{lib})
	if err := errors.Join(loaded.Err, err); err != nil {
		t.Fatal(err)
	}
	return client
}

// RAN is defined nowhere, so text of the lab that has become code does not compile.
func TestModuleClientsCompile(t *testing.T) {
	t.Parallel()
	clients := func(t *testing.T, language, extension string) []string {
		lab := labClient(t, language)
		return []string{writeClient(t, extension, []byte(lab)), writeClient(t, extension, wordCommands(t, language, lab))}
	}
	t.Run("go", func(t *testing.T) { compileGo(t, clients(t, "go", "go")) })
	t.Run("ts", func(t *testing.T) { compileTS(t, clients(t, "ts", "ts")) })
	t.Run("python", func(t *testing.T) {
		paths := clients(t, "python", "py")
		compilePython(t, paths)
		command(t, ".", nil, pythons(t, "mypy, redis")[0], "-m", "mypy", "--strict", "--cache-dir", os.DevNull, paths[0])
	})
}
