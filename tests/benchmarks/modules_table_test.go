package benchmarks

// The table of the modules' benchmark. testdata/modules.txt explains its format.

import (
	"encoding/json"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/scripts/modules"
)

type bundledModule struct {
	name, file    string
	library       string           // the source that evald loads, unless the module is bundled
	keys          map[string]calls // the commands that create each
	rows, minutes []calls
	unpipelined   []calls
	skipped       []string
}

// calls are the commands of one line.
type calls struct {
	line     string
	typical  bool
	commands []template
}

type template struct {
	times int
	words []wordGroup
}

// A wordGroup is repeated so many times. Each of its words is a list of texts and placeholders.
type wordGroup struct {
	times int
	words [][]string
}

var wordPart = regexp.MustCompile(`#|\{\d+\}|<\d+>|[^#{<]+`)

func readModules(t *testing.T) []*bundledModule { return readModuleTable(t, "testdata/modules.txt") }

func readModuleTable(t *testing.T, path string) (all []*bundledModule) {
	text, err := os.ReadFile(path)
	must(t, err)
	var m *bundledModule
	for line := range strings.Lines(string(text)) {
		kind, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		name, body, _ := strings.Cut(rest, ": ")
		switch kind {
		case "", "#":
		case "module":
			m = &bundledModule{keys: map[string]calls{}}
			m.name, m.file, _ = strings.Cut(rest, " ")
			all = append(all, m)
		case "key":
			m.keys[name] = parseCalls(body)
		case "row", "typical":
			c := parseCalls(rest)
			c.typical = kind == "typical"
			m.rows = append(m.rows, c)
		case "minute":
			m.minutes = append(m.minutes, parseCalls(rest))
		case "short":
			m.unpipelined = append(m.unpipelined, parseCalls(rest))
		case "skip":
			m.skipped = append(m.skipped, name)
		default:
			t.Fatalf("%s: unknown line %q", path, line)
		}
	}
	return all
}

func parseCalls(line string) calls {
	c := calls{line: line}
	for command := range strings.SplitSeq(line, " ; ") {
		t := template{times: 1}
		if times, rest, ok := strings.Cut(command, " x "); ok {
			t.times, _ = strconv.Atoi(times)
			command = rest
		}
		for field := range strings.FieldsSeq(command) {
			words, times, _ := strings.Cut(field, "*")
			n, _ := strconv.Atoi(times)
			group := wordGroup{times: max(1, n)}
			for word := range strings.SplitSeq(words, ",") {
				group.words = append(group.words, wordPart.FindAllString(word, -1))
			}
			t.words = append(t.words, group)
		}
		c.commands = append(c.commands, t)
	}
	return c
}

func (t template) name() string { return t.words[0].words[0][0] }

// expand returns the words of the call with this number.
func (t template) expand(call int, rng *rand.Rand) (args []string) {
	var b []byte
	for _, group := range t.words {
		for i := range group.times {
			for _, word := range group.words {
				b = b[:0]
				for _, part := range word {
					b = appendPart(b, part, call*group.times+i, rng)
				}
				args = append(args, string(b))
			}
		}
	}
	return args
}

func appendPart(b []byte, part string, number int, rng *rand.Rand) []byte {
	switch part[0] {
	case '#':
		return strconv.AppendInt(b, int64(number+1), 10)
	case '{':
		n, _ := strconv.Atoi(part[1 : len(part)-1])
		return strconv.AppendInt(b, int64(1+rng.IntN(n)), 10)
	case '<':
		n, _ := strconv.Atoi(part[1 : len(part)-1])
		for range n {
			b = append(b, byte('0'+rng.IntN(2)))
		}
		return b
	}
	return append(b, part...)
}

// pipeline returns n calls from the number first on, which one connection sends in batches of depth.
func (c calls) pipeline(first, n, depth int) pipeline { return c.pipelines(1, first, n, depth) }

// pipelines is pipeline for several connections.
func (c calls) pipelines(clients, first, n, depth int) pipeline {
	rng, size := rand.New(rand.NewPCG(uint64(first), 0)), len(c.commands)
	return newPipeline(clients, depth*size, n*size, func(i int) []string { return c.commands[i%size].expand(first+i/size, rng) })
}

// needs returns the names of the module's keys that the calls use.
func (m *bundledModule) needs(c calls) (names []string) {
	for _, word := range strings.FieldsFunc(c.line, func(r rune) bool { return strings.ContainsRune(" ,=", r) }) {
		if name, _, _ := strings.Cut(word, ":"); m.keys[name].line != "" {
			names = append(names, name)
		}
	}
	return names
}

func TestEveryModuleCommandHasARow(t *testing.T) {
	var covered []string
	for _, m := range readModules(t) {
		covered = append(covered, m.skipped...)
		for _, row := range m.rows {
			for _, command := range row.commands {
				covered = append(covered, command.name())
			}
		}
	}
	for _, module := range modules.Names() {
		if module == "search" || module == "vectorset" { // suggestions are not compared, and vector sets have their own benchmark
			continue
		}
		var libraries []struct{ Commands []struct{ Syntax string } }
		must(t, json.Unmarshal(modules.Declarations(module), &libraries))
		declared := 0
		for _, library := range libraries {
			for _, command := range library.Commands {
				declared++
				if name := strings.Fields(command.Syntax)[0]; !slices.Contains(covered, name) {
					t.Errorf("%s has no row in testdata/modules.txt", name)
				}
			}
		}
		if declared == 0 {
			t.Errorf("found no commands in the declarations of %s", module)
		}
	}
}
