package app

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// TestAPIGuide runs the example of docs/build/api.md, and then takes its library through a rollback and an import.
func TestAPIGuide(t *testing.T) {
	testtier.Slow(t)
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("needs curl: ", err)
	}
	page, err := os.ReadFile("../../docs/build/api.md")
	if err != nil {
		t.Fatal(err)
	}
	example, _, _ := strings.Cut(string(page), "\n## Run as the owner")
	dir, port := t.TempDir(), proctest.FreePort(t)
	addr := proctest.Start(t, "evald", "--in-memory", "--set", "rest-port="+port,
		"--set", "rest-max-requests=64") // fits into a limit of 1,024 open files
	local := strings.NewReplacer("127.0.0.1:6379", addr, "8079", port, "evald cli", "evald cli --no-raw --addr "+addr)
	run := func(command, want string) {
		t.Helper()
		cmd := exec.Command("sh", "-c", local.Replace(command))
		cmd.Dir = dir
		if out, _ := cmd.CombinedOutput(); !strings.Contains(string(out), strings.TrimSpace(local.Replace(want))) {
			t.Fatalf("%s printed\n%s\nwant\n%s", command, out, want)
		}
	}
	run("mkdir credits", "")
	for _, m := range fenced.FindAllStringSubmatch(example, -1) {
		if m[2] == "lua" {
			if err := os.WriteFile(filepath.Join(dir, luaFile.FindStringSubmatch(m[1])[1]), []byte(m[3]), 0o644); err != nil {
				t.Fatal(err)
			}
			continue
		}
		for _, part := range strings.Split("\n"+m[3], "\n$ ")[1:] {
			command, want, _ := strings.Cut(part, "\n")
			run(command, want)
		}
	}
	run("evald test credits && echo passed", "\npassed")

	const unowned = "warning: credits has no owner"
	run("evald export --addr 127.0.0.1:6379 --rdb all.rdb", "all.rdb: 2 keys")
	run(`sed -i.old "s/'run-as-owner'/'check-keys'/" credits/credits.lua && evald deploy credits --to 127.0.0.1:6379`, "version 2")
	run("evald deploy credits --to 127.0.0.1:6379 --rollback", unowned)
	run("evald cli FCALL spend 1 'credits:{acme}' 1", "has no owner yet")
	run("evald cli FUNCTION FLUSH && evald import --replace --to 127.0.0.1:6379 all.rdb", "1 function libraries written")
	run("evald cli --csv FUNCTION LIST LOADED", `"owner","ledger"`)
}
