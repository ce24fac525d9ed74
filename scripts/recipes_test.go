package scripts

import (
	"strings"
	"testing"
)

func TestRecipes(t *testing.T) {
	if n := len(Recipes()); n != 8 {
		t.Errorf("%d recipes, want 8", n)
	}
	for _, f := range Recipes() {
		_, advice, _ := strings.Cut(f.Script, "\n-- Move up to the function")
		if _, _, ok := LookupFunction(strings.Fields(strings.TrimPrefix(advice, "s") + " none")[0]); !ok {
			t.Errorf("%s names no bundled function to move up to", f.Name)
		}
		if n := strings.Count(f.Script, "\n"); n < 5 || n > 25 || len(f.Keys) == 0 || len(f.Reply.Values) == 0 {
			t.Errorf("%s has %d lines, and the header %+v", f.Name, n, f.Pattern)
		}
	}
}

func TestOrphanedCommentsAreDropped(t *testing.T) {
	const shared = "\n-- About a.\n\nlocal a = 1\n\n-- About b and c.\n-- More.\n\nlocal b = 2\n\nlocal c = 3\n\n-- About d.\n\nlocal d = 4\n"
	if got, want := strings.TrimSpace(shake(shared, "return c")), "-- About b and c.\n-- More.\n\nlocal c = 3"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
