package sweep

// The scaling sweep of the subcommands. A case makes an input of size N, and runs several tools on it.

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A toolCase grows in one dimension. All its steps must be linear in that.
type toolCase struct {
	name  string
	n     int
	setup func(w *workspace)
	steps []toolStep
}

// A toolStep is a command line, which runs in the workspace. Its words are separated by spaces, and these are replaced:
//
//	$server  the address of the workspace's server
//	$empty   the address of a new server
//	$free    an unused address
//	$dir     the workspace's directory, also as a part of a word
//	$words   the workspace's words
//	a*.lua   the files that match
//	<file    nothing; the file is standard input
//
// The step serve is measured until the server is ready.
type toolStep struct {
	line string
	exit int
	want string // a part of the output, which shows that the tool has done its job. %n stands for N
}

// A workspace is the directory and the servers of one case at one size.
type workspace struct {
	meter
	t      *testing.T
	n      int
	dir    string
	words  []string
	server *proctest.Process // nil until it is needed
	others []*proctest.Process
}

// write creates a file. %n in its text stands for N.
func (w *workspace) write(name, text string) {
	path := filepath.Join(w.dir, name)
	check(w.t, os.MkdirAll(filepath.Dir(path), 0o755))
	check(w.t, os.WriteFile(path, []byte(w.withN(text)), 0o644))
}

func (w *workspace) withN(text string) string { return strings.ReplaceAll(text, "%n", fmt.Sprint(w.n)) }

func numbered(text string, i int) string { return strings.ReplaceAll(text, "%i", fmt.Sprint(i)) }

// writeEach creates N files. %i in the name and the text stands for the file's number.
func (w *workspace) writeEach(name, text string) {
	for i := range w.n {
		w.write(numbered(name, i), numbered(text, i))
	}
}

// times returns N copies of a text, with their numbers for %i.
func (w *workspace) times(text string) string {
	var all strings.Builder
	for i := range w.n {
		all.WriteString(numbered(text, i))
	}
	return all.String()
}

// each sends a command N times to the server, with the number for %i.
func (w *workspace) each(words ...string) {
	c := proctest.Dial(w.t, w.addr())
	defer c.Close()
	commands := make([][]string, w.n)
	for i := range commands {
		for _, word := range words {
			commands[i] = append(commands[i], numbered(word, i))
		}
	}
	for batch := range slices.Chunk(commands, 100) {
		c.DoAll(batch...)
	}
}

// serve starts a server, by default in a new directory.
func (w *workspace) serve(args ...string) *proctest.Process {
	if !slices.Contains(args, "--dir") {
		args = append(args, "--dir", filepath.Join(w.dir, fmt.Sprint("server", len(w.others))))
	}
	p, err := proctest.Run(w.bin, append(args, "--appendfsync", "no", "--set", "busy-reply-threshold=60000")...)
	check(w.t, err)
	w.others = append(w.others, p)
	check(w.t, p.Ready(testwait.Timeout))
	return p
}

func (w *workspace) addr() string {
	if w.server == nil {
		w.server = w.serve()
	}
	return w.server.Addr
}

// expand returns the arguments of a command line, and the path of its input.
func (w *workspace) expand(line string) (args []string, input string) {
	for word := range strings.FieldsSeq(line) {
		switch {
		case word == "$server":
			args = append(args, w.addr())
		case word == "$empty":
			args = append(args, w.serve("--in-memory").Addr)
		case word == "$free":
			args = append(args, proctest.FreeAddr(w.t))
		case word == "$words":
			args = append(args, w.words...)
		case word[0] == '<':
			input = filepath.Join(w.dir, word[1:])
		case strings.Contains(word, "*"):
			paths, err := filepath.Glob(filepath.Join(w.dir, word))
			check(w.t, err)
			args = append(args, paths...)
		default:
			args = append(args, strings.ReplaceAll(word, "$dir", w.dir))
		}
	}
	return args, input
}

func (w *workspace) run(s toolStep) usage {
	args, input := w.expand(s.line)
	if args[0] == "serve" {
		p := w.serve(args[1:]...)
		defer p.Kill()
		return w.gauge(w.t, p.PID())(w.t, "collect")
	}
	u, output := w.tool(w.t, s.exit, func(cmd *exec.Cmd) {
		cmd.Dir = w.dir
		if input != "" {
			text, err := os.ReadFile(input)
			check(w.t, err)
			cmd.Stdin = strings.NewReader(string(text))
		}
	}, args...)
	if want := w.withN(s.want); !strings.Contains(output, want) {
		w.t.Fatalf("with N = %d, evald %s prints no %q:\n%s", w.n, s.line, want, output[max(0, len(output)-1000):])
	}
	return u
}

