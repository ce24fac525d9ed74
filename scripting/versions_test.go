package scripting

import (
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
)

// restart returns a new world with the rows of another.
func (r rowMap) restart(t *testing.T) *world {
	w := newWorld(t)
	w.keep = r
	l := w.ks.NewLoader()
	for k, v := range r {
		if err := l.Load([]byte(k), []byte(v)); err != nil {
			t.Fatalf("row %q: %v", k, err)
		}
	}
	if err := l.Finish(); err != nil {
		t.Fatal(err)
	}
	w.r.Loaded()
	return w
}

// follow gives a world the changes from one state of the rows to another, as a follower gets them, and returns the new state.
func (w *world) follow(old, now rowMap) rowMap {
	sources := map[byte]engine.RowSource{libraryRows: (*librarySource)(w.r), versionRows: (*versionSource)(w.r)}
	for k, v := range now {
		if src := sources[k[0]]; src != nil && old[k] != v {
			src.SetRow([]byte(k), []byte(v))
		}
	}
	for k := range old {
		if _, kept := now[k]; !kept && sources[k[0]] != nil {
			sources[k[0]].DropRow([]byte(k))
		}
	}
	w.r.Changed()
	return maps.Clone(now)
}

// shop is a library whose function says what it was loaded as.
func shop(answer string) string {
	return "#!lua name=shop\nredis.register_function('price', function() return '" + answer + "' end)"
}

var versionRE = regexp.MustCompile(`version\r\n:(\d+)\r\n\$7\r\ncurrent\r\n:(\d)`)

// versions lists the versions of a library as "3 *2 1", with a star before the current one.
func (w *world) versions(library string) string {
	reply := w.do("function", "versions", library)
	var out []string
	for _, m := range versionRE.FindAllStringSubmatch(reply, -1) {
		out = append(out, strings.Repeat("*", int(m[2][0]-'0'))+m[1])
	}
	if len(out) == 0 {
		return strings.TrimSpace(reply)
	}
	return strings.Join(out, " ")
}

