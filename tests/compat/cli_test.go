package compat

// The command line: subcommands, flags, environment variables and exit codes.

import (
	"context"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
)

var (
	heading  = regexp.MustCompile(`^[A-Z ]+:$`)
	variable = regexp.MustCompile(`\[(\$EVALD_\w+)\]`)
)

// flags reads the first column of each command's help.
func flags(t *testing.T, b build, _ facts) facts {
	f := facts{}
	var visit func(path []string)
	visit = func(path []string) {
		command, section := strings.Join(path, " "), ""
		f[command] = ""
		for _, line := range lines(run(t, ".", b.bin, slices.Concat(path[1:], []string{"--help"})...)) {
			names, _, described := strings.Cut(strings.TrimSpace(line), "  ")
			switch {
			case heading.MatchString(line):
				section = line
			case section == "COMMANDS:" && described:
				for name := range strings.SplitSeq(names, ", ") {
					visit(append(slices.Clip(path), name))
				}
			case strings.HasSuffix(section, "OPTIONS:") && strings.HasPrefix(names, "-"):
				names, _, _ = strings.Cut(names, " [ ") // a flag that may repeat is shown twice
				for name := range strings.SplitSeq(names, ", ") {
					name, _, takesValue := strings.Cut(name, " ")
					f[command+" "+name] = map[bool]string{true: "value", false: "switch"}[takesValue]
				}
				if m := variable.FindStringSubmatch(line); m != nil {
					f[command+" "+m[1]] = ""
				}
			}
		}
	}
	visit([]string{"evald"})
	return f
}

// exitCodes runs the lines of testdata/command-lines.txt in their order, in one directory.
func exitCodes(t *testing.T, b build, _ facts) facts {
	dir, f := t.TempDir(), facts{}
	writeFile(t, dir+"/broken/a.lua", "#!lua name=a\nlocal = 1\n")
	writeFile(t, dir+"/failing/a_test.lua", "test('fails', function() error('no') end)\n")
	writeFile(t, dir+"/garbage.rdb", "garbage")
	server := start(t, b.bin, "--dir", t.TempDir(), "--set", "enable-protected-configs=yes")
	expand := strings.NewReplacer("$UP", server.Addr, "$DOWN", "127.0.0.1:"+proctest.FreePort(t), "$DIR", dir)
	for _, line := range lines(readFile(t, "testdata/command-lines.txt")) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, b.bin, strings.Fields(expand.Replace(line))[1:]...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		cancel()
		if cmd.ProcessState == nil {
			t.Fatal(err)
		}
		tooNew := strings.Contains(string(out), "no command") || strings.Contains(string(out), "not defined")
		if *record == "" || !tooNew || strings.Contains(line, "unknown") {
			f[line] = strconv.Itoa(cmd.ProcessState.ExitCode())
		}
	}
	return f
}
