package scripts

// Users derive ACL rules from the commands that a function runs, so a further command breaks their programs.

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	callRE   = regexp.MustCompile(`redis\.(p?call)\b\(?([^,)]*)`)
	quotedRE = regexp.MustCompile(`'(\w+)'`)
	// indirectCalls has, for each first argument of a call that is no literal, the places that name its commands.
	indirectCalls = map[string]*regexp.Regexp{
		"command":    regexp.MustCompile(`on_keys\(\w+, '(\w+)'`),
		"unpack(cmd": regexp.MustCompile(`cmd = \{'(\w+)'`),
	}
)

// commandsOf lists the commands in a function's script, which has only the shared code that it uses. A command whose failure the
// function ignores is in brackets.
func commandsOf(t *testing.T, f Function) string {
	required := map[string]bool{}
	for _, call := range callRE.FindAllStringSubmatch(f.Script, -1) {
		names := quotedRE.FindAllStringSubmatch(call[2], -1)
		if re := indirectCalls[call[2]]; re != nil {
			names = re.FindAllStringSubmatch(f.Script, -1)
		}
		if names == nil {
			t.Errorf("%s: the command of %s is unknown: add it to indirectCalls", f.Name, call[0])
		}
		for _, name := range names {
			name := strings.ToLower(name[1])
			required[name] = required[name] || call[1] == "call"
		}
	}
	names := slices.Sorted(maps.Keys(required))
	for i, name := range names {
		if !required[name] {
			names[i] = "[" + name + "]"
		}
	}
	return strings.Join(names, " ")
}

func TestCommandsOfFunctions(t *testing.T) {
	const file = "testdata/commands.txt"
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	pinned := map[string]string{}
	for line := range strings.Lines(string(text)) {
		if name, commands, _ := strings.Cut(line, ":"); line[0] != '#' {
			pinned[name] = strings.TrimSpace(commands)
		}
	}
	for _, lib := range Libraries() {
		for _, f := range lib.Functions {
			if got := commandsOf(t, f); got != pinned[f.Name] {
				t.Errorf("the commands are\n%s: %s\nbut %s has\n%s: %s", f.Name, got, file, f.Name, pinned[f.Name])
			}
			delete(pinned, f.Name)
		}
	}
	for name := range pinned {
		t.Errorf("%s has %s, which is no function", file, name)
	}
}
