package compat

// The exports of the TypeScript and Python packages, generated modules included. Both are built in a copy, because
// tests/generated builds them in place at the same time.

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

func typeScriptAPI(t *testing.T, b build, _ facts) facts {
	source := filepath.Join(b.dir, "clients/ts")
	if !exists(source) {
		return nil
	}
	need(t, "npm")
	dir := copyOf(t, source, "src", "package.json", "package-lock.json", "tsconfig.json")
	installed, err := filepath.Abs(root + "/clients/ts/node_modules")
	check(t, err)
	if exists(installed + "/.package-lock.json") { // npm writes it last
		check(t, os.Symlink(installed, dir+"/node_modules"))
	} else {
		run(t, dir, "npm", "ci", "--prefer-offline", "--no-audit", "--no-fund")
	}
	run(t, dir, b.bin, "generate", "ts", "--out", "src/functions.ts")
	return parseFacts(run(t, ".", "node", "exports.mjs", dir))
}

func pythonAPI(t *testing.T, b build, _ facts) facts {
	source := filepath.Join(b.dir, "clients/python")
	if !exists(source) {
		return nil
	}
	need(t, "python3")
	dir := copyOf(t, source, "src", "tests", "hatch_build.py")
	run(t, dir, b.bin, "generate", "python", "--out", "src/evald/functions.py")
	run(t, dir, "python3", "-c", "import hatch_build; hatch_build.write_synchronous()")
	return parseFacts(run(t, ".", "python3", "exports.py", dir+"/src"))
}

func copyOf(t *testing.T, source string, names ...string) string {
	dir := t.TempDir()
	run(t, source, "cp", slices.Concat([]string{"-R"}, names, []string{dir})...)
	return dir
}

// need skips a test whose tool is missing, except in CI and while recording.
func need(t *testing.T, tool string) {
	_, err := exec.LookPath(tool)
	if err != nil && *record == "" && !slices.Contains(os.Environ(), "CI=true") {
		t.Skip(err)
	}
	check(t, err)
}
