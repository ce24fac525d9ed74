// Tests that hold `evald cli` against redis-cli: the same command lines, outputs and exit codes.
package cli

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// piped covers every form of reply, and of quoting.
const piped = `PING
SET a "x y"
GET a
GET none
  APPEND  'it\'s' "\x00\xff\n\r\t\a\b\"\\\z\x4"
GET it's
HSET h f 1 g 2
HGETALL h
HGETALL none
LRANGE h 0 1
NOSUCH x y
EVAL "return {1,{2,{3,{}}},false,redis.error_reply('X y')}" 0
EVAL "local t = {} for i = 1, 12 do t[i] = i end t[3] = {{1, 2}, 'x'} return t" 0
EVAL "return redis.error_reply('MY error')" 0
EVAL 'return -1' 0
BLPOP none 0.01
GET "unbalanced
GET "a"b
ECHO ""
ECHO é
3 INCR n

MULTI
INCR a
INCR n
EXEC
COMMAND DOCS SET
COMMAND INFO GET
INFO keyspace
ZADD z 1.5 m
ZRANGE z 0 -1 WITHSCORES
XADD s 1-1 f v
XREAD STREAMS s 0
DEBUG PROTOCOL map
DEBUG PROTOCOL set
DEBUG PROTOCOL true
DEBUG PROTOCOL false
DEBUG PROTOCOL double
DEBUG PROTOCOL null
DEBUG PROTOCOL push
DEBUG PROTOCOL verbatim
CONFIG GET save
QUIT
PING
`

// commandLines are command lines, words with a blank between them. "< text" at the end is the standard input.
const commandLines = `< piped
--raw < piped
--no-raw < piped
--csv < piped
-3 < piped
-3 --no-raw < piped
-3 --csv < piped
--json < piped
--json -2 < piped
-3 --no-raw --show-pushes yes < piped
-d , < piped
-e NOSUCH
NOSUCH
-r 3 INCR a
-r 2 -i 0.01 PING
-D ; -r 2 PING
-d , COMMAND INFO GET
--quoted-input SET "k\x00" v
-x SET k < a value
-X TAG SET k TAG < a value
--eval testdata/live/keys.lua k1 k2 , a b
--eval testdata/live/keys.lua k1 k2, a b
--eval testdata/live/keys.lua
--eval testdata/live/none.lua
--nosuchoption PING
-n 1 DBSIZE
-p 1 PING
--pipe < SET a 1
--pipe < SET a
--ldb --eval testdata/live/keys.lua k , a < step
--ldb --eval testdata/live/broken.lua k < step
--ldb-sync-mode --eval testdata/live/debug.lua k < debugged
`

// debugged are the lines of a session with the debugger.
const debugged = `list
next
print sum
breakpoint 3

nosuch
restart
continue
GET k
`

// colors are those of redis-cli's debugger, also in a pipe.
var colors = regexp.MustCompile("\x1b\\[[0-9;]*m")

// redisCLI runs redis-cli.
func redisCLI(t *testing.T, in string, args ...string) (out string, code int) {
	t.Helper()
	bin, err := exec.LookPath("redis-cli")
	if err != nil {
		t.Skip("needs redis-cli on PATH to compare with: ", err)
	}
	cmd := exec.Command(bin, args...)
	var b bytes.Buffer
	cmd.Stdin, cmd.Stdout = strings.NewReader(in), &b
	cmd.Run()
	return colors.ReplaceAllString(b.String(), ""), cmd.ProcessState.ExitCode()
}

// evaldCLI runs evald cli.
func evaldCLI(in string, args ...string) (out string, code int) {
	var b bytes.Buffer
	app := App{In: strings.NewReader(in), Out: &b, Err: &bytes.Buffer{}}
	code = app.Run(context.Background(), append([]string{"/usr/bin/redis-cli"}, args...)) // a link to evald
	return b.String(), code
}