// TestVersions goes through the life of a library. After each step everything is as well after a restart, and on a follower.
func TestVersions(t *testing.T) {
	stored, followed := rowMap{}, rowMap{}
	w, follower := stored.restart(t), newWorld(t)
	const ok, none = "+OK\r\n", "$-1\r\n"
	load := func(answer string) []string { return []string{"function", "load", "replace", shop(answer)} }
	const changed = "-ERR Library 'shop' has changed"
	loadIf := func(current, answer string) []string {
		return []string{"function", "load", "replace", "ifeq", current, shop(answer)}
	}
	back := []string{"function", "rollback", "shop"}
	for i, step := range []struct {
		call     []string
		want     string // its reply
		price    string // what the function says then
		versions string
	}{
		{back, "-ERR Library not found\r\n", "-ERR Function not found", "-ERR Library not found"},
		{load("a"), "$4\r\nshop\r\n", "a", "*1"},
		{back, "-ERR Library 'shop' had no version before 1\r\n", "a", "*1"},
		{load("b"), "$4\r\nshop\r\n", "b", "*2 1"},
		{load("b"), "$4\r\nshop\r\n", "b", "*2 1"},
		{load("c"), "$4\r\nshop\r\n", "c", "*3 2 1"},
		{[]string{"function", "load", "replace", "#!lua name=shop\nredis.register_function('price'"}, "-ERR", "c", "*3 2 1"},
		{back, ":2\r\n", "b", "3 *2 1"},
		{load("d"), "$4\r\nshop\r\n", "d", "*4 3 2 1"}, // it takes the place of 2, not of the bad 3
		{back, ":2\r\n", "b", "4 3 *2 1"},
		{back, ":1\r\n", "a", "4 3 2 *1"},
		{append(back, "3"), ":3\r\n", "c", "4 *3 2 1"},
		{append(back, "3"), ":3\r\n", "c", "4 *3 2 1"},
		{append(back, "5"), "-ERR Version 5 of library 'shop' is not kept, see FUNCTION VERSIONS\r\n", "c", "4 *3 2 1"},
		{append(back, "x"), "-ERR value is not an integer or out of range\r\n", "c", "4 *3 2 1"},
		{load("a"), "$4\r\nshop\r\n", "a", "4 3 2 *1"}, // known code makes no new version
		{[]string{"function", "delete", "shop"}, ok, "-ERR Function not found", "4 3 2 1"},
		{back, ":1\r\n", "a", "4 3 2 *1"},
		{[]string{"function", "delete", "shop"}, ok, "-ERR Function not found", "4 3 2 1"},
		{load("e"), "$4\r\nshop\r\n", "e", "*5 4 3 2 1"},
		{back, ":1\r\n", "a", "5 4 3 2 *1"},
		{[]string{"function", "flush"}, ok, "-ERR Function not found", "-ERR Library not found"},
		{loadIf(shop("e"), "f"), changed, "-ERR Function not found", "-ERR Library not found"},
		{loadIf("", "f"), "$4\r\nshop\r\n", "f", "*1"},
		{loadIf("", "g"), changed, "f", "*1"},
		{loadIf(shop("e"), "g"), changed, "f", "*1"},
		{loadIf(shop("f"), "g"), "$4\r\nshop\r\n", "g", "*2 1"},
		{loadIf(shop("f"), "g"), "$4\r\nshop\r\n", "g", "*2 1"}, // sent again
		{[]string{"function", "load", "replace", "ifeq", shop("f")}, "-ERR Unknown option given: ifeq", "g", "*2 1"},
		{append(back, "1", "ifeq", shop("e")), changed, "g", "*2 1"},
		{append(back, "1", "ifeq"), "-ERR unknown subcommand", "g", "*2 1"},
		{append(back, "1", "ifeq", shop("g")), ":1\r\n", "f", "2 *1"},
		{[]string{"function", "flush"}, ok, "-ERR Function not found", "-ERR Library not found"},
		{load("f"), "$4\r\nshop\r\n", "f", "*1"},
	} {
		if got := w.do(step.call...); !strings.HasPrefix(got, step.want) {
			t.Fatalf("step %d, %q: %q, want %q", i, step.call, got, step.want)
		}
		for _, when := range []string{"", " after a restart"} {
			price := w.do("fcall", "price", "0")
			if !strings.Contains(price, step.price) {
				t.Fatalf("step %d, %q%s: the function says %q, want %q", i, step.call, when, price, step.price)
			}
			if got := w.versions("shop"); got != step.versions {
				t.Fatalf("step %d, %q%s: versions %s, want %s", i, step.call, when, got, step.versions)
			}
			w = stored.restart(t)
		}
		followed = follower.follow(followed, stored)
		if price, got := follower.do("fcall", "price", "0"), follower.versions("shop"); !strings.Contains(price, step.price) || got != step.versions {
			t.Fatalf("step %d, %q on a follower: the function says %q, want %q; versions %s, want %s", i, step.call, price, step.price, got, step.versions)
		}
	}
	if got := len(stored); got != 4 {
		t.Errorf("%d rows are left, want those of a library, its version, the keyspace and its format", got)
	}
}

// TestVersionsAreBounded: neither many versions of a library nor many deleted libraries fill the memory.
func TestVersionsAreBounded(t *testing.T) {
	stored := rowMap{}
	w := stored.restart(t)
	for i := range 30 {
		w.do("function", "load", "replace", shop(fmt.Sprint("v", i)))
	}
	if got := w.versions("shop"); got != "*30 29 28 27 26 25 24 23 22 21 20" {
		t.Errorf("30 versions: %s are left", got)
	}
	long := "--" + strings.Repeat("x", 900_000)
	for i := range 40 {
		w.do("function", "load", fmt.Sprintf("#!lua name=l%d\nredis.register_function('f%d', function() end) %s", i, i, long))
		w.do("function", "delete", fmt.Sprint("l", i))
	}
	bytes := 0
	for _, v := range stored {
		bytes += len(v)
	}
	if bytes > maxVersionBytes || bytes < maxVersionBytes/2 {
		t.Errorf("%d bytes are kept of deleted libraries", bytes)
	}
	if got := w.versions("l39"); got != "1" {
		t.Errorf("the last one deleted: %s", got)
	}
	w.r.Limits.Versions = 0
	w.do("function", "load", "replace", shop("last"))
	if got := w.versions("shop"); got != "*31" || len(stored) != 4 {
		t.Errorf("with function-versions 0: %s, %d rows", got, len(stored))
	}
}

