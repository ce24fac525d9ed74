package scripting

import (
	"strings"
	"testing"
)

func moduleSaying(word string) string {
	return "#!lua name=m\nredis.register_module{name = 'm'}.command{syntax = 'SAY', callback = function() return '" + word + "' end}"
}

// One runtime stands for the store of a group, whose leaders have different files.
func TestModuleFilesOfChangingLeaders(t *testing.T) {
	r := isolatedRuntime()
	ld := &r.loader
	r.opt.KS.Begin(true)
	defer r.opt.KS.End()
	for i, step := range []struct {
		file, runs string
		alone      bool
	}{{"a", "a", false}, {"b", "b", false}, {"a", "b", false}, {"c", "c", false}, {"a", "c", false}, {"b", "c", false}, {"a", "a", true}} {
		ld.files = []ModuleFile{{Path: "m.lua", Library: "m", Source: moduleSaying(step.file)}}
		_, err := r.DeployModuleFiles(step.alone)
		if got := r.libs.byName["m"].text(); err != nil || got != moduleSaying(step.runs) {
			t.Fatalf("step %d: error %v, and the module is %s", i, err, got)
		}
		if aside := r.SetAside(); (len(aside) > 0) != (step.file != step.runs) {
			t.Errorf("step %d: set aside: %v", i, aside)
		}
	}
	err := ld.editDurably(func() ([]string, error) { return ld.addLibraries([]string{moduleSaying("client")}, true) })
	if err == nil || !strings.Contains(err.Error(), "comes from loadmodule") {
		t.Errorf("a client's replacement gives %v", err)
	}
	ld.files = nil
	if flushed := r.libs.removeAll(ld.ownLibraries()); len(flushed) > 0 {
		t.Errorf("a leader without the line flushes %v", flushed)
	}
}
