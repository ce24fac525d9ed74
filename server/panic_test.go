package server

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/logs"
	"github.com/evald/evald/tests/testutil/testtier"
)

// syncBuffer is a log that the test and the server share.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *syncBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

// planted is a server with commands that have a bug. "plant.<where> key" panics before, between or after changes; "plant.rerun key"
// waits for a list and panics when it is served; "plant.busy" may be called while a script is busy.
type planted struct {
	*Server
	log   *syncBuffer
	store *memoryStore
}

func startPlanted(t *testing.T, change func(o *Options)) planted {
	p := planted{log: &syncBuffer{}, store: newMemoryStore()}
	p.store.auto = true
	p.Server = startServer(t, func(o *Options) {
		o.Log = logs.New(p.log)
		o.OpenStore = func(string, string) (Store, error) { return p.store, nil }
		o.Config["notify-keyspace-events"] = "KEA"
		if change != nil {
			change(o)
		}
	})
	p.plant()
	return p
}

func (p planted) plant() {
	spec := func(name string, flags command.Flags, do command.Handler) *command.Spec {
		return &command.Spec{Name: name, Arity: -2, Flags: flags, Group: command.GroupGeneric, Since: "1.0.0", Complexity: "O(1)", Summary: "Panics.", Syntax: "key",
			Keys: []command.KeySpec{command.From(1, 1, 1, command.RW)}, Do: do}
	}
	add := func(where string) {
		p.table.Register(spec("plant."+where, command.Write, func(x *command.Ctx) error {
			if where == "before" {
				panic("planted")
			}
			x.Reply.DeferArray()
			x.Reply.BulkString("half a reply")
			x.DB.SetString(x.Args[1], []byte("planted"), engine.NoTTL)
			x.DB.SetString([]byte("other"), []byte("planted"), x.KS.Now()+1000)
			x.Notify(engine.EventString, "set", x.Args[1])
			if where == "within" {
				var list []int
				_ = list[len(x.Args)]
			}
			x.KS.FlushAll()
			x.DB.SetString(x.Args[1], bytes.Repeat([]byte("x"), 100_000), engine.NoTTL)
			panic("planted")
		}))
	}
	p.Do(func() {
		add("before")
		add("within")
		add("after")
		p.table.Register(spec("plant.rerun", command.Write, func(x *command.Ctx) error {
			if x.Mode&command.Rerun == 0 {
				x.Block(command.Block{Keys: x.Args[1:2], Type: engine.TypeList})
				return nil
			}
			x.DB.Delete(x.Args[1])
			panic("planted")
		}))
		p.table.Register(spec("plant.busy", command.AllowBusy, func(x *command.Ctx) error { panic("planted") }))
		p.allowAdded(p.table.All())
	})
}

// unharmed compares the data with what it was, and checks that the server answers and has nothing under way.
func (p planted) unharmed(t *testing.T, what string, before [32]byte) {
	t.Helper()
	after, faults := p.Check()
	for _, f := range faults {
		t.Errorf("%s: %v", what, f)
	}
	if after != before {
		t.Errorf("%s: the data is not what it was", what)
	}
	p.Do(func() {
		if p.busy.depth != 0 || p.running.client != nil || p.pushes.list.len() != 0 || p.scripts.Running() || p.waits.serving || p.commits.committing {
			t.Errorf("%s: the loop is not as it was: busy %d, running %v, %d pushes, script %v", what, p.busy.depth, p.running.client, p.pushes.list.len(), p.scripts.Running())
		}
	})
	if got := newWire(t, p.Dial()).do(`EVAL "return redis.call('get', KEYS[1])" 1 kept`); got != `"1"` {
		t.Errorf("%s: another client gets %s", what, got)
	}
	rows := newMemoryStore() // what a start after kill -9 would find
	p.store.mu.Lock()
	rows.load = maps.Clone(p.store.rows)
	p.store.mu.Unlock()
	again := startStored(t, rows)
	newWire(t, again.Dial()).untilLoaded()
	if after, _ := again.Check(); after != before {
		t.Errorf("%s: a start finds other data", what)
	}
	again.Close()
}

func (w *wire) untilLoaded() {
	for strings.HasPrefix(w.do("GET kept"), "-LOADING") {
	}
}

