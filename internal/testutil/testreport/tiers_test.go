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
	const slowNames = `\b(TestLong)$|\bTestParts$/^.*$/^(x|y)$`
	for slow, want := range map[bool]string{
		false: "[[-skip " + slowNames + " ./d ./a ./b ./c]]",
		true: fmt.Sprintf("[[-run %s ./a] [-run %[1]s ./c] [-run %[1]s ./d] ", slowNames) +
			`[-skip \bTestLong$/^(z)$ ./slow] [-run \bTestLong$/^(z)$ ./slow]]`,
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

func TestOnlyPackages(t *testing.T) {
	runs := [][]string{{"-run", "x", "./a"}, {"-skip", "y", "./b"}, {"-run", "y", "./b"}}
	if got, err := onlyPackages(runs, []string{"./b/"}); fmt.Sprint(got) != fmt.Sprint(runs[1:]) || err != nil {
		t.Errorf("the runs of ./b are %v, %v; want %v", got, err, runs[1:])
	}
	if _, err := onlyPackages(runs, []string{"./a", "./c"}); err == nil {
		t.Error("a package without slow tests was accepted")
	}
}

func TestFindTests(t *testing.T) {
	all, err := findTests("..")
	if err != nil || !slices.Contains(all["./testreport"], "TestFindTests") || slices.Contains(all["./testreport"], "findTests") {
		t.Errorf("found %v, %v", all["./testreport"], err)
	}
}
