package reqgen

import (
	"math"
	"regexp"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

func TestTemplates(t *testing.T) {
	m := New(1, 1, 3)
	if err := m.Add(1, []string{"{%{seq:9..10}}", "%{uniform:-4..-4}%{zipf::2}", "%{same}", "", "%%{a}%{data}%"}); err != nil {
		t.Fatal(err)
	}
	var b []byte
	for _, n := range []string{"9", "10", "9"} {
		b, _ = m.Append(b[:0])
		if want := respclient.AppendCommand(nil, "{"+n+"}", "-40", n, "", "%{a}xxx%"); string(b) != string(want) {
			t.Errorf("got %q, want %q", b, want)
		}
	}
	if n := testing.AllocsPerRun(100, func() { m.Append(b[:0]) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	for _, bad := range []string{"%{", "%{x}", "%{same}", "%{seq:0}", "%{seq:2..1}", "%{seq:1:1}", "%{zipf:5:NaN}", "%{data:-1}", "%{random:x}"} {
		if m.Add(1, []string{bad}) == nil {
			t.Errorf("%s was accepted", bad)
		}
	}
}

func TestFrequencies(t *testing.T) {
	check := func(name any, weights []float64, draw func() int) {
		const n = 50_000
		seen, sum := make([]float64, len(weights)), 0.0
		for range n {
			seen[draw()]++
		}
		for _, w := range weights {
			sum += w
		}
		for i, w := range weights {
			if want := n * w / sum; math.Abs(seen[i]-want) > 4*math.Sqrt(want) {
				t.Errorf("%v: %d was drawn %v times, want about %.0f", name, i, seen[i], want)
			}
		}
	}
	m := New(1, 1, 1)
	for _, w := range []int{7, 1, 2} {
		m.Add(w, nil)
	}
	check("mix", []float64{7, 1, 2}, func() int { _, i := m.Append(nil); return i })
	for _, s := range []float64{0.5, 0.99, 1, 3} {
		z := newZipf(4, s)
		check(s, []float64{1, math.Pow(2, -s), math.Pow(3, -s), math.Pow(4, -s)}, func() int { return int(z.rank(m.rng) - 1) })
	}
}

func FuzzTemplate(f *testing.F) {
	f.Add("a%{zipf:1..9:1.5}%%{%{same}%{seq:3}%{uniform}\r\n")
	f.Fuzz(func(t *testing.T, arg string) {
		m := New(1, 10, 3)
		if m.Add(1, []string{arg}) != nil {
			return
		}
		b, _ := m.Append(nil)
		if v, err := reply.Parse(b); err != nil || len(v) != 1 || len(v[0].Elems) != 1 {
			t.Fatalf("%q: %v", b, err)
		}
	})
}

func TestRandomValuesDiffer(t *testing.T) {
	m := New(1, 1, 3)
	if err := m.Add(1, []string{"<%{random:21}%{random}>"}); err != nil {
		t.Fatal(err)
	}
	first, _ := m.Append(nil)
	second, _ := m.Append(nil)
	if want := regexp.MustCompile(`^\*1\r\n\$26\r\n<[a-p]{24}>\r\n$`); !want.Match(first) || string(first) == string(second) {
		t.Errorf("requests are %q and %q", first, second)
	}
}
