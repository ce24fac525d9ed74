package main

import (
	"fmt"
	"slices"
	"testing"
)

func TestEveryTestRunsInOneTier(t *testing.T) {
	all := map[string][]string{"./a": {"TestLong", "TestShort"}, "./b": {"TestShort"}, "./c": {"TestLong"}, "./slow": {"TestLong"}}
	const list = "# comment\n./slow\nTestLong # why\n"
	for slow, want := range map[bool]string{false: "[[-skip ^(TestLong)$ ./a ./b ./c]]", true: "[[./slow] [-run ^(TestLong)$ ./a ./c]]"} {
		if runs, err := plan(all, list, slow); fmt.Sprint(runs) != want || err != nil {
			t.Errorf("slow %v: %v, %v; want %s", slow, runs, err, want)
		}
	}
	for _, stale := range []string{"./gone", "TestGone"} {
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
