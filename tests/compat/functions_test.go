package compat

// The calls and replies of the bundled functions. A scenario is a list of commands for an empty server whose clock is
// stopped. Each step is a fact, "ID.STEP COMMAND" with its reply, so the check replays what was recorded and does not
// depend on today's examples and cases.

import (
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
	"github.com/evald/evald/tests/testutil/proctest"
)

func functionReplies(t *testing.T, b build, promised facts) facts {
	c, f := start(t, b.bin, "--in-memory", "--dir", t.TempDir()).Dial(), facts{}
	stopClock(c, 0)
	scenarios := recordedScenarios(promised)
	if *record != "" {
		scenarios = append(scenarios, newScenarios(t)...)
	}
	for _, scenario := range scenarios {
		c.Do("FLUSHALL")
		steps := play(c, scenario, unchanged)
		replies := slices.Collect(maps.Values(steps))
		if *record == "" || !slices.Contains(replies, "-BADARG") && !slices.Contains(replies, "-ERR") {
			maps.Copy(f, steps) // a call that the release does not understand promises nothing
		}
	}
	for _, lib := range scripts.Libraries() {
		if try(c, "FCALL_RO "+lib.Name+"_version 0").Kind == '$' {
			f[lib.Name+"_version"] = ""
		}
	}
	if *record == "" {
		for _, scenario := range scenarios {
			c.Do("FLUSHALL")
			for step, got := range play(c, scenario, bySHA) {
				if got != f[step] {
					t.Errorf("%s: %s, but by EVALSHA %s", step, f[step], got)
				}
			}
		}
	}
	return f
}

func unchanged(line string) string { return line }

func bySHA(line string) string {
	words := strings.SplitN(line, " ", 3)
	if suffix, ok := strings.CutPrefix(words[0], "FCALL"); ok {
		f, _, _ := scripts.LookupFunction(words[1])
		return "EVALSHA" + suffix + " " + f.SHA1 + " " + words[2]
	}
	return line
}

func play(c *proctest.Conn, scenario []string, rewrite func(string) string) facts {
	return playWith(func(line string) reply.Value { return try(c, rewrite(line)) }, scenario)
}

func playWith(do func(line string) reply.Value, scenario []string) facts {
	id, steps := crc32.ChecksumIEEE([]byte(strings.Join(scenario, "\n"))), facts{}
	for i, line := range scenario {
		steps[fmt.Sprintf("%08x.%03d %s", id, i, line)] = text(do(line))
	}
	return steps
}

func recordedScenarios(f facts) (scenarios [][]string) {
	for _, name := range f.names() {
		step, line, ok := strings.Cut(name, " ")
		if strings.HasSuffix(step, ".000") {
			scenarios = append(scenarios, nil)
		}
		if ok {
			scenarios[len(scenarios)-1] = append(scenarios[len(scenarios)-1], line)
		}
	}
	return scenarios
}

// newScenarios returns the cases of each function, the examples of each family in random order, testdata/calls.txt,
// and random histories of boards.
func newScenarios(t *testing.T) (scenarios [][]string) {
	families := map[string][]string{}
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			family, _, _ := strings.Cut(f.Name, "_")
			families[family] = append(families[family], f.Example)
			for _, x := range slices.Concat(f.Cases().Refused, f.Cases().Repeated, f.Cases().Bench) {
				var scenario []string
				for _, call := range append(slices.Clip(x.Before), x.Call, x.Call) {
					scenario = append(scenario, commandOf(call))
				}
				scenarios = append(scenarios, scenario)
			}
		}
	}
	for _, examples := range families {
		calls := slices.Repeat(examples, 3)
		rand.New(rand.NewPCG(1, 1)).Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
		scenarios = append(scenarios, calls)
	}
	for block := range strings.SplitSeq(readFile(t, "testdata/calls.txt"), "\n\n") {
		scenarios = append(scenarios, lines(block))
	}
	for seed, kind := range boardKinds() {
		scenario := kind.create()
		for _, call := range kind.history(uint64(seed)) {
			scenario = append(scenario, call.current)
		}
		scenarios = append(scenarios, scenario)
	}
	return scenarios
}

func commandOf(call scripts.Call) string {
	words := []string{call.Name}
	if !call.Command() {
		words = []string{"FCALL", call.Name, strconv.Itoa(len(call.Keys))}
	}
	line := strings.Join(slices.Concat(words, call.Keys, call.Args), " ")
	return strings.NewReplacer("@", "", "#", "1", "~", "7").Replace(line)
}
