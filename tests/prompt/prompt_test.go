// Package prompt tests the prompt of `evald cli` as a person uses it: through a terminal, with a real server.
package prompt

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestMain lets this test binary be evald, for a process of its own in the terminal.
func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"evald": func() {
		ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM) // as main does
		app := cli.App{In: os.Stdin, Out: os.Stdout, Err: os.Stderr, Environ: os.Environ(), RedisVersion: "7.4.2"}
		os.Exit(app.Run(ctx, os.Args))
	}})
}

// terminal is a person's terminal in which evald cli runs.
type terminal struct {
	t    *testing.T
	tty  *os.File
	cmd  *exec.Cmd
	home string

	mu    sync.Mutex
	shown strings.Builder
	seen  int // as much of it has been expected
	news  chan struct{}
}

// open starts evald cli and waits for its prompt.
func open(t *testing.T, addr string, args ...string) *terminal {
	t.Helper()
	x := start(t, addr, args...)
	x.expect("> ")
	return x
}

func start(t *testing.T, addr string, args ...string) *terminal {
	t.Helper()
	return startWith(t, nil, addr, args...)
}

// startWith is start with more environment variables.
func startWith(t *testing.T, env []string, addr string, args ...string) *terminal {
	t.Helper()
	x := &terminal{t: t, home: t.TempDir(), news: make(chan struct{}, 1)}
	x.cmd = exec.Command("evald", append([]string{"cli", "--addr", addr}, args...)...)
	x.cmd.Env = append([]string{"HOME=" + x.home, "TERM=xterm"}, env...)
	tty, err := pty.StartWithSize(x.cmd, &pty.Winsize{Rows: 50, Cols: 200})
	if err != nil {
		t.Fatal(err)
	}
	x.tty = tty
	go func() {
		buffer := make([]byte, 4096)
		for {
			n, err := tty.Read(buffer)
			x.mu.Lock()
			x.shown.Write(buffer[:n])
			x.mu.Unlock()
			select {
			case x.news <- struct{}{}:
			default:
			}
			if err != nil {
				return
			}
		}
	}()
	t.Cleanup(func() { x.cmd.Process.Kill(); x.cmd.Wait(); tty.Close() })
	return x
}

func (x *terminal) press(keys string) {
	x.t.Helper()
	if _, err := x.tty.WriteString(keys); err != nil {
		x.t.Fatal(err)
	}
}

// expect waits until the terminal shows a text behind what was expected before.
func (x *terminal) expect(text string) {
	x.t.Helper()
	if !x.shows(text, testwait.Timeout) {
		x.mu.Lock()
		defer x.mu.Unlock()
		x.t.Fatalf("the terminal does not show %q but %q", text, x.shown.String()[x.seen:])
	}
}

func (x *terminal) shows(text string, limit time.Duration) bool {
	for until := time.After(limit); ; {
		x.mu.Lock()
		i := strings.Index(x.shown.String()[x.seen:], text)
		if i >= 0 {
			x.seen += i + len(text)
		}
		x.mu.Unlock()
		if i >= 0 {
			return true
		}
		select {
		case <-x.news:
		case <-until:
			return false
		}
	}
}

// text returns all that the terminal has shown.
func (x *terminal) text() string {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.shown.String()
}

// line enters a line and expects a text after it.
func (x *terminal) line(text, want string) {
	x.t.Helper()
	x.press(text + "\r")
	x.expect("\r\n")
	x.expect(want)
	x.expect("> ")
}

// run enters a line and returns what the terminal shows until the next prompt.
func (x *terminal) run(text string) string {
	x.t.Helper()
	x.press(text + "\r")
	x.expect("\r\n")
	x.mu.Lock()
	from := x.seen
	x.mu.Unlock()
	x.expect("> ")
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.shown.String()[from:x.seen]
}

// complete enters a line up to a Tab, and expects a text. The prompt completes nothing if the server takes too long for a person,
// who then presses Tab again.
func (x *terminal) complete(typed, want string) {
	x.t.Helper()
	for range testwait.Polls() {
		x.press("\x15" + typed)
		if x.shows(want, testwait.Workload(time.Second)) {
			return
		}
	}
	x.t.Fatalf("%q is not completed to %q: the terminal shows %q", typed, want, x.text())
}

