package prompt

import (
	"bufio"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
)

// TestNamed shows replies of functions with the names that headers give them. One that is not as its header says is shown
// as any other.
func TestNamed(t *testing.T) {
	header := func(lines string) scripts.Pattern {
		list, _, err := scripts.Describe("-- @name f\n" + lines)
		if err != nil {
			t.Fatal(err)
		}
		return list[0]
	}
	one := header("-- @reply left (ms) how long\n")
	several := header("-- @reply nil there is none\n-- @reply state (1=held|0=taken) what\n-- @reply names... (string) who\n")
	rows := header("-- @reply total (count) of all\n-- @reply rows[].rank (integer) place\n-- @reply rows[].member (string) who\n")
	for _, tt := range []struct {
		p          scripts.Pattern
		wire, want string
	}{
		{one, ":5", "(integer) 5 ms"},
		{one, "*1 :5", ""},
		{one, "-ERR", ""},
		{several, "*3 :1 +ann +bob", "1) state: (integer) 1 held\n2) names[0]: ann\n3) names[1]: bob"},
		{several, "*-1", ""},
		{rows, "*5 :2 :1 $3 ann :12 $-1", "1) total: (integer) 2\nrank  member\n1     \"ann\"\n12    (nil)"},
		{rows, "*1 :0", "1) total: (integer) 0\nrows: none"},
		{rows, "*2 :0 :1", ""},
		{rows, "*3 :0 :1 *0", ""},
		{scripts.Pattern{Name: "bare"}, ":5", ""},
	} {
		v, err := reply.Read(bufio.NewReader(strings.NewReader(strings.ReplaceAll(tt.wire, " ", "\r\n") + "\r\n")))
		if err != nil {
			t.Fatalf("%s: %v", tt.wire, err)
		}
		if got, ok := named(tt.p, v); got != tt.want || ok != (tt.want != "") {
			t.Errorf("%s: %v\n%s\nwant\n%s", tt.wire, ok, got, tt.want)
		}
	}
}

// The server ignores the case of a function's name and its call id, and so do the labels.
func TestNamedFindsFunction(t *testing.T) {
	list, _, err := scripts.Describe("-- @name timeLeft\n-- @reply left (ms)\n")
	if err != nil {
		t.Fatal(err)
	}
	interactive := &client{assistant: &assistant{guide: &guide{functions: map[string]scripts.Pattern{"timeLeft": list[0]}}}}
	for _, tt := range []struct {
		c          *client
		name, wire string
	}{
		{interactive, "timeLeft@order-17", ":5\r\n"},
		{interactive, "timeleft", ":5\r\n"},
		{&client{}, "LOCK_ACQUIRE@1", "*3\r\n:1\r\n:0\r\n:5\r\n"},
	} {
		v, err := reply.Read(bufio.NewReader(strings.NewReader(tt.wire)))
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := tt.c.named([]string{"FCALL", tt.name}, v); !strings.HasSuffix(got, "5 ms") {
			t.Errorf("%s: got %q", tt.name, got)
		}
	}
}
