// The examples of the guide are kept true: those for redis-cli and Node run here, and those in Go run as tests of package client.
package patterns

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/scripts"
)

const guide = "../../docs/patterns.md"

func readGuide(t *testing.T) string {
	t.Helper()
	b, err := os.ReadFile(guide)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// blocks returns the fenced blocks of a language.
func blocks(doc, language string) (out []string) {
	for _, m := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(doc, -1) {
		out = append(out, m[1])
	}
	return out
}

// Every command of the guide gives what the guide says.
func TestGuideCommands(t *testing.T) {
	if _, err := exec.LookPath("redis-cli"); err != nil {
		t.Skip("needs redis-cli on PATH")
	}
	eachServer(t, func(t *testing.T, c *caller) {
		host, port, _ := strings.Cut(c.rdb.Options().Addr, ":")
		for _, block := range blocks(readGuide(t), "sh") {
			for _, step := range strings.Split("\n"+block, "\n$ ")[1:] {
				command, want, _ := strings.Cut(step, "\n")
				line := strings.Replace(command, "redis-cli ", "redis-cli --no-raw -h "+host+" -p "+port+" ", 1)
				got, err := exec.Command("bash", "-c", line).CombinedOutput()
				if err != nil || strings.TrimSpace(string(got)) != strings.TrimSpace(want) {
					t.Errorf("$ %s\n%s(%v), the guide says\n%s", command, got, err, want)
				}
			}
		}
	})
}

// The examples of the reference can be tried one after the other, and all of them again.
func TestReferenceInOrder(t *testing.T) {
	reference, err := os.ReadFile("../../docs/reference/functions.md")
	if err != nil {
		t.Fatal(err)
	}
	eachServer(t, func(t *testing.T, c *caller) {
		for _, lib := range scripts.Libraries() {
			if err := c.rdb.FunctionLoadReplace(ctx, lib.Source).Err(); err != nil {
				t.Fatal(err)
			}
		}
		for range 2 {
			for _, example := range blocks(string(reference), "") {
				for line := range strings.Lines(example) {
					var command []any
					for _, word := range strings.Fields(line) {
						command = append(command, strings.Trim(word, `"`))
					}
					if err := c.rdb.Do(ctx, command...).Err(); err != nil && !errors.Is(err, redis.Nil) {
						t.Errorf("%s%v", line, err)
					}
				}
			}
		}
	})
}

// Every Go example of the guide is part of one that runs.
func TestGuideGo(t *testing.T) {
	b, err := os.ReadFile("../../client/example_test.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, block := range blocks(readGuide(t), "go") {
		if !strings.Contains(string(b), strings.TrimRight(block, "\n")) {
			t.Errorf("not in client/example_test.go:\n%s", block)
		}
	}
}

// nodeModules returns the directory of the npm packages that the examples need: those of tests/clients, which are installed if npm
// is there. Without Node, or without a registry to install from, the test is skipped with the reason and the number of examples.
func nodeModules(t *testing.T, examples int) string {
	t.Helper()
	dir, err := filepath.Abs("../clients/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	for _, tool := range []string{"node", "npm"} {
		if _, err := exec.LookPath(tool); err != nil {
			t.Skipf("%d Node examples need %s on PATH", examples, tool)
		}
	}
	for _, name := range []string{"redis", "ioredis"} {
		if _, err := os.Stat(filepath.Join(dir, name)); err == nil {
			continue
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		npm := exec.CommandContext(ctx, "npm", "ci", "--silent", "--no-audit", "--no-fund")
		npm.Dir = filepath.Dir(dir)
		if out, err := npm.CombinedOutput(); err != nil {
			t.Skipf("%d Node examples need the package %s; npm ci: %v: %s", examples, name, err, out)
		}
	}
	return dir
}

// Every Node example of the guide runs and prints what the comment at its end says.
func TestGuideNode(t *testing.T) {
	examples := blocks(readGuide(t), "js")
	if len(examples) == 0 {
		t.Fatal("the guide has no Node examples")
	}
	modules := nodeModules(t, len(examples))
	eachServer(t, func(t *testing.T, c *caller) {
		for _, example := range examples {
			want := lastComment(example)
			cmd := exec.Command("node", "-e", example)
			cmd.Env = append(os.Environ(), "REDIS_URL=redis://"+c.rdb.Options().Addr, "NODE_PATH="+modules)
			got, err := cmd.CombinedOutput()
			if err != nil || strings.TrimSpace(string(got)) != want {
				t.Errorf("%s(%v), the guide says %s", got, err, want)
			}
		}
	})
}

// lastComment returns the comment that ends an example, without the slashes.
func lastComment(example string) string {
	var lines []string
	for _, line := range strings.Split(strings.TrimSpace(example), "\n") {
		if text, ok := strings.CutPrefix(line, "// "); ok {
			lines = append(lines, text)
		} else {
			lines = nil
		}
	}
	return strings.Join(lines, "\n")
}
