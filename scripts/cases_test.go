// Tests of the .cases files: those of the library are valid, and each rule of the format refuses what
// breaks it.
package scripts

import (
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
)

// Every function has valid cases.
func TestCases(t *testing.T) {
	if _, err := readCases(areaFiles, Libraries()); err != nil {
		t.Fatal(err)
	}
}

const goodCases = `refused
SET @s | 5
stock_reserve @s @h @q | a 4 60
# two are not left
stock_reserve @s @h @q | b 2 60
----
[0 retry]

repeated
stock_reserve @s @h @q | a "" 60
----
[1 3]

bench share=200
SET bench:{all} | 100
stock_reserve @s @h @q | cart~ 1 600000

bench idle
stock_reserve @s @h @q | cart~ 1 600000
`

// casesFile parses the cases of stock_reserve.
func casesFile(src string) (Cases, error) {
	functions := map[string]Pattern{}
	for _, name := range []string{"stock_reserve", "sem_inspect"} {
		f, _, _ := LookupFunction(name)
		functions[name] = f.Pattern
	}
	return parseCases("stock_reserve", src, functions)
}

func TestParseCases(t *testing.T) {
	c, err := casesFile(goodCases)
	if err != nil {
		t.Fatal(err)
	}
	reserve := func(args ...string) Call { return Call{"stock_reserve", []string{"@s", "@h", "@q"}, args} }
	want := Cases{
		Refused: []Case{{Before: []Call{{"SET", []string{"@s"}, []string{"5"}}, reserve("a", "4", "60")}, Call: reserve("b", "2", "60"),
			Reply: "[0 retry]"}},
		Repeated: []Case{{Call: reserve("a", `""`, "60"), Reply: "[1 3]"}},
		Bench: []Case{{Before: []Call{{"SET", []string{"bench:{all}"}, []string{"100"}}}, Call: reserve("cart~", "1", "600000"), Share: 200},
			{Call: reserve("cart~", "1", "600000"), Variant: "idle"}},
	}
	if !reflect.DeepEqual(c, want) {
		t.Errorf("got  %+v\nwant %+v", c, want)
	}
}

func TestMalformedCases(t *testing.T) {
	_, refused, _ := strings.Cut(goodCases, "\n\nrepeated")
	refused = strings.TrimSuffix(goodCases, "\n\nrepeated"+refused)
	for _, tt := range []struct {
		name, old, new string // the edit that breaks the file
		err            string
	}{
		{"title", "repeated", "repeats", `9: "repeats": want refused, repeated, bench`},
		{"words after a title", "repeated", "repeated twice", "9: "},
		{"no reply", "\n----\n[1 3]", "", "9: want calls and"},
		{"reply of a benchmark", "bench idle\n", "bench idle\nstock_reserve @s @h @q | a 1 1\n----\n", "18: want calls and"},
		{"no calls", "bench idle\nstock_reserve @s @h @q | cart~ 1 600000\n", "bench idle\n", "18: want calls and"},
		{"time to retry", "[1 3]", "[1 retry]", "12: only a refused call"},
		{"another function", "stock_reserve @s @h @q | b", "sem_inspect @s |\n#", "5: the last call is one of sem_inspect"},
		{"unknown function", "stock_reserve @s @h @q | a 4", "stock @s @h @q | a 4", "3: stock is not a function"},
		{"no |", "| a 4", "a 4", "3: "},
		{"keys", "@s @h @q | a 4", "@s @h | a 4", "3: 2 keys and 3 arguments: want FCALL stock_reserve 3"},
		{"arguments", "| a 4 60", "| a 4", "3: 3 keys and 2 arguments"},
		{"foreign key", "SET @s", "SET bench:s", "2: key bench:s"},
		{"foreign key of a benchmark", "SET bench:{all}", "SET all", "15: key all"},
		{"share", "share=200", "share=0", "14: share=0: want a number from 1"},
		{"two variants", "bench idle", "bench idle long", "18: "},
		{"variant twice", "bench idle", "bench", "18: second benchmark"},
		{"no benchmark", goodCases[strings.Index(goodCases, "\nbench share"):], "", "1: no bench"},
		{"nothing refused", refused, "", "1: want either a refused call or"},
		{"reason and case", "repeated", "never refused: it cannot be\n\nrepeated", "1: want either a refused call or"},
		{"no reason", refused, "never refused: ", `1: "never refused: "`},
		{"reason with a call", refused, "never refused: it cannot be\nSET @s | 5", "2: a reason stands alone"},
		{"a reason", refused, "never refused: it cannot be", ""},
		{"counts, and changes nothing", "repeated", "every call counts: it does\n\nrepeated", "1: want either a repeated call or"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if !strings.Contains(goodCases, tt.old) {
				t.Fatalf("the edit of %q changes nothing", tt.old)
			}
			_, err := casesFile(strings.Replace(goodCases, tt.old, tt.new, 1))
			if tt.err == "" && err != nil || tt.err != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.err)) {
				t.Fatalf("got %v, want %q", err, tt.err)
			}
		})
	}
}

// A function without cases is an error, and so are cases without a function, or for one that only reads.
func TestCasesBesideTheirFunction(t *testing.T) {
	stock, _, _ := LookupFunction("stock_reserve")
	inspect, _, _ := LookupFunction("sem_inspect")
	libs := []Library{{Functions: []Function{stock, inspect}}}
	for _, tt := range []struct{ file, text, err string }{
		{"lock/sem_inspect.cases", "bench\nsem_inspect @s |\n", ""},
		{"lock/sem_inspect.cases", "repeated\nsem_inspect @s |\n----\n[]\n\nbench\nsem_inspect @s |\n", "lock/sem_inspect.cases:1: a function that only reads"},
		{"lock/other.cases", "", "lock/other.cases: there is no other.lua beside it"},
		{"util/sem_inspect.cases", "", "util/sem_inspect.cases: there is no sem_inspect.lua beside it"},
		{"util/README", "", "lock/sem_inspect.lua has no sem_inspect.cases beside it"},
	} {
		fsys := fstest.MapFS{"util/stock_reserve.cases": {Data: []byte(goodCases)}, tt.file: {Data: []byte(tt.text)}}
		_, err := readCases(fsys, libs)
		if tt.err == "" && err != nil || tt.err != "" && (err == nil || !strings.HasPrefix(err.Error(), tt.err)) {
			t.Errorf("%s: got %v, want %q", tt.file, err, tt.err)
		}
	}
}
