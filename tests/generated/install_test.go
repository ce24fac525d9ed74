package generated

// This file installs the server and the clients outside the checkout, and runs the guides' examples with them.

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

var install = flag.Bool("install", false, "run TestInstall")

func fileText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func putFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestCommittedSources(t *testing.T) {
	for language, path := range map[string]string{"ts": "src/functions.ts", "python": "src/evald/functions.py"} {
		if fileText(t, filepath.Join("../../clients", language, path)) != fileText(t, generated(t, language)) {
			t.Errorf("clients/%s/%s is stale: make client-sources", language, path)
		}
	}
	manifest := func(path string) (m map[string]any) {
		if err := json.Unmarshal([]byte(strings.ReplaceAll(fileText(t, path), "clients/ts/", "")), &m); err != nil {
			t.Fatal(err)
		}
		return m
	}
	root, own := manifest("../../package.json"), manifest("../../clients/ts/package.json")
	for _, field := range strings.Fields("name version main types exports engines dependencies peerDependencies") {
		if !reflect.DeepEqual(root[field], own[field]) {
			t.Errorf("the two package.json files differ in %s", field)
		}
	}
}

func TestInstall(t *testing.T) {
	if !*install {
		t.Skip("slow, and needs the npm registry: make install-test")
	}
	python, repo, stubs := pythons(t, "redis, pip, build, hatchling")[0], t.TempDir(), t.TempDir()
	command(t, "../..", nil, "git", "clone", "-q", ".", repo)
	putFile(t, stubs+"/go", "#!/bin/sh\necho 'Go is not installed' >&2; exit 1\n")
	withoutGo := []string{"PATH=" + stubs + ":" + strings.TrimSpace(command(t, ".", nil, "printenv", "PATH"))}
	command(t, repo, withoutGo, "make", "packages", "PYTHON="+python)
	putFile(t, repo+"/dist/evald-0.1.0-linux-amd64.tar.gz", "")
	command(t, repo, withoutGo, "sh", "-c", "! make dist") // it cleans up before it needs Go
	built, _ := filepath.Glob(repo + "/dist/*")
	if len(built) != 2 {
		t.Fatalf("make dist left %v, want the wheel and the npm archive", built)
	}
	example := func(language string) string { return blocks(t, "../../docs/build/clients.md", language)[0] }
	check := func(t *testing.T, output string) {
		if !strings.Contains(maskFences(output), "fence N\n1 ann 1500") {
			t.Error(output)
		}
	}
	url := "file://" + repo
	for name, source := range map[string]string{"wheel": built[0], "git": "git+" + url + "#subdirectory=clients/python"} {
		t.Run("pip "+name, func(t *testing.T) {
			dir := t.TempDir()
			command(t, dir, withoutGo, python, "-m", "pip", "install", "--no-index", "--no-deps", "--no-build-isolation",
				"--target", dir, source)
			check(t, runExample(t, dir, nil, "python", example("python")))
		})
	}
	for name, source := range map[string]string{"archive": built[1], "git": "git+" + url} {
		t.Run("npm "+name, func(t *testing.T) {
			dir := t.TempDir()
			putFile(t, dir+"/package.json", `{"type": "module"}`)
			command(t, dir, withoutGo, "npm", "install", "--no-audit", "--no-fund", source, "ioredis", "@types/node@24")
			if fileText(t, dir+"/node_modules/evald/README.md") != fileText(t, repo+"/clients/ts/README.md") {
				t.Error("the package does not have the client's README")
			}
			putFile(t, dir+"/guide.ts", example("ts"))
			putFile(t, dir+"/readme.ts", blocks(t, "../../clients/ts/README.md", "ts")[0])
			command(t, dir, nil, repo+"/clients/ts/node_modules/.bin/tsc", "--strict", "--noEmit", "--module", "nodenext",
				"guide.ts", "readme.ts")
			command(t, dir, nil, "node", "--input-type=commonjs", "-e", "require('evald'); require('evald/http')")
			check(t, runExample(t, dir, nil, "ts", example("ts")))
		})
	}
	t.Run("npm in the checkout", func(t *testing.T) {
		command(t, repo, nil, "npm", "run", "readme")
		command(t, repo, nil, "git", "diff", "--exit-code", "README.md")
	})
	const module = "github.com/evald/evald"
	head := strings.TrimSpace(command(t, repo, nil, "git", "rev-parse", "HEAD"))
	env := []string{"GOPRIVATE=github.com/evald", "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_COUNT=1",
		"GIT_CONFIG_KEY_0=url." + url + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module}
	installed := t.TempDir()
	command(t, installed, append(env, "GOBIN="+installed), "go", "install", module+"@"+head)
	for name, args := range map[string][]string{
		"checkout": {"mod", "edit", "-require", module + "@v0.0.0", "-replace", module + "=" + repo},
		"git":      {"get", module + "/client@" + head},
	} {
		t.Run("go "+name, func(t *testing.T) {
			dir, addr := t.TempDir(), proctest.Start(t, installed+"/evald")
			putFile(t, dir+"/main.go", goMain+strings.ReplaceAll(example("go"), "127.0.0.1:6379", addr)+"}\n")
			for _, step := range [][]string{{"mod", "init", "app"}, args, {"mod", "tidy"}} {
				command(t, dir, env, "go", step...)
			}
			check(t, command(t, dir, env, "go", "run", "."))
		})
	}
}
