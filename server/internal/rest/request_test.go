package rest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"unicode/utf8"
)

// FuzzPipeline compares the parser with encoding/json.
func FuzzPipeline(f *testing.F) {
	for _, seed := range []string{`[["SET","k",1.5e3]]`, ` [ [ "a\\\"]" , true ] , [ -0 ]]`, `[["\ud800",""]]`, `[[null]]`, `[[{}]]`, `[[]]`,
		`[1]`, `{}`, `"x"`, `1`, ``, `[[""]]`, `[["a"],`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		x := &exchange{g: &Gateway{Options: Options{MaxCommands: 1 << 30}}, endpoint: pipeline, body: Buffer{Bytes: body}}
		got, measured := new(commands), &commands{measures: true}
		err := x.parse(got, nil, nil)
		again := x.parse(measured, nil, nil)
		if (again == nil) != (err == nil) || err == nil && len(measured.resp)+measured.size != len(got.resp) {
			t.Fatalf("%q: measured %+v, error %v; parsed %q, error %v", body, measured, again, got.resp, err)
		}

		var rows [][]any
		decoder := json.NewDecoder(bytes.NewReader(body))
		decoder.UseNumber()
		valid := json.Valid(body) && utf8.Valid(body) && decoder.Decode(&rows) == nil && rows != nil
		var want commands
		for _, row := range rows {
			var args []string
			for _, arg := range row {
				switch arg.(type) {
				case string, json.Number, bool:
				default:
					valid = false
				}
				args = append(args, fmt.Sprint(arg))
			}
			valid = valid && len(args) > 0 && args[0] != ""
			want.add(args...)
		}
		if valid != (err == nil) || valid && !bytes.Equal(got.resp, want.resp) {
			t.Fatalf("%q: got %v, error %v; want %q, valid %v", body, got, err, want.resp, valid)
		}
	})
}

// A connection can break anywhere in a reply.
func TestOnlyWholeRepliesCount(t *testing.T) {
	const first, second = "*3\r\n$4\r\n>1\r\n\r\n*-1\r\n*1\r\n$-1\r\n", "-ERR x\r\n"
	all := []byte(first + second + ">1\r\n")
	for end := range len(all) + 1 {
		want := 0
		for _, length := range []int{len(first), len(first + second)} {
			if end >= length {
				want++
			}
		}
		if n, _ := countReplies(all[:end], 3); n != want {
			t.Errorf("%q has %d replies, want %d", all[:end], n, want)
		}
	}
}
