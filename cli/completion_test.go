package cli

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/creack/pty"
	"github.com/urfave/cli/v2"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// completed returns the answer to a shell's request. The context has ended, so a command that runs by mistake cannot dial.
func completed(t *testing.T, line ...string) string {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var out, errs strings.Builder
	a := App{In: strings.NewReader(""), Out: &out, Err: &errs, IsParameter: func(string) bool { return true },
		Serve: func(context.Context, ServeOptions) error { return errors.New("started a server") },
		Local: func(LocalOptions) (LocalServer, error) { return nil, errors.New("started a server") }}
	if code := a.Run(ctx, append(slices.Clone(line), CompletionFlag)); code != 0 || errs.Len() > 0 {
		t.Fatalf("completion of %q: exit code %d and %q, want 0 and no error", line, code, &errs)
	}
	return strings.Join(strings.Fields(out.String()), " ")
}

func TestCompletions(t *testing.T) {
	t.Chdir(t.TempDir())
	for line, want := range map[string]string{
		"evald --":                       "--help",
		"evald version -":                "--help -h",
		"evald scripts":                  "list show load dump",
		"evald help scripts":             "list show load dump",
		"evald scripts load --fo":        "--force",
		"evald serve --appendf":          "--appendfsync",
		"evald check --json --":          "--redis --severity --strict --github --rules --baseline --write-baseline --help",
		"evald check --baseline":         "", // the shell offers files
		"evald check dir":                "",
		"evald check -- --":              "",
		"evald cli --lat":                "--latency --latency-history", // --latency-dist is hidden
		"evald cli --he":                 "--help",
		"redis-cli --lat":                "--latency --latency-history",
		"evald --port 1 --":              "",
		"evald redis.conf":               "",
		"evald -":                        "--help -h",
		"redis-server redis.conf --port": "",
	} {
		if got := completed(t, strings.Fields(line)...); got != want {
			t.Errorf("completion of %q = %q, want %q", line, got, want)
		}
	}
}

// TestCompletionRunsNoCommand: a command that ran would fail, print something else than declared names, or create a file.
func TestCompletionRunsNoCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	var walk func(line []string, c *cli.Command)
	walk = func(line []string, c *cli.Command) {
		declared := []string{"--help", "-h"}
		for _, f := range c.Flags {
			for _, name := range f.Names() {
				declared = append(declared, "-"+name, "--"+name)
			}
		}
		for _, sub := range c.Subcommands {
			declared = append(declared, sub.Names()...)
			walk(append(slices.Clone(line), sub.Name), sub)
		}
		for _, typed := range []string{"", "-", "--", "x", "x --", "-- x", "-- x --", "--addr", "--help --", "--unknown --", "-$(x)", "x.conf"} {
			words := slices.Concat(line, strings.Fields(typed))
			for word := range strings.FieldsSeq(completed(t, words...)) {
				if !slices.Contains(declared, word) {
					t.Fatalf("completion of %q has %q, want only commands and flags", words, word)
				}
			}
		}
	}
	walk([]string{"evald"}, &cli.Command{Subcommands: new(App).commands()})
	if files, _ := os.ReadDir("."); len(files) > 0 {
		t.Errorf("completion created %v", files)
	}
}

// TestTabInShells presses Tab in interactive shells.
func TestTabInShells(t *testing.T) {
	testtier.Slow(t)
	const zsh = "bindkey -e; setopt interactive_comments; autoload -U compinit; "
	for name, setup := range map[string]string{
		"bash":          "source <(evald completion bash)",
		"zsh":           zsh + "compinit -u -D; source <(evald completion zsh)",
		"zsh, in fpath": zsh + "evald completion zsh >~/_evald; fpath+=~; compinit -u -D",
		"fish":          "evald completion fish | source",
	} {
		t.Run(name, func(t *testing.T) {
			addr, connections := countConnections(t)
			dir := t.TempDir()
			enter := startShell(t, strings.Split(name, ",")[0], dir)
			enter(setup)
			// Ctrl-A and "echo" make the shell print the completed line instead of running it.
			for typed, want := range map[string]string{"evald scr": "evald scripts", "evald serve --appendf": "evald serve --appendfsync"} {
				if got := enter(typed + "\t\x01echo completed''-line "); !strings.Contains(got, "completed-line "+want+"\n") {
					t.Errorf("Tab after %q shows %q, want %q", typed, got, want)
				}
			}
			for _, typed := range []string{
				"evald cli -u " + addr + " DEL k --", "evald cli --addr " + addr + " -- DEL k ", "evald new -- made --",
				"evald record --addr " + addr + " --for 1s --", "evald --port 1 --", "evald redis.conf ",
				"evald version $(touch made) ", "evald version `touch made` --", "evald version '$(touch made)' --",
				"evald version --$(touch${IFS}made)", "evald $(touch made) ", "evald version >made --",
			} {
				enter(typed + "\t\x01#") // a comment
			}
			if files, _ := os.ReadDir(dir); len(files) > 0 || connections.Load() > 0 {
				t.Errorf("Tab created %v and opened %d connections, want none", files, connections.Load())
			}
		})
	}
}

// countConnections listens on a Unix socket, whose path no shell splits into words, and hangs up on every client.
func countConnections(t *testing.T) (addr string, count *atomic.Int64) {
	addr, count = filepath.Join(t.TempDir(), "s"), new(atomic.Int64)
	l, err := net.Listen("unix", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			count.Add(1)
			conn.Close()
		}
	}()
	return addr, count
}

// startShell starts an interactive shell in dir. enter types a line, and returns what the terminal shows until that has run.
func startShell(t *testing.T, shell, dir string) (enter func(keys string) string) {
	if _, err := exec.LookPath(shell); err != nil {
		t.Skipf("needs %s on PATH", shell)
	}
	evald, err := exec.LookPath("evald")
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(shell, map[string]string{"bash": "--norc", "zsh": "-f", "fish": "--no-config"}[shell])
	cmd.Dir = dir
	cmd.Env = []string{"HOME=" + t.TempDir(), "TERM=vt100", "PATH=" + filepath.Dir(evald) + ":/usr/bin:/bin"}
	tty, err := pty.StartWithSize(cmd, &pty.Winsize{Rows: 500, Cols: 400})
	if err != nil {
		t.Fatal(err)
	}
	watchdog := time.AfterFunc(testwait.Timeout, func() { cmd.Process.Kill() })
	t.Cleanup(func() { watchdog.Stop(); cmd.Process.Kill(); cmd.Wait(); tty.Close() })
	screen := bufio.NewScanner(tty)
	return func(keys string) (shown string) {
		watchdog.Reset(testwait.Timeout)
		if _, err := tty.WriteString(keys + "\necho end''-of-line\n"); err != nil {
			t.Fatal(err)
		}
		for screen.Scan() {
			if shown += screen.Text() + "\n"; strings.Contains(shown, "end-of-line") {
				return shown
			}
		}
		t.Fatalf("%s ended or hung after the keys %q, and shows %q", shell, keys, shown)
		return ""
	}
}
