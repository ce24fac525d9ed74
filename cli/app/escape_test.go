package app

// These tests put control characters into everything that users write, and read what the commands print.

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/creack/pty"
)

// One text: as it is, in a Lua string, and as a person should see it. It begins with a colour that evald uses too.
const (
	hostile      = "\x1b[31m\a\b\x7f\u009bé"
	hostileLua   = `\27[31m\7\8\127\194\155é`
	hostileShown = `\x1b[31m\x07\x08\u007f\u009bé`
)

const hostileLibrary = "#!lua name=lib\n" +
	"redis.register_function('f', function() -- source" + hostile + "\n" +
	"  redis.log(redis.LOG_WARNING, 'log" + hostileLua + `\r\155')` + "\n" +
	"  error('error" + hostileLua + "') -- line" + hostile + "\n" +
	"end)\n"

// shell runs command lines in a directory. In them, $ADDR is a server.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

func newShell(t *testing.T, files map[string]string) *shell {
	s := &shell{t, t.TempDir(), append(os.Environ(), "NO_COLOR=", "GITHUB_ACTIONS=", "GITHUB_WORKSPACE=", "TERM=xterm",
		"ADDR="+startImportServer(t).addr, "TEXT="+hostile)}
	for name, text := range files {
		path := filepath.Join(s.dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func (s *shell) command(line string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir, cmd.Env = s.dir, s.env
	return cmd
}

// piped returns standard output and standard error, whatever the exit code is.
func (s *shell) piped(line string) string {
	out, _ := s.command(line).CombinedOutput()
	return string(out)
}

// atTerminal returns what a terminal receives, with LF as the line end. The keys are typed at once.
func (s *shell) atTerminal(line, keys string) string {
	cmd := s.command(line)
	tty, err := pty.Start(cmd)
	if err != nil {
		s.t.Fatal(err)
	}
	defer tty.Close()
	tty.WriteString(keys)
	out, _ := io.ReadAll(tty) // it ends with an error when the command exits
	cmd.Wait()
	return strings.ReplaceAll(string(out), "\r\n", "\n")
}

var (
	rendition  = regexp.MustCompile("\x1b\\[[0-9]+m")
	ownControl = regexp.MustCompile(rendition.String() + "|\r\x1b\\[K|\x1b\\[H\x1b\\[2J")
)

func TestUsersTextIsEscaped(t *testing.T) {
	s := newShell(t, map[string]string{
		"p/lib.lua": hostileLibrary,
		"p/a_test.lua": "test('name" + hostileLua + "', function()\n  print('print" + hostileLua + `\r\155')` + "\n" +
			"  redis.fcall('f', {})\nend)",
		"lint/file" + hostile + ".lua": "return nosuch -- line" + hostile,
		"new/lib.lua":                  strings.Replace(hostileLibrary, "source", "changed", 1),
		"error.lua":                    "return redis.error_reply('ERR error" + hostileLua + "') -- line" + hostile,
		"calls":                        `1.0 [0 127.0.0.1:1] "FCALL" "name\x1b[31m\a\b\x7f\xc2\x9b\xc3\xa9" "0"` + "\n",
		"log":                          `1.0 [0 127.0.0.1:1] "EVAL" "error('error\x1b[31m\a\b\x7f\xc2\x9b\xc3\xa9')" "0"` + "\n",
	})
	s.piped(`evald deploy p --to $ADDR; evald cli --addr $ADDR SCRIPT RECORD f ON; evald cli --addr $ADDR FCALL f 0`)
	for _, c := range []struct {
		line, want   string // each word of want has a % for the text
		terminalOnly bool   // elsewhere the output is exact
	}{
		{line: "evald test p", want: `name% print%\x0d\x9b error% line%`},
		{line: "evald check lint", want: "file%.lua line%"},
		{line: `evald dev --addr 127.0.0.1:0 --no-console --exec 'evald cli --addr $DEV_SERVER_ADDR FCALL f 0 >/dev/null' p`,
			want: `log%\x0d\x9b name% print% error% line%`},
		{line: "evald deploy new --to $ADDR --dry-run", want: "source% changed%"},
		{line: "evald deploy lint --to $ADDR", want: "file%.lua line%"},
		{line: "evald debug --addr $ADDR f </dev/null", want: "line%"},
		{line: "evald replay --addr $ADDR f </dev/null", want: "error% line%"},
		{line: "evald bench --addr $ADDR --monitor log --rounds 1", want: "error%"},
		{line: "evald verify --monitor calls --dir new --against p", want: "name%"},
		{line: `evald scripts dump --monitor log "dump$TEXT"`, want: "dump%"},
		{line: `evald migrate --from "./socket$TEXT" --to $ADDR`, want: "socket%"},
		{line: `evald record --addr "./socket$TEXT" recording`, want: "socket%"},
		{line: `evald restore --from "backup$TEXT" --dir restored`, want: "backup%"},
		{line: "evald flatten lint --out flat", want: "file%.lua"},
		{line: `evald import --to $ADDR "file$TEXT"`, want: "file%"},
		{line: `evald export --addr $ADDR --rdb "missing$TEXT/f"`, want: "missing%"},
		{line: `evald cluster status --addr "./socket$TEXT"`, want: "socket%"},
		{line: "evald cli --addr $ADDR -e --eval error.lua", want: "error%"},
		{line: "echo c | evald cli --addr $ADDR --no-raw --ldb --eval error.lua", want: "line% error%"},
		{line: "evald cli --addr $ADDR --eval error.lua", want: "error%", terminalOnly: true},
		{line: "evald cli --addr $ADDR --no-raw --eval error.lua", want: "error%", terminalOnly: true},
		{line: "evald flatten error.lua", want: "line%", terminalOnly: true},
	} {
		outputs := map[string]string{"a terminal": ownControl.ReplaceAllString(s.atTerminal(c.line, ""), "")}
		if !c.terminalOnly {
			outputs["a pipe"] = s.piped(c.line)
		}
		for where, got := range outputs {
			if !utf8.ValidString(got) || strings.ContainsFunc(got, func(r rune) bool { return unicode.IsControl(r) && r != '\n' && r != '\t' }) {
				t.Errorf("%s sends control characters to %s: %q", c.line, where, got)
			}
			for want := range strings.FieldsSeq(strings.ReplaceAll(c.want, "%", hostileShown)) {
				if !strings.Contains(got, want) {
					t.Errorf("%s sends %q to %s, want %s in it", c.line, got, where, want)
				}
			}
		}
	}
}

func TestOutputForProgramsIsExact(t *testing.T) {
	const source = "return 1 -- " + hostile + "\n"
	s := newShell(t, map[string]string{"a.lua": source, "lint/\x7f.lua": "return nosuch",
		"p/lib.lua": "#!lua name=lib\n-- Purpose ##[a].\n-- @reply n (integer)\n" +
			"redis.register_function('f', function() return 1 end)",
		"log": `1.0 [0 127.0.0.1:1] "EVAL" "error('\x7f')" "0"` + "\n"})
	if got := s.piped("evald bench --addr $ADDR --monitor log --rounds 1 --json 2>/dev/null"); !strings.Contains(got, "\x7f") {
		t.Errorf("evald bench --json prints %q, want DEL in it", got)
	}
	s.piped(`evald cli --addr $ADDR SET "$TEXT" "$TEXT"`)
	for line, want := range map[string]string{
		`evald cli --addr $ADDR GET "$TEXT"`:                                hostile + "\n",
		`evald cli --addr $ADDR --quoted-input ECHO '"\xff\r\n::a::"'`:      "\xff\r\n::a::\n",
		`evald cli --addr $ADDR --json GET "$TEXT"`:                         `"\u001b[31m\u0007\b` + "\x7f\u009bé\"\n",
		"evald cli --addr $ADDR --scan":                                     hostile + "\n",
		"evald flatten a.lua":                                               source,
		"evald check --json lint":                                           "lint/\x7f.lua",
		"evald generate python p":                                           "Purpose ##[a].",
		`evald dev --addr 127.0.0.1:0 --no-console --exec 'echo "$TEXT"' p`: hostile,
	} {
		if got := s.piped("export GITHUB_ACTIONS=true; " + line); !strings.Contains(got, want) {
			t.Errorf("%s prints %q, want %q in it", line, got, want)
		}
	}
	for line, want := range map[string]string{
		`evald cli --addr $ADDR --raw GET "$TEXT"`:                                                hostile + "\n",
		`evald cli --addr $ADDR --json GET "$TEXT"`:                                               `"\u001b[31m\u0007\b\u007f\u009bé"` + "\n",
		`evald dev --addr 127.0.0.1:0 --no-console --exec 'test -t 1 -a -t 2 && echo terminal' p`: "terminal\n",
	} {
		if got := s.atTerminal(line, ""); !strings.HasSuffix(got, want) {
			t.Errorf("%s sends %q to a terminal, want it to end with %q", line, got, want)
		}
	}
}

func TestNoColor(t *testing.T) {
	s := newShell(t, map[string]string{"p/a.lua": "return nosuch", "p/a_test.lua": "test('a', function() end)", "b.lua": "return 1"})
	for line, keys := range map[string]string{
		"evald test p": "", "evald check p": "", "evald deploy p --to $ADDR": "", "evald debug --addr $ADDR b.lua": "q\n",
		"evald dev --addr 127.0.0.1:0 --no-console --exec true p": "", "echo quit | evald cli --addr $ADDR --ldb --eval b.lua": "",
	} {
		for value, want := range map[string]bool{"": true, "0": false} {
			if got := s.atTerminal("export NO_COLOR="+value+"; "+line, keys); rendition.MatchString(got) != want {
				t.Errorf("%s with NO_COLOR=%s prints %q, want colours: %v", line, value, got, want)
			}
		}
	}
}

func TestOnlyAnnotationsAreWorkflowCommands(t *testing.T) {
	s := newShell(t, map[string]string{"::add-mask::a.lua": "return nosuch -- ##[group]",
		"a_test.lua": `test('a', function() print('\n::add-mask::b') error('c\r\27\n::add-mask::d') end)`})
	command := regexp.MustCompile(`(?m)^\s*::.*|##\[.*`)
	for line, want := range map[string]string{
		"evald check --github ./::add-mask::a.lua": `^::error file=%3A%3Aadd-mask%3A%3Aa.lua,line=1,col=8,title=.*$`,
		"evald check --github":                     `^::error file=%3A%3Aadd-mask%3A%3Aa.lua,line=1,col=8,title=.*$`,
		"evald test --github":                      `^::error file=a_test.lua,.*::c\\x0d\\x1b%0A::add-mask::d$`,
		"GITHUB_ACTIONS=true evald test":           `^$`,
		"GITHUB_ACTIONS=true evald check '##[a]'":  `^$`,
	} {
		out := s.piped(line)
		if got := strings.Join(command.FindAllString(out, -1), "\n"); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s prints the workflow commands %q, want %s", line, got, want)
		}
	}
}

func TestCaretsAllowForEscapes(t *testing.T) {
	s := newShell(t, map[string]string{"a.lua": "return '\x1b', nosuch"})
	const want = `    1 | return '\x1b', nosuch` + "\n      |                ^^^^^^\n"
	if got := s.piped("evald check"); !strings.Contains(got, want) {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
