package verify

// This file deals with what a port's deadlines, and the timers of its original, do between the calls. They run by each server's clock, so
// they fall between other calls on each side, and a call may cancel one on one side only. The keys that they write are therefore not
// compared. Their commands are, by number.

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	maxWoken = 1 << 20 // commands and keys that are remembered for each side
	// fewWoken is the number of distinct commands below which chance can make most of them differ.
	fewWoken = 10
)

// woken has the writes that a server has made between the calls.
type woken struct {
	wokenKeys     map[monitorlog.Key]bool
	wokenCommands map[string]int
}

func (v *Verifier) portWakes() bool {
	return slices.ContainsFunc(v.ports, func(p *port) bool { return p.Wakes })
}

// noteWoken takes a line of MONITOR that belongs to no call. byModule says that a C module has issued it, and not a script. Such a module
// may call its own commands for what its port does directly.
func (v *Verifier) noteWoken(s *Server, line, words string, byModule bool) {
	name, _, _ := strings.Cut(strings.TrimPrefix(words, `"`), `"`)
	spec := v.Commands.Lookup([]byte(name))
	if spec == nil || spec.Flags&command.Write == 0 || byModule && spec.OfLibraryModule() || !v.portWakes() {
		return
	}
	r := monitorlog.ParseLine(line)
	if r == nil || len(s.wokenCommands) >= maxWoken {
		return
	}
	if s.wokenKeys == nil {
		s.woken = woken{map[monitorlog.Key]bool{}, map[string]int{}}
	}
	for _, key := range r.Keys(v.Commands) {
		s.wokenKeys[key] = true
	}
	r.Args[0] = strings.ToUpper(r.Args[0])
	s.wokenCommands[shorten(reply.Line(r.Args), 200)]++
}

func (v *Verifier) isWoken(key monitorlog.Key) bool {
	return v.Servers[0].wokenKeys[key] || v.Servers[1].wokenKeys[key]
}

// compareWoken adds a row for the distinct commands. One is equal if the sides have run it about as often, since a repeating timer drifts.
func (v *Verifier) compareWoken() {
	a, b := v.Servers[0].wokenCommands, v.Servers[1].wokenCommands
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == 0 {
		return
	}
	unequal := slices.DeleteFunc(slices.Clone(all), func(c string) bool { return 3*max(a[c], b[c]) <= 4*min(a[c], b[c]) })
	row := v.namedRow("(deadlines)")
	row.Calls, row.Equal, row.Passed = len(all), len(all)-len(unequal), len(all)-len(unequal)
	if len(all) < fewWoken || 2*len(unequal) <= len(all) {
		row.Raced = len(unequal)
		return
	}
	for _, c := range unequal {
		row.add(differ("number of writes", fmt.Sprint(a[c], " times ", c), fmt.Sprint(b[c], " times ", c)))
	}
}

// drift returns how far a repeating deadline of a unit's keys can be apart on the two sides. Once it has passed, that is its whole period.
func (v *Verifier) drift(u *unit) (millis int64) {
	for i := 0; i < len(u.keys) && !v.VirtualTime && u.before[0] != nil && u.before[1] != nil; i++ {
		values, _, ok := v.readDumps(u.keys[i], u.before, i)
		if ok && values[0] != nil && values[0].Period <= u.before[0].now()-v.began+v.toleranceFor(u.keys[i]) {
			millis = max(millis, values[0].Period)
		}
	}
	return millis
}
