package scripts

import (
	"slices"
	"strings"
	"testing"
)

func headerOf(lines ...string) Header { return ParseComment(append(lines, "@name f"), 1)[0] }

func TestBuildKeys(t *testing.T) {
	h := headerOf("@key hold=hold:{<show>}:<seat> (string)", "@key log (list)", "@key all=shows:<kind> (set)", "@key [more...] (any)",
		"@arg seat (integer)", "@arg show (string)", "@arg kind (film|play)")
	if len(h.Problems) > 0 {
		t.Fatal(h.Problems)
	}
	for _, tt := range []struct{ prefix, given, args, want string }{
		{"", "l", "7,a,film", "hold:{a}:7 l shows:film"},
		{"shop", "l m n", "-7,a,play", "shop:hold:{a}:-7 shop:l shop:shows:play shop:m shop:n"},
		{"shop:", "{l}", "0,}:{%3A<seat>,film", "shop:hold:{%7D%3A%7B%253A<seat>}:0 shop:{l} shop:shows:film"},
		{"", "l", "7,,film", "show is part of a key and must not be empty"},
		{"", "l", "07,a,film", `seat is part of a key and must be of type (integer), got "07"`},
		{"", "l", "7,a,opera", `kind is part of a key and must be of type (film|play), got "opera"`},
		{"", "l", "7,a", "kind is part of a key and is missing"},
		{"", "", "7,a,film", "f takes these keys from its caller: log [more...]; got 0"},
	} {
		keys, err := h.BuildKeys(tt.prefix, strings.Fields(tt.given), strings.Split(tt.args, ","))
		got := strings.Join(keys, " ")
		if err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("BuildKeys(%q, %q, %q) = %s, want %s", tt.prefix, tt.given, tt.args, got, tt.want)
		}
	}
	if keys, err := headerOf("@key k=total (string)").BuildKeys("", []string{"extra"}, nil); err == nil {
		t.Errorf("a key too many gave %q", keys)
	}
}

func TestKeySets(t *testing.T) {
	for _, tt := range []struct{ key, value, want string }{
		{"q=<a> (queue) text", "o:%", "q:{o:%}:ready q:{o:%}:delayed q:{o:%}:leased q:{o:%}:body q:{o:%}:dead q:{o:%}:wake"},
		{"m=mail:<a!> (mutex)", "o:1", "lock:{mail:o:1} lock:{mail:o:1}:fence"},
		{"s=mail (semaphore)", "", "sem:{mail} sem:{mail}:weights"},
		{"k=k:{<a!>}:<a> (any)", "o:1", "k:{o:1}:o%3A1"},
		{"q=<a> (queue)", "a}b", `a is part of a key and must not contain braces, got "a}b"`},
		{"q=<a> (queue)", "", "a is part of a key and must not be empty"},
	} {
		keys, err := headerOf("@key "+tt.key, "@arg a (string)").BuildKeys("", nil, []string{tt.value})
		got := strings.Join(keys, " ")
		if err != nil {
			got = err.Error()
		}
		if got != tt.want {
			t.Errorf("@key %s for %q = %s, want %s", tt.key, tt.value, got, tt.want)
		}
	}
	for key, want := range map[string]string{"q": "want the name", "q=q:{<a>}": "without braces", "q=<b>": "<b> names no @arg",
		"[q=<a>]": "cannot have", "q...=<a>": "cannot have", "q=x<a>": "separate it"} {
		problems := headerOf("@key first=x (mutex)", "@key "+key+" (queue)", "@arg a (string)").Problems
		if len(problems) != 1 || problems[0].Line != 2 || !strings.Contains(problems[0].Text, want) {
			t.Errorf("@key %s (queue): problems %v, want %q in line 2", key, problems, want)
		}
	}
}

func TestInvalidTemplates(t *testing.T) {
	args := []string{"@arg a (string)", "@arg f (number)", "@arg d (ms)", "@arg [o] (string)", "@arg [r...] (string)"}
	for key, want := range map[string]string{
		"k=": "want a template", "k=x:<b>": "<b> names no @arg", "k=x:<o>": "optional or repeated", "k=x:<r>": "optional or repeated",
		"k=x:<f>": "spell differently", "k=x:<d>": "spell differently", "k=<a>:x": "must not begin",
		"k=x:<a><a>": "separate it", "k=x:<a>-<a>": "separate it", "k=x<a>": "separate it", "k=x:<a": "separate it",
		"k=x:{}:<a>": "hash tag", "k=x:{<a>": "hash tag", "k={x}{<a>}": "hash tag", "k=x%3A": "use only", "k=x'": "use only",
		"[k=x:<a>]": "cannot have", "[k]=x": "cannot have", "k...=x": "cannot have", "k=x:<a>...": "cannot have", "g[].k=x": "cannot have",
	} {
		problems := headerOf(slices.Concat([]string{"@key first (any)", "@key " + key + " (any)"}, args)...).Problems
		if len(problems) != 1 || problems[0].Line != 2 || !strings.Contains(problems[0].Text, want) {
			t.Errorf("@key %s: problems %v, want %q in line 2", key, problems, want)
		}
	}
	if h := headerOf("@key [k=x:y] (any)"); len(h.Problems) > 0 || h.Keys[0].Default != "x:y" || h.Keys[0].Template != "" {
		t.Errorf("a key with a default: %+v", h)
	}
	if h := headerOf("@arg a=x (string)"); len(h.Problems) == 0 {
		t.Error("an argument has a template")
	}
}

func TestDeprecatedField(t *testing.T) {
	if h := headerOf("@deprecated Use g,", "@deprecated which is faster.", "Adds."); h.Deprecated != "Use g, which is faster." ||
		h.Purpose != "Adds." {
		t.Errorf("got %+v", h)
	}
	if h := headerOf("@deprecated"); len(h.Problems) > 0 || h.Deprecated == "" {
		t.Errorf("without a text: %+v", h)
	}
}
