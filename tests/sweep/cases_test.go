package sweep

// The rows of the sweep, from cases.txt, and the tests that keep them complete and meaningful.

import (
	_ "embed"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

//go:embed cases.txt
var casesText string

// A size describes the data of a row. Medium collections still have a small encoding.
type size struct {
	name                  string
	keys, elements        int // collections, and the elements of each
	strings               int // keys of the other types
	element, text, bitmap int // bytes
	padding               int // bytes that lengthen the names of keys and members
}

func sizes() []size {
	return []size{
		{name: "small", keys: 200, elements: 8, strings: 200, element: 12, text: 16, bitmap: 128},
		{name: "medium", keys: 16, elements: 100, strings: 100, element: 40, text: 1 << 10, bitmap: 8 << 10},
		{name: "large", keys: 3, elements: 3000, strings: 8, element: 40, text: 64 << 10, bitmap: 256 << 10},
	}
}

// A row is a case at one size.
type row struct {
	name     string
	size     size
	setup    [][]string // runs after the fixtures are filled
	commands [][]string
	scaling  scalingOptions
}

const ownSize = "own"

func (r row) command() string { return strings.ToLower(r.commands[0][0]) }

var commands = sync.OnceValue(server.Commands)

func (r row) mayWrite() bool {
	return slices.ContainsFunc(r.commands, func(words []string) bool {
		return commands().Lookup([]byte(words[0])).Flags&command.ReadOnly == 0
	})
}

func sizesOf(t *testing.T, options []string) (list []size) {
	if len(options) == 0 {
		return sizes()
	}
	own := sizes()[0]
	for _, o := range options {
		name, value, _ := strings.Cut(o, "=")
		n, _ := strconv.Atoi(value)
		switch i := slices.IndexFunc(sizes(), func(s size) bool { return s.name == o }); {
		case i >= 0:
			list = append(list, sizes()[i])
			continue
		case name == "keys" && n > 0:
			own.keys, own.strings = n, n
		case name == "n" && n > 0:
			own.elements = n
		case name == "bytes" && n > 0:
			own.element, own.text, own.bitmap = n, n, n
		default:
			t.Fatalf("unknown option %q", o)
		}
		own.name = ownSize
	}
	if own.name == ownSize {
		list = append(list, own)
	}
	return list
}

// isData reports whether a command needs a case. The peers have no modules to compare ours with.
func isData(s *command.Spec) bool {
	return s.Module == "" && (len(s.Keys) > 0 || s.Flags&(command.Write|command.ReadOnly) != 0 && s.Group != command.GroupScripting &&
		s.Since != "extension" && s.Name != "lolwut")
}

func TestEveryDataCommandHasACase(t *testing.T) {
	rows, skipped := parseCases(t, casesText)
	table := commands()
	measured := func(name string) bool {
		return slices.ContainsFunc(rows, func(r row) bool { return r.command() == name })
	}
	for _, s := range table.All() {
		needed := isData(s)
		for i := range s.Sub {
			needed = needed || isData(&s.Sub[i])
		}
		if s.Parent() == nil && needed && !measured(s.Name) && !slices.Contains(skipped, s.Name) {
			t.Errorf("cases.txt has no case for %s, and no line that skips it", s.Name)
		}
	}
	for _, name := range skipped {
		if table.Lookup([]byte(name)) == nil || measured(name) {
			t.Errorf("cases.txt skips %s, which has a case or is not a command", name)
		}
	}
}

// A case whose command finds nothing, or changes nothing, would measure the wrong thing.
func TestCasesDoWork(t *testing.T) {
	testtier.Slow(t)
	rows, _ := parseCases(t, casesText)
	s := connect(measure.Config{}.Start(t, "evald"))
	changes := func() float64 { return s.Section("persistence").Float("rdb_changes_since_last_save") }
	for _, r := range rows {
		if r.size.name == "medium" || r.size.name == "large" {
			continue
		}
		r.size.keys, r.size.strings = min(r.size.keys, 4), min(r.size.strings, 4)
		g := s.prepare(r)
		worked := 0
		writes := commands().Lookup([]byte(r.command())).Flags&command.Write != 0 &&
			!strings.HasPrefix(r.name, "georadius") && r.name != "sort-1000-limit" // these write only with STORE
		for range 40 {
			g.nextCall()
			before := changes()
			reply := s.do(g.words(r.commands[0])...)
			if writes && changes() != before || !writes && !reply.IsNull() && reply.String() != "[]" {
				worked++
			}
			for _, words := range r.commands[1:] {
				s.do(g.words(words)...)
			}
		}
		if worked < 30 && r.name != "pfadd" { // which adds known elements, as most calls do
			t.Errorf("%s: only %d of 40 calls found or changed something", r.name, worked)
		}
	}
}

// An error that prepare does not recognize would end the sweep without a report.
func TestPeersRunOrLackEachCase(t *testing.T) {
	testtier.Slow(t)
	rows, _ := parseCases(t, casesText)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			s := connect(measure.Connect(t, measure.Program{Name: peer.Name}, peer.Start(t)))
			ran, lacked := 0, 0
			for _, r := range rows {
				if r.size.name == "medium" || r.size.name == "large" {
					continue
				}
				r.size.keys, r.size.strings = min(r.size.keys, 4), min(r.size.strings, 4)
				if s.prepare(r) != nil {
					ran++
				} else {
					lacked++
				}
			}
			if lacked > ran/4 {
				t.Errorf("ran %d cases and left out %d, want at most a fifth left out", ran, lacked)
			}
		})
	}
}
