package lint

import (
	"path"
	"slices"
	"strings"
	"testing"
)

// The package comment of every public package ends with one of these.
const (
	supportedNote      = "This package is part of evald's supported Go API."
	implementationNote = "This package is implementation, not part of evald's supported Go API; its exported names keep working."
)

func supportedPackages() []string {
	return []string{"client", "evaldtest", "evaldtest/disk", "scripts", "server"}
}

// implementationPackages are public only because a release has exported them. Add nothing here.
func implementationPackages() []string {
	return strings.Fields(`bench cli cli/line cli/prompt internal/wire/respclient cluster command console
		engine engine/bitops engine/chunked engine/command engine/compact engine/decimal engine/dict engine/double engine/geohash
		engine/glob engine/hll engine/intset engine/lcs engine/list engine/listpack engine/omap engine/order internal/wire/quote engine/rdb
		engine/stream engine/xxh3 engine/zset generate metrics persistence persistence/raftlog persistence/wal project scripting/project/luatest
		replica cluster/peer scripting scripting/check scripting/lua scripting/lua/syntax scripting/types
		server/acl server/certs server/config server/logs server/poll server/resp`)
}

// publicPackages returns the comment of each package that another module can import, apart from examples and end-to-end tests.
func publicPackages(t *testing.T) map[string]string {
	comments := map[string]string{}
	for _, f := range moduleFiles(t) {
		dir := path.Dir(f.path)
		if f.test || f.tree.Name.Name == "main" || in(dir, "examples") || in(dir, "tests") || strings.Contains("/"+dir+"/", "/internal/") {
			continue
		}
		comments[dir] += f.tree.Doc.Text()
	}
	return comments
}

func TestPublicPackages(t *testing.T) {
	comments := publicPackages(t)
	for note, dirs := range map[string][]string{supportedNote: supportedPackages(), implementationNote: implementationPackages()} {
		for _, dir := range dirs {
			if !strings.HasSuffix(comments[dir], "\n\n"+note+"\n") {
				t.Errorf("%s: the package comment must end with the paragraph %q", dir, note)
			}
		}
	}
	for dir := range comments {
		if !slices.Contains(supportedPackages(), dir) && !slices.Contains(implementationPackages(), dir) {
			t.Errorf("%s is a new public package, whose names could never change: move it under internal/", dir)
		}
	}
}
