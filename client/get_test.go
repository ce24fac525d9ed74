package client_test

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestGet gets this package into a new module, as users do, from a version made of what is committed. The module must need
// few others.
func TestGet(t *testing.T) {
	run := func(dir, program string, args ...string) []byte {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, args...)
		cmd.Dir = dir
		var errors bytes.Buffer
		cmd.Stderr = &errors
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", program, args, err, errors.Bytes())
		}
		return bytes.TrimSpace(out)
	}
	const module, version = "github.com/evald/evald", "v0.0.1"
	root := string(run(".", "go", "list", "-m", "-f", "{{.Dir}}"))
	if _, err := os.Stat(filepath.Join(root, ".git")); err != nil {
		t.Skip("needs a clone by git: ", err)
	}
	proxy, app := t.TempDir(), t.TempDir()
	versions := filepath.Join(proxy, module, "@v")
	if err := os.MkdirAll(versions, 0o700); err != nil {
		t.Fatal(err)
	}
	mod, err := os.ReadFile(filepath.Join(root, "go.mod"))
	if err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string][]byte{"list": []byte(version), version + ".mod": mod,
		version + ".info": []byte(`{"Version": "` + version + `"}`),
		version + ".zip":  run(root, "git", "archive", "--format=zip", "--prefix="+module+"@"+version+"/", "HEAD")} {
		if err := os.WriteFile(filepath.Join(versions, name), text, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	cache := string(run(".", "go", "env", "GOMODCACHE")) // has all that the tests need
	t.Setenv("GOPROXY", "file://"+proxy+",file://"+cache+"/cache/download")
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GONOSUMDB", "*")
	t.Setenv("GOFLAGS", "-modcacherw")
	main := "package main\n\nimport _ \"" + module + "/client\"\n\nfunc main() {}\n"
	if err := os.WriteFile(filepath.Join(app, "main.go"), []byte(main), 0o600); err != nil {
		t.Fatal(err)
	}
	run(app, "go", "mod", "init", "example.org/app")
	guide, err := os.ReadFile(filepath.Join(root, "docs/build/clients.md"))
	if command := "\ngo get " + module + "/client@"; err != nil || !strings.Contains(string(guide), command) {
		t.Errorf("the guide lacks %q, so users would download the server's dependencies (%v)", command, err)
	}
	run(app, "go", "get", module+"/client@"+version)
	modules := strings.Fields(string(run(app, "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}}{{end}}", ".")))
	slices.Sort(modules)
	modules = slices.Compact(modules)
	want := []string{"example.org/app", "github.com/cespare/xxhash/v2", "github.com/evald/evald", "github.com/redis/go-redis/v9",
		"go.uber.org/atomic", "golang.org/x/sys"}
	if !slices.Equal(modules, want) {
		t.Errorf("a program with the client needs %s, want %s", modules, want)
	}
}
