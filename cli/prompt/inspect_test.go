package prompt

import (
	"fmt"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

// list makes a RESP2 array of strings, integers, nils and other arrays.
func list(elements ...any) reply.Value {
	v := reply.Value{Kind: '*', Elems: []reply.Value{}}
	for _, e := range elements {
		switch e := e.(type) {
		case reply.Value:
			v.Elems = append(v.Elems, e)
		case string:
			v.Elems = append(v.Elems, reply.Value{Kind: '$', Text: e})
		case int:
			v.Elems = append(v.Elems, reply.Value{Kind: ':', Text: fmt.Sprint(e)})
		default:
			v.Elems = append(v.Elems, reply.Value{Kind: '_'})
		}
	}
	return v
}

func TestInspected(t *testing.T) {
	for want, v := range map[string]reply.Value{
		`type:         board
deadline:     (nil)
field count:  7.5
field label:  "\x1b[2J\t\xff\n"
(no rows)`: list("type", "board", "deadline", nil, "fields", list("count", "7.5", "label", "\x1b[2J\t\xff\n"), "rows", list(), "size", 0,
			"next", nil),
		`member   scores
ann      [1 2.5]
"(nil)"  []
#1       #2
""       abc (from byte 0 of 2000)
(the size is 9: continue with FROM 3)`: list("rows", list(list("member", "ann", "scores", list("1", "2.5")),
			list("member", "(nil)", "scores", list()), list("#1", "", "#2", list("length", 2000, "offset", 0, "part", "abc"))),
			"size", 9, "next", 3),
	} {
		if got, _ := new(client).named([]string{"module", "INSPECT", "k"}, v); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
	for _, v := range []reply.Value{{Kind: '_'}, {Kind: '+', Text: "QUEUED"}, list("rows"), list("rows", list(list("odd")))} {
		if got, ok := inspected([]string{"MODULE", "INSPECT", "k"}, v); ok {
			t.Errorf("%v is printed as %q, want the usual form", v, got)
		}
	}
}
