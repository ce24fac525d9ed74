package console

// Permissions cover diagnostics: an admin plants secrets, and users who are confined to app:* try every command and route.

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const secretValue, secretName = "hunter2value", "hunter2name"

const vault = `#!lua name=vault
local function secret() return redis.call('GET', 'vault') end
local function fail(e) error('cannot use ' .. secret() .. ' for ' .. e.key) end
local later = redis.register_timer{name = 'later', retries = 0, callback = fail}
redis.register_trigger{name = 'strict', prefix = 'safe:', callback = fail}
redis.register_trigger{name = 'audit', prefix = 'app:1', callback = function(e)
  redis.call('INCR', 'app:changes')
  redis.call('RPUSH', 'audit', e.key)
  redis.call('SADD', 'app:changed', e.key)
  redis.call('SET', 'copy:' .. redis.call('GET', 'name'), secret())
  redis.call('SET', 'app:scratch', secret())
  redis.call('DEL', 'app:scratch')
  redis.call('PUBLISH', 'audit', secret())
  later.after(e.key, 3600000, secret())
end}
redis.register_function('schedule', function(keys, args) later.at(keys[1], args[1] + 0, secret()) end)
redis.register_function('raises', function(_, args) error('bad ' .. tostring(args[1])) end)
redis.register_function('returns', function(_, args) return redis.error_reply(tostring(args[1]) .. ' is bad') end)
redis.register_function('spins', function(_, args) while #args > 1 do end end)
redis.register_function('touches', function() redis.call('SET', 'app:1', 'x') end)`

// The operator lacks only what docs/operate/security.md lists as reaching beyond key patterns, and what would disturb the test.
var confined = []string{"ACL SETUSER app on nopass ~app:* &app:* +@all -@admin -@dangerous",
	"ACL SETUSER operator on nopass ~app:* &app:* +@all -monitor -sync -psync -replconf -debug -backup -acl|setuser " +
		"-acl|deluser -config|set -client|pause -client|kill -shutdown -replicaof -slaveof -failover -migrate -cluster -script|errors",
	"CONFIG SET slowlog-log-slower-than -1"}

type planted struct {
	*testing.T
	*browser
	server *server.Server
	admin  *respclient.Client
	sha    string // of a script with the secret in its text
}

func plant(t *testing.T) *planted {
	p := &planted{T: t, browser: newConsole(t, Options{}, confined...)}
	p.server = p.console.server.Load()
	p.admin = p.as("default")
	p.replant()
	say(p.as("default"), "SUBSCRIBE", `__live__:["absent",["`+secretName+`"],["`+secretValue+`"]]`)
	return p
}

func (p *planted) as(user string) *respclient.Client {
	c := respclient.New(p.server.Dial())
	p.Cleanup(func() { c.Close() })
	say(c, "AUTH", user, "x")
	return c
}

func say(c *respclient.Client, args ...string) string {
	v, err := c.Do(args...)
	if err != nil {
		return err.Error()
	}
	return v.String()
}

func (p *planted) replant() {
	lines := func(text string) {
		for line := range strings.Lines(strings.NewReplacer("VALUE", secretValue, "NAME", secretName).Replace(text)) {
			say(p.admin, strings.Fields(line)...)
		}
	}
	lines(`FLUSHALL
		FUNCTION FLUSH
		MSET vault VALUE name NAME safe:NAME VALUE
		HSET doc:NAME tag VALUE
		FT.CREATE docs PREFIX 1 doc: SCHEMA tag TAG`)
	if got := say(p.admin, "FUNCTION", "LOAD", vault); got != "vault" {
		p.Fatal(got)
	}
	lines(`SET app:1 x
		SET safe:NAME VALUE2
		FCALL raises 1 safe:NAME VALUE
		FCALL returns 0 VALUE
		FCALL schedule 1 dead:NAME 0
		FCALL schedule 1 app:dead 0
		FCALL schedule 1 waits:NAME 4000000000000`)
	script := "local key = '" + secretValue + "'"
	say(p.admin, "EVAL", script, "0")
	p.sha = say(p.admin, "EVAL", "return redis.sha1hex(ARGV[1])", "0", script)
	proctest.Await(p.T, "dead letters", func() bool { return strings.Contains(say(p.admin, "TRIGGER", "LIST", "later"), "dead_letters 2") })
}

