package prompt

import (
	"os"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

// The scaffold has hints, even if another function of its library has an invalid header.
func TestScaffoldHints(t *testing.T) {
	source, err := os.ReadFile("../../scripting/project/template/NAME.lua")
	if err != nil {
		t.Fatal(err)
	}
	text := func(s string) reply.Value { return reply.Value{Kind: '$', Text: s} }
	list := func(elems ...reply.Value) reply.Value { return reply.Value{Kind: '*', Elems: elems} }
	p := readFunctions(list(list(
		text("library_code"), text(string(source)+"-- @arg ?\nredis.register_function('bad', take)"),
		text("functions"), list(list(text("name"), text("NAME_take"))))))["NAME_take"]
	if got := p.Usage(); got != "FCALL NAME_take 2 stock receipt ttl" || !described(p) {
		t.Errorf("got %q", got)
	}
}
