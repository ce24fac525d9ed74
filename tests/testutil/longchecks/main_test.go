package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// The check slow blocks for as long as the named pipe "running" exists, and holds it open.
const makefile = `
record = @echo $@ $(SEED) >>calls
good: ## [checks/one] passes
	$(record)
flaky: ## [checks/one] fails the first time
	$(record); test -e tried || { touch tried; exit 1; }
module: ## [checks/two] needs a file
	$(record); : $(or $(MODULE),$(error set MODULE))
slow: ## [checks/three] blocks
	$(record); if test -p running; then exec tail -f Makefile >running; fi
tree: ## [checks/three] may change the tree
	$(record); $(if $(EDIT),echo edited >state)
pages: ## [checks/generate] is no check
	$(record)
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func inTempDir(t *testing.T, tool string) {
	if _, err := exec.LookPath(tool); err != nil {
		t.Skip("needs ", tool)
	}
	t.Chdir(t.TempDir())
	write(t, "Makefile", makefile)
	write(t, "state", "first")
}

func write(t *testing.T, name, text string) { must(t, os.WriteFile(name, []byte(text), 0o644)) }

func fakeState() (string, error) {
	text, err := os.ReadFile("state")
	return string(text), err
}

// takeCalls returns the checks that have run since its last call, each with its seed.
func takeCalls() string {
	text, _ := os.ReadFile("calls") // missing if nothing ran
	os.Remove("calls")
	return string(text)
}

// expect runs the command, and compares the checks that ran and the output. The output ends with the error or with "<nil>".
func expect(t *testing.T, args, wantRan, wantOutput string) (calls string) {
	t.Helper()
	var out strings.Builder
	if err := run(t.Context(), &out, fakeState, strings.Fields("Makefile "+args)); err != nil {
		out.WriteString(err.Error())
	} else {
		out.WriteString("<nil>")
	}
	calls = takeCalls()
	if ran := strings.Join(regexp.MustCompile(`[a-z]+`).FindAllString(calls, -1), " "); ran != wantRan {
		t.Errorf("with %q, these ran: %q, want %q", args, ran, wantRan)
	}
	if !regexp.MustCompile("(?s)" + wantOutput).MatchString(out.String()) {
		t.Errorf("with %q, the output is\n%s\nwant a match of %s", args, &out, wantOutput)
	}
	return calls
}

func TestResume(t *testing.T) {
	inTempDir(t, "make")
	first := expect(t, "CHECKS=good", "good", `good +passed +\S+ +SEED=\d+ +good.1.log.*<nil>`)
	expect(t, "", "flaky slow tree", `module +not run.*needs module.MODULE=.*flaky +failed.*3 passed, 1 failed, 1 not run.*not every`)
	expect(t, "CHECKS=two", "", `0 passed, 0 failed, 1 not run.*not every`)
	expect(t, "module.MODULE=x", "module", `4 passed, 1 failed, 0 not run.*not every`)
	if got := expect(t, "CHECKS=one SEED=6 good.SEED=7", "good", `good.2.log.*flaky +failed`); got != "good 7\n" {
		t.Errorf("calls = %q, want good with the seed 7", got)
	}
	write(t, "state", "second")
	if got := expect(t, "CHECKS=good,flaky", "flaky good", `2 passed.*<nil>`); strings.Contains(got, first) {
		t.Errorf("calls in a new tree = %q, want another seed than in %q", got, first)
	}
	expect(t, "CHECKS=tree EDIT=1", "tree", `tree +not run.*source tree changed`)
	expect(t, "CHECKS=good,pages", "", `"pages" is neither`)
	expect(t, "typo.MODULE=x", "", `"typo" is not a check`)
}

func TestInterrupt(t *testing.T) {
	if flag.Arg(0) == "runner" {
		ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGTERM)
		defer stop()
		must(t, run(ctx, os.Stdout, fakeState, []string{"Makefile", "CHECKS=good,three"}))
		return
	}
	self, err := os.Executable()
	must(t, err)
	for _, sig := range []os.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		t.Run(sig.String(), func(t *testing.T) {
			inTempDir(t, "make")
			must(t, syscall.Mkfifo("running", 0o600))
			var out strings.Builder
			runner := exec.CommandContext(t.Context(), self, "-test.run=^TestInterrupt$", "runner")
			runner.Stdout = &out
			must(t, runner.Start())
			running, err := os.Open("running") // returns when the check slow has started
			must(t, err)
			defer running.Close()
			before := expect(t, "", "good slow", "another run is using")
			must(t, runner.Process.Signal(sig))
			const want = "1 passed, 0 failed, 2 not run"
			if err := runner.Wait(); err == nil || sig == syscall.SIGTERM && !strings.Contains(out.String(), want) {
				t.Errorf("the runner ended with %v and\n%s\nwant a failure and %q", err, &out, want)
			}
			_, err = io.ReadAll(running) // returns when the check has ended too
			must(t, errors.Join(err, os.Remove("running")))

			write(t, ".long-checks/first/slow.1.log", "--- FAIL: TestEarly (1s)\n")
			expect(t, "CHECKS=slow", "", `slow +failed.*TestEarly`)
			write(t, ".long-checks/first/slow.1.log", "")
			after := expect(t, "CHECKS=good,three", "slow tree", `slow.2.log.*3 passed.*<nil>`)
			if resumed, _, _ := strings.Cut(after, "tree"); !strings.HasSuffix(before, resumed) {
				t.Errorf("resumed with %q, want the seed in %q", resumed, before)
			}
		})
	}
}

func TestTreeState(t *testing.T) {
	inTempDir(t, "git")
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	const commit = "git add . && git -c user.name=test -c user.email=test@example.com commit -qm test"
	seen := map[string]string{}
	for _, change := range []string{"git init -q && " + commit, "echo 1 >state", "echo 2 >state", "echo 1 >new", "echo 2 >new", commit} {
		must(t, exec.Command("sh", "-c", change).Run())
		state, err := treeState()
		must(t, err)
		if seen[state] != "" {
			t.Errorf("state after %q = %s, want another than after %q", change, state, seen[state])
		}
		seen[state] = change
	}
}

func TestVerdict(t *testing.T) {
	const pass, ok = "=== RUN   TestA\n--- PASS: TestA (0.00s)\n", "PASS\nok  \tpkg\t0.1s\n"
	skip := func(test, reason string) string {
		return "=== RUN   " + test + "\n    a_test.go:1: " + reason + "\n" + pass + "    --- SKIP: " + test + " (0.00s)\n" + ok
	}
	for _, c := range []struct {
		log  string
		exit error
		want string
	}{
		{pass + ok, nil, "passed: "},
		{"go build .\n", nil, "passed: "},
		{skip("TestB", "not applicable: no io_uring"), nil, "passed: "},
		{skip("TestB", "slow: make other"), nil, "passed: "},
		{skip("TestB", "slow: make this"), nil, "not run: TestB was skipped: slow: make this"},
		{skip("TestA/redis88", "needs redis88"), nil, "not run: TestA/redis88 was skipped: needs redis88"},
		{skip("TestA/only", "slow: make other"), nil, "not run: a go test command ran no tests"},
		{pass + "ok  \tpkg\t0.1s [no tests to run]\n", nil, "not run: a go test command ran no tests"},
		{"go test ./a\n" + pass + ok + "GOGC=10 go test ./b\n" + ok, nil, "not run: a go test command ran no tests"},
		{pass + ok, errors.New("exit status 2"), "failed: exit status 2"},
		{pass, context.Canceled, "not run: interrupted"},
		{"--- FAIL: TestB (1s)\n" + pass, context.Canceled, "failed: TestB"},
	} {
		if status, reason := verdict("this", c.log, c.exit); status+": "+reason != c.want {
			t.Errorf("verdict of %q and %v = %s: %s, want %s", c.log, c.exit, status, reason, c.want)
		}
	}
}

func TestShellWords(t *testing.T) {
	if got, want := shellWords([]string{"diff", "SEED=1", "X=it's $1"}), `diff SEED=1 'X=it'\''s $1'`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
