package lua

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Coverage tells the lines that have run, and changes no result.
func TestCover(t *testing.T) {
	const source = `local n = 0
local function odd(i)
  if i % 2 == 1 then
    return true
  end
  return false
end
local function never()
  n = 100
end
for i = 1, 5 do
  if odd(i) then
    n = n + 1
  elseif i > 10 then
    n = 'far'
  end
end
while n < 10 do n = n + 1 end
local t = {
  n,
  n or never(),
}
return t[1] == 10 and #t or 'wrong'`
	s := New()
	p, err := s.Load(source, "@x")
	if err != nil {
		t.Fatal(err)
	}
	p.Cover()
	lines := func() (ran, missed []int) {
		state := map[int]bool{}
		for line, ok := range p.Covered {
			before, known := state[line]
			state[line] = ok && (before || !known)
		}
		for _, line := range slices.Sorted(maps.Keys(state)) {
			if state[line] {
				ran = append(ran, line)
			} else {
				missed = append(missed, line)
			}
		}
		return ran, missed
	}
	if ran, missed := lines(); len(ran) > 0 || len(missed) < 10 {
		t.Errorf("before the run: ran %v, missed %v", ran, missed)
	}
	for range 2 {
		if e := s.Run(p, func(c *Call) {
			if got := c.Arg(1); !got.IsNumber() || got.Number() != 2 {
				t.Errorf("the result is %v", got.TypeName())
			}
		}); e != nil {
			t.Fatal(e)
		}
	}
	if _, missed := lines(); fmt.Sprint(missed) != "[9 15]" {
		t.Errorf("missed %v, want [9 15]", missed)
	}

	// A debugger ends the coverage, and sees every line.
	stops := 0
	s.SetBudget(Budget{Slice: 1})
	s.HookLines(p, func(*Call) int { stops++; return 0 })
	if e := s.Run(p, nil); e != nil || stops < 20 {
		t.Errorf("%d stops, %v", stops, e)
	}
	s.UnhookLines()
}

// Random programs give the same results with marks in them.
func TestCoverChangesNothing(t *testing.T) {
	testtier.Slow(t)
	s := New()
	result := func(source string, load func(string, string, Meter) (*Proto, error), mark func(*Proto)) (text string) {
		p, err := load(source, "@x", nil)
		if err != nil { // a few of them do not compile
			return err.Error()
		}
		mark(p)
		if e := s.Run(p, func(c *Call) { text = string(c.CheckBytes(1)) }); e != nil {
			return e.Error()
		}
		return text
	}
	for seed := range testseed.Range(uint64(500)) {
		source := randomProgram(rand.New(rand.NewPCG(seed, 1)))
		want := result(source, s.LoadMetered, func(*Proto) {})
		for _, got := range []string{result(source, s.LoadMetered, (*Proto).Cover), result(source, s.LoadProbed, (*Proto).MarkProbes)} {
			if got != want {
				t.Fatalf("seed %d: got\n%s\nwant\n%s", seed, got, want)
			}
		}
	}
}
