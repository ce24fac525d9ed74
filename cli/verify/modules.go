package verify

// This file compares modules. A port is a module in Lua that only one side runs: the other has its original in C. Verify loads the
// Lua modules too. They tell it the keys of their commands, and their RDB callbacks bring the dumps of both sides into one order.

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/moduledump"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/luasource"
)

// maxProbedDump is the size up to which a module's value is compared after each call.
const maxProbedDump = 16 << 10

// Identical dumps need no callbacks. This many pass through them all the same, so that the report knows which of their lines run.
const maxResaved = 10_000

// Modules are the modules of a comparison. The zero value has none.
type Modules struct {
	all     []*scripting.Inspected
	ports   []*port
	codecs  engine.ModuleCodecs
	types   string                  // the names of the codecs, for probe.lua
	lacking map[string]bool         // the commands that only a C module has
	large   map[monitorlog.Key]bool // their dumps are over maxProbedDump
	lossy   map[string]string       // for each type whose dumps differ in more than order: a key
	called  map[string]bool         // commands, by their full names
	resaved int

	relative             map[monitorlog.Key]bool // their values in the snapshot have the time that remains
	loadBegan, loadEnded time.Time               // of the snapshot, on the first side and on the second
}

type port struct {
	*scripting.Inspected
	side    int
	covered bool // its server counts the lines that run
}

// PrepareModules finds the modules of both sides, adds their commands to o.Commands, and loads those that the snapshot needs. loaded has
// the libraries that each server runs already. inspect is scripting.InspectModules.
func (code *Code) PrepareModules(o *Options, loaded [2][]string, inspect func([]string) ([]*scripting.Inspected, error)) (err error) {
	m := &o.Modules
	*m = Modules{codecs: engine.ModuleCodecs{}, lacking: map[string]bool{}, large: map[monitorlog.Key]bool{}, lossy: map[string]string{},
		called: map[string]bool{}, relative: map[monitorlog.Key]bool{}}
	var isEvald [2]bool // and shows its modules. Any other server is left with those that it has
	for side, s := range o.Servers {
		_, err := s.Do("FUNCTION", "LIST", "LIBRARYNAME", "-", "ALL")
		isEvald[side] = err == nil
	}
	sources := slices.Concat(code.recorded, loaded[0], loaded[1]) // of two with one name, the later counts
	for _, lib := range code.libraries {
		sources = append(sources, cmp.Or(lib.Sources[1], lib.Sources[0]))
	}
	if isEvald != [2]bool{} {
		if m.all, err = inspect(sources); err != nil {
			return err
		}
	}
	needed := map[string]bool{}
	for _, in := range m.all {
		for _, name := range append(in.Requires, in.Library) {
			needed[name] = true
		}
		maps.Copy(m.codecs, in.Codecs)
		for _, spec := range in.Commands {
			if o.Commands.CanRegister(spec.Name) {
				o.Commands.Register(spec)
			}
		}
		if side := slices.Index(isEvald[:], false); side >= 0 {
			m.ports = append(m.ports, &port{Inspected: in, side: 1 - side})
		}
	}
	for _, name := range code.assumed {
		text := "the recording lacks the library " + name + ", so both sides run the same version: pass the earlier one with --against"
		switch {
		case o.VirtualTime && needed[name]:
			code.gaps = append(code.gaps, text+", or a Redis that has the C module with --addr")
		case o.VirtualTime:
			code.gaps = append(code.gaps, text)
		case !m.isPort(name): // the servers are still compared
			code.Notes = append(code.Notes, text)
		}
	}
	m.types = " " + strings.Join(slices.Collect(maps.Keys(m.codecs)), " ") + " "
	for side, s := range o.Servers {
		if !isEvald[side] && isEvald[1-side] {
			m.addOriginals(o.Commands, s)
		}
		if err := code.loadModules(s, side, isEvald[side], needed); err != nil {
			return err
		}
	}
	return nil
}

// loadModules gives an evald the needed libraries as they were recorded, or else as it will run them. Redis gets none of them, ever.
func (code *Code) loadModules(s *Server, side int, isEvald bool, needed map[string]bool) error {
	var sources []string
	for _, name := range slices.Sorted(maps.Keys(needed)) {
		lib := cmp.Or(code.library(name), &Versions{})
		if source := cmp.Or(code.first[name], lib.Sources[side]); !isEvald {
			lib.Sources[side] = ""
		} else if source != "" {
			sources = append(sources, source)
		}
	}
	return s.restoreLibraries(sources)
}