func TestAsRedisCLI(t *testing.T) {
	testtier.Slow(t)
	for line := range strings.Lines(commandLines) {
		words, in, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "< ")
		switch in {
		case "piped":
			in = piped
		case "debugged":
			in = debugged
		}
		args := strings.Fields(words)
		t.Run(strings.TrimSpace(words), func(t *testing.T) {
			addr := func() []string {
				_, port, _ := strings.Cut(redistest.Start(t, "--enable-debug-command", "yes"), ":")
				return append([]string{"-p", port}, args...)
			}
			want, wantCode := redisCLI(t, in, addr()...)
			got, code := evaldCLI(in, addr()...)
			if got != want || code != wantCode {
				got, want := firstDifference(got, want)
				t.Errorf("evald cli, exit code %d:\n%s\nredis-cli, exit code %d:\n%s", code, got, wantCode, want)
			}
		})
	}
}

// TestEveryOption: an option of redis-cli works, or is refused with what to use instead.
func TestEveryOption(t *testing.T) {
	help, _ := redisCLI(t, "", "--help")
	var known []string
	for _, f := range new(App).promptCommand().Flags {
		known = append(known, f.Names()...)
	}
	options := regexp.MustCompile(`(?m)^ +--?([a-zA-Z0-9][a-z0-9-]*)[ \n]`).FindAllStringSubmatch(help, -1)
	if len(options) < 50 {
		t.Fatalf("found only %d options in\n%s", len(options), help)
	}
	for _, o := range options {
		if !slices.Contains(known, o[1]) {
			t.Errorf("evald cli does not know -%s", o[1])
		}
	}
}

// firstDifference returns a and b from the first line in which they differ, and no more than a few lines.
func firstDifference(a, b string) (string, string) {
	const most = 5
	as, bs := strings.Split(a, "\n"), strings.Split(b, "\n")
	for len(as) > 1 && len(bs) > 1 && as[0] == bs[0] {
		as, bs = as[1:], bs[1:]
	}
	return strings.Join(as[:min(most, len(as))], "\n"), strings.Join(bs[:min(most, len(bs))], "\n")
}

// TestReports holds the reports on a keyspace against those of redis-cli. Where these depend on chance, only the rest counts:
// the order of types, and when the biggest key was found.
func TestReports(t *testing.T) {
	testtier.Slow(t)
	_, port, _ := strings.Cut(redistest.Start(t, "--maxmemory-policy", "allkeys-lfu"), ":")
	var seed strings.Builder
	for i := range 2000 {
		fmt.Fprintf(&seed, "SET key:%d %d\n", i, i)
	}
	seed.WriteString("SET 'a \\x00 b' 'a long value'\nRPUSH l 1 2 3\nHSET h a 1 b 2\nSADD s a\nZADD z 1 a\nXADD x 1-1 a b\n")
	if out, code := evaldCLI(seed.String(), "-p", port, "-e"); code != 0 {
		t.Fatal(out)
	}
	evaldCLI("2000 GET key:7\n", "-p", port)
	for line := range strings.Lines(`--scan
--scan --pattern key:1*
--no-raw --scan --pattern a*
--scan --quoted-pattern "a\x20*"
--bigkeys
--bigkeys --pattern key:*
--memkeys
--memkeys --memkeys-samples 0
`) {
		args := append([]string{"-p", port}, strings.Fields(line)...)
		want, wantCode := redisCLI(t, "", args...)
		got, code := evaldCLI("", args...)
		if got, want := certain(got), certain(want); got != want || code != wantCode {
			got, want = firstDifference(got, want)
			t.Errorf("%sevald cli, exit code %d:\n%s\nredis-cli, exit code %d:\n%s", line, code, got, wantCode, want)
		}
	}
	for options, want := range map[string]string{
		"--hotkeys": `summary -------\n\nSampled 2006 keys in the keyspace!\n` +
			`hot key found with counter: \d+\tkeyname: "key:7"\n`,
		"--latency -i 0.05":   `^\d+ \d+ \d+\.\d\d \d+\n$`,
		"--stat -r 2 -i 0.01": `(?s)\n2006 +\d+\.\d\dM +1 +0 +\d+ \(\+0\) +\d+ +\n.* \(\+1\) `,
	} {
		got, _ := evaldCLI("", append([]string{"-p", port}, strings.Fields(options)...)...)
		if !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s:\n%s", options, got)
		}
	}
}

// certain returns the lines of a report that do not depend on chance, sorted.
func certain(report string) string {
	lines := slices.DeleteFunc(strings.Split(report, "\n"), func(l string) bool { return strings.HasPrefix(l, "[") })
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}
