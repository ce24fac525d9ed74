package lua

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// escapeBytewise is the model of cjson.encode for a string.
func escapeBytewise(text []byte) string {
	out := []byte{'"'}
	for _, c := range text {
		switch i := strings.IndexByte("\"\\/\b\t\n\f\r", c); {
		case i >= 0:
			out = append(out, '\\', `"\/btnfr`[i])
		case c < ' ' || c == 127:
			out = fmt.Appendf(out, `\u%04x`, c)
		default:
			out = append(out, c)
		}
	}
	return string(out) + `"`
}

func callJSON(s *State, name, arg string) (result string, err *Error) {
	err = s.CallFunction(s.Global("cjson").Table().GetStr(name), func(c *Call) { result = c.Arg(1).Str() }, s.NewText(arg))
	return result, err
}

func TestJSONStrings(t *testing.T) {
	s, random := New(), rand.New(rand.NewPCG(1, 2))
	check := func(text []byte) {
		want := escapeBytewise(text)
		s.buffer = nil // so that it has to grow
		if got, err := callJSON(s, "encode", string(text)); got != want {
			t.Fatalf("encode(%q) = %q %v, want %q", text, got, err, want)
		}
		s.buffer = nil
		if got, err := callJSON(s, "decode", want); got != string(text) || err != nil {
			t.Fatalf("decode(%q) = %q %v, want %q", want, got, err, text)
		}
	}
	for c := range 256 {
		for at := range 20 {
			text := []byte(strings.Repeat("a", 20))
			text[at] = byte(c)
			check(text)
			escape := `"\n` + strings.Repeat("a", at) + `\` + string([]byte{byte(c)}) + `zzzzzzzzzzzz"`
			if _, err := callJSON(s, "decode", escape); (err == nil) != json.Valid([]byte(escape)) {
				t.Fatalf("decode(%q) fails with %v, unlike encoding/json", escape, err)
			}
		}
	}
	const neighbours = "\x00\x01\x1f !\"#./0[\\]~\x7f\x80\xa2\xdc\xff\n" // of the special bytes, which a borrow could confuse with them
	for range 2000 {
		text, rarity := []byte(strings.Repeat("n", random.IntN(1200))), 1+random.IntN(20)
		for i := range text {
			if random.IntN(rarity) == 0 {
				text[i] = neighbours[random.IntN(len(neighbours))]
			}
		}
		check(text)
	}
}