// restoreLibraries loads libraries that may require each other.
func (s *Server) restoreLibraries(sources []string) error {
	if len(sources) == 0 {
		return nil
	}
	return s.run("FUNCTION", "RESTORE", remote.Deployment(s.run, sources), "REPLACE")
}

// addOriginals adds the commands of C modules that evald lacks, so that their keys are known.
func (m *Modules) addOriginals(table *command.Table, s *Server) {
	var names []string
	modules, _ := s.Do("MODULE", "LIST") // if one of these is refused, the calls still differ
	for _, module := range modules.Elems {
		if len(module.Elems) > 1 {
			list, _ := s.Do("COMMAND", "LIST", "FILTERBY", "MODULE", module.Elems[1].Text)
			for _, name := range list.Elems {
				names = append(names, name.Text)
			}
		}
	}
	if len(names) == 0 {
		return
	}
	list, _ := s.Do(append([]string{"COMMAND", "INFO"}, names...)...)
	for _, c := range list.Elems {
		if len(c.Elems) < 6 || strings.Contains(c.Elems[0].Text, "|") {
			continue
		}
		spec := &command.Spec{Name: strings.ToLower(c.Elems[0].Text), Arity: -1, Flags: command.Write, Group: command.GroupModule,
			Module: "original", Since: "extension", Summary: "A command of a C module.",
			Do: func(*command.Ctx) error { return errors.ErrUnsupported }}
		if first, last, step := int(integer(c.Elems[3])), int(integer(c.Elems[4])), int(integer(c.Elems[5])); first > 0 && step > 0 {
			if last >= 0 {
				last -= first
			}
			spec.Keys = []command.KeySpec{command.From(first, last, step, command.RW|command.Update)}
		}
		if table.IsFree(spec.Name) {
			table.Register(spec)
			m.lacking[spec.Name] = true
		}
	}
}

// Loads notes a key of the snapshot that a side is about to load.
func (m *Modules) Loads(side int, key monitorlog.Key, payload []byte) {
	m.saw(key, len(payload))
	name, _, _ := rdb.ModuleType(payload)
	if side == 1 || m.codecs[name].Read == nil || len(m.relative) >= maxDue {
		return
	}
	if m.loadBegan.IsZero() {
		m.loadBegan = time.Now()
	}
	value, err := moduledump.Read(m.codecs[name], key.Name, payload, 0)
	if err == nil && (value.Relative() || value.Period > 0) {
		m.relative[key] = true
	}
}

// saw notes the size of the dump of a key.
func (m *Modules) saw(key monitorlog.Key, size int) {
	if size > maxProbedDump && len(m.codecs) > 0 && len(m.large) < maxDue {
		m.large[key] = true
	}
}

// checkTypes names the types of ports whose values cannot be compared.
func (m *Modules) checkTypes() (gaps []string) {
	for _, p := range m.ports {
		for _, name := range p.Types {
			if _, ok := p.Codecs[name]; !ok {
				gaps = append(gaps, fmt.Sprintf("the type %s of %s has no rdb callbacks, so its dumps cannot equal a C module's", name, p.Library))
			}
		}
	}
	return gaps
}

func (m *Modules) isPort(library string) bool {
	return slices.ContainsFunc(m.ports, func(p *port) bool { return p.Library == library || slices.Contains(p.Requires, library) })
}

// coverPorts loads each port again, while its server marks the lines of new code.
func (v *Verifier) coverPorts() error {
	for _, p := range v.ports {
		s := v.Servers[p.side]
		if _, err := s.Do("SCRIPT", "COVERAGE", "ON"); err != nil {
			continue
		}
		if _, err := s.Do("FUNCTION", "LOAD", "REPLACE", p.Source); err == nil {
			p.covered, s.undo = true, append(s.undo, []string{"FUNCTION", "LOAD", "REPLACE", p.Source})
		}
		if _, err := s.Do("SCRIPT", "COVERAGE", "OFF"); err != nil {
			return err
		}
	}
	return nil
}

// ofModule reports whether a command belongs to a module that does not come with evald, and notes that it was called.
func (v *Verifier) ofModule(r *monitorlog.Request) bool {
	spec := v.Commands.Lookup([]byte(r.Args[0]))
	if spec == nil || !spec.OfLibraryModule() || v.called == nil {
		return false
	}
	if v.called[spec.Name] = true; len(r.Args) > 1 && spec.Sub != nil {
		v.called[spec.Name+"|"+strings.ToLower(r.Args[1])] = true
	}
	return true
}

