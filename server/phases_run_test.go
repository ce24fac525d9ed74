package server

import "testing"

func TestSchedule(t *testing.T) {
	var ran string
	step := func(name string) func() { return func() { ran += name } }
	after := proceed
	sc := newSchedule([]phase{
		{in: ordinary | nested | restricted, step: step("a"), deadline: func() int64 { return 9 }, close: step("A")},
		{in: ordinary, off: true, step: step("x"), deadline: func() int64 { return 1 }, close: step("X")},
		{in: ordinary | nested, commits: true, branch: func() flow { ran += "c"; return after }},
		{in: nested, step: step("n")},
		{in: ordinary, step: step("o"), deadline: func() int64 { return 5 }, close: step("O")},
	})
	for want, run := range map[string]func(){
		"aco": func() { sc.run(ordinary) }, "acn": func() { sc.run(nested) }, "a": func() { sc.run(restricted) },
		"o": sc.resume, "AO": sc.close,
	} {
		ran = ""
		if run(); ran != want {
			t.Errorf("ran %q, want %q", ran, want)
		}
	}
	if ran, after = "", handedOver; sc.run(ordinary) != handedOver || ran != "ac" {
		t.Errorf("a turn that handed the loop over ran %q", ran)
	}
	if got, inner := sc.deadline(ordinary), sc.deadline(nested); got != 5 || inner != 9 {
		t.Errorf("the deadlines are %d and %d, want 5 and 9", got, inner)
	}
}

// BenchmarkIdleTurn is the cost of all phases and deadlines when none has work.
func BenchmarkIdleTurn(b *testing.B) {
	s, err := New(Options{Addr: "none"})
	if err != nil {
		b.Fatal(err)
	}
	defer s.closeAll()
	for b.Loop() {
		s.timeout(ordinary, 0)
		s.phases.run(ordinary)
	}
}
