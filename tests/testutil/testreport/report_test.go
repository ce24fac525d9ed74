package main

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
)

const passingPackage = `{"Action":"pass","Package":"q","Test":"TestGood"}
{"Action":"output","Package":"q","Output":"ok q\n"}
{"Action":"pass","Package":"q"}
`

func summarize(t *testing.T, events string, strict bool) (*report, string, error) {
	t.Chdir(t.TempDir())
	var out strings.Builder
	r := newReport(&out)
	if err := r.read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	err := r.finish(&out, strict)
	return r, out.String(), err
}

func TestOnlyMissingDependenciesFailCI(t *testing.T) {
	for reason, missing := range map[string]bool{
		"needs redis-cli on PATH": true, "cannot make a namespace": true,
		"takes minutes: make soak": false, "not applicable: no GCRA": false,
	} {
		events := passingPackage + fmt.Sprintf(`{"Action":"output","Package":"p","Test":"T","Output":"    a_test.go:1: see make other\n"}
{"Action":"output","Package":"p","Test":"T","Output":"    a_test.go:2: %s\n"}
{"Action":"skip","Package":"p","Test":"T"}
{"Action":"pass","Package":"p"}`, reason)
		want := "ok q\n"
		if missing {
			want += "\nSkipped, because this machine lacks something:\n  " + reason + " (p.T)\n"
		}
		want += "\n1 passed, 0 failed, 1 skipped\n"
		for _, ci := range []bool{false, true} {
			if _, got, err := summarize(t, events, ci); (err != nil) != (ci && missing) || got != want {
				t.Errorf("%q, CI %v: error %v, output\n%s\nwant\n%s", reason, ci, err, got, want)
			}
		}
	}
}

func TestOutputEndsWithFailures(t *testing.T) {
	const (
		output       = `{"Action":"output","Package":"p","Test":"T","Output":"the cause\n"}` + "\n"
		packageFails = `{"Action":"fail","Package":"p"}`
	)
	for name, c := range map[string]struct{ events, failed string }{
		"assertion": {output + `{"Action":"fail","Package":"p","Test":"T"}` + "\n" + packageFails, "p T"},
		"crash":     {output + packageFails, "p T"},
		"killed":    {strings.TrimSpace(output), "p T"},
		"TestMain":  {`{"Action":"output","Package":"p","Output":"the cause\n"}` + "\n" + packageFails, "p"},
		"compiler": {`{"Action":"build-output","ImportPath":"dep","Output":"the cause\n"}
{"Action":"fail","Package":"p","FailedBuild":"dep"}`, "p"},
	} {
		r, got, err := summarize(t, c.events+"\n"+passingPackage, false)
		if !errors.Is(err, errTestsFailed) {
			t.Fatalf("%s: error %v, want %v", name, err, errTestsFailed)
		}
		log := r.failures[0].log
		test, repeat := "", "To repeat: go test -count=1 -timeout 0 -run . p\n"
		if c.failed == "p T" {
			test, repeat = "  T\n", "To repeat: go test -count=1 -timeout 0 -run '^(T)$' p\n"
		}
		want := "\nthe cause\n\nFailed tests:\nFAIL\t" + c.failed + " (" + log + ")\n" + test + "    the cause\n  " + repeat +
			"1 passed, 1 failed, 0 skipped\n"
		if !strings.HasSuffix(got, want) {
			t.Errorf("%s: output\n%s\nwant the end\n%s", name, got, want)
		}
		if saved, err := os.ReadFile(log); string(saved) != "the cause\n"+repeat {
			t.Errorf("%s: the log has %q (%v), want the cause", name, saved, err)
		}
	}
}

func TestRunWithoutTestsFails(t *testing.T) {
	if _, out, err := summarize(t, `{"Action":"pass","Package":"p"}`, false); err == nil {
		t.Errorf("no error after\n%s", out)
	}
}

func TestSummaryRepeatsTheFirstMessages(t *testing.T) {
	const (
		cause = "    a_test.go:1: the reply\n         got 1\n        want 2\n"
		step  = "    a_test.go:2: a step\n"
		rest  = "        more\n"
	)
	steps := func(n int) string { return strings.Repeat(step, n) }
	for output, want := range map[string]string{
		cause + rest + "--- FAIL: T (0.00s)\n":                        cause,
		cause + "    cluster.go:40: the log of node 0, x:1:\n" + rest: cause,
		steps(9) + cause:                                   steps(3) + "    (4 more messages)\n" + steps(2) + cause,
		cause + rest + "panic: boom\n":                     cause + "    panic: boom\n",
		cause + rest + "        FAIL: a.txt:3: no match\n": cause + "        FAIL: a.txt:3: no match\n",
	} {
		_, got, _ := summarize(t, fmt.Sprintf(`{"Action":"output","Package":"p","Test":"T","Output":%q}`, output), false)
		if !strings.Contains(got, ")\n  T\n"+want+"  To repeat: ") {
			t.Errorf("output\n%s\nwant the excerpt\n%s", got, want)
		}
	}
}

func TestManySubtestsHideNoOtherTest(t *testing.T) {
	var events strings.Builder
	for _, test := range strings.Fields("A/1 A/2 A/3 A/4 A/5 A/6 A/7 B") {
		fmt.Fprintf(&events, `{"Action":"output","Package":"p","Test":%q,"Output":"wrong\n"}`+"\n", test)
	}
	const want = "  A/5\n    wrong\n  A has more failures in the log\n  B\n    wrong\n  To repeat: "
	if _, got, _ := summarize(t, events.String(), false); !strings.Contains(got, want) {
		t.Errorf("output\n%s\nwant\n%s", got, want)
	}
}
