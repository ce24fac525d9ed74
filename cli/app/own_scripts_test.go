package app

// Tests of the recipes, and of the page for people who have scripts already.

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/scripts/modules"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

func wantEvald(t *testing.T, want string, args ...string) {
	t.Helper()
	if out, err := exec.Command("evald", args...).CombinedOutput(); err != nil || !strings.Contains(string(out), want) {
		t.Errorf("evald %v: %v, want %q in\n%s", args, err, want, out)
	}
}

func TestRecipesOnEvald(t *testing.T) {
	wantEvald(t, " 100% of 46 lines\n\n8 passed in", "test", "--coverage", "../../scripts/recipes")
	wantEvald(t, "no problems", "check", "--strict", "--redis", "../../scripts/recipes")
	wantEvald(t, "recipes/token_bucket ", "scripts")
	wantEvald(t, "-- Releases a lock", "scripts", "show", "recipes/lock_release")
	wantEvald(t, "-- @name lock_release", "scripts", "show", "lock_release")
}

func TestRecipesOnRedis(t *testing.T) {
	testtier.Slow(t)
	addr := redistest.Start(t)
	wantEvald(t, "8 scripts\nnote: Redis stores no names", "deploy", "--to", addr, "../../scripts/recipes")
	wantEvald(t, "nothing to change", "deploy", "--to", addr, "../../scripts/recipes")
	wantEvald(t, "\n8 passed in", "test", "--redis", addr, "../../scripts/recipes")
}

func TestOwnLibraryWithABundledNameOnRedis(t *testing.T) {
	testtier.Slow(t)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"cache.lua": "#!lua name=cache\nredis.register_function('mine', function() return 7 end)\n",
		"cache_test.lua": "test('both work', function()\n  expect(redis.fcall('mine', {}, {})).equals(7)\n" +
			"  expect(redis.fcall('cache_abandon', {'k'}, {'me'})).equals(0)\nend)\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	wantEvald(t, "1 passed in", "test", "--redis", redistest.Start(t), dir)
}

// TestBringYourScripts saves the Lua blocks of docs/start/bring-your-scripts.md, and runs its shell blocks.
func TestBringYourScripts(t *testing.T) {
	testtier.Slow(t)
	page, err := os.ReadFile("../../docs/start/bring-your-scripts.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, addr := t.TempDir(), proctest.FreeAddr(t)
	port := func(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
	source := proctest.FreeAddr(t)
	const compare = "--against traffic/scripts"
	real := strings.NewReplacer("7000", port(addr), "8080", port(proctest.FreeAddr(t)), "--pace 1", "--pace 100",
		"--duration 10s", "--duration 2s", // the profile keeps its time, which must outlast the start of the benchmark
		"redis.example.com:6379", source+" --max-mb 1",
		compare, compare+" --rounds 8 --requests 1000 --threshold run=1000%") // timings are not tested
	save := func(name, text string) {
		os.MkdirAll(filepath.Join(dir, filepath.Dir(name)), 0o755)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	var printed strings.Builder
	for _, block := range fenced.FindAllStringSubmatch(string(page), -1) {
		text := real.Replace(block[3])
		switch {
		case block[2] == "lua":
			save(luaFile.FindStringSubmatch(block[1])[1], text)
		case strings.HasPrefix(text, "evald record"):
			flat, _ := exec.Command("evald", "flatten", filepath.Join(dir, "lua/take.lua")).Output()
			startProgram(t, dir, "serve", "--addr", source, "--in-memory").until("Ready to accept")
			proctest.Dial(t, source).Do("SET stock 1000000000")
			client, done := proctest.DialClient(t, source), make(chan bool)
			go func() {
				defer close(done)
				for err := error(nil); err == nil; {
					_, err = client.Do("EVAL", string(flat), "1", "stock", "1")
				}
			}()
			printed.WriteString(evaldIn(t, dir, 0, strings.Fields(text)[1:]...))
			client.Close()
			<-done
		case strings.HasPrefix(text, "evald serve"):
			startProgram(t, dir, strings.Fields(text)[1:]...).until("Ready to accept")
		case block[2] == "sh":
			cmd := exec.Command("bash", "-ec", text)
			cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &printed, &printed
			if err := cmd.Run(); err != nil {
				t.Fatalf("%s: %v\n%s", text, err, &printed)
			}
		}
	}
	for _, want := range []string{"1 passed", "99% interval", "commands to replay", "script take is new", "dist/take.lua",
		"name\ntake\n", "return redis.call('DECRBY'", "1 script; the log begins exactly", "2 calls probed", "(100%) issued"} {
		if !strings.Contains(printed.String(), want) {
			t.Errorf("the steps did not print %q:\n%s", want, &printed)
		}
	}
}

// Module authors are told to imitate it.
func TestRoaringModuleIsClean(t *testing.T) {
	dir := t.TempDir()
	for _, name := range modules.Libraries() {
		if strings.HasPrefix(name, "roaring") {
			if err := os.WriteFile(filepath.Join(dir, name+".lua"), []byte(modules.Source(name)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	wantEvald(t, "5 files, no problems", "check", "--strict", dir)
}
