package lint

// This file compares the error codes in the server's source with those of docs/reference/errors.md.

import (
	"fmt"
	"go/ast"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// replies reports whether a directory has code whose errors can reach a client.
// The bundled functions declare their codes in their headers.
func replies(dir string) bool {
	return inAny(dir, "engine persistence cluster scripting server") &&
		!inAny(dir, "cluster/remote server/console server/metrics scripting/project")
}

// notErrorCodes are the first words of texts that look like an error reply, but are none.
const notErrorCodes = `CONTINUE DEBUG ENCRYPTED EXEC EXPERIMENTAL FAILOVER FLUSHALL FULLRESYNC JSON KEYS KILL KNN LAG METRICS PRIVATE
RDB RDMA RESTORE RSS SAMPLE SCAN SORT START STS SUN TLS UPDATE WAL`

func TestErrorCodesAreDocumented(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/errors.md")
	if err != nil {
		t.Fatal(err)
	}
	documented := map[string]bool{}
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(string(page), -1) {
		for _, m := range regexp.MustCompile("`([A-Z]+)").FindAllStringSubmatch(cell, -1) {
			documented[m[1]] = true
		}
	}
	source := goErrorCodes(t)
	maps.Copy(source, luaErrorCodes(t))
	for _, word := range strings.Fields(notErrorCodes) {
		delete(source, word)
	}
	for _, code := range slices.Sorted(maps.Keys(source)) {
		if !documented[code] {
			t.Errorf("%s: add the error code %s to docs/reference/errors.md, or to notErrorCodes if it is none", source[code], code)
		}
	}
	for _, code := range slices.Sorted(maps.Keys(documented)) {
		if source[code] == "" {
			t.Errorf("docs/reference/errors.md lists the error code %s, which the source lacks", code)
		}
	}
}

// goErrorCodes returns the upper-case words that begin a text in the Go source, each with one of its places.
func goErrorCodes(t *testing.T) map[string]string {
	codes, pattern := map[string]string{}, regexp.MustCompile(`^-?([A-Z]{3,}) ($|[A-Za-z%'])`)
	for _, f := range moduleFiles(t) {
		if !replies(path.Dir(f.path)) || strings.HasSuffix(f.path, "_test.go") {
			continue
		}
		continuations := map[ast.Node]bool{}
		ast.Inspect(f.tree, func(node ast.Node) bool {
			if sum, ok := node.(*ast.BinaryExpr); ok && sum.Op == token.ADD {
				continuations[sum.Y] = true
			}
			if literal, ok := node.(*ast.BasicLit); ok && !continuations[node] {
				text, _ := strconv.Unquote(literal.Value)
				if m := pattern.FindStringSubmatch(text); m != nil {
					codes[m[1]] = fmt.Sprintf("%s: %.60q", f.path, text)
				}
			}
			return !isHelpOrLog(node)
		})
	}
	return codes
}

// isHelpOrLog reports whether the texts in a node describe commands or parameters, or go to the server log.
func isHelpOrLog(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.KeyValueExpr:
		return slices.Contains([]string{"Syntax", "Summary", "Complexity", "Help"}, fmt.Sprint(n.Key))
	case *ast.CompositeLit:
		list, ok := n.Type.(*ast.ArrayType)
		return ok && fmt.Sprint(list.Elt) == "string"
	case *ast.CallExpr:
		method, ok := n.Fun.(*ast.SelectorExpr)
		return ok && slices.Contains([]string{"Debug", "Info", "Warn"}, method.Sel.Name)
	}
	return false
}

// luaErrorCodes returns the codes that the bundled modules raise or return, each with one of its files.
func luaErrorCodes(t *testing.T) map[string]string {
	root, codes := os.DirFS("../../.."), map[string]string{}
	pattern := regexp.MustCompile(`(?:fail|error|error_reply|rollback|err *=)[( {]*['"]([A-Z]{3,}) `)
	files, _ := fs.Glob(root, "scripts/modules/*.lua")
	for _, name := range files {
		text, err := fs.ReadFile(root, name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range pattern.FindAllStringSubmatch(string(text), -1) {
			codes[m[1]] = name
		}
	}
	if len(codes) == 0 {
		t.Error("found no error code in the bundled modules: does the pattern still fit?")
	}
	return codes
}
