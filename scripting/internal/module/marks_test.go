//go:build amd64 && !race

package module

import (
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// A call that gets into a leaf, even for a panic, would silently make it slower. Without go:nosplit, Go could preempt it.
func TestLeaves(t *testing.T) {
	if testing.CoverMode() != "" {
		t.Skip("not applicable: coverage counters change the code")
	}
	for name, leaf := range leaves() {
		if leaf == nil {
			t.Errorf("%s calls another function", name)
			continue
		}
		symbol := runtime.FuncForPC(reflect.ValueOf(*leaf).FieldByName("code").Pointer()).Name()
		dir, function, _ := strings.Cut(strings.TrimPrefix(symbol, "github.com/evald/evald/"), ".")
		files, _ := filepath.Glob("../../../" + dir + "/*.go")
		if !slices.ContainsFunc(files, func(file string) bool {
			source, _ := os.ReadFile(file)
			return strings.Contains(string(source), "\n//go:nosplit\nfunc "+function+"(")
		}) {
			t.Errorf("%s lacks the directive go:nosplit", symbol)
		}
	}
}
