package search

// Comparison with the replies of Redis Stack that valkey-search has recorded.

import (
	"bytes"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

var checkout = flag.String("valkey-search", "", "a checkout of valkey-search, for TestConformance")

// An answer without a suite is a command that loads data.
type answer struct {
	Suite, Test string
	Command     []any
	Failed      bool
	Reply       []any

	words     []string
	err       string // evald's
	got, want []result
	shown     int // rows of the recorded reply
}

type result = map[string]string

// bytesOf undoes the encoding of testdata/answers.py. The order within a list is arbitrary.
func bytesOf(v any) string {
	switch v := v.(type) {
	case string:
		var b []byte
		for _, r := range v {
			b = append(b, byte(r))
		}
		return string(b)
	case []any:
		var parts []string
		for _, element := range v {
			parts = append(parts, bytesOf(element))
		}
		slices.Sort(parts)
		return fmt.Sprint(parts)
	}
	return "nil"
}

func recorded(v reply.Value) any {
	switch {
	case v.IsNull():
		return nil
	case v.IsAggregate():
		list := []any{}
		for _, element := range v.Elems {
			list = append(list, recorded(element))
		}
		return list
	}
	runes := make([]rune, len(v.Text))
	for i := range runes {
		runes[i] = rune(v.Text[i])
	}
	return string(runes)
}

// results returns the rows of a reply, each with the key and sort key before it. The total of FT.SEARCH is a row too.
func (a *answer) results(list []any) (all []result) {
	if strings.EqualFold(a.words[0], "FT.SEARCH") {
		all = append(all, result{"(total)": bytesOf(list[0])})
	}
	r := result{}
	for _, v := range list[1:] {
		fields, ok := v.([]any)
		if !ok {
			r[fmt.Sprintf("(%d)", len(r))] = bytesOf(v)
			continue
		}
		for i := 0; i+1 < len(fields); i += 2 {
			r[bytesOf(fields[i])] = bytesOf(fields[i+1])
		}
		if len(fields)%2 == 1 {
			r["(error)"] = bytesOf(fields[len(fields)-1])
		}
		all, r = append(all, r), result{}
	}
	if len(r) > 0 {
		all = append(all, r)
	}
	return all
}

func sameText(a, b string) bool {
	if a == b {
		return true
	}
	x, xOK := parseNumber(a)
	y, yOK := parseNumber(b)
	return xOK && yOK && x != y && math.Abs(x-y) <= 1e-6*max(1, min(math.Abs(x), math.Abs(y)))
}

// differing returns the rows that only one side has. Rows with equal sort keys may come in any order, so for sorted
// replies it is enough that the same rows come with the same sequence of keys.
func (a *answer) differing() (got, want []result) {
	want = slices.Clone(a.want)
	for _, r := range a.got {
		if i := slices.IndexFunc(want, func(w result) bool { return maps.EqualFunc(r, w, sameText) }); i >= 0 {
			want = slices.Delete(want, i, i+1)
		} else {
			got = append(got, r)
		}
	}
	if at := slices.IndexFunc(a.words, func(s string) bool { return strings.EqualFold(s, "SORTBY") }); at >= 0 && len(got)+len(want) == 0 {
		name := strings.TrimPrefix(a.words[at+1+int(truth(strings.EqualFold(a.words[0], "FT.AGGREGATE")))], "@")
		for i := range a.got {
			if !sameText(a.got[i][name], a.want[i][name]) {
				return a.got[i : i+1], a.want[i : i+1]
			}
		}
	}
	return got, want
}

func TestConformance(t *testing.T) {
	if *checkout == "" {
		t.Skip("needs -valkey-search; see make search-conformance")
	}
	export := exec.Command("python3", "testdata/answers.py", *checkout)
	export.Stderr = os.Stderr
	lines, err := export.Output()
	if err != nil {
		t.Fatal(err)
	}
	w, counts := newWorld(t), map[string]int{}
	for line := range bytes.Lines(lines) {
		var a answer
		if err := json.Unmarshal(line, &a); err != nil {
			t.Fatal(err)
		}
		for _, word := range a.Command {
			a.words = append(a.words, bytesOf(word))
		}
		v := w.call(a.words...)
		if a.Suite == "" {
			if w.ks.EncodeTurn(nil); v.Kind == '-' {
				t.Fatalf("%q: %s", a.words, v.Text)
			}
			continue
		}
		if v.Kind == '-' {
			a.err = v.Text
		} else {
			a.got = a.results(recorded(v).([]any))
		}
		if !a.Failed {
			a.want = a.results(a.Reply)
		}
		verdict := "the same"
		if got, want := a.differing(); a.Failed != (a.err != "") || len(got)+len(want) > 0 {
			a.got, a.want, a.shown = got, want, len(a.want)
			if verdict = a.explain(); verdict == "" {
				verdict = "UNEXPLAINED"
				if counts[a.Suite+": "+verdict] < 10 {
					t.Errorf("%s: %q\n got %.200q %s\nwant %.200q failed: %t", a.Test, a.words, got, a.err, want, a.Failed)
				}
			}
		}
		counts[a.Suite+": "+verdict]++
	}
	for _, verdict := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[verdict], verdict)
	}
	if len(counts) == 0 {
		t.Error("the checkout has no recorded replies")
	}
}

