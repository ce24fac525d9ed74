package types

// This file declares what included files share. The language server reads each file alone, so it takes those names for globals.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripting/luasource"
)

// Includes returns an annotation file that declares the shared variables of flattened sources as globals. It skips invalid sources.
func Includes(sources []string) string {
	var stubs []string
	for _, source := range sources {
		for _, v := range sharedVariables(source) {
			if f, ok := v.Value.(*syntax.Function); ok && v.Constant() {
				stubs = append(stubs, fmt.Sprintf("\n---@return any ...\nfunction %s(%s) end\n", v.Name, parameters(f)))
			} else if syntax.Path(v.Value) != v.Name { // "local cjson = cjson" must not hide the global's type
				stubs = append(stubs, fmt.Sprintf("\n---@type any\n%s = nil\n", v.Name))
			}
		}
	}
	slices.Sort(stubs)
	return "---@meta\n-- The local variables that files share through includes.\n" + strings.Join(slices.Compact(stubs), "")
}

// sharedVariables returns the top-level variables of included files, and all variables that are used outside their own file.
func sharedVariables(source string) (shared []*syntax.Variable) {
	origins := luasource.MapOf(source)
	if origins == nil {
		return nil
	}
	tree, err := syntax.Parse(source, "@")
	if err != nil {
		return nil
	}
	var lineEnds []int
	for i := range len(source) {
		if source[i] == '\n' {
			lineEnds = append(lineEnds, i)
		}
	}
	fileOf := func(n syntax.Node) string {
		before, _ := slices.BinarySearch(lineEnds, n.Pos())
		return origins.At(1 + before).File
	}
	for _, s := range tree.Main.Body {
		if d, ok := s.(*syntax.Declaration); ok && fileOf(d) != "" {
			shared = append(shared, d.Vars...)
		}
	}
	for _, v := range tree.Variables {
		file := fileOf(v)
		if slices.ContainsFunc(slices.Concat(v.Reads, v.Writes), func(use *syntax.Name) bool { return fileOf(use) != file }) {
			shared = append(shared, v)
		}
	}
	return shared
}
