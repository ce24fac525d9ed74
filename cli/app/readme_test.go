package app

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// TestReadme saves the README's Lua blocks, and runs its transcripts.
func TestReadme(t *testing.T) {
	page, err := os.ReadFile("../../README.md")
	if err != nil {
		t.Fatal(err)
	}
	dir, addr, steps := t.TempDir(), proctest.FreeAddr(t), 0
	startProgram(t, dir, "serve", "--addr", addr).until("Ready to accept connections")
	for _, block := range fenced.FindAllStringSubmatch(string(page), -1) {
		if block[2] == "lua" {
			path := filepath.Join(dir, luaFile.FindStringSubmatch(block[1])[1])
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(block[3]), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		for _, step := range strings.Split("\n"+block[3], "\n$ ")[1:] {
			if project, ok := strings.CutPrefix(step, "./evald deploy "); ok {
				evaldIn(t, dir, 0, "deploy", "--to", addr, project)
			} else {
				checkCLIStep(t, dir, addr, step)
			}
			steps++
		}
	}
	if steps < 5 {
		t.Errorf("ran %d commands, want the README's 5", steps)
	}
}
