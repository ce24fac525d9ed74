package scripting

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	sources "github.com/evald/evald/scripts/modules"
)

var writeDeclarations = flag.Bool("write-declarations", false, "regenerate scripts/modules/declared")

func bundledSources() (list []string) {
	for _, name := range sources.Libraries() {
		list = append(list, sources.Source(name))
	}
	return list
}

// byModule gives each module its libraries and all that they require.
func byModule(all []declaredLibrary) map[string][]declaredLibrary {
	modules := map[string][]declaredLibrary{}
	var add func(module, library string)
	add = func(module, library string) {
		named := func(d declaredLibrary) bool { return d.Library == library }
		if module == "" || slices.ContainsFunc(modules[module], named) {
			return
		}
		d := all[slices.IndexFunc(all, named)]
		for _, needed := range d.Requires {
			add(module, needed)
		}
		modules[module] = append(modules[module], d)
	}
	for _, d := range all {
		add(d.Module, d.Library)
	}
	return modules
}

func TestDeclarationsAreFresh(t *testing.T) {
	all, err := readDeclarations(bundledSources(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i, file := range sources.Libraries() {
		if all[i].Library != file {
			t.Fatalf("%s.lua must not name its library %s", file, all[i].Library)
		}
	}
	modules := byModule(all)
	for name, declared := range modules {
		var want bytes.Buffer
		e := json.NewEncoder(&want)
		e.SetEscapeHTML(false)
		e.SetIndent("", "\t")
		if err := e.Encode(declared); err != nil {
			t.Fatal(err)
		}
		path := "../scripts/modules/declared/" + name + ".json"
		if got, _ := os.ReadFile(path); bytes.Equal(got, want.Bytes()) {
			continue
		}
		if !*writeDeclarations {
			t.Errorf("%s is stale: run `make modules`", path)
		} else if err := os.WriteFile(path, want.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range sources.Names() {
		if modules[name] == nil {
			t.Errorf("no library registers the module %s: remove its declarations", name)
		}
	}
}

func TestBundledDeclarations(t *testing.T) {
	declared := maps.Clone(newModuleWorld(t).r.modules.bundled)
	libs, err := isolatedRuntime().loader.loadIsolated(bundledSources(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, lib := range libs {
		if lib.keeps {
			t.Errorf("%s keeps state in Lua: its callbacks reach a table that it does not export, or assign to an upvalue", lib.name)
		}
		for _, cmd := range lib.commands {
			listed := declared[cmd.name]
			a, b := cmd.spec, listed.spec
			a.Do, a.After, a.FindKeys, b.Do, b.After, b.FindKeys = nil, nil, nil, nil, nil, nil
			if !reflect.DeepEqual(a, b) || cmd.flags != listed.flags {
				t.Errorf("loaded %+v\nlisted %+v", a, b)
			}
			if listed.lib.proto != nil {
				t.Errorf("a start compiles %s", lib.name)
			}
			delete(declared, cmd.name)
		}
	}
	for name := range declared {
		t.Errorf("no library declares %s", name)
	}
}

func TestPartsOfABundledModuleArePrivate(t *testing.T) {
	parts := []string{
		`#!lua name=front
		local n = redis.require('back').n; redis.register_module{name = "m"}.command{syntax = "M." .. "N", callback = function() return n end}`,
		"#!lua name=back\nredis.export{n = 1}"}
	for _, first := range [][]string{{"M.N"}, {"EVAL", "return redis.call('M.N')", "0"}} {
		w := newWorld(t)
		w.ctx.Env.Table.AddModule(w.r.BundleModule(parts...))
		w.do("FUNCTION", "LOAD", "#!lua name=back\nredis.export{n = 2}")
		if got := w.do(first...) + w.do("EVAL", "return redis.require('back').n", "0"); got != ":1\r\n:2\r\n" {
			t.Errorf("%s and a script see %q, want 1 and 2", first, got)
		}
		if got := w.do("EVAL", "return redis.require('front')", "0"); !strings.Contains(got, "not found") {
			t.Errorf("a script requires a part: %q", got)
		}
	}
	if m := (*Runtime)(nil).BundleModule(parts...); m.Name != "m" || len(m.Commands) != 1 {
		t.Errorf("without a Runtime: %+v", m)
	}
}

func TestRecordingHasThePartsOfABundledModule(t *testing.T) {
	r := newModuleWorld(t).r
	rec := recording{Format: recordingFormat, Proto: 2, Name: "ts.get", Command: true, Args: []rawText{"k"}, Libraries: map[string]rawText{}}
	r.errors.recordLibrary(&rec, rec.Libraries, r.modules.bundled["ts.get"].lib)
	data, _ := json.Marshal(rec)
	if _, err := OpenReplay(data); err != nil {
		t.Error(err)
	}
}
