package command_test

import (
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/inprocess"
)

// TestEndlessRepliesAreNotBegun asks for more elements than any reply may have. Building the reply up to the limit would keep everybody
// waiting.
func TestEndlessRepliesAreNotBegun(t *testing.T) {
	s := inprocess.New(func(what string) { t.Fatal(what) })
	c := s.NewClient()
	do := func(line string) {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		c.Do(args)
	}
	for _, line := range []string{"HSET h a 1", "SADD s a", "ZADD z 1 a"} {
		do(line)
	}
	for _, line := range []string{"HRANDFIELD h", "SRANDMEMBER s", "ZRANDMEMBER z"} {
		for _, count := range []string{" -200000000", " -2147483649", " -4611686018427387903"} {
			c.Out.Buf, c.Out.Refused = nil, false
			do(line + count)
			if !c.Out.Refused || cap(c.Out.Buf) > 1000 {
				t.Errorf("%s%s: refused %v after %d bytes", line, count, c.Out.Refused, cap(c.Out.Buf))
			}
		}
	}
}
