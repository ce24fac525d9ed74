package proctest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// InstallNodePackages installs the packages of a directory's lockfile, unless make node-packages has. A machine without npm skips the
// test. A failed installation fails it. Tests of one directory must not call it concurrently.
func InstallNodePackages(tb testing.TB, dir string) {
	tb.Helper()
	if _, err := exec.LookPath("npm"); err != nil {
		tb.Skipf("needs Node: %v", err)
	}
	if _, err := os.Stat(filepath.Join(dir, "node_modules/.package-lock.json")); err == nil { // npm writes it last
		return
	}
	cmd := Command("npm", "ci", "--prefer-offline", "--loglevel=error", "--no-audit", "--no-fund")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		tb.Fatalf("npm ci in %s: %v\n%s", dir, err, out)
	}
}