// usages returns the usage of each step at one size.
func (c toolCase) usages(t *testing.T, m meter, n int) (list []usage) {
	w := &workspace{meter: m, t: t, n: n, dir: t.TempDir()}
	defer func() {
		for _, p := range w.others {
			p.Kill()
		}
	}()
	c.setup(w)
	for _, s := range c.steps {
		list = append(list, w.run(s))
	}
	return list
}

// A tool's work for each item is large, and would hide a quadratic part under the usual limit. Its counts vary little, so the limit
// for work is close to 10. The floor covers the timers of a tool that waits, or has a server in its process.
const toolWorkLimit = 13

var toolFloor = usage{work: 500_000, allocated: 16 << 20, memory: 64 << 20}

// toolExcess is excess without the cost of the tool's start, which is base.
func toolExcess(base, small, large usage) string {
	base.memory = 0 // a peak is not a sum
	small, large = small.plus(base, -1), large.plus(base, -1)
	if large.work > toolWorkLimit*max(small.work, 0)+toolFloor.work {
		return fmt.Sprintf("blocks executed: %d at N, %d at 10N, want at most %d times as many", small.work, large.work, toolWorkLimit)
	}
	return excess(small, large, toolFloor, linear, linear)
}

// leastSize is the size at which a case shows the cost of a start.
const leastSize = 2

func (c toolCase) test(t *testing.T, m meter) {
	base, small, large := c.usages(t, m, leastSize), c.usages(t, m, c.n), c.usages(t, m, 10*c.n)
	exceeds := func() bool {
		for i := range c.steps {
			if toolExcess(base[i], small[i], large[i]) != "" {
				return true
			}
		}
		return false
	}
	for attempt := 1; attempt < attempts && exceeds(); attempt++ {
		t.Log("measuring again")
		baseAgain, largeAgain := c.usages(t, m, leastSize), c.usages(t, m, 10*c.n)
		for i := range c.steps {
			base[i], large[i] = base[i].least(baseAgain[i]), large[i].least(largeAgain[i])
		}
	}
	for i, s := range c.steps {
		t.Logf("%s: %d, %d and %d blocks", s.line, base[i].work, small[i].work, large[i].work)
		if found := toolExcess(base[i], small[i], large[i]); found != "" {
			t.Errorf("evald %s, with N = %d: %s", s.line, c.n, found)
		}
	}
}

// TestToolScaling has a subtest for each case. The benchmark takes rows such as "tools, libraries".
func TestToolScaling(t *testing.T) {
	testtier.Slow(t)
	m := newMeter(t)
	var timings []timing
	for _, c := range toolCases() {
		t.Run(c.name, func(t *testing.T) {
			if !m.timed {
				t.Parallel()
				c.test(t, m)
			} else if measure.Selected("tools", c.name) {
				n := measure.Scaled(c.n)
				small, large := c.usages(t, m, n), c.usages(t, m, 10*n)
				for i, s := range c.steps {
					timings = append(timings, timing{"tools, " + c.name + ", " + s.line, n, small[i].cpu, large[i].cpu, linear})
				}
			}
		})
	}
	reportTimings(timings)
}

// subcommands returns the commands below one that have none of their own, as the shell completion lists them.
func subcommands(t *testing.T, parent ...string) (names []string) {
	var out strings.Builder
	app := cli.App{Out: &out, Err: &out}
	if code := app.Run(t.Context(), slices.Concat([]string{"evald"}, parent, []string{cli.CompletionFlag})); code != 0 {
		t.Fatalf("completion of %q: %s", parent, &out)
	}
	if out.Len() == 0 {
		return []string{strings.Join(parent, " ")}
	}
	for name := range strings.FieldsSeq(out.String()) {
		names = append(names, subcommands(t, append(slices.Clone(parent), name)...)...)
	}
	return names
}

func TestEverySubcommandHasAScalingCase(t *testing.T) {
	names, skipped := subcommands(t), skippedTools()
	for _, name := range names {
		measured := slices.ContainsFunc(toolCases(), func(c toolCase) bool {
			return slices.ContainsFunc(c.steps, func(s toolStep) bool { return strings.HasPrefix(s.line, name+" ") })
		})
		if measured == (skipped[name] != "") {
			t.Errorf("evald %q needs either a step in toolCases or a reason in skippedTools", name)
		}
	}
	for name := range skipped {
		if !slices.Contains(names, name) {
			t.Errorf("skippedTools has %s, which is not a subcommand", name)
		}
	}
}
