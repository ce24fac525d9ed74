package app

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Redis gets the same verdict, and counts no error.
func TestDeployToRedis(t *testing.T) {
	testtier.Slow(t)
	dir, addr := t.TempDir(), redistest.Start(t)
	evald := func(want string, args ...string) {
		t.Helper()
		cmd := exec.Command("evald", args...)
		cmd.Dir = dir
		out, _ := cmd.CombinedOutput()
		if !strings.Contains(string(out), want) {
			t.Fatalf("evald %s printed %s, want %q", args, out, want)
		}
	}
	evald("evald-project.json", "new", "shop")
	evald("deployed to", "deploy", "shop", "--to", addr)
	evald("total_error_replies:0", "cli", "--addr", addr, "INFO", "stats")
	next := "#!lua name=shop\nredis.register_function('other', function() end)\n"
	if err := os.WriteFile(filepath.Join(dir, "shop", "shop.lua"), []byte(next), 0o644); err != nil {
		t.Fatal(err)
	}
	evald("shop_take: the function was removed\nevald: deploy: nothing has changed", "deploy", "shop", "--to", addr)
	evald("shop_take", "cli", "--addr", addr, "FUNCTION", "LIST")
}
