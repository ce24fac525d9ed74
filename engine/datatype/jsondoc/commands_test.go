package jsondoc

import (
	"bytes"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/inprocess"
)

type world struct {
	*inprocess.Server
	t      testing.TB
	client *inprocess.Client
}

func newWorld(t testing.TB) *world {
	s := inprocess.New(func(what string) { t.Fatalf("%.1000s", what) })
	s.Table().AddModule(Module())
	s.KS.Codecs = s.Table().Codecs()
	return &world{s, t, s.NewClient()}
}

// do returns the reply in RESP, or the content of a bulk string.
func (w *world) do(args ...string) string {
	var list [][]byte
	for _, a := range args {
		list = append(list, []byte(a))
	}
	w.client.Do(list)
	reply := strings.TrimSuffix(string(w.client.Take()), "\r\n")
	if _, content, ok := strings.Cut(reply, "\r\n"); ok && reply[0] == '$' {
		return content
	}
	return reply
}

func (w *world) want(part string, args ...string) {
	w.t.Helper()
	if got := w.do(args...); !strings.Contains(got, part) {
		w.t.Fatalf("%.100q: got %.200q, want %.200q", args, got, part)
	}
}

func TestReplies(t *testing.T) {
	text, err := os.ReadFile("testdata/replies.txt")
	if err != nil {
		t.Fatal(err)
	}
	for _, spec := range newWorld(t).Table().All() {
		name := strings.ToUpper(strings.ReplaceAll(spec.FullName(), "|", " "))
		if spec.Module == ModuleName && !bytes.Contains(text, []byte("\n"+name+" ")) {
			t.Errorf("no case calls %s", name)
		}
	}
	separator := regexp.MustCompile(`\r\n(\$\d+\r\n)?`)
	for proto, trial := range map[int]inprocess.Trial{2: inprocess.Panic, 3: inprocess.Savepoint} {
		w := newWorld(t)
		w.Trial = trial
		w.do("HELLO", fmt.Sprint(proto))
		for line := range strings.SplitSeq(string(text), "\n") {
			parts, before := strings.Split(line, " => "), w.KS.Digest()
			if len(parts) == 1 {
				continue
			}
			got, want := separator.ReplaceAllString(w.do(strings.Fields(parts[0])...), " "), parts[min(proto, len(parts))-1]
			if got != want && (want[0] != '-' || !strings.Contains(got, want[1:])) {
				t.Errorf("RESP%d %s: got %s, want %s", proto, parts[0], got, want)
			}
			if got[0] == '-' && w.KS.Digest() != before {
				t.Errorf("%s failed, but changed data", parts[0])
			}
		}
	}
}

func nested(n int) string { return strings.Repeat("[", n) + strings.Repeat("]", n) }

func TestLimits(t *testing.T) {
	w := newWorld(t)
	w.want(textTooDeep+" at line 2 column 129", "JSON.SET", "k", "$", "\n"+nested(129))
	w.want("OK", "JSON.MSET", "k", "$", nested(128), "o", "$", "{}")
	for _, args := range []string{"JSON.SET k $[0]", "JSON.SET o a", "JSON.MERGE o b", "JSON.ARRAPPEND k $"} {
		w.want(textTooDeep, append(strings.Fields(args), nested(128))...)
		if got := w.do(append(strings.Fields(args), nested(127))...); got[0] == '-' {
			t.Errorf("%s: %s", args, got)
		}
	}
	w.want(textTooDeep, "JSON.ARRINSERT", "k", "$[0]", "0", nested(127))
	w.want(string(errMatches), "JSON.DEL", "k", "$..*..*..*..*")
	w.want("deeper than 32", "JSON.GET", "k", "$"+strings.Repeat("[?@", 40))
	w.want("longer than", "JSON.GET", "k", strings.Repeat(".a", 40000))
	w.want("regular expression", "JSON.GET", "k", `$[?@=~"`+strings.Repeat("a{999}", 11)+`"]`)
	w.want("max-unit-bytes", "JSON.ARRAPPEND", "k", "$..*..*", `"`+strings.Repeat("x", 1<<20)+`"`)
	w.do("JSON.SET", "s", "$", `["`+strings.Repeat("x", 1<<20)+`"]`)
	w.want(string(errWork), "JSON.GET", "s", `$[?@=~"a{999}"]`)
}

