package app

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/tests/testutil/testtier"
)

// luaProject writes a library for each name.
func luaProject(t *testing.T, libraries map[string]string) string {
	dir := t.TempDir()
	for name, code := range libraries {
		if err := os.WriteFile(filepath.Join(dir, name+".lua"), []byte("#!lua name="+name+"\n"+code+"\n"), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// wantVerdict runs evald, which must fail and print problem, or succeed if that is empty.
func wantVerdict(t *testing.T, problem string, args ...string) {
	t.Helper()
	out, err := exec.Command("evald", args...).CombinedOutput()
	if (err != nil) != (problem != "") || !strings.Contains(string(out), problem) {
		t.Errorf("evald %s: %v, want the problem %q:\n%s", args, err, problem, out)
	}
}

func deployedShop(t *testing.T) (addr string, libraries map[string]string) {
	s, err := local(cli.LocalOptions{Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	libraries = map[string]string{
		"money": "redis.export{cents = function() return 100 end}",
		"shop":  "local money = redis.require('money') redis.register_function('price', function() return money.cents() end)",
	}
	wantVerdict(t, "", "deploy", "--to", s.Addr(), luaProject(t, libraries))
	return s.Addr(), libraries
}

func TestOneVerdict(t *testing.T) {
	testtier.Slow(t)
	addr, deployed := deployedShop(t)
	for _, c := range []struct{ library, code, problem string }{
		{"money", "redis.export{pence = function() return 100 end}", "exports no cents"},
		{"tax", "redis.require('mony') redis.export{}", "'mony'"},
		{"tax", "redis.register_function('tax', function() return redis.require('mony').cents() end)", "did you mean money"},
		{"tax", "redis.register_function('price', function() return 1 end)", "Function price already exists"},
		{"tax", "local rates = {} redis.export{rate = rates.de.full}", "tax.lua:2:"},
		{"tax", "", "No functions registered"},
		{"tax", "redis.require('shop') redis.export{}", "exports nothing"},
	} {
		libraries := maps.Clone(deployed)
		libraries[c.library] = c.code
		dir := luaProject(t, libraries)
		wantVerdict(t, c.problem, "check", dir)
		wantVerdict(t, c.problem, "deploy", "--to", addr, "--dry-run", dir)
		wantVerdict(t, c.problem, "deploy", "--to", addr, dir)
		dev := startProgram(t, dir, "dev", "--addr", "127.0.0.1:0", "--no-console")
		if out := strings.Join(dev.until("deploy would refuse"), "\n"); !strings.Contains(out, c.problem) {
			t.Errorf("evald dev does not report %q:\n%s", c.problem, out)
		}
	}
}

func TestVerdictIncludesServedLibraries(t *testing.T) {
	testtier.Slow(t)
	addr, _ := deployedShop(t)
	renamed := luaProject(t, map[string]string{"money": "redis.export{pence = function() return 100 end}"})
	wantVerdict(t, "(library shop on the server):2:", "deploy", "--to", addr, renamed)

	const ignore = " redis.export{} -- check: ignore require"
	misspelt := luaProject(t, map[string]string{"tax": "redis.require('mony')" + ignore})
	wantVerdict(t, "'mony' not found", "deploy", "--to", addr, "--dry-run", misspelt)
	wantVerdict(t, "'mony' not found", "deploy", "--to", addr, "--dry-run", "--unchecked", misspelt)

	wantVerdict(t, "", "check", luaProject(t, map[string]string{"tax": "redis.require('money')" + ignore}))
	external := luaProject(t, map[string]string{"tax": "redis.require('money') redis.export{}"})
	wantVerdict(t, "", "check", filepath.Join(external, "tax.lua"))
	wantVerdict(t, "", "deploy", "--to", addr, external)
}

// A function moves to a library that is loaded first, so neither library loads alone.
func TestDevLoadsChangesTogether(t *testing.T) {
	addr, _ := deployedShop(t)
	dir := luaProject(t, map[string]string{"cart": "redis.register_function('price', function() return 1 end)", "shop": "redis.export{}"})
	if out := strings.Join(startProgram(t, dir, "dev", "--to", addr).until("shop.lua loaded"), "\n"); !strings.Contains(out, "cart.lua loaded") {
		t.Errorf("evald dev refused a change that deploys:\n%s", out)
	}
}
