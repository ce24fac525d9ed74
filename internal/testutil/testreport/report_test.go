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
		if want := "\nthe cause\n\nFAIL\t" + c.failed + " (" + log + ")\n1 passed, 1 failed, 0 skipped\n"; !strings.HasSuffix(got, want) {
			t.Errorf("%s: output\n%s\nwant the end\n%s", name, got, want)
		}
		if saved, err := os.ReadFile(log); string(saved) != "the cause\n" {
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
	_, got, _ := summarize(t, `{"Action":"output","Package":"p","Test":"T","Output":"    a_test.go:1: the cause\n        a log\n"}`, false)
	if want := ")\n    a_test.go:1: the cause\n0 passed, 1 failed, 0 skipped\n"; !strings.HasSuffix(got, want) {
		t.Errorf("output\n%s\nwant the end\n%s", got, want)
	}
}
