package server

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/corpus"
)

// TestSessionsCoverEveryCommand makes sure that every command of the server's table is called in a recorded session, or in the corpus of
// the data commands, which has a test like this of its own, but for those named here.
func TestSessionsCoverEveryCommand(t *testing.T) {
	s := startServer(t, nil)
	called := map[string]bool{}
	note := func(words []string) {
		args := make([][]byte, len(words))
		for i, w := range words {
			args[i] = []byte(w)
		}
		if len(args) == 0 {
			return
		}
		if spec, err := s.table.Resolve(args); err == nil {
			called[spec.FullName()] = true
		}
	}
	for _, dir := range []string{"testdata/sessions", "../engine/command/testdata"} {
		files, err := corpus.Glob(dir)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range files {
			for _, b := range f.Blocks {
				for _, l := range b.Lines {
					note(l.Args)
				}
			}
		}
	}
	// What Redis does not have is tested elsewhere.
	elsewhere := map[string]string{"backup": "testdata/backup.txt", "bigkeys": "bigkeys_test.go",
		"sync": "tests/replication", "psync": "tests/replication", "replconf": "tests/replication", "failover": "tests/replication",
		"cluster|migrateslots": "tests/shards", "cluster|getslotmigrations": "tests/shards", "cluster|slot-stats": "tests/shards",
		"module|inspect": "tests/modules",
		"pubsub|live":    "push_live_test.go",
		"cluster|assign": "tests/recovery", "cluster|inspect": "tests/recovery",
		"cluster|cancelslotmigrations": "tests/shards", "cluster|topology": "tests/shards", "cluster|forgetshard": "tests/shards",
		"migrate": "migrate_test.go", "script|coverage": "testdata/functions.txt", "script|explain": "scripting", "script|list": "scripting", "script|profile": "scripting",
		"script|errors": "testdata/replay.txt", "script|record": "testdata/replay.txt", "script|recording": "testdata/replay.txt",
		"script|deploy": "scripting", "script|show": "scripting",
		"script|stats": "scripting", "function|rollback": "scripting", "function|versions": "scripting",
		"hotkeys|get": "hotkeys_test.go", "hotkeys|reset": "hotkeys_test.go", "hotkeys|start": "hotkeys_test.go", "hotkeys|stop": "hotkeys_test.go", "hotkeys|help": "hotkeys_test.go"}
	for _, spec := range s.table.All() {
		name := spec.FullName()
		_, other := elsewhere[name]
		switch {
		case spec.Do == nil:
		case spec.Module == "ReJSON": // engine/datatype/jsondoc has a check like this
		case spec.Module == "bf", spec.Module == "timeseries", spec.Module == "array", spec.Module == "vectorset",
			spec.Module == "REDIS-ROARING": // and so has tests/modules
		case spec.Module == "search": // and engine/datatype/search
		case strings.Contains(name, "trigger"), strings.HasPrefix(name, "tzdata|"): // see tests/triggers
		case !called[name] && !other:
			t.Errorf("no session calls %s", name)
		case called[name] && other:
			t.Errorf("a session calls %s: it needs no exception", name)
		}
	}
}
