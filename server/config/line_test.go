package config

import (
	"slices"
	"strings"
	"testing"
)

func TestCommentsAfterSettings(t *testing.T) {
	hash := "#" + strings.Repeat("ab", 32)
	for line, want := range map[string][]string{
		"maxmemory 100mb # the cap":       {"100mb"},
		"maxmemory 100mb\t#the cap":       {"100mb"},
		"maxmemory 100mb #":               {"100mb"},
		`maxmemory 100mb # it's "so`:      {"100mb"},
		"save 900 1 300 10 #often":        {"900", "1", "300", "10"},
		`save "" # never`:                 {""},
		`rename-command CONFIG "" #off`:   {"CONFIG", ""},
		"requirepass #secret # why":       {"#secret"},
		`requirepass "a # b" ## why`:      {"a # b"},
		"user ann on " + hash + " # ~*":   {"ann", "on", hash},
		"loadmodule a.lua MARK # #a note": {"a.lua", "MARK", "#"},
		"loadmodule a.so NOGC # a note":   {"a.so", "NOGC"},

		// As in Redis.
		"requirepass #secret":             {"#secret"},
		"requirepass #":                   {"#"},
		"requirepass a#b":                 {"a#b"},
		"rename-command CONFIG #c":        {"CONFIG", "#c"},
		"user # on ~#a >#":                {"#", "on", "~#a", ">#"},
		"user ann #abc -@all":             {"ann", "#abc", "-@all"},
		"loadmodule a.lua MARK # SIZE 5":  {"a.lua", "MARK", "#", "SIZE", "5"},
		`maxmemory-protect a #b "#" c #`:  {"a", "#b", "#", "c", "#"},
		"sentinel-master-names one #two":  {"one", "#two"},
		"requirepass # not set":           nil,
		"requirepass my #1 password":      nil,
		"save # 900 1":                    nil,
		"rename-command CONFIG # hide it": nil,
		"maxmemory-protect a:* # b:*":     nil,
	} {
		v, err := parseLine(line, "line 7")
		if want == nil && (err == nil || !strings.HasPrefix(err.Error(), "line 7: ") || !strings.HasSuffix(err.Error(), errHashSign.Error())) {
			t.Errorf("parseLine(%q) = %q, %v; want an error with the line and the fix", line, v.Words, err)
		} else if want != nil && (err != nil || !slices.Equal(v.Words, want)) {
			t.Errorf("parseLine(%q) = %q, %v; want %q", line, v.Words, err, want)
		}
	}
}

func TestQuotedWordsAreNoComments(t *testing.T) {
	words := []string{"#", "#a", "##", "a#", "# a"}
	for _, name := range []string{"bind", "requirepass", "maxmemory-protect", "user", "loadmodule"} {
		line := name
		for _, word := range words {
			line += " " + Quote(word)
		}
		if v, err := parseLine(line, ""); err != nil || !slices.Equal(v.Words, words) {
			t.Errorf("parseLine(%q) = %q, %v; want %q", line, v.Words, err, words)
		}
	}
}

func TestErrorsOfLinesThatSeemRight(t *testing.T) {
	for line, want := range map[string]string{
		"maxmemory\u00a0100mb":        "U+00A0, which is no plain space",
		"maxmemory 100mb\u200b":       "U+200B, which is invisible",
		"requirepass “two words”":     "U+201C, which is no plain quote",
		"maxmemory = 100mb # “quote”": "line 7: maxmemory: wrong number of arguments: want one value",
		"maxmemory 100mb ; the cap":   "# before a comment",
	} {
		v, err := parseLine(line, "line 7")
		if err == nil {
			err = newTable().Give(v)
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", line, err, want)
		}
	}
}
