package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/evald/evald/tests/testutil/testtier"
)

func TestStressKeepsLogAndSeed(t *testing.T) {
	testtier.Slow(t)
	markers, err := os.ReadFile("../testtier/testtier.go")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	if err := os.CopyFS(".", fstest.MapFS{
		"go.mod":                              {Data: []byte("module github.com/evald/evald\n")},
		"tests/testutil/testtier/testtier.go": {Data: markers},
		"q/q_test.go":                         {Data: []byte(`package q; import "testing"` + "\n" + `func TestSlow(t *testing.T) {}`)},
		"p/p_test.go": {Data: []byte(`package p; import ("flag"; "testing"; ` + markerImport + ")" +
			"\n" + `func TestSlow(t *testing.T) { testtier.Slow(t); t.Error("slow") }` +
			"\n" + `func TestParts(t *testing.T) { testtier.SlowSubtests(t, "slow"); t.Run("slow", TestSlow) }` +
			"\n" + `func TestRare(t *testing.T) { if flag.Lookup("test.shuffle").Value.String() == "8" { t.Error("bad luck") } }`)},
	}); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	err = run(&out, strings.Fields("stress -rounds 3 -count 2 -seed 7 -load 1"))
	logs, _ := filepath.Glob(failureDir + "/*")
	const want = "16 passed, 2 failed, 0 skipped\n"
	if !errors.Is(err, errTestsFailed) || len(logs) != 1 || !strings.HasSuffix(out.String(), want) {
		t.Fatalf("error %v, logs %v, output\n%s\nwant one log and %s", err, logs, &out, want)
	}
	log, _ := os.ReadFile(logs[0])
	for _, want := range []string{"bad luck", "make stress PKG=./p TIER=quick SEED=8 ROUNDS=1 COUNT=2 LOAD=1\n"} {
		if !strings.Contains(string(log), want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
}

func TestStressRefusesBadOptions(t *testing.T) {
	for _, args := range []string{"-rounds 0", "-count 0", "-load -1", "-tier fast", "-pause -1s", "-paused all", "-pause 1s -paused some"} {
		if _, err := parseStress(strings.Fields(args)); err == nil {
			t.Errorf("%s was accepted", args)
		}
	}
}