// describeModule prints a value of a Lua module as its save callback writes it.
func (m *Modules) describeModule(d *rdb.ModuleData) string {
	codec := m.codecs[d.Name]
	value, err := codec.Load(*d)
	saved := *d
	if err == nil {
		saved, err = codec.Save(value)
	}
	if err != nil {
		return fmt.Sprintf("%s that the rdb callbacks refuse (%v): %s", d.Name, err, describeFields(d.Fields))
	}
	return d.Name + " " + describeFields(saved.Fields)
}

func describeFields(fields []rdb.ModuleField) string {
	items := make([]string, len(fields))
	for i, f := range fields {
		switch f.Tag {
		case rdb.StringField:
			items[i] = reply.Quote(string(f.String))
		case rdb.IntField:
			items[i] = strconv.FormatInt(int64(f.Int), 10)
		default:
			items[i] = strconv.FormatFloat(f.Float, 'g', -1, 64)
		}
	}
	return strings.Join(items, ", ")
}

// PortReport says what of a port the replay has not tested.
type PortReport struct {
	Library  string   `json:"library"`
	Uncalled []string `json:"uncalled_commands,omitempty"`
	Missed   []string `json:"lines_never_run,omitempty"`
	Covered  bool     `json:"lines_known"`
}

// reportModules completes the report.
func (v *Verifier) reportModules() error {
	r, used := &v.report, false
	for _, p := range v.ports {
		out := PortReport{Library: p.Library}
		for _, spec := range p.Commands {
			names := []string{spec.Name}
			for _, sub := range spec.Sub {
				names = append(names, spec.Name+"|"+sub.Name[strings.IndexByte(sub.Name, '|')+1:])
			}
			for _, name := range names {
				if used = used || v.called[name]; !v.called[name] {
					out.Uncalled = append(out.Uncalled, strings.ToUpper(strings.Replace(name, "|", " ", 1)))
				}
			}
		}
		if err := v.findMissed(p, &out); err != nil {
			return err
		}
		r.Ports = append(r.Ports, out)
	}
	if len(v.ports) > 0 && !used {
		r.OtherGaps = append(r.OtherGaps, "the log calls no command of the module "+v.ports[0].Library)
	}
	r.Notes = append(r.Notes, v.checkTypes()...)
	for _, name := range slices.Sorted(maps.Keys(v.lossy)) {
		r.OtherGaps = append(r.OtherGaps, fmt.Sprintf("the rdb callbacks of %s drop or change a field, which was not compared: "+
			"the dumps of %s differ in more than their order", name, shorten(reply.Quote(v.lossy[name]), 200)))
	}
	for _, name := range slices.Sorted(maps.Keys(v.lacking)) {
		if len(v.ports) > 0 || v.called[name] {
			r.Lacking = append(r.Lacking, strings.ToUpper(name))
		}
	}
	return nil
}

// findMissed lists the lines that have run neither on the server nor in the RDB callbacks here.
func (v *Verifier) findMissed(p *port, out *PortReport) error {
	if !p.covered {
		return nil
	}
	list, err := v.Servers[p.side].Do("SCRIPT", "COVERAGE", "REPORT")
	origins := luasource.MapOf(p.Source)
	for _, entry := range list.Elems { // name, ran, missed
		if f := entry.Elems; len(f) == 6 && f[1].Text == p.Library {
			out.Covered = len(f[3].Elems) > 0 // a module of loadmodule was not loaded again
			var first, last luasource.Place
			for _, line := range f[5].Elems {
				switch at := origins.At(int(integer(line))); {
				case p.RanInCodec(int(integer(line))):
				case out.Missed != nil && at.File == last.File && at.Line == last.Line+1:
					last, out.Missed[len(out.Missed)-1] = at, fmt.Sprint(first, "-", at.Line)
				default:
					first, last, out.Missed = at, at, append(out.Missed, at.String())
				}
			}
		}
	}
	return err
}

// warnings are the lines of the report.
func (p PortReport) warnings() (list []string) {
	if len(p.Uncalled) > 0 {
		list = append(list, p.Library+": the log never calls "+strings.Join(p.Uncalled, ", "))
	}
	if !p.Covered {
		return append(list, p.Library+": its lines are not counted if loadmodule has loaded it, or SCRIPT COVERAGE is refused")
	}
	if len(p.Missed) > 0 {
		list = append(list, p.Library+": code never ran at "+strings.ReplaceAll(listSome(p.Missed, 40), ", line ", ", "))
	}
	return list
}
