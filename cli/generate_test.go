package cli

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/evald/evald/scripting/project"
)

func TestGenerateNamesTheLineThatIsNotUTF8(t *testing.T) {
	const library = `#!lua name=shop
local greeting = 'caf\xe9' -- caf\xe9 is in no header
-- Orders <3>
-- at once <4>
-- @key cup (string) <5>
-- @arg n (count) <6>
-- @reply nil when <7>
-- @reply left (count) <8>
-- @error EMPTY when <9>
-- @deprecated <10>
redis.register_function('order', function() return greeting end)
-- include: more.lua
`
	const included = "\n-- Pays <2>\n-- @reply n (count)\nredis.register_function('pay', function() return 1 end)\n"
	for line := 1; line <= 10; line++ {
		encode := strings.NewReplacer(`\xe9`, "\xe9", fmt.Sprintf("<%d>", line), "caf\xe9", "<", "café").Replace
		p, err := project.ReadFS(fstest.MapFS{"shop.lua": {Data: []byte(encode(library))}, "more.lua": {Data: []byte(encode(included))}})
		if err != nil {
			t.Fatal(err)
		}
		want := fmt.Sprintf(`shop.lua:%d: "caf\xe9" in the header of order is not UTF-8: save the file as UTF-8`, line)
		switch line {
		case 1:
			want = "<nil>"
		case 2:
			want = `more.lua:2: "caf\xe9" in the header of pay is not UTF-8: save the file as UTF-8`
		}
		if _, err := new(App).describedIn(p, io.Discard); fmt.Sprint(err) != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}
