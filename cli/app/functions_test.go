package app

// Tests of what people use who write functions: evald dev from outside, and docs/build/functions.md line by line.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// program is a running evald whose output is read line by line.
type program struct {
	t     *testing.T
	lines chan string
}

// startProgram runs evald in a folder until the test ends.
func startProgram(t *testing.T, dir string, args ...string) *program {
	t.Helper()
	cmd := exec.Command("evald", args...)
	cmd.Dir = dir
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stderr = cmd.Stdout
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p := &program{t: t, lines: make(chan string, 1000)}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for s := bufio.NewScanner(out); s.Scan(); {
			p.lines <- s.Text()
		}
		close(p.lines)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		<-ended
		if err := cmd.Wait(); err != nil {
			t.Errorf("evald %s: %v", strings.Join(args, " "), err)
		}
	})
	return p
}

// line returns the next line of the output.
func (p *program) line() string {
	p.t.Helper()
	select {
	case line, ok := <-p.lines:
		if !ok {
			p.t.Fatal("evald has ended")
		}
		return line
	case <-time.After(time.Minute):
		p.t.Fatal("evald says nothing more")
		return ""
	}
}

// until reads lines up to one with that text, and returns them.
func (p *program) until(text string) (lines []string) {
	p.t.Helper()
	for {
		select {
		case line, ok := <-p.lines:
			if lines = append(lines, line); ok && strings.Contains(line, text) {
				return lines
			} else if ok {
				continue
			}
		case <-time.After(testwait.Timeout):
			lines = append(lines, "(timed out)")
		}
		p.t.Fatalf("evald does not say %q, but\n%s", text, strings.Join(lines, "\n"))
	}
}