const someData = `
local long = string.rep('x', 50000)
redis.call('mset', 'kept', 1, 'k', 'small', 'large', long)
redis.call('rpush', 'list', 1, 2, 3)
for i = 1, 300 do redis.call('hset', 'hash', i, i) redis.call('zadd', 'zset', i, i) end
redis.call('hset', 'hash', 'long', string.rep('x', 5000)) -- too long for one block
redis.call('zadd', 'zset', 1, string.rep('x', 100))
redis.call('set', 'expiring', 1, 'EX', 1000)`

var internalError = regexp.MustCompile(`^-(ERR|EXECABORT Transaction discarded because of:) internal error \d+$`)

func TestPanicOfACommandIsUndone(t *testing.T) {
	p := startPlanted(t, nil)
	c, ear := newWire(t, p.Dial()), newWire(t, p.Dial())
	c.expect(`EVAL "`+someData+`" 0`, "(nil)")
	c.expect("FUNCTION LOAD \"#!lua name=lib\\nredis.register_function('f', function(keys) return redis.call(keys[1], keys[2]) end)\\n"+
		"redis.register_command{name='custom.call', callback=function(keys, args) return redis.call(args[1], args[2]) end}\"", `"lib"`)
	before, _ := p.Check()
	ear.do("PSUBSCRIBE *")
	panics := 0
	for _, where := range []string{"before", "within", "after"} {
		for _, key := range []string{"k", "large", "list", "hash", "zset", "expiring", "new"} {
			call := "plant." + where + " " + key
			for _, line := range []string{
				call,
				`EVAL "redis.call('set', KEYS[2], 1) redis.call('publish', 'c', 'm') return redis.call(KEYS[1], KEYS[2])" 2 ` + call,
				`EVAL "redis.call('set', KEYS[2], 1) return pcall(coroutine.wrap(function() return redis.pcall(KEYS[1], KEYS[2]) end))" 2 ` + call,
				"FCALL f 2 " + call,
				"custom.call " + call,
			} {
				if got := c.do(line); !internalError.MatchString(got) {
					t.Fatalf("%s: %s", line, got)
				}
				panics++
			}
			c.queue("SET k 2", "SELECT 3", "SET other 1", "PUBLISH c m", call, "SET k 3")
			if got := c.do("EXEC"); !internalError.MatchString(got) {
				t.Fatalf("EXEC with %s: %s", call, got)
			}
			panics++
			c.expect("GET kept", `"1"`) // in the database as before, and not in MULTI
			p.unharmed(t, call, before)
		}
	}
	c.expect("PUBLISH c sentinel", "1")
	if got := ear.read(); got != `["pmessage" "*" "c" "sentinel"]` {
		t.Errorf("a subscriber heard of what was undone: %s", got)
	}
	if info := c.do("INFO stats"); !strings.Contains(info, `internal_errors:`+strconv.Itoa(panics)+`\r\n`) {
		t.Errorf("%d panics: %s", panics, info)
	}
}

// A client that waits gets the error when its command is run again, and can go on; the command that woke it is done.
func TestPanicOfARerun(t *testing.T) {
	p := startPlanted(t, nil)
	c, waiter := newWire(t, p.Dial()), newWire(t, p.Dial())
	c.expect("SET kept 1", "OK")
	waiter.send("plant.rerun l")
	c.awaitCommand("2", "plant.rerun l")
	c.expect("RPUSH l a", "1")
	if got := waiter.read(); !internalError.MatchString(got) {
		t.Errorf("the waiting client got %s", got)
	}
	waiter.expect("LRANGE l 0 -1", `["a"]`)
	before, _ := p.Check()
	p.unharmed(t, "a re-run", before)
}

