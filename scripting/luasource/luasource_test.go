package luasource

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
)

func flatten(files map[string]string, main, prelude string) (string, error) {
	return Flatten(main, files[main], prelude, func(name string) (string, error) {
		if text, ok := files[name]; ok {
			return text, nil
		}
		return "", fs.ErrNotExist
	})
}

func TestFlatten(t *testing.T) {
	files := map[string]string{
		"s/main.lua":  "#!lua\n--- @include \"inc/a\"\n-- include: lib/b.lua inc/a.lua\nreturn a + b",
		"s/inc/a.lua": "-- @include '../../lib/b.lua';  \nlocal a = b",
		"lib/b.lua":   "local b = p\n",
		"pre.lua":     "local p = 1\n",
	}
	const want = "#!lua\n--#line 1 ../pre.lua\nlocal p = 1\n--#line 1 ../lib/b.lua\nlocal b = p\n--#line 2 inc/a.lua\nlocal a = b\n" +
		"--#line 4\nreturn a + b\n"
	if got, err := flatten(files, "s/main.lua", "pre.lua"); got != want || err != nil {
		t.Errorf("got %q, %v\nwant %q", got, err, want)
	}
}

func TestTextThatIsNoDirective(t *testing.T) {
	for _, source := range []string{
		"-- include: the user's id", "-- include: a.lua and more", "-- @includes 'a'", "x = 1 -- @include 'a'",
		"--[[\n--- @include 'a'\n]]", "s = [==[ ]]\n-- include: a.lua\n]==]", "s = 'a\\\n-- include: a.lua\\\n'",
	} {
		if HasIncludes(source) {
			t.Errorf("%q has a directive", source)
		}
	}
	for _, before := range []string{"s = '--[['", `s = "\"[["`, "-- [[", "--[[ ]] t[a[1]] = 1 - -1", "-- it's"} {
		if !HasIncludes(before + "\n--- @include 'a'") {
			t.Errorf("%q hides the directive below it", before)
		}
	}
}

func TestIncludeErrors(t *testing.T) {
	for name, want := range map[string]string{
		"gone":         `d/m.lua:2: cannot include "gone": there is no d/gone.lua or gone.lua`,
		"a":            "d/b.lua:1: circular include: d/a.lua -> d/b.lua -> d/a.lua",
		"m":            "d/m.lua:2: circular include: d/m.lua -> d/m.lua",
		"../../x":      "outside the project",
		`..\..\x`:      "outside the project",
		"/d/a":         "outside the project",
		"../whole.lua": "is a whole script or library",
	} {
		files := map[string]string{"d/m.lua": "\n-- @include '" + name + "'", "d/a.lua": "-- @include 'b'", "d/b.lua": "-- @include 'a'",
			"whole.lua": "#!lua name=x", "../x.lua": ""}
		if _, err := flatten(files, "d/m.lua", ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %s", name, err, want)
		}
	}
}

// In a random graph of includes, each line of code says where it is from. The map must agree, also for a copy without comments.
func TestOriginsOfRandomProjects(t *testing.T) {
	for seed := range testseed.Range(uint64(300)) {
		rng, files := rand.New(rand.NewPCG(seed, 0)), map[string]string{}
		for file := range 6 {
			name := fmt.Sprintf("f%d.lua", file)
			for line := 1; line <= 1+rng.IntN(12); line++ {
				origin := Place{strings.TrimPrefix(name, "f0.lua"), line}
				choices := []string{"", "-- a comment", "--#line 99 stale.lua", fmt.Sprintf("  at(%q) --[[ x ]]", origin)}
				if file < 5 {
					choices = append(choices, fmt.Sprintf("--- @include 'f%d'", file+1+rng.IntN(5-file)))
				}
				files[name] += choices[rng.IntN(len(choices))] + "\n"
			}
		}
		flat, err := flatten(files, "f0.lua", "")
		if err != nil {
			t.Fatal(err)
		}
		stripped := ""
		for l := range lines(flat) {
			if len(l.code) > 0 {
				stripped += string(l.code) + "\r\n"
			}
		}
		if FingerprintOf(stripped) != FingerprintOf(flat) || FingerprintOf(stripped+"x()") == FingerprintOf(flat) {
			t.Fatalf("seed %d: fingerprints do not follow the code of\n%s", seed, flat)
		}
		for _, text := range []string{flat, stripped} {
			origins, seen := MapThrough(text, flat), map[Place]bool{}
			for l := range lines(text) {
				at := origins.At(l.number)
				if len(l.code) > 0 && (string(l.code) != fmt.Sprintf("at(%q)", at) || seen[at]) {
					t.Fatalf("seed %d: line %d is mapped to %v in\n%s", seed, l.number, at, text)
				}
				seen[at] = true
			}
		}
	}
}

func TestHeading(t *testing.T) {
	for source, want := range map[string]Heading{
		"--[[\r\n  Extend a lock.\r\n\r\n  Input: x\r\n]]\r\nreturn 1":      {"", "Extend a lock.", "return 1"},
		"#!lua\n-------\n--- Adds.\n-- @name add\nx()\n-- @name late":       {"add", "Adds.", "x()"},
		"--[==[ @name a/b:c ]==] \n-- text\n-- @purpose The purpose.":       {"a/b:c", "The purpose.", ""},
		"--#line 1 p.lua\n-- @name theirs\np()\n--#line 1\n-- Mine.\nown()": {"", "Mine.", "own()"},
		"-- @name two words\nreturn '-- no comment'":                        {"", "", "return '-- no comment'"},
		"-- " + strings.Repeat("word ", 30):                                 {"", strings.Repeat("word ", 15) + "word", ""},
	} {
		if got := HeadingOf(source); got != want {
			t.Errorf("%q: got %q, want %q", source, got, want)
		}
	}
}

func FuzzSource(f *testing.F) {
	f.Add("#!lua\n--[=[ @name x\n]=] s = '\\'' --#line 3 a\n--#line 2 b\n-- @include 'a'\nreturn [[\n]]", "-- include: m.lua")
	f.Fuzz(func(t *testing.T, source, other string) {
		if name := HeadingOf(source).Name; name != "" && !ValidName(name) || !ValidName(ToName(source)) {
			t.Errorf("invalid name for %q", source)
		}
		MapThrough(source, other).At(len(source))
		flatten(map[string]string{"m.lua": source, "a.lua": other}, "m.lua", "")
	})
}
