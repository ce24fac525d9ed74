package jsondoc

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

var suites = flag.String("suites", "", "a `directory` with JSONTestSuite's test_parsing and the JSONPath suite's cts.json")

func suitePath(t *testing.T, name string) string {
	if *suites == "" {
		t.Skip("needs outside files: make json-conformance")
	}
	return filepath.Join(*suites, name)
}

func decoded(text []byte) (v any) {
	if err := json.Unmarshal(text, &v); err != nil {
		return err
	}
	return v
}

// checkParse compares with encoding/json, and reports whether the text was accepted.
func checkParse(t *testing.T, text []byte) bool {
	v, err := Parse(text)
	if err != nil {
		limit := strings.Contains(err.Error(), textTooDeep) || strings.Contains(err.Error(), "out of range")
		if !limit && jsontext.Value(text).IsValid(jsontext.AllowDuplicateNames(true)) {
			t.Errorf("%.100q: %v", text, err)
		}
		return false
	}
	out := v.AppendJSON(nil)
	again, _ := Parse(out)
	if !jsontext.Value(out).IsValid() || !reflect.DeepEqual(decoded(text), decoded(out)) ||
		!bytes.Equal(again.AppendJSON(nil), out) {
		t.Errorf("%.100q became %.100q", text, out)
	}
	if v.tag == tagFloat && !bytes.Equal(appendFloat(nil, v.Float()), appendItem(nil, v.tag, v.b)) {
		t.Errorf("%s is not canonical", out)
	}
	return true
}

func TestConformanceOfJSON(t *testing.T) {
	files, _ := filepath.Glob(suitePath(t, "test_parsing/*.json"))
	if len(files) == 0 {
		t.Fatal("no cases")
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if ok, name := checkParse(t, text), filepath.Base(file); err != nil || name[0] != 'i' && ok != (name[0] == 'y') {
			t.Errorf("%s: accepted: %v, %v", name, ok, err)
		}
	}
	t.Logf("%d cases", len(files))
}

// anchored has evald's results for the cases that take ^ and $ as plain characters. Programs for 0.7.0 may rely on them as anchors.
var anchored = map[string]string{
	"$[?match(@, '^ab.*')]": `["abc","ab"]`, "$[?match(@, '.*bc$')]": `["abc"]`, "$[?match(@, 'a^b')]": `[]`, "$[?match(@, 'a$b')]": `[]`,
	"$[?search(@, '^b')]": `["bc"]`, "$[?search(@, 'b$')]": `["ab","b"]`,
}

func TestConformanceOfPaths(t *testing.T) {
	var suite struct {
		Tests []struct {
			Selector string
			Document json.RawMessage
			Result   any
			Results  []any
			Invalid  bool `json:"invalid_selector"`
		}
	}
	text, err := os.ReadFile(suitePath(t, "cts.json"))
	if err != nil || json.Unmarshal(text, &suite) != nil || len(suite.Tests) == 0 {
		t.Fatal("cannot read the cases: ", err)
	}
	w, valid, refused := newWorld(t), 0, 0
	for _, c := range suite.Tests {
		if c.Invalid { // RedisJSON's syntax is wider than the standard's, so these are only counted
			if _, err := Compile(c.Selector); err != nil {
				refused++
			}
			continue
		}
		valid++
		w.want("OK", "JSON.SET", "k", "$", string(c.Document))
		got := []byte(w.do("JSON.GET", "k", c.Selector))
		wanted := append(c.Results, c.Result)
		if result, ok := anchored[c.Selector]; ok {
			wanted = []any{decoded([]byte(result))}
		}
		if !slices.ContainsFunc(wanted, func(want any) bool { return reflect.DeepEqual(decoded(got), want) }) {
			t.Errorf("%q: got %s, want one of %v", c.Selector, got, wanted)
		}
	}
	t.Logf("%d valid paths; %d of %d invalid ones are refused", valid, refused, len(suite.Tests)-valid)
}

