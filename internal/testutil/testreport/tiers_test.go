package main

import (
	"fmt"
	"slices"
	"testing"
)

func TestEveryTestRunsInOneTier(t *testing.T) {
	all := map[string][]string{"./a": {"TestLong", "TestShort"}, "./b": {"TestShort"}, "./c": {"TestLong"}, "./slow": {"TestLong"}}
	const list = "# comment\n./slow\nTestLong # why\nTestParts/*/x\nTestParts/*/y\n./slow TestLong/z\n"
	all["./d"] = []string{"TestParts", "TestShort", "TestThird"}
	for slow, want := range map[bool]string{
		false: "[[-skip \\b(TestLong)$|\\bTestParts$/^.*$/^(x|y)$ ./d ./a ./b ./c]]",
		true: "[[-skip \\bTestLong$/^(z)$ ./slow] [-run \\b(TestLong)$|\\bTestParts$/^.*$/^(x|y)$ ./a ./c ./d] " +
			"[-run \\bTestLong$/^(z)$ ./slow]]",
	} {
		if runs, err := plan(all, list, slow); fmt.Sprint(runs) != want || err != nil {
			t.Errorf("slow %v: %v, %v; want %s", slow, runs, err, want)
		}
	}
	for _, stale := range []string{"./gone", "TestGone", "TestGone/x", "./slow TestGone", "./a TestLong"} {
		if _, err := plan(all, list+stale, false); err == nil {
			t.Errorf("the entry %s was accepted", stale)
		}
	}
}

func TestFindTests(t *testing.T) {
	all, err := findTests("..")
	if err != nil || !slices.Contains(all["./testreport"], "TestFindTests") || slices.Contains(all["./testreport"], "findTests") {
		t.Errorf("found %v, %v", all["./testreport"], err)
	}
}