func repeated(n int, format string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i)
	}
	return strings.Join(parts, ",")
}

const record = `{"id":%d,"name":"a product name","price":19.95,"tags":["new","sale"],"stock":{"shop":7,"open":true}}`

type byteCounter int

func (n *byteCounter) Set(key, value []byte)       { *n += byteCounter(len(key) + len(value) + 4) }
func (n *byteCounter) Patch(key, patch []byte)     { n.Set(key, patch) }
func (n *byteCounter) Delete(key []byte)           { n.Set(key, nil) }
func (n *byteCounter) DeleteRange(from, to []byte) { n.Set(from, to) }

// TestSmallUpdatesLogLittle checks the worst of many updates, which include splits, and the memory of each shape.
func TestSmallUpdatesLogLittle(t *testing.T) {
	for _, c := range []struct{ name, text, updates string }{
		{"records", "[" + repeated(10000, record) + "]", "NUMINCRBY k $[#].id 99999; SET k $[#].new 1; ARRPOP k $ #"},
		{"numbers", "[" + repeated(160000, "%d") + "]", "ARRINSERT k $ # 123456; ARRAPPEND k $ 1; ARRTRIM k $ 1 -1"},
		{"members", "{" + repeated(55000, `"user:%d":%[1]d`) + "}", `SET k a# 1; DEL k user:#; MERGE k $ {"b#":1}`},
		{"string", `"` + repeated(160000, "%d") + `"`, `STRAPPEND k "#"`},
	} {
		w := newWorld(t)
		w.want("OK", "JSON.SET", "k", "$", c.text)
		var memory int
		var worst byteCounter
		fmt.Sscanf(w.do("MEMORY", "USAGE", "k"), ":%d", &memory)
		w.KS.EncodeTurn(nil)
		for i := range 500 {
			for update := range strings.SplitSeq(strings.ReplaceAll(c.updates, "#", fmt.Sprint(17*i)), "; ") {
				var n byteCounter
				if got := w.do(strings.Fields("JSON." + update)...); got[0] == '-' {
					t.Fatal(update, got)
				}
				w.KS.EncodeTurn(&n)
				worst = max(worst, n)
			}
		}
		ratio := float64(memory) / float64(len(c.text))
		t.Logf("1 MB of %s: memory is %.2fx the text; an update logs at most %d bytes", c.name, ratio, worst)
		if worst == 0 || worst > 4096 || ratio == 0 || ratio > 1.5 {
			t.Fail()
		}
	}
}

func hotCommands(t testing.TB) map[string]func() {
	w, small := newWorld(t), `{"items":[`+repeated(10, record)+"]}"
	w.want("OK", "JSON.MSET", "small", "$", small, "large", "$", `{"items":[`+repeated(10000, record)+"]}")
	calls := map[string]func(){}
	for name, line := range map[string]string{
		"set": "JSON.SET|small|$|" + small, "get": "JSON.GET|small|$", "get-path": "JSON.GET|small|$.items[5].name",
		"set-path": "JSON.SET|small|$.items[5].id|7", "update": "JSON.NUMINCRBY|large|$.items[5000].stock.shop|1",
		"append": "JSON.ARRAPPEND|large|$.items|1234",
	} {
		args := bytes.Split([]byte(line), []byte("|"))
		calls[name] = func() {
			w.client.Out.Buf = w.client.Out.Buf[:0]
			w.client.Do(args)
			w.KS.EncodeTurn(nil)
		}
	}
	return calls
}

func TestHotCommandsDoNotAllocate(t *testing.T) {
	for name, do := range hotCommands(t) {
		if n := testing.AllocsPerRun(100, do); n > 0 {
			t.Errorf("%s allocates %v times", name, n)
		}
	}
}

func BenchmarkCommands(b *testing.B) {
	for name, do := range hotCommands(b) {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				do()
			}
		})
	}
}