func FuzzParse(f *testing.F) {
	for _, text := range []string{"", "0.000012", "-1.50e+3", `{"a":[true,null,{}],"\u0061":"\ud83d\ude00\n"}`, "[1}", `{"a"}`,
		"{" + repeated(70, `"%d":1`) + `,"69":2}`, "18446744073709551615", "\"\xff\""} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) { checkParse(t, text) })
}

// FuzzPath checks that a path matches the same in a flat document and in a tree, and that writes keep the tree sound.
func FuzzPath(f *testing.F) {
	for _, path := range []string{"", "a[0].id", `$..['id',"\u0061",-1]`, "$.a[9:2:-3].*", "$..*", "$.o.k7",
		`$.a[?(@.id>=3 && !@.x || @.name=~"a.")]`, `$..[?search(value(@..name),'p') && length(@)<count($.*)]`} {
		f.Add(path)
	}
	text := `{"a":[` + repeated(25, record) + `],"o":{` + repeated(140, `"k%d":[]`) + "}}"
	flat, _ := Parse([]byte(text))
	f.Fuzz(func(t *testing.T, path string) {
		p, err := Compile(path)
		if err != nil {
			return
		}
		matches, err := (&Finder{work: maxWork - 100_000}).find(flat, p.steps, false)
		if err != nil || len(p.steps) == 0 {
			return
		}
		var want []string
		for _, v := range matches {
			want = append(want, string(v.AppendJSON(nil)))
		}
		w := newWorld(t)
		w.want("OK", "JSON.SET", "k", "$", text)
		w.want("["+strings.Join(want, ",")+"]", "JSON.GET", "k", p.String())
		w.do("JSON.ARRINSERT", "k", path, "0", "[1]")
		w.do("JSON.ARRPOP", "k", path)
		w.do("JSON.MERGE", "k", path, `{"id":null,"k3":null,"tags":{}}`)
		w.do("JSON.DEL", "k", path)
		w.checkStructure()
	})
}

func loadFields(version int, fields ...any) (*engine.ModuleValue, error) {
	d := rdb.ModuleData{Version: version}
	for _, field := range fields {
		switch v := field.(type) {
		case int:
			d.Fields = append(d.Fields, rdb.ModuleField{Tag: rdb.IntField, Int: uint64(v)})
		case float64:
			d.Fields = append(d.Fields, rdb.ModuleField{Tag: rdb.DoubleField, Float: v})
		case string:
			d.Fields = append(d.Fields, rdb.ModuleField{Tag: rdb.StringField, String: []byte(v)})
		}
	}
	return load(d)
}

func unhex(s string) string {
	b, _ := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	return string(b)
}

const cborSample = "a2 617a 86 f4 f6 3863 f93e00 fa47c35000 fb3ff199999999999a 6161 83 d84d42feff d8544200c4 da0001000042c03f"

func TestEncodingVersions(t *testing.T) {
	check := func(want string, version int, fields ...any) {
		t.Helper()
		got := ""
		if m, err := loadFields(version, fields...); err == nil {
			got = string(Root(m).AppendJSON(nil))
		}
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	check(`{"a":[null,"s",2.0,-1,true]}`, 0, 32, 1, 128, "a", 64, 5, 1, 2, "s", 4, 2.0, 8, -1, 16, "1")
	check("[1]", 2, "[1]", 0)
	check(`{"z":[false,null,-100,1.5,100000.0,1.1],"a":[[-2],[-4.0],[1.5]]}`, 4, unhex(cborSample))
	check("", 0, 64, 1<<60)
	check("", 3, "[")
	check("", 3, "1", "2")
	check("", 5, "1")
	for _, bad := range []string{"a10101", "f97c00", "0101", "9bffffffffffffffff", "d84d41fe", "61ff", strings.Repeat("81", 999)} {
		check("", 4, unhex(bad))
	}
	for n := range len(unhex(cborSample)) {
		check("", 4, unhex(cborSample)[:n])
	}
}

func FuzzCBOR(f *testing.F) {
	f.Add(unhex(cborSample))
	f.Fuzz(func(t *testing.T, data string) {
		if m, err := loadFields(4, data); err == nil && !json.Valid(Root(m).AppendJSON(nil)) {
			t.Error("invalid JSON")
		}
	})
}