// expand appends arguments by a syntax. Every string is word.
func expand(args []string, syntax []command.Argument, word string, rng *rand.Rand) []string {
	for _, a := range syntax {
		if a.Optional && rng.IntN(max(2, len(syntax)/2)) > 0 {
			continue
		}
		if a.Token != "" {
			args = append(args, a.Token)
		}
		switch {
		case a.Type == "pure-token":
		case a.Type == "block":
			args = expand(args, a.Args, word, rng)
		case a.Type == "oneof":
			args = expand(args, a.Args[rng.IntN(len(a.Args)):][:1], word, rng)
		case a.Type == "key" || a.Name == "job-key":
			args = append(args, []string{"app:1", "vault"}[rng.IntN(2)])
		case a.Name == "query":
			args = append(args, "*")
		case a.Name == "cursor" || a.Name == "numkeys":
			args = append(args, "0")
		case a.Type == "string" || a.Type == "pattern" || a.Name == "index" && strings.HasPrefix(args[0], "ft."):
			args = append(args, word)
		default:
			args = append(args, "1")
		}
	}
	return args
}

// calls returns calls of a command with the names of all that is planted. Those that clear something come last.
func (p *planted) calls(spec *command.Spec) (list [][]string) {
	rng, distinct := rand.New(rand.NewPCG(4, 7)), map[string][]string{}
	for _, word := range []string{"*", "vault", "later", "strict", "audit", "raises", "returns", "touches", "docs", "tag", p.sha} {
		for range 24 {
			args := expand(strings.Split(spec.FullName(), "|"), spec.Arguments(), word, rng)
			clears := slices.Contains(args, "RESET") || slices.Contains(args, "DROP")
			distinct[fmt.Sprint(clears, args)] = args
		}
	}
	for _, key := range slices.Sorted(maps.Keys(distinct)) {
		list = append(list, distinct[key])
	}
	return list
}

// replies returns all that a user receives for the calls of a command, on a connection of its own.
func (p *planted) replies(user string, spec *command.Spec) string {
	calls := p.calls(spec)
	if spec.Flags&command.Blocking != 0 && spec.Flags&command.NoMulti == 0 || spec.Name == "wait" || spec.Name == "waitaof" {
		calls = slices.Concat([][]string{{"MULTI"}}, calls, [][]string{{"EXEC"}}) // in which nothing blocks
	}
	request := respclient.AppendCommand(nil, "AUTH", user, "x")
	for _, args := range append(calls, []string{"QUIT"}) {
		request = respclient.AppendCommand(request, args...)
	}
	conn := p.server.Dial()
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	go conn.Write(request)
	text, err := io.ReadAll(conn)
	if err != nil {
		p.Fatalf("%s: %v", spec.FullName(), err)
	}
	if spec.Flags&command.ReadOnly == 0 && (len(spec.Keys) == 0 || spec.Group == command.GroupScripting) {
		p.replant()
	}
	return string(text)
}

// As in Redis, INFO counts errors by their first word, and some commands list the names of all keys.
var (
	errorStats = regexp.MustCompile(`errorstat_\w+`)
	listsKeys  = []string{"keys", "scan", "randomkey", "bigkeys"}
)

func leak(name, text string) string {
	text = errorStats.ReplaceAllString(text, "")
	if slices.Contains(listsKeys, name) {
		text = strings.ReplaceAll(text, secretName, "")
	}
	at := max(strings.Index(text, secretValue), strings.Index(text, secretName))
	if at < 0 {
		return ""
	}
	return text[max(0, at-80):min(len(text), at+40)]
}