// learn waits until the prompt has asked the server for its commands and functions.
func (x *terminal) learn() {
	x.t.Helper()
	for range testwait.Polls() {
		x.press("\x15fcall lock_acquire ")
		if x.shows("\x1b[90mnumkeys lock", 100*time.Millisecond) {
			x.press("\x15")
			return
		}
	}
	x.t.Fatal("there is never a hint")
}

func TestNoColor(t *testing.T) {
	x := startWith(t, []string{"NO_COLOR=1"}, evaldtest.Start(t).Addr())
	x.expect("> ")
	x.complete("fcall lock_acquire ", "\x1b[2mnumkeys lock") // faint is not a colour
}

func TestErrorsAreEscaped(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	x.line(`eval "return redis.error_reply('ERR \x1b[2J\xc2\x9b')" 0`, `(error) ERR \x1b[2J\u009b`)
}

func TestState(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	x.line("set k 'a b'", `OK`)
	x.line("get k", `"a b"`)
	x.line(`set é "世 \xff \x00"`, "OK")
	x.line("get é", `"世 \xff \x00"`)
	x.line("get 'k", `Invalid argument(s)`)
	x.line("2 incr n", "(integer) 1\r\n(integer) 2")
	x.press("select 3\r")
	x.expect("[3]> ")
	x.press("multi\r")
	x.expect("[3](TX)> ")
	x.line("get k", "QUEUED")
	x.press("exec\r")
	x.expect("1) (nil)\r\n")
	x.expect("[3]> ")
	x.press("hello 3\r")
	x.expect(`"proto" => (integer) 3`)
	x.press("exit\r")
	if err := x.cmd.Wait(); err != nil {
		t.Errorf("exit: %v\n%s", err, x.text())
	}
}

func TestHints(t *testing.T) {
	server := evaldtest.Start(t)
	x := open(t, server.Addr())
	x.line(`function load "#!lua name=mine\n-- @name pay\n-- @key account (hash) who pays\n`+
		`-- @arg within (ms) how long\n-- @reply rest (number) what is left\n`+
		`redis.register_function('pay', function() return '5' end)"`, "mine")
	x.learn()
	for typed, want := range map[string]string{
		"get":                            " key",
		"set k v px 10 ":                 "[NX|XX",
		"set k v px ":                    "milliseconds",
		"mset k v ":                      "[key value ...]",
		"zadd k nx ":                     "[GT|LT] [CH] [INCR] score member",
		"zadd k 1 m ":                    "[score member ...]",
		"xadd s maxlen ~ ":               "threshold",
		"xread count 10 streams ":        "key [key ...] id [id ...]",
		"config ":                        "GET|",
		"5 config get ":                  "parameter",
		"eval x 1 ":                      "key [arg [arg ...]]",
		"fcall lock_acquire ":            "numkeys lock [fence] token ttl(ms)",
		"fcall lock_acquire 1 ":          "lock token ttl(ms)",
		"fcall lock_acquire 2 l ":        "fence token ttl(ms)",
		"fcall lock_acquire 1 l 'a tok'": " ttl(ms)",
	} {
		x.press("\x15" + typed)
		x.expect("\x1b[90m" + want)
	}
	x.complete("fcall pa\t", "pay \x1b[90mnumkeys account within(ms)")
	for typed, want := range map[string]string{
		"GETD\t":                   "GETDEL ",
		"getd\t":                   "getdel ",
		"config res\t":             "config resetstat ",
		"config get maxmemory-p\t": "maxmemory-policy ",
		"set k v keep\t":           "keepttl ",
		"fcall lock_acquire \t":    "lock_acquire 2 ",
		"help lock_acquire_\t":     "lock_acquire_many ",
		"object \t":                "encoding",
	} {
		x.complete(typed, want)
	}
}

