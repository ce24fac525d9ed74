package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"
)

const mit = "Permission is hereby granted, free of charge,\nto any person obtaining a copy"

// renderModule renders the notices of a module with these files, of which the package "used" is linked.
func renderModule(t *testing.T, files map[string]string) (string, error) {
	root, tree := t.TempDir(), fstest.MapFS{"used/license.go": {}}
	for name, text := range files {
		tree[name] = &fstest.MapFile{Data: []byte(text)}
	}
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	return render([]linked{{ImportPath: "m/used", Dir: filepath.Join(root, "used"), Module: module{Path: "m", Version: "v1", Dir: root}}})
}

func TestOnlyLinkedCodeIsCredited(t *testing.T) {
	text, err := renderModule(t, map[string]string{
		"LICENSE": mit, "NOTICE": "by Ann", "used/COPYING": "by Bo. " + mit, "unused/LICENSE": "by Cy",
	})
	for part, want := range map[string]bool{"m v1: LICENSE": true, mit: true, "by Ann": true, "by Bo": true, "by Cy": false} {
		if strings.Contains(text, part) != want {
			t.Errorf("contains %q = %v, want %v (error: %v)", part, !want, want, err)
		}
	}
}

func TestUnrecognizedLicenceFails(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"none":       {"NOTICE": mit},
		"unknown":    {"LICENSE": "All rights reserved."},
		"nested":     {"LICENSE": mit, "used/LICENSE": "GNU GENERAL PUBLIC LICENSE"},
		"restricted": {"LICENSE": mit + ", subject to the Commons Clause"},
		"partly GPL": {"LICENSE": mit + ". Parts are under the GNU General Public License."},
		"partly MPL": {"LICENSE": mit + ". Parts are under the Mozilla Public License."},
		"SSPL":       {"LICENSE": mit + ". Parts are under the Server Side Public License."},
		"BSL":        {"LICENSE": mit + ". Parts are under the Business Source License."},
		"RSAL":       {"LICENSE": mit + ". Parts are under the Redis Source Available License."},
		"BSD-4":      {"LICENSE": mit + ". All advertising materials must name the author."},
	} {
		if _, err := renderModule(t, files); err == nil || !strings.Contains(err.Error(), "m v1") {
			t.Errorf("%s: error = %v, want one that names the module", name, err)
		}
	}
}

// A new dependency with an unrecognized licence fails here, before a release.
func TestDependenciesAreLicensed(t *testing.T) {
	t.Chdir("../../..")
	packages, err := list("linux/amd64")
	if err != nil {
		t.Fatal(err)
	}
	var modules []linked // some distributions move Go's own licence out of GOROOT
	for _, p := range packages {
		if !p.Standard {
			modules = append(modules, p)
		}
	}
	text, err := render(modules)
	if err != nil || !strings.Contains(text, "github.com/cockroachdb/pebble/v2") || strings.Contains(text, "chromedp") {
		t.Errorf("want Pebble and no dependency of tests; error: %v", err)
	}
}