// explain names the difference, if it is one that docs/reference/compatibility.md lists. got and want have only the differing rows.
func (a *answer) explain() string {
	line := strings.ToLower(strings.Join(a.words, " "))
	has := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(line) }
	const text = `"(a|hello)"`
	switch {
	case a.Failed && a.Suite == "text" && has(`'.*'`):
		return "accepted: two apostrophes"
	case a.Failed && has(`^ft.aggregate json_idx1 .* load \* apply .*@`):
		return "accepted: a field of a JSON index that was not loaded by name"
	case a.Failed && has(`apply (strlen|substr|contains|startswith|timefmt)\(`):
		return "accepted: a number where a function needs text"
	case a.Failed && has(`apply .*`+text) && has(`\)[<>]=?\(`):
		return "accepted: ordering a number and text"
	case a.Failed:
		return ""
	case strings.Contains(a.err, "unsupported function") && has(`apply parsetime\(`):
		return "refused: parsetime"
	case strings.Contains(a.err, "is not a number") && has(`apply \w+\(`+text):
		return "refused: text where a function needs a number"
	case a.err != "":
		return ""
	case a.Suite == "text" && len(a.got) > len(a.want) && slices.ContainsFunc(a.got, hasTypographicValue):
		return "punctuation and spaces outside ASCII separate words"
	case len(a.want) == 0 && a.shown == 10 && has(`^ft.aggregate .* sortby `) && !has(` (limit|max) `):
		return "SORTBY without a limit returns all rows"
	case has(`return \d+ @`) && a.equalAfter(func(name, got, want string) bool { return want == "" || isSortKey(name, got, want) }):
		return "RETURN accepts @ before a name"
	case a.equalAfter(isSortKey):
		return "the sort key of a number begins with #"
	case a.equalAfter(func(_, got, want string) bool { return got == "nan" && want == "-nan" }):
		return "NaN has no sign"
	case has(`apply \S+/`) && a.equalAfter(func(_, got, want string) bool { return strings.HasSuffix(got, "inf") && want == "nan" }):
		return "division by 0 gives infinity"
	case has(`apply (timefmt|minute|hour|day\w*|month\w*|year)\(-[\d.]+[,)]`) && a.equalAfter(isResult):
		return "times before 1970 work"
	case has(`apply (upper|lower)\([^"]`) && a.equalAfter(isResult):
		return "accepted: a number where a function needs text"
	case a.equalAfter(func(_, got, want string) bool { return got == "" && want == "nil" }):
		return "no null in place of a missing or empty result"
	}
	return ""
}

func isSortKey(name, got, want string) bool {
	return name == "(1)" && strings.HasPrefix(got, "#") && want == "$"+got[1:]
}

func isResult(name, _, _ string) bool { return name == "result" }

// equalAfter reports whether the rows are the same, apart from the differences that tolerated accepts.
func (a *answer) equalAfter(tolerated func(name, got, want string) bool) bool {
	want := slices.Clone(a.want)
	for _, r := range a.got {
		i := slices.IndexFunc(want, func(w result) bool {
			return !slices.ContainsFunc(slices.AppendSeq(slices.Collect(maps.Keys(r)), maps.Keys(w)), func(name string) bool {
				return !sameText(r[name], w[name]) && !tolerated(name, r[name], w[name])
			})
		})
		if i < 0 {
			return false
		}
		want = slices.Delete(want, i, i+1)
	}
	return len(want) == 0
}

func hasTypographicValue(r result) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(r)), hasTypographic)
}