func TestKeys(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	x.line(`mset user:1:name ann "user:2 x" bob glob*a 1 globa 2`, "OK")
	x.learn()
	x.complete("get user:1\t", "get user:1:name")
	x.complete("get 'user:2\t", `get "user:2 x"`)
	x.complete("get glob*\t", "get glob*a")
	x.press("\x15multi\r") // a question must not get into the transaction
	x.expect("(TX)> ")
	x.complete("get user:1\t", "get user:1:name")
	x.press("\rexec\r")
	x.expect("1) \"ann\"\r\n")
	x.press("select 1\r")
	x.expect("[1]> ")
	x.press("get user:1\t\r")
	x.expect("(nil)")
}

func TestHelp(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	x.learn()
	x.line("help", "help FUNCTION")
	x.line("help get", "GET key\r\n  summary: ")
	x.line("help config get", "CONFIG GET parameter [parameter ...]")
	x.line("help @hash", "HSET key field value [field value ...]")
	x.line("help lock_acquire", "FCALL lock_acquire numkeys lock [fence] token ttl(ms)")
	x.line("help nosuch", "no command or function")
	x.line("fcall lock_acquire 1 l me 60000", "1) held: (integer) 1 true\r\n2) fence: (integer) 0\r\n3) ttl: (integer) 60000 ms")
	x.line("fcall lock_acquire 1 l", "(error) BADARG")
}

// TestInterrupt: Ctrl-C ends what waits for the server, and the prompt goes on with the same database.
func TestInterrupt(t *testing.T) {
	server := evaldtest.Start(t)
	x := open(t, server.Addr(), "-n", "2")
	for command, begun := range map[string]string{
		"subscribe news": `(integer) 1`,
		"monitor":        "OK",
		"blpop none 0":   "\r\n",
	} {
		x.press(command + "\r")
		x.expect(begun)
		x.press("\x03")
		x.expect("[2]> ")
		x.line("ping", "PONG")
	}
	x.press("half a line\x03")
	x.expect("^C\r")
	x.expect("[2]> ")
	// One that comes while the terminal changes its mode is lost.
	for !x.shows("again to quit", 100*time.Millisecond) {
		x.press("\x03")
	}
	left := make(chan error, 1)
	go func() { left <- x.cmd.Wait() }()
	for {
		x.tty.WriteString("\x03")
		select {
		case err := <-left:
			if err != nil {
				t.Errorf("exit: %v\n%s", err, x.text())
			}
			return
		case <-time.After(testwait.Workload(100 * time.Millisecond)):
		}
	}
}

// TestWatch: --watch prints each new reply once, also across a lost connection, and Ctrl-C returns to the prompt.
func TestWatch(t *testing.T) {
	server := evaldtest.Start(t)
	x, other := open(t, server.Addr(), "-n", "2"), open(t, server.Addr(), "-n", "2")
	other.line("fcall lb_create 2 b b:info", "")
	other.line("fcall lb_submit 2 b b:info ann 1500", "")
	x.press("--watch lb_top 2 b b:info 1\r")
	x.expect("1500")
	other.line("client kill type pubsub", "(integer) 1")
	x.expect("subscribing again")
	for !strings.Contains(other.run("info stats"), "live_messages:2") {
	}
	other.line("fcall lb_submit 2 b b:info bob 1720", "")
	x.expect("1720")
	x.press("\x03")
	x.expect("[2]> ")
	x.line("dbsize", "(integer) 2")
	if n := strings.Count(x.text(), `"ann"`); n != 1 {
		t.Errorf("the first reply was printed %d times", n)
	}
}

// TestSilentServer: a server that takes connections and says nothing keeps nobody from leaving.
func TestSilentServer(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	x := start(t, l.Addr().String(), "-3") // HELLO waits for its reply
	if conn, err := l.Accept(); err != nil {
		t.Fatal(err)
	} else {
		defer conn.Close()
	}
	x.press("\x03")
	x.expect("interrupted")

	x = open(t, l.Addr().String())
	x.press("get \t") // asks for keys, in vain
	x.expect("get ")
	x.press("k\r")
	x.expect("\r\n")
	x.press("\x03")
	x.expect("> ")
}

