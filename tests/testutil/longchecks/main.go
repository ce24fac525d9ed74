// Longchecks implements `make long-checks`. It runs each check once with a new seed, prints a table, and succeeds only if all passed.
//
//	longchecks MAKEFILE... [CHECKS=diff,cluster] [NAME=value]... [check.NAME=value]...
//
// The checks are the targets with a comment "## [checks/group]", except the groups generate and publish. CHECKS selects checks and
// groups. Other variables go to make, either for all checks (MINUTES=5) or for one (redisbloom.MODULE=redisbloom.so).
//
// Logs and results are kept in .long-checks, in one directory for each state of the source tree. Running the command again resumes:
//
//   - A failure is final. Its row shows the variables with which make repeats it.
//   - A pass is kept, unless the variables have changed.
//   - A check that was interrupted or could not run starts again, with the same seed and a new log.
//
// To start over with new seeds, remove that directory.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"text/tabwriter"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, os.Stdout, treeState, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "long-checks:", err)
		os.Exit(1)
	}
}

// run runs the checks in the current directory. state names the current contents of the source tree.
func run(ctx context.Context, out io.Writer, state func() (string, error), args []string) error {
	checks, err := plan(args)
	if err != nil {
		return err
	}
	j, err := openJournal(state)
	if err != nil {
		return err
	}
	defer j.lock.Close()
	fmt.Fprintf(out, "Results for this state of the source tree are kept in %s. Any changed or new file starts a new run.\n", j.dir)
	var results []result
	var stopped error
	for i, c := range checks {
		r, err := j.load(c)
		if err != nil {
			return err
		}
		if r.Status == failed {
			fmt.Fprintf(out, "%s is not run again after its failure. If a wrong variable was the cause, remove %s/%[1]s.json.\n",
				c.name, j.dir)
		}
		if r.Status == notRun && stopped == nil && ctx.Err() == nil {
			fmt.Fprintf(out, "[%d/%d] ", i+1, len(checks))
			r, stopped = j.attempt(ctx, out, c, r)
			fmt.Fprintln(out, strings.TrimRight("  "+r.Status+": "+r.Reason, ": "))
		}
		results = append(results, r)
	}
	return errors.Join(stopped, printTable(out, j.dir, results))
}

// A check is a make target and its variables, as sorted NAME=value arguments.
type check struct {
	name      string
	variables []string
}

var annotation = regexp.MustCompile(`(?m)^([\w-]+):.*## \[checks/(\w+)\]`)

// plan returns the checks that the command line selects.
func plan(args []string) (checks []check, err error) {
	groups, variables := map[string]string{}, map[string]string{}
	for _, arg := range args {
		if name, value, ok := strings.Cut(arg, "="); ok {
			variables[name] = value
			continue
		}
		text, err := os.ReadFile(arg)
		if err != nil {
			return nil, err
		}
		for _, m := range annotation.FindAllStringSubmatch(string(text), -1) {
			if name, group := m[1], m[2]; group != "generate" && group != "publish" {
				groups[name] = group
			}
		}
	}
	selected := strings.Fields(strings.ReplaceAll(variables["CHECKS"], ",", " "))
	delete(variables, "CHECKS")
	for _, name := range selected {
		if groups[name] == "" && !slices.Contains(slices.Collect(maps.Values(groups)), name) {
			return nil, fmt.Errorf("%q is neither a check nor a group of checks: see make checks", name)
		}
	}
	for variable := range variables {
		if name, _, ok := strings.Cut(variable, "."); ok && groups[name] == "" {
			return nil, fmt.Errorf("%s: %q is not a check: see make checks", variable, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if len(selected) == 0 || slices.Contains(selected, name) || slices.Contains(selected, groups[name]) {
			checks = append(checks, check{name, variablesOf(name, variables)})
		}
	}
	if len(checks) == 0 {
		return nil, errors.New("found no checks: run make long-checks")
	}
	return checks, nil
}

// variablesOf returns the variables that apply to a check. Its own override the common ones.
func variablesOf(check string, all map[string]string) (list []string) {
	for name, value := range all {
		_, overridden := all[check+"."+name]
		if name = strings.TrimPrefix(name, check+"."); !overridden && !strings.Contains(name, ".") {
			list = append(list, name+"="+value)
		}
	}
	slices.Sort(list)
	return list
}

// printTable prints the results, and returns an error unless all passed.
func printTable(out io.Writer, dir string, results []result) error {
	table, count := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0), map[string]int{}
	fmt.Fprintln(table, "\ncheck\tresult\ttime\tvariables\tlog\treason")
	for _, status := range []string{passed, notRun, failed} {
		for _, r := range results {
			if r.Status != status {
				continue
			}
			count[status]++
			details := "-\t-\t-"
			if r.Attempts > 0 {
				details = fmt.Sprintf("%v\t%s\t%s", r.Elapsed, shellWords(r.arguments()), r.log())
			}
			fmt.Fprintf(table, "%s\t%s\t%s\t%s\n", r.Name, status, details, r.Reason)
		}
	}
	table.Flush()
	fmt.Fprintf(out, "\n%d passed, %d failed, %d not run. The logs are in %s.\n", count[passed], count[failed], count[notRun], dir)
	if count[passed] < len(results) {
		return errors.New("not every check passed")
	}
	return nil
}

var plainWord = regexp.MustCompile(`^[\w./=,:-]+$`)

// shellWords joins arguments so that they can be pasted into a shell.
func shellWords(args []string) string {
	words := slices.Clone(args)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(words, " ")
}