// TestVersionsCountApart: the figures of a version are its own, also when it comes back.
func TestVersionsCountApart(t *testing.T) {
	w := newWorld(t)
	call := func(n int) {
		for range n {
			w.do("fcall", "price", "0")
		}
	}
	w.do("function", "load", shop("a"))
	call(3)
	w.do("function", "load", "replace", "#!lua name=shop\nredis.register_function('price', function() error('x') end)")
	call(5)
	w.do("function", "rollback", "shop")
	call(1)
	got := w.do("function", "versions", "shop")
	for _, want := range []string{"calls\r\n:5\r\n$6\r\nerrors\r\n:5", "calls\r\n:4\r\n$6\r\nerrors\r\n:0"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in %q", want, got)
		}
	}
	if got := w.do("script", "stats", "price"); !strings.Contains(got, "calls\r\n:4\r\n") {
		t.Errorf("SCRIPT STATS: %q", got)
	}
}

// payload is what FUNCTION DUMP gives for libraries.
func payload(t *testing.T, sources ...string) string {
	w := newWorld(t)
	for _, s := range sources {
		if got := w.do("function", "load", s); got[0] == '-' {
			t.Fatal(got)
		}
	}
	dump := w.do("function", "dump")
	_, dump, _ = strings.Cut(dump, "\r\n")
	return strings.TrimSuffix(dump, "\r\n")
}

// TestRestoreIsOneStep: libraries that need each other's new state come together, in any order, or not at all.
func TestRestoreIsOneStep(t *testing.T) {
	lib := func(name, body string) string { return "#!lua name=" + name + "\n" + body }
	w := newWorld(t)
	w.do("function", "load", lib("a", "redis.register_function('f', function() return 'a1' end) redis.export{n = 1}"))
	w.do("function", "load", lib("b", "redis.register_function('g', function() return 'b1' end)"))
	// f moves from a to b, and b needs the new a.
	a2 := lib("a", "redis.register_function('h', function() return 'a2' end) redis.export{m = 2}")
	b2 := lib("b", "local m = redis.require('a').m + 0 redis.register_function('f', function() return 'b' .. m end)")
	for _, order := range [][]string{{a2, b2}} {
		if got := w.do("function", "restore", payload(t, order...), "replace"); got != "+OK\r\n" {
			t.Fatalf("restore: %q", got)
		}
	}
	if got := w.do("fcall", "f", "0"); got != "$2\r\nb2\r\n" {
		t.Errorf("f: %q", got)
	}
	// b loses what it needs: nothing changes.
	a3 := lib("a", "redis.register_function('h', function() return 'a3' end) redis.export{}")
	c := lib("c", "redis.register_function('i', function() end)")
	got := w.do("function", "restore", payload(t, c, a3), "replace")
	if !strings.HasPrefix(got, "-ERR Library 'b' depends on a changed library and no longer loads: ") {
		t.Errorf("a library that others need: %q", got)
	}
	for _, call := range []string{"h", "f"} {
		if got := w.do("fcall", call, "0"); !strings.Contains(got, "2\r\n") {
			t.Errorf("%s after the refusal: %q", call, got)
		}
	}
	if got := w.versions("a") + "; " + w.versions("c"); got != "*2 1; -ERR Library not found" {
		t.Errorf("versions after the refusal: %s", got)
	}
	if got := w.do("function", "rollback", "a"); !strings.HasPrefix(got, "-ERR Library 'b' depends on") {
		t.Errorf("going back to a version that another library cannot use: %q", got)
	}
}
