// Package live runs the guide to live queries. The model test is in package server.
package live

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const _ = testtier.SlowPackage

// TestLiveGuide runs the commands and the Lua files of docs/build/live.md.
func TestLiveGuide(t *testing.T) {
	page, err := os.ReadFile("../../docs/build/live.md")
	must(t, err)
	find := func(pattern string) (list []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(string(page), -1) {
			list = append(list, m[1])
		}
		return list
	}
	bin := proctest.Build(t)
	c, err := respclient.Dial(t.Context(), proctest.Start(t, bin))
	must(t, err)
	defer c.Close()
	commands := find(`(?m)^(?:evald cli )?((?:FCALL|ACL) .*)$`)
	for _, line := range append(commands, "AUTH viewer secret", find(`(?m)^> (.*)$`)[0]) {
		words, _ := reply.Words(line)
		_, err := c.Do(words...)
		must(t, err)
	}
	m, err := c.Receive()
	must(t, err)
	if got, want := m.Array()[2].String(), find("```json\n(.*)\n")[0]; got != want {
		t.Errorf("got %s, want %s", got, want)
	}

	dir, sources := t.TempDir(), find("(?s)```lua\n(.*?)```")
	for i, name := range []string{"shop.lua", "shop_test.lua"} {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(sources[i]), 0o600))
	}
	for args, want := range map[string]string{"test": "1 passed", "check": "no problems", "generate go": "WatchStockLevel(",
		"generate ts": "watchStockLevel(", "generate python": "watch_stock_level("} {
		proctest.Tool(t, bin, regexp.QuoteMeta(want), append(strings.Fields(args), dir)...)
	}
}

func must(t *testing.T, err error) {
	if t.Helper(); err != nil {
		t.Fatal(err)
	}
}
