// Package generated tests the clients that `evald generate` writes, and the packages built on them, clients/ts and clients/python.
package generated

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/cli/generate"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// contract is one call, made by named parameters, and what must come of it. The names are those of the headers.
type contract struct {
	Library string         `json:"library"`
	Name    string         `json:"name"`
	Params  map[string]any `json:"params"`
	Order   []string       `json:"order"` // names of the arguments that repeat together
	Keys    []string       `json:"keys"`  // that must be sent
	Args    []string       `json:"args"`
	Reads   bool           `json:"reads"`
	NeedsID bool           `json:"needsId"`
	Reply   any            `json:"reply"`   // of the server
	Decoded any            `json:"decoded"` // what the caller must get
}

// TestContracts makes the example call of every function in every language. It must send the words of the example, and
// give every value of the server's reply its name and type.
func TestContracts(t *testing.T) {
	for server, start := range servers() {
		t.Run(server, func(t *testing.T) {
			var list []contract
			rdb := redis.NewClient(&redis.Options{Addr: start(t), Protocol: 2})
			defer rdb.Close()
			for _, lib := range scripts.Libraries() {
				if err := rdb.FunctionLoad(t.Context(), lib.Source).Err(); err != nil {
					t.Fatal(err)
				}
				for _, f := range lib.Functions {
					list = append(list, contractOf(t, rdb, f.Pattern))
				}
			}
			text, err := json.Marshal(list)
			if err != nil {
				t.Fatal(err)
			}
			file := filepath.Join(t.TempDir(), "contracts.json")
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			t.Run("ts", func(t *testing.T) {
				run(t, len(list), "node", "contract.mjs", file, filepath.Join(buildTS(t), "dist/esm/functions.js"))
			})
			t.Run("python", func(t *testing.T) {
				run(t, len(list), "python3", "contract.py", file, generated(t, "python"))
			})
			t.Run("go", func(t *testing.T) {
				run(t, len(list), "go", "run", "-overlay", overlay(t), "contract/main.go", file)
			})
		})
	}
}

// generated writes the client in a language, and returns its file.
func generated(t *testing.T, language string) string {
	t.Helper()
	source, err := generate.Client(language, generate.Bundled())
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "functions."+language[:2]) // .py, .go
	if err := os.WriteFile(file, source, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// overlay tells the compiler where it finds the client in Go, which is no file of this folder.
func overlay(t *testing.T) string {
	t.Helper()
	place, err := filepath.Abs("functions/functions.go")
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(map[string]any{"Replace": map[string]string{place: generated(t, "go")}})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "overlay.json")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// run runs the calls in a language; it is skipped where the language is missing.
func run(t *testing.T, calls int, program string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		t.Skipf("%d calls need %s: %v", calls, program, err)
	}
	out, err := exec.Command(program, args...).CombinedOutput()
	if err != nil || strings.TrimSpace(string(out)) != fmt.Sprintf("%d calls", calls) {
		t.Errorf("%s(%v), want %d calls", out, err, calls)
	}
}

// contractOf makes the example call of a function and names its parameters and the values of the reply.
func contractOf(t *testing.T, rdb *redis.Client, p scripts.Pattern) contract {
	t.Helper()
	rdb.FlushDB(t.Context())
	var reply any
	var words []string
	for _, line := range append(p.Before[:len(p.Before):len(p.Before)], p.Example) {
		words = strings.Fields(strings.ReplaceAll(line, `""`, "\x00"))
		command := make([]any, len(words))
		for i := range words {
			words[i] = strings.Trim(words[i], "\x00")
			command[i] = words[i]
		}
		v, err := rdb.Do(t.Context(), command...).Result()
		if err != nil && !errors.Is(err, redis.Nil) {
			t.Fatalf("%s: %v", line, err)
		}
		reply = v
	}
	n, _ := strconv.Atoi(words[2])
	c := contract{Library: p.Library, Name: p.Name, Params: map[string]any{}, Keys: words[3 : 3+n], Args: words[3+n:],
		Reads: words[0] == "FCALL_RO", NeedsID: words[0] == "FCALL" && !p.Idempotent, Reply: reply}
	for _, x := range []struct {
		params []scripts.Param
		words  []string
	}{{p.Keys, c.Keys}, {p.Args, c.Args}} {
		for name, v := range named(x.params, anys(x.words)) {
			c.Params[name] = v
		}
	}
	for _, q := range p.Args {
		if q.Group != "" {
			c.Order = append(c.Order, q.Name)
		}
	}
	switch {
	case reply == nil:
	case p.Reply.Single():
		c.Decoded = value(p.Reply.Values[0], reply)
	default:
		c.Decoded = named(p.Reply.Values, reply.([]any))
	}
	return c
}

func anys(list []string) (out []any) {
	for _, s := range list {
		out = append(out, s)
	}
	return out
}

// named gives a list of values the names and types of their parameters.
func named(params []scripts.Param, list []any) map[string]any {
	out := map[string]any{}
	for _, p := range params { // what repeats may be empty
		switch {
		case p.Group != "":
			out[p.Group] = []any{}
		case p.Repeated:
			out[p.Name] = []any{}
		}
	}
	for i, v := range list {
		p, row, _ := scripts.At(params, i)
		switch {
		case p.Group != "":
			rows := out[p.Group].([]any)
			if row == len(rows) {
				rows = append(rows, map[string]any{})
			}
			rows[row].(map[string]any)[p.Name] = value(p, v)
			out[p.Group] = rows
		case p.Repeated:
			out[p.Name] = append(out[p.Name].([]any), value(p, v))
		default:
			out[p.Name] = value(p, v)
		}
	}
	return out
}

func value(p scripts.Param, v any) any {
	if v == nil {
		return nil
	}
	text := fmt.Sprint(v)
	if word, ok := p.Outcome(text); ok {
		return word
	}
	switch p.Unit {
	case "bool":
		return text == "1"
	case "ms", "us", "s", "count", "integer", "number":
		if f, err := strconv.ParseFloat(text, 64); err == nil && text != "inf" {
			return f
		}
	}
	return text
}

// TestPackage runs the tests of clients/ts against evald and redis-server.
func TestPackage(t *testing.T) {
	dir := buildTS(t)
	for name, start := range servers() {
		t.Run(name, func(t *testing.T) {
			cmd := exec.Command("node", "--test", "--test-concurrency=1", "--test-reporter=spec", "test/")
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "REDIS_URL=redis://"+start(t))
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