// While a script is busy others may call some commands. A panic of one is theirs: the script goes on.
func TestPanicWhileAScriptIsBusy(t *testing.T) {
	p := startPlanted(t, func(o *Options) { o.Config["busy-reply-threshold"] = "1" })
	c, other := newWire(t, p.Dial()), newWire(t, p.Dial())
	c.expect("SET kept 1", "OK")
	c.send(`EVAL "redis.call('set', 'k', 'written') while redis.call('get', 'k') do end" 1 k`)
	for !strings.HasPrefix(other.do("GET k"), "-BUSY") {
	}
	if got := other.do("plant.busy k"); !internalError.MatchString(got) {
		t.Errorf("plant.busy: %s", got)
	}
	if got := other.do("GET k"); !strings.HasPrefix(got, "-BUSY") {
		t.Errorf("the script has ended: GET gives %s", got)
	}
	other.expect("SCRIPT KILL FORCE", "OK")
	if got := c.read(); !strings.Contains(got, "killed") {
		t.Errorf("the script's client got %s", got)
	}
	other.expect("EXISTS k", "0")
	before, _ := p.Check()
	p.unharmed(t, "a busy script", before)
}

// Expiry and eviction that panic are undone, and tried again later.
func TestPanicOfTheLoopsOwnUnits(t *testing.T) {
	p := startPlanted(t, nil)
	c := newWire(t, p.Dial())
	c.expect("SET kept 1", "OK")
	before, _ := p.Check()
	panics := make(chan bool, 1)
	p.Do(func() {
		p.ks.Planted = func() {
			if p.running.client == nil {
				p.ks.Planted = nil
				panics <- true
				panic("planted")
			}
		}
	})
	c.expect("SET short 1 PX 1", "OK")
	<-panics
	for strings.Contains(c.do("INFO keyspace"), "keys=2") { // and without a look at the key
	}
	p.unharmed(t, "expiry", before)
	if !strings.Contains(p.log.String(), `internal error 1 in="a background task"`) {
		t.Errorf("log: %s", p.log)
	}
}

func TestPanicOfTheParserEndsTheConnection(t *testing.T) {
	p := startPlanted(t, nil)
	c := newWire(t, p.Dial())
	c.expect("SET kept 1", "OK")
	before, _ := p.Check()
	io.WriteString(c.conn, "*1\r\n$4\r\nPI")
	for planted := false; !planted; {
		p.Do(func() {
			if in := &p.clients.all[0].in; in.Pending() > 0 {
				for name, value := range map[string]int{"pos": -50, "left": 2} { // the next argument lies before the buffer
					*(*int)(reflect.ValueOf(in).Elem().FieldByName(name).Addr().UnsafePointer()) = value
				}
				planted = true
			}
		})
	}
	io.WriteString(c.conn, "NG\r\n")
	if got, err := c.next(); err != nil || !internalError.MatchString(got) {
		t.Errorf("got %s, %v", got, err)
	}
	if got, err := c.next(); err == nil {
		t.Errorf("the connection stands, and gives %s", got)
	}
	p.unharmed(t, "parsing", before)
}

// The log has the number, the command and the stack, but no data of clients; a command that is repeated does not fill it.
func TestPanicIsLogged(t *testing.T) {
	p := startPlanted(t, nil)
	c := newWire(t, p.Dial())
	for range 1000 {
		c.expect("plant.within secret-key secret-value", "-ERR internal error 1")
	}
	c.expect("plant.before secret-key", "-ERR internal error 2")
	text := p.log.String()
	for _, want := range []string{`internal error 1 in="PLANT.WITHIN, arguments of 10 12 bytes" panic="runtime error: index out of range`, "panic_test.go", `internal error 2 in="PLANT.BEFORE`} {
		if !strings.Contains(text, want) {
			t.Errorf("the log does not say %q:\n%s", want, text)
		}
	}
	if strings.Contains(text, "secret") || len(text) > 20_000 {
		t.Errorf("%d bytes of log:\n%.20000s", len(text), text)
	}
}

