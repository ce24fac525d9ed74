// Package moves takes every kind of key, attribute and named row through every route between servers, and compares the two ends.
package moves

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/server"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

var (
	buildDir string
	built    sync.Once
)

func TestMain(m *testing.M) {
	buildDir, _ = os.MkdirTemp("", "moves")
	defer os.RemoveAll(buildDir)
	m.Run()
}

func evald(t *testing.T) string {
	path := filepath.Join(buildDir, "evald")
	built.Do(func() {
		if err := os.Rename(proctest.Build(t), path); err != nil {
			t.Fatal(err)
		}
	})
	return path
}

// A view is what a server shows of the keys and the attributes.
type view struct {
	keys       map[string]string
	attributes map[attribute.ID]string
}

func look(c *proctest.Conn) view {
	v := view{map[string]string{}, map[attribute.ID]string{}}
	for _, k := range kinds() {
		v.keys[k.name] = run("TYPE $; "+k.read, k.key(), c.Try)
	}
	for id, p := range probes() {
		v.attributes[id] = p.show(c)
	}
	return v
}

func TestEverythingThroughEveryRoute(t *testing.T) {
	for _, r := range routes() {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			trip := &trip{T: t}
			target := r.move(trip)
			before, after := trip.before, look(target)
			for _, k := range kinds() {
				if a, b := before.keys[k.name], after.keys[k.name]; a != b && !(k.onlyEvald && r.medium == attribute.Redis) {
					t.Errorf("the key %s was %.300q, and is %.300q", k.name, a, b)
				}
			}
			for _, a := range attribute.All() {
				p, was, is := probes()[a.ID], before.attributes[a.ID], after.attributes[a.ID]
				switch held := r.medium.Holds(a.ID); {
				case slices.Contains(r.except, a.ID), !held && p.incidental:
				case held && was != is:
					t.Errorf("%s: the source showed %.900q, and the target shows %.900q", a.Name, was, is)
				case !held && was == is:
					t.Errorf("%s: both ends show %.300q, so the declaration or the probe is wrong", a.Name, is)
				case r.tool && !p.silent && held == strings.Contains(trip.said, a.Name):
					t.Errorf("%s: carried is %v, but the tool said:\n%s", a.Name, held, trip.said)
				}
			}
			if r.medium.Holds(attribute.Owners) {
				wantClerksPermissions(target)
			}
		})
	}
}

// wantClerksPermissions checks that the library of the clerk cannot read the secret, neither before that user exists nor afterwards.
func wantClerksPermissions(c *proctest.Conn) {
	c.WantMatch("owner of library|NOPERM|ACL failure", "SET watched{m} 1")
	c.Do("ACL SETUSER " + clerk)
	c.WantMatch("NOPERM|ACL failure", "SET watched{m} 1")
	c.WantMatch("NOPERM|ACL failure", "FCALL peek 1 secret{m}")
	c.Do("ACL SETUSER clerk ~secret*")
	c.Want("OK", "SET watched{m} 1")
	c.Want("42", "FCALL peek 1 secret{m}")
}

func TestEveryAttributeIsKnown(t *testing.T) {
	for _, k := range namedrow.Kinds() {
		if a := attribute.Of(attribute.ID(k.Prefix)); a.Name == "" || a.Place != attribute.InRow {
			t.Errorf("the named rows %q are no attribute", k.Prefix)
		}
	}
	for _, a := range attribute.All() {
		if probes()[a.ID].show == nil {
			t.Errorf("%s: no probe", a.Name)
		}
	}
}

func TestEveryKindOfKeyIsKnown(t *testing.T) {
	want := slices.Collect(maps.Keys(server.Commands().Codecs()))
	for k := engine.TypeNone + 1; k < engine.TypeModule; k++ {
		want = append(want, k.String())
	}
	c := proctest.StartNode(t, evald(t)).Dial()
	seed(c)
	for _, k := range kinds() {
		name := c.Try("TYPE", k.key())
		want = slices.DeleteFunc(want, func(other string) bool { return other == name })
		run(k.read, k.key(), must(c))
	}
	if len(want) > 0 {
		t.Errorf("no key has the types %q", want)
	}
}

// movesData matches the calls with which values or libraries leave or enter a server.
var movesData = regexp.MustCompile(`rdb\.NewFile(Writer|Reader)|\.(Export|Import|SetRecord|DumpLibraries|WriteRDB|RowsToRDB)\(|"RESTORE"`)

// A file that begins to move data must name its route, or say why it is none.
func TestEveryRouteIsKnown(t *testing.T) {
	known := map[string]string{
		"cli/aof/aof.go":                       "only Redis writes append-only files",
		"cli/aof/replay.go":                    "the same",
		"cli/deploytarget.go":                  "it deploys new code",
		"cli/trialload.go":                     "the same, on a scratch server",
		"cluster/remote/libraries.go":          "the same",
		"cli/verify/modules.go":                "the same",
		"cli/record/snapshot.go":               "it keeps an export as it is",
		"cli/salvage/stores.go":                "it moves slots between stopped stores, with the code of a slot move",
		"cli/transfer/probe.go":                "it stores nothing",
		"cli/migrate/preflight.go":             "the same",
		"scripting/project/luatest/scratch.go": "DUMP and RESTORE, to a scratch server",
		"cli/verify/races.go":                  "the same",
		"server/console/change.go":             "DUMP and RESTORE, for Undo",
		"server/subsystems.go":                 "it connects SAVE",
		"engine/dump.go":                       "it makes the payloads of all routes",
	}
	media := map[attribute.Medium]bool{}
	for _, r := range routes() {
		media[r.medium] = true
		for _, file := range r.files {
			known[file] = r.name
		}
	}
	if len(media) != int(attribute.Store)+1 {
		t.Errorf("the routes have only the media %v", media)
	}
	root := os.DirFS("../..")
	for _, dir := range []string{"engine", "persistence", "cluster", "scripting", "server", "cli"} {
		err := fs.WalkDir(root, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			text, err := fs.ReadFile(root, path)
			if call := movesData.Find(text); call != nil && known[path] == "" {
				t.Errorf("%s has %s, but belongs to no route", path, call)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
