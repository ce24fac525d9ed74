package generated

// This file runs the examples of the guides, against a server of their own.

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// servers returns how to start each kind of server.
func servers() map[string]func(t *testing.T) string {
	return map[string]func(t *testing.T) string{
		"evald": func(t *testing.T) string { return proctest.Start(t, proctest.Build(t)) },
		"redis": func(t *testing.T) string { return redistest.Start(t) },
	}
}

// maskFences replaces the fences in an example's output, which are times in microseconds.
func maskFences(output string) string {
	return regexp.MustCompile(`fence \d{16}\b`).ReplaceAllString(output, "fence N")
}

// blocks returns the fenced blocks of a language in a file.
func blocks(t *testing.T, file, language string) (list []string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(string(text), -1) {
		list = append(list, m[1])
	}
	if len(list) == 0 {
		t.Fatalf("%s has no example in %s", file, language)
	}
	return list
}

// goMain is around an example in Go, which leaves out what editors add.
const goMain = `package main

import (
	"context"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
)

func main() {
	ctx := context.Background()
`

// runExample runs an example in a folder with a new server in place of the one on the usual port. It returns what the
// example printed.
func runExample(t *testing.T, dir string, env []string, language, source string) string {
	t.Helper()
	return runExampleOn(t, proctest.Start(t, proctest.Build(t)), dir, env, language, source)
}

// runExampleOn is runExample with the server at addr.
func runExampleOn(t *testing.T, addr, dir string, env []string, language, source string) string {
	t.Helper()
	_, port, _ := strings.Cut(addr, ":")
	file := map[string]string{"go": "main.go", "ts": "example.mjs", "python": "example.py"}[language]
	switch language {
	case "go":
		source = goMain + strings.ReplaceAll(source, "127.0.0.1:6379", addr) + "}\n"
	case "ts":
		source = strings.ReplaceAll(source, "new Redis()", "new Redis("+port+")") + "process.exit();\n"
	case "python":
		source = strings.ReplaceAll(source, "redis.Redis()", "redis.Redis(port="+port+")")
	}
	if !strings.Contains(source, port) {
		t.Fatalf("the example connects in a new way:\n%s", source)
	}
	path := filepath.Join(dir, file)
	if err := os.WriteFile(path, []byte(source), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.Remove(path) })
	switch language {
	case "go":
		return command(t, ".", env, "go", "run", path)
	case "ts":
		return command(t, dir, env, "node", path)
	}
	return command(t, dir, env, pythons(t, "redis")[0], path)
}

// exampleSetup builds the client for a language, and returns the directory and the variables with which an example finds it.
func exampleSetup(t *testing.T, language string) (dir string, env []string) {
	t.Helper()
	switch language {
	case "ts":
		return buildTS(t), nil
	case "python":
		env = []string{"PYTHONPATH=" + buildPython(t, pythons(t, "redis")[0]) + "/src"}
	}
	return t.TempDir(), env
}

// TestReadme runs the three examples of docs/build/clients.md, which must print the same.
func TestReadme(t *testing.T) {
	for _, language := range []string{"go", "ts", "python"} {
		t.Run(language, func(t *testing.T) {
			dir, env := exampleSetup(t, language)
			got := runExample(t, dir, env, language, blocks(t, "../../docs/build/clients.md", language)[0])
			got = strings.NewReplacer("True", "true", "1500.0", "1500", " <nil>", "").Replace(got)
			if want := "true 2\nonly one at a time, fence N\n1 ann 1500\n"; maskFences(got) != want {
				t.Errorf("got\n%s, want\n%s", got, want)
			}
		})
	}
}

// TestPatternGuides runs the TypeScript and Python examples of the pattern library's pages on each kind of server. An example continues
// the first three lines of the one in docs/build/clients.md, and ends with a comment that has its output.
func TestPatternGuides(t *testing.T) {
	pages, _ := filepath.Glob("../../docs/build/patterns*.md")
	var guide []byte
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		guide = append(guide, text...)
	}
	comment := regexp.MustCompile(`(?m)^(?://|#) (.*\n)`)
	for _, language := range []string{"ts", "python"} {
		t.Run(language, func(t *testing.T) {
			dir, env := exampleSetup(t, language)
			connect := strings.Join(strings.SplitAfter(blocks(t, "../../docs/build/clients.md", language)[0], "\n")[:3], "")
			examples := regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(string(guide), -1)
			if len(examples) == 0 {
				t.Fatal("the guide has no examples")
			}
			for name, start := range servers() {
				t.Run(name, func(t *testing.T) {
					addr := start(t)
					for _, example := range examples {
						want := ""
						for _, m := range comment.FindAllStringSubmatch(example[1], -1) {
							want += m[1]
						}
						if got := runExampleOn(t, addr, dir, env, language, connect+example[1]); maskFences(got) != maskFences(want) {
							t.Errorf("%sprints %q, want %q", example[1], got, want)
						}
					}
				})
			}
		})
	}
}

// TestReadmeTS runs the first example of the guide to clients/ts.
func TestReadmeTS(t *testing.T) {
	got := runExample(t, buildTS(t), nil, "ts", blocks(t, "../../clients/ts/README.md", "ts")[0])
	want := "true\nbuilding the report with fence N\n[ { rank: 1, member: 'ann', score: 1500, meta: null } ]\n"
	if maskFences(got) != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
}

// TestReadmeQueues runs the workers in the guides to both packages.
func TestReadmeQueues(t *testing.T) {
	example := func(dir, language string) string {
		list := blocks(t, "../../clients/"+dir+"/README.md", language)
		return list[slices.IndexFunc(list, func(block string) bool { return strings.Contains(block, "queue.work(") })]
	}
	const terminate = "while queue.inspect().next >= 0: pass\nsignal.raise_signal(signal.SIGTERM)\nworker.wait()"
	env := []string{"PYTHONPATH=" + buildPython(t, pythons(t, "redis")[0]) + "/src"}
	for _, got := range []string{
		runExample(t, buildTS(t), nil, "ts", example("ts", "ts")),
		runExample(t, t.TempDir(), env, "python", strings.Replace(example("python", "python"), "worker.wait()", terminate, 1)),
	} {
		if want := "sending to ann@example.org\n"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