// From saving a file to new behaviour: the figure is in the log of the test.
func TestDevTakesChangesAtOnce(t *testing.T) {
	testtier.Slow(t)
	dir, addr := t.TempDir(), proctest.FreeAddr(t)
	file := filepath.Join(dir, "version.lua")
	save := func(version string) {
		source := "#!lua name=version\nredis.register_function('version', function() return " + version + " end)\n"
		if err := os.WriteFile(file, []byte(source), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	save("0")
	dev := startProgram(t, dir, "dev", "--addr", addr)
	dev.until("version.lua loaded")
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	version := func() string {
		v, err := c.Do("FCALL", "version", "0")
		if err != nil {
			t.Fatal(err)
		}
		return v.String()
	}

	var took []time.Duration
	for i := range 20 {
		want := fmt.Sprint(i + 1)
		start := time.Now()
		save(want)
		for version() != want {
			if time.Since(start) > time.Minute {
				t.Fatal("the change does not come")
			}
		}
		took = append(took, time.Since(start))
	}
	slices.Sort(took)
	t.Logf("from saving a file to its new behaviour: median %v, longest %v", took[len(took)/2], took[len(took)-1])

	// A broken file is shown, and changes nothing.
	save("= 1")
	shown := dev.until("stays active")
	if text := strings.Join(shown[len(shown)-4:], "\n"); !strings.Contains(text, "version.lua:2:54: unexpected symbol near '='") ||
		!strings.Contains(text, " return = 1 end)") {
		t.Errorf("shown:\n%s", text)
	}
	if got := version(); got != "20" {
		t.Errorf("version %s serves beside a broken file, want 20", got)
	}

	// A call that fails is shown with its line.
	save("nosuch")
	dev.until("loaded")
	if _, err := c.Do("FCALL", "version", "0"); err == nil {
		t.Error("the function does not fail")
	}
	dev.until("version.lua:2:54: Script attempted to access nonexistent global variable 'nosuch'")

	// An editor empties a file before it writes it.
	save("21")
	dev.until("loaded")
	other := filepath.Join(dir, "other.lua")
	if err := errors.Join(os.WriteFile(file, nil, 0o644),
		os.WriteFile(other, []byte("#!lua name=other\nredis.register_function('other', function() end)"), 0o644)); err != nil {
		t.Fatal(err)
	}
	dev.until("other.lua loaded")
	if got := version(); got != "21" {
		t.Errorf("while the file is empty version %s serves, want 21", got)
	}

	// Editors learn what is exported. The second change begins when all of the first one is done.
	if out, err := exec.Command("evald", "types", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, version := range []string{"1 end) redis.export{rate = 19, f = function() end}--", "2"} {
		save(version)
		dev.until("loaded")
	}
	types, err := os.ReadFile(filepath.Join(dir, ".evald/types/exports.lua"))
	if err != nil || !strings.Contains(string(types), "\nversion.rate = 0\n") {
		t.Errorf("%v, the types are\n%.300s", err, types)
	}

	// A file that is deleted takes its functions with it.
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	dev.until("version removed")
	if _, err := c.Do("FCALL", "version", "0"); err == nil || err.Error() != "ERR Function not found" {
		t.Errorf("after the file is deleted: %v", err)
	}
}

// The same tests run on a real Redis, which is left as it was.
func TestTestsOnRedis(t *testing.T) {
	testtier.Slow(t)
	dir, addr := t.TempDir(), redistest.Start(t)
	c, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	do := func(args ...string) string {
		v, err := c.Do(args...)
		if err != nil {
			t.Fatalf("%q: %v", args, err)
		}
		return v.String()
	}
	evald := func(args ...string) string {
		cmd := exec.Command("evald", args...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	evald("new", "coupons")
	settings := "test('a setting', function()\n  redis.call('CONFIG', 'SET', 'maxmemory', 1)\n" +
		"  expect(redis.call('SET', 'a', 1)).fails('OOM')\nend)\n" +
		"test('a user', function()\n  expect(user('+get ~a').call('GET', 'b')).fails('NOPERM')\nend)\n"
	if err := os.WriteFile(filepath.Join(dir, "coupons", "server_test.lua"), []byte(settings), 0o644); err != nil {
		t.Fatal(err)
	}

	do("SET", "precious", "1")
	if out := evald("test", "--redis", addr, "coupons"); !strings.Contains(out, "has 1 key, and each test starts without data") {
		t.Errorf("a server with data: %s", out)
	}
	out := evald("test", "--redis", "redis://"+addr+"/9", "coupons")
	if !strings.Contains(out, "4 passed, 1 skipped in ") {
		t.Errorf("in another database: %s", out)
	}
	got := do("GET", "precious") + do("CONFIG", "GET", "maxmemory") + do("FUNCTION", "LIST") + do("ACL", "USERS")
	if got != "1[maxmemory 0][][default]" {
		t.Errorf("the tests have left %s", got)
	}
}

// The stories of the pattern library hold.
func TestPatternStories(t *testing.T) {
	if out, err := exec.Command("evald", "test", "../../examples/patterns").CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestExampleModules(t *testing.T) {
	testtier.Slow(t)
	for _, args := range [][]string{{"test"}, {"check", "--strict"}} {
		if out, err := exec.Command("evald", append(args, "../../examples/modules")...).CombinedOutput(); err != nil {
			t.Errorf("%v\n%s", err, out)
		}
	}
}

// slowTest is a test that has taken so long that its line names the time.
var slowTest = regexp.MustCompile(`(?m)^( *✓ .*)  T$`)

// varies are the parts of an output that differ from run to run.
var varies = regexp.MustCompile(`\b(\d\d:\d\d:\d\d|\d+(\.\d+)?(µs|ms|s))(\W|$)`)

// step is a fenced block of a page, with the line before it.
type step struct{ before, language, text string }

var figure = regexp.MustCompile(`\d[\d.:%-]*`)

// withoutFigures returns the words of a table in which every number is the same.
func withoutFigures(table string) string {
	return strings.Join(strings.Fields(figure.ReplaceAllString(table, " N ")), " ")
}

// prompted is a line that the reader types into the program of the step.
var prompted = regexp.MustCompile("(?m)^debug> .*\n")

var fenced = regexp.MustCompile("(?s)([^\n]*)\n+```(\\w*)\n(.*?)```")

// TestFunctionsGuide does what docs/build/functions.md says, in its order. A Lua block is the content of the file that the line
// before it names, or is added to that file if the line says so. A block with "$ " runs commands, and compares what they print.
// A block in the language "log" is what evald dev prints next.
func TestFunctionsGuide(t *testing.T) {
	testtier.Slow(t)
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("needs redis-cli on PATH: ", err)
	}
	page, err := os.ReadFile("../../docs/build/functions.md")
	if err != nil {
		t.Fatal(err)
	}
	g := &guide{t: t, dir: t.TempDir(), addr: proctest.FreeAddr(t), second: proctest.FreeAddr(t)}
	for _, m := range fenced.FindAllStringSubmatch(string(page), -1) {
		g.run(step{m[1], m[2], m[3]})
	}
	if g.steps < 10 {
		t.Errorf("found only %d steps", g.steps)
	}
}

type guide struct {
	t         *testing.T
	dir, addr string // addr is the page's 127.0.0.1:6379
	second    string // and this one its 127.0.0.1:7000
	dev       *program
	steps     int
}

func (g *guide) run(s step) {
	g.t.Helper()
	switch s.language {
	case "lua":
		g.file(s)
	case "log":
		g.compare("evald dev", g.heard(s.text), s.text)
	case "":
		for _, part := range strings.Split("\n"+s.text, "\n$ ")[1:] {
			command, want, _ := strings.Cut(part, "\n")
			g.command(command, want)
		}
	}
}

var luaFile = regexp.MustCompile("`([\\w/]+\\.lua)`")

func (g *guide) file(s step) {
	m := luaFile.FindStringSubmatch(s.before)
	if m == nil {
		return // a part of a file, to look at
	}
	g.steps++
	name := filepath.Join(g.dir, m[1])
	there, _ := os.ReadFile(name)
	switch {
	case strings.Contains(s.before, "to the end of"):
		s.text = string(there) + "\n" + s.text
	case len(there) > 0 && !strings.Contains(s.before, "Change"):
		g.compare(m[1], string(there), s.text)
		return
	}
	if err := os.WriteFile(name, []byte(s.text), 0o644); err != nil {
		g.t.Fatal(err)
	}
}

// command runs a command, and evald dev beside the others.
func (g *guide) command(command, want string) {
	g.steps++
	if args, ok := strings.CutPrefix(command, "evald dev "); ok {
		g.dev = startProgram(g.t, g.dir, append([]string{"dev", "--addr", g.addr}, strings.Fields(args)...)...)
		got := consoleURL.ReplaceAllString(g.heard(want), "http://127.0.0.1:8379/console/") // that port may be in use
		g.compare(command, strings.ReplaceAll(got, g.addr, "127.0.0.1:6379"), want)
		return
	}
	_, port, _ := strings.Cut(g.addr, ":")
	_, second, _ := strings.Cut(g.second, ":")
	real := strings.NewReplacer("127.0.0.1:6379", g.addr, "7000", second, "redis-cli ", "redis-cli --no-raw -p "+port+" ")
	if args, ok := strings.CutPrefix(command, "evald serve "); ok {
		startProgram(g.t, g.dir, append([]string{"serve"}, strings.Fields(real.Replace(args))...)...).until("Ready to accept")
		return
	}
	var typed strings.Builder
	want = prompted.ReplaceAllStringFunc(want, func(line string) string {
		typed.WriteString(strings.TrimPrefix(line, "debug> "))
		return ""
	})
	cmd := exec.Command("bash", "-c", real.Replace(command))
	cmd.Dir, cmd.Stdin = g.dir, strings.NewReader(typed.String())
	if strings.HasSuffix(command, "&") { // it goes on beside the next one
		if err := cmd.Run(); err != nil {
			g.t.Errorf("%s: %v", command, err)
		}
		return
	}
	out, _ := cmd.CombinedOutput() // a command may fail: the page shows how
	got := strings.NewReplacer(g.addr, "127.0.0.1:6379", second, "7000").Replace(string(out))
	if strings.Contains(command, " profile ") || strings.Contains(command, " --versions") { // tables of measured figures
		got, want = withoutFigures(got), withoutFigures(want)
	}
	g.compare(command, got, want)
}

// heard returns as many lines of evald dev as the page shows.
func (g *guide) heard(want string) string {
	var b strings.Builder
	for range strings.Count(want, "\n") {
		io.WriteString(&b, g.dev.line()+"\n")
	}
	return b.String()
}

func (g *guide) compare(what, got, want string) {
	g.t.Helper()
	same := func(s string) string {
		return strings.TrimSpace(slowTest.ReplaceAllString(varies.ReplaceAllString(s, "T$4"), "$1"))
	}
	if same(got) != same(want) {
		g.t.Errorf("%s: got\n%s\nthe page says\n%s", what, got, want)
	}
}