// TestRestart: a server that was started again is found again. What was queued is not taken for queued.
func TestRestart(t *testing.T) {
	server := evaldtest.Start(t)
	x := open(t, server.Addr())
	other := open(t, server.Addr())
	x.press("blpop none 0\r")
	x.expect("\r\n")
	for !strings.Contains(other.run("client list"), "cmd=blpop") {
	}
	other.line("client kill type normal", "(integer)")
	x.expect("the command may have run")
	x.line("set k v", "OK")
	x.press("multi\r")
	x.expect("(TX)> ")
	other.line("client kill type normal", "(integer)")
	x.line("set k w", "the transaction was discarded")
	x.line("get k", `"v"`)
}

// TestLogin: AUTH without a password asks for it, and what the prompt knows of the server comes after it.
func TestLogin(t *testing.T) {
	x := open(t, evaldtest.StartWith(t, evaldtest.Options{Config: map[string]string{"requirepass": "se cret"}}).Addr())
	x.line("get k", "NOAUTH")
	x.press("auth\r")
	x.expect("user (default): ")
	x.press("\r")
	x.expect("password: ")
	x.press("se cret\r")
	x.expect("OK\r\n")
	x.learn()
	x.line("get k", "(nil)")
	if shown := x.text(); strings.Contains(shown, "cret") {
		t.Errorf("the terminal has shown %q", shown)
	}
}

// TestTLS: the prompt looks whether a connection is still there before each command. That must not disturb TLS.
func TestTLS(t *testing.T) {
	authority := certtest.New(t)
	pair, err := tls.LoadX509KeyPair(authority.Issue("server", nil))
	if err != nil {
		t.Fatal(err)
	}
	l, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}
	proxy := tcpproxy.Start(t, evaldtest.Start(t).Addr(), tcpproxy.Options{Listener: l})
	x := open(t, proxy.Addr, "--tls", "--cacert", authority.CA)
	x.line("client setname same", "OK")
	for range 5 {
		x.line("ping", "PONG")
	}
	x.line("client getname", "same") // otherwise the connection was replaced
}

// TestMessages: messages that nobody waits for are shown before the next prompt.
func TestMessages(t *testing.T) {
	server := evaldtest.Start(t)
	x, other := open(t, server.Addr(), "-3"), open(t, server.Addr())
	x.line("client tracking on", "OK")
	x.line("get k", "(nil)")
	other.line("set k v", "OK")
	other.line("ping", "PONG") // the server may send the reply to SET before the invalidation
	x.line("", "invalidate")
	x.line("connect 127.0.0.1 "+server.Addr()[strings.LastIndexByte(server.Addr(), ':')+1:], "")
	x.line("ping", "PONG")
}

// TestHistory: the history survives, and has no password.
func TestHistory(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	secrets := []string{"auth PW1", "AUTH ann PW2", "hello 3 AUTH ann PW3", "acl setuser ann >PW4", "config set requirepass 'PW5",
		`config set maxmemory 0 requirepass ""`, "migrate 127.0.0.1 1 k 0 1 auth PW6", "3 auth PW7", `auth "PW8`}
	for _, s := range secrets {
		x.line(s, "")
	}
	x.line("get kept", "(nil)")
	x.press("\x10\x10")
	x.expect("get kept")
	x.press("\rexit\r")
	x.cmd.Wait()
	file := filepath.Join(x.home, ".evald_history")
	text, err := os.ReadFile(file)
	if err != nil || string(text) != "get kept\nexit\n" {
		t.Errorf("the history is %q, %v", text, err)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info.Mode(), err)
	}
}

// TestTerminated: whatever ends the program, the terminal gets its own mode back.
func TestTerminated(t *testing.T) {
	x := open(t, evaldtest.Start(t).Addr())
	x.press("half")
	x.expect("half")
	if echoes(t, x.tty) {
		t.Fatal("the line editor leaves the echo to the terminal")
	}
	x.cmd.Process.Signal(syscall.SIGTERM)
	x.cmd.Wait()
	if !echoes(t, x.tty) {
		t.Error("after SIGTERM the terminal echoes no more")
	}
}
