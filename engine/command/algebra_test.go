package command_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/inprocess"
)

// TestAlgebraWorkIsLinear combines one large operand with many small or missing ones. Every lookup passes a yield point, so the
// calls of OnRest count the work.
func TestAlgebraWorkIsLinear(t *testing.T) {
	const members, small = 20_000, 300
	s := inprocess.New(func(what string) { t.Fatal(what) })
	c := s.NewClient()
	do := func(format string, args ...any) string {
		c.Out.Buf = c.Out.Buf[:0]
		c.Do(bytes.Fields(fmt.Appendf(nil, format, args...)))
		return string(c.Out.Buf)
	}
	add := func(key string, member int) {
		do("SADD s%s %d", key, member)
		do("ZADD z%s 1 %d", key, member)
	}
	for i := range members {
		add("first", i)
		add("large", members/2+i)
	}
	keys := "@first"
	for i := range small {
		add(fmt.Sprint(i), i)
		add(fmt.Sprint(i), -1-i)
		keys += fmt.Sprintf(" @%d @missing%[1]d", i)
		if i == small/2 {
			keys += " @large"
		}
	}
	count := fmt.Sprint(len(strings.Fields(keys)))
	const diff, union = members/2 - small, members*3/2 + small
	work := 0
	s.KS.OnRest = func() { work++ }
	do("SUNION sfirst slarge")
	limit := 10 * work
	for line, want := range map[string]int{
		"SDIFF": diff, "SDIFFSTORE out": diff, "SDIFFCARD #": diff, "ZDIFF #": diff, "ZDIFFSTORE out #": diff,
		"SUNION": union, "SUNIONSTORE out": union, "SUNIONCARD #": union, "ZUNION #": union, "ZUNIONSTORE out #": union,
		"SINTER": 0, "SINTERSTORE out": 0, "SINTERCARD #": 0, "ZINTER #": 0, "ZINTERSTORE out #": 0, "ZINTERCARD #": 0,
	} {
		work = 0
		got := do("%s %s", strings.Replace(line, "#", count, 1), strings.ReplaceAll(keys, "@", strings.ToLower(line[:1])))
		if size, _, _ := strings.Cut(got[1:], "\r"); size != fmt.Sprint(want) {
			t.Errorf("%s has %s members, want %d", line, size, want)
		}
		if work > limit {
			t.Errorf("%s has yielded %d times, want at most %d", line, work, limit)
		}
	}
}
