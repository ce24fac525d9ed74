package main

// This file runs a check and keeps its result on disk.

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	passed = "passed"
	failed = "failed"
	notRun = "not run"

	interrupted = "interrupted" // a reason for notRun
	resultsDir  = ".long-checks"
)

// A result describes the latest attempt at a check.
type result struct {
	Name, Status, Reason string
	Seed                 int
	Variables            []string
	Attempts             int
	Elapsed              time.Duration
}

func (r result) log() string { return fmt.Sprintf("%s.%d.log", r.Name, r.Attempts) }

// arguments returns the variables for make, with the seed unless the user has chosen one.
func (r result) arguments() []string {
	list := slices.DeleteFunc(slices.Clone(r.Variables), func(v string) bool { return v == "SEED=" || v == "SEED=0" })
	if slices.ContainsFunc(list, func(v string) bool { return strings.HasPrefix(v, "SEED=") }) {
		return list
	}
	return append(list, fmt.Sprint("SEED=", r.Seed))
}

// treeState returns the commit, followed by a hash of any uncommitted changes and untracked files.
func treeState() (string, error) {
	const script = `git rev-parse HEAD && git diff --binary --no-ext-diff --no-color HEAD &&
		git ls-files -o --exclude-standard && git ls-files -o --exclude-standard | git hash-object --stdin-paths`
	out, err := exec.Command("sh", "-c", script).Output()
	if err != nil {
		return "", fmt.Errorf("read the state of the git checkout: %w", err)
	}
	commit, changes, _ := strings.Cut(string(out), "\n")
	if changes == "" {
		return commit[:12], nil
	}
	return fmt.Sprintf("%s-%.6x", commit[:12], sha256.Sum256([]byte(changes))), nil
}

// A journal is the directory with the results for one state of the source tree.
type journal struct {
	dir   string
	state func() (string, error)
	lock  *os.File // excludes other runs until it is closed or the process dies
}

func openJournal(state func() (string, error)) (*journal, error) {
	name, err := state()
	if err != nil {
		return nil, err
	}
	j := &journal{dir: filepath.Join(resultsDir, name), state: state}
	if err := os.MkdirAll(j.dir, 0o755); err != nil {
		return nil, err
	}
	if j.lock, err = os.Open(resultsDir); err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(j.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		j.lock.Close()
		return nil, fmt.Errorf("another run is using %s: %w", resultsDir, err)
	}
	return j, nil
}

// load returns what is known about a check. The check has to run if the status is notRun.
func (j *journal) load(c check) (r result, err error) {
	path := filepath.Join(j.dir, c.name+".json")
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return result{Name: c.name, Status: notRun, Reason: "not started", Seed: 1 + rand.IntN(1<<31-1)}, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w", path, err)
	}
	switch {
	case r.Reason == interrupted: // a test may have failed before the runner was killed
		err = j.judge(&r, context.Canceled)
	case r.Status == passed && !slices.Equal(r.Variables, c.variables):
		r.Status, r.Reason = notRun, "passed only with other variables"
	}
	return r, err
}

// save replaces a result atomically.
func (j *journal) save(r result) error {
	text, err := json.Marshal(r)
	if err != nil {
		return err
	}
	path := filepath.Join(j.dir, r.Name+".json")
	if err := os.WriteFile(path+".new", text, 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func (j *journal) judge(r *result, exit error) error {
	log, err := os.ReadFile(filepath.Join(j.dir, r.log()))
	if err == nil {
		r.Status, r.Reason = verdict(r.Name, string(log), exit)
	}
	return err
}

// attempt runs a check and saves its result. After an error, no further check may run.
func (j *journal) attempt(ctx context.Context, out io.Writer, c check, r result) (result, error) {
	r.Attempts++
	r.Variables, r.Reason = c.variables, interrupted
	log, err := os.Create(filepath.Join(j.dir, r.log()))
	if err != nil {
		return r, err
	}
	defer log.Close()
	if err := j.save(r); err != nil {
		return r, err
	}
	args, began := append([]string{c.name}, r.arguments()...), time.Now()
	fmt.Fprintf(out, "make %s > %s\n", shellWords(args), log.Name())
	exit := runMake(ctx, log, args)
	r.Elapsed = time.Since(began).Round(time.Second)
	if err := j.judge(&r, exit); err != nil {
		return r, err
	}
	state, err := j.state()
	if err == nil && state != filepath.Base(j.dir) {
		err = errors.New("the source tree changed during the run")
	}
	if err != nil && r.Status == passed {
		r.Status, r.Reason = notRun, err.Error()
	}
	return r, errors.Join(err, j.save(r))
}

// supervised runs make, and terminates its own process group once descriptor 3 reaches its end. Only the runner holds the other end of
// that pipe, so a check does not outlive the runner, even after kill -9.
const supervised = `(read -r line <&3; kill -TERM 0) >/dev/null 2>&1 &
GOFLAGS="$(go env GOFLAGS) -test.v" exec make "$@" 3<&-`

// runMake runs make with verbose tests. It returns context.Canceled if it was interrupted.
func runMake(ctx context.Context, log io.Writer, args []string) error {
	watched, held, err := os.Pipe()
	if err != nil {
		return err
	}
	defer watched.Close()
	defer held.Close()
	cmd := exec.CommandContext(ctx, "sh", append([]string{"-c", supervised, "sh"}, args...)...)
	cmd.Env = append(os.Environ(), "MAKEFLAGS=", "MAKELEVEL=") // an inherited -i would hide failures, and -s the commands
	cmd.Stdout = &untilCanceled{ctx, log}
	cmd.Stderr, cmd.ExtraFiles = cmd.Stdout, []*os.File{watched}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel, cmd.WaitDelay = held.Close, time.Minute
	if err = cmd.Run(); ctx.Err() != nil {
		return context.Canceled
	}
	return err
}

// untilCanceled drops the output after an interrupt, when tests fail only because their servers are being terminated.
type untilCanceled struct {
	ctx context.Context
	w   io.Writer
}

func (u *untilCanceled) Write(p []byte) (int, error) {
	if u.ctx.Err() != nil {
		return len(p), nil
	}
	return u.w.Write(p)
}