// What cannot be undone stops the process, and so does DEBUG PANIC.
func TestPanicThatStopsTheProcess(t *testing.T) {
	undoneBy := func(undo func(x *command.Ctx)) command.Handler {
		return func(x *command.Ctx) error {
			x.KS.TouchRow([]byte("Zrow"), func() { undo(x) })
			x.DB.SetString([]byte("k"), []byte("new"), engine.NoTTL)
			panic("planted")
		}
	}
	for name, do := range map[string]command.Handler{
		"DEBUG PANIC was called": nil,
		"the undo has a bug":     undoneBy(func(x *command.Ctx) { panic("the undo has a bug") }),
		"could not be rolled back: db 0": undoneBy(func(x *command.Ctx) {
			v, _, _ := x.DB.String([]byte("k"), nil)
			header := (*uint32)(unsafe.Add(unsafe.Pointer(&v[0]), -len("k")-16))
			*header = *header&^15 | uint32(engine.KindSetInts) // what it holds is no set
		}),
	} {
		s, err := New(Options{Addr: "none", Dir: t.TempDir(), Config: map[string]string{"enable-debug-command": "yes"}})
		if err != nil {
			t.Fatal(err)
		}
		s.tick()
		if do != nil {
			s.table.Lookup([]byte("debug")).Do = do
		}
		c := s.newConn()
		run := func(line string) (p any) {
			defer func() { p = recover() }()
			c.in.Feed([]byte(line + "\r\n"))
			s.process(c)
			return nil
		}
		run("SET k old")
		if p := run("DEBUG PANIC"); !strings.Contains(fmt.Sprint(p), name) {
			t.Errorf("%s: the panic is %v", name, p)
		}
		s.closeAll()
	}
}

// A panic leaves libraries, scripts and users whole, too.
func TestPanicOfACommandWithRowsOfItsOwn(t *testing.T) {
	testtier.Slow(t)
	p := startPlanted(t, nil)
	c := newWire(t, p.Dial())
	library := func(name string) string {
		return `"#!lua name=` + name + `\nredis.register_function('f` + name + `', function() return 1 end) redis.register_command{name='` + name + `.c', callback=function() return 1 end}"`
	}
	c.expect("SET kept 1", "OK")
	c.expect("FUNCTION LOAD "+library("a"), `"a"`)
	c.expect("FUNCTION LOAD "+library("b"), `"b"`)
	dump := regexp.MustCompile(`^"(.*)"$`).ReplaceAllString(c.do("FUNCTION DUMP"), `"$1"`)
	sha := c.do(`SCRIPT LOAD "return 1"`)
	other := c.do("EVAL \"return redis.sha1hex('return 2')\" 0")
	c.expect("ACL SETUSER ann on >pw ~* +@all", "OK")
	look := func() (state string) {
		for _, line := range []string{"FUNCTION LIST WITHCODE", "COMMAND COUNT", "COMMAND INFO a.c b.c c.c", "SCRIPT EXISTS " + sha + " " + other, "ACL LIST"} {
			state += c.do(line) + "\n"
		}
		return state
	}
	was := look()
	before, _ := p.Check()
	for _, line := range []string{"FUNCTION LOAD " + library("c"), "FUNCTION LOAD REPLACE " + library("a"), "FUNCTION DELETE a", "FUNCTION FLUSH", "FUNCTION RESTORE " + dump + " FLUSH",
		`SCRIPT LOAD "return 2"`, "SCRIPT FLUSH", "ACL SETUSER bob on nopass", "ACL SETUSER ann off", "ACL DELUSER ann"} {
		for n, reply := 0, ""; ; n++ {
			p.Do(func() {
				left := n
				p.ks.Planted = func() {
					if left--; left == -1 {
						panic("planted")
					}
				}
			})
			reply = c.do(line)
			p.Do(func() { p.ks.Planted = nil })
			if !internalError.MatchString(reply) {
				if n == 0 {
					t.Errorf("%s changes nothing: %s", line, reply)
				}
				break
			}
			if is := look(); is != was {
				t.Errorf("%s, a panic after %d changes:\n was %s\n is  %s", line, n, was, is)
			}
			p.unharmed(t, line, before)
		}
		was = look()
		before, _ = p.Check()
	}
}

// A user that a transaction has changed stays so when a panic undoes the rest, and is stored.
func TestPanicLeavesAChangedUser(t *testing.T) {
	p := startPlanted(t, nil)
	c := newWire(t, p.Dial())
	c.expect(`EVAL "`+someData+`" 0`, "(nil)")
	before, _ := p.Check()
	c.queue("HSET hash 1 changed 2 changed new 1", "ACL SETUSER a-user-with-a-long-name on", "HSET hash 3 changed", "plant.within k")
	if got := c.do("EXEC"); !internalError.MatchString(got) {
		t.Errorf("EXEC: %s", got)
	}
	c.expect("ACL USERS", `["a-user-with-a-long-name" "default"]`)
	p.unharmed(t, "a transaction with ACL SETUSER", before)
}