func TestSecretsStayOutOfEveryReply(t *testing.T) {
	testtier.Slow(t)
	p, table := plant(t), server.Commands()
	for _, name := range strings.Fields("get ft.search script|explain script|stats script|errors script|list script|show " +
		"trigger|list trigger|jobs trigger|dead trigger|run trigger|backfill pubsub|live pubsub|channels") {
		if leak(name, p.replies("default", table.Find([]byte(name)))) == "" {
			t.Errorf("%s does not show the secret to the admin, so the test cannot find it", name)
		}
	}
	users := []string{"app", "operator"}
	for _, user := range users {
		for _, spec := range table.All() {
			if found := leak(spec.FullName(), p.replies(user, spec)); found != "" {
				t.Errorf("%s gets from %s: %q", user, spec.FullName(), found)
			}
		}
	}
	proctest.Await(t, "the console's figures of the planted functions", func() bool {
		say(p.admin, "FCALL", "returns", "0", secretValue)
		now, _ := p.console.history.latest(seesAll)
		return slices.ContainsFunc(now.Busiest, func(c cost) bool { return c.Name == "returns" })
	})
	var commands [][]string
	for _, name := range []string{"script|explain", "script|stats", "script|errors", "script|list", "trigger|list", "trigger|dead"} {
		commands = append(commands, p.calls(table.Find([]byte(name)))...)
	}
	for _, user := range users {
		body, _ := json.Marshal(map[string]any{"Commands": commands, "Source": "return 1", "User": user})
		for pattern := range p.console.handlers() {
			p.replant()
			if status := p.login(user, "x"); status != 200 {
				t.Fatalf("login of %s: %d", user, status)
			}
			method, path, _ := strings.Cut(pattern, " /console/")
			status, answer := p.send(path, map[string]string{"POST": string(body)}[method])
			if found := leak(pattern, answer); found != "" || status >= 400 && (user == "operator" || status != 403) {
				t.Errorf("%s gets from %s: %d, %q in %.200s", user, pattern, status, found, answer)
			}
		}
	}
}

func (p *planted) want(c *respclient.Client, part string, args ...string) {
	p.Helper()
	if got := say(c, args...); !strings.Contains(got, part) {
		p.Errorf("%q: %s\nlacks %s", args, got, part)
	}
}

func TestConfinedUsersSeeTheirOwn(t *testing.T) {
	p := plant(t)
	app, operator := p.as("app"), p.as("operator")
	p.want(app, "[[SET app:1 x] [trigger audit app:1] [INCR app:changes] [RPUSH (redacted)] [SADD app:changed app:1] [SET (redacted)]",
		"SCRIPT", "EXPLAIN", "touches", "0")
	p.want(app, "last_error ERR (redacted)", "TRIGGER", "LIST", "strict")
	p.want(operator, "key app:dead error ERR (redacted)", "TRIGGER", "DEAD", "later", "LIST")
	say(operator, "EVAL", "error('mine')", "0")
	sha := say(p.admin, "EVAL", "return redis.sha1hex(ARGV[1])", "0", "error('mine')")
	for _, name := range []string{"STATS", "SHOW"} {
		p.want(operator, "mine", "SCRIPT", name, sha)
	}

	spinning := p.as("default")
	spinning.Send("FCALL", "spins", "0", secretValue, "x")
	spinning.Flush()
	proctest.Await(t, "the function", func() bool { return strings.Contains(say(p.admin, "FUNCTION", "STATS"), secretValue) })
	p.want(app, "[FCALL (redacted) (redacted) (redacted) (redacted)]", "FUNCTION", "STATS")
	p.want(p.admin, "OK", "FUNCTION", "KILL")
}

func TestRedactionCoversAllErrorTexts(t *testing.T) {
	p := plant(t)
	for _, step := range []func(){
		func() { p.want(p.admin, "OK", "CONFIG", "SET", "script-errors-redact", "yes") },
		p.replant,
		func() { p.want(p.admin, "OK", "CONFIG", "SET", "script-errors-redact", "no") },
	} {
		step()
		for _, line := range []string{"TRIGGER LIST", "SCRIPT ERRORS", "SCRIPT STATS raises", "SCRIPT STATS returns",
			"SCRIPT STATS strict"} {
			if got := say(p.admin, strings.Fields(line)...); leak(line, got) != "" || !strings.Contains(got, "ERR (redacted)") {
				t.Errorf("%s: %s", line, got)
			}
		}
	}
}
