package modules

// Plain libraries that the module of a loadmodule line requires.

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// The module requires scale, which requires factor. Its commands and its RDB callbacks use them.
const (
	scaled = `#!lua name=scaled
local scale = redis.require('scale')
local module = redis.register_module{name = 'scaled'}
local Sum = module.type{name = 'scaledsum', fields = {'sum'}, rdb = {
  save = function(v, write) write('i', scale.up(v.sum)) end,
  load = function(v, read) v.sum = read('i') end,
}}
module.command{syntax = 'SCALED.ADD key n:integer', callback = function(key, n)
  local v = Sum.open(key) or Sum.create(key)
  v.sum = v.sum + scale.up(n)
  return v.sum
end}`
	scale = `#!lua name=scale
local factor = redis.require('factor').value
redis.export{up = function(n) return n * factor end}
redis.register_function('scale_factor', function() return factor end)`
)

// scaledLines writes the three files, and returns the lines for some of them.
func scaledLines(t *testing.T, dir string, factor int, names string) (lines string) {
	writeIn(t, dir, "scaled.lua", scaled)
	writeIn(t, dir, "scale.lua", scale)
	writeIn(t, dir, "factor.lua", fmt.Sprintf("#!lua name=factor\nredis.export{value = %d}", factor))
	for name := range strings.FieldsSeq(names) {
		lines += "loadmodule " + filepath.Join(dir, name+".lua") + "\n"
	}
	return lines
}

func TestLoadmoduleWithRequiredLibraries(t *testing.T) {
	bin := proctest.Build(t)
	for _, order := range []string{"factor scale scaled", "scaled scale factor", "scale scaled factor"} {
		t.Run(order, func(t *testing.T) {
			dir := t.TempDir()
			conf := writeIn(t, dir, "evald.conf", scaledLines(t, dir, 2, order))
			n := proctest.StartNode(t, bin, "--config", conf)
			c := conn{n.Dial()}
			c.play(`SCALED.ADD k 3 => 6
				FUNCTION FLUSH => OK
				FCALL scale_factor 0 => 2
				FUNCTION LIST => []
				FUNCTION DELETE factor => ERR Library 'factor' is required by 'scale'
				INFO memory => ...number_of_functions:0...number_of_libraries:0...
				CONFIG REWRITE => OK`)
			c.Want("ERR Library 'factor' comes from loadmodule...", "FUNCTION LOAD REPLACE", "#!lua name=factor\nredis.export{value = 5}")
			c.Want("OK", "RESTORE copy 0", c.Try("DUMP k"), "NOATTRIBUTES")
			c.Want("12", "SCALED.ADD copy 0")

			scaledLines(t, dir, 10, "") // only the innermost library changes
			n.Restart()
			c = conn{n.Dial()}
			c.play("SCALED.ADD k 1 => 16\nINFO => ...set_aside:0...")
			c.Want("OK", "RESTORE copy 0", c.Try("DUMP k"), "REPLACE", "NOATTRIBUTES")
			c.Want("160", "SCALED.ADD copy 0")

			writeIn(t, dir, "evald.conf", "")
			n.Restart()
			conn{n.Dial()}.play("SCALED.ADD k 1 => 26\nINFO => ...set_aside:3...\nFLUSHALL => OK")
			n.Restart()
			conn{n.Dial()}.play("FUNCTION LIST LOADED => []\nINFO => ...set_aside:0...")
		})
	}
}

func TestLoadmoduleReadsAnRDBFileWithRequiredLibraries(t *testing.T) {
	bin, dir, data := proctest.Build(t), t.TempDir(), t.TempDir()
	conf := writeIn(t, dir, "evald.conf", scaledLines(t, dir, 2, "scaled scale factor"))
	source := proctest.StartNode(t, bin, "--in-memory", "--config", conf)
	source.Dial().Want("6", "SCALED.ADD k 3")
	proctest.Tool(t, bin, "1 keys", "export", "--addr", source.Addr, "--for", "redis", "--rdb", filepath.Join(data, "dump.rdb"))
	proctest.StartNode(t, bin, "--dir", data, "--config", conf).Dial().Want("12", "SCALED.ADD k 0")
}

func TestLoadmoduleNamesTheLibraryThatIsAtFault(t *testing.T) {
	bin, dir := proctest.Build(t), t.TempDir()
	lines := func(names string) string { return scaledLines(t, dir, 2, names) }
	writeIn(t, dir, "broken.lua", "#!lua name=factor\n\nlocal n = nil + 1")
	writeIn(t, dir, "circle.lua", "#!lua name=factor\nredis.require('scale')")
	for conf, want := range map[string]string{
		lines("scaled"):              "line 1: loadmodule: .*scaled.lua: it requires the library scale, which no loadmodule line provides",
		lines("scaled scale"):        "^[^;]*line 2: loadmodule: .*scale.lua: it requires the library factor, which no loadmodule line provides",
		lines("scaled scale broken"): "^[^;]*line 3: loadmodule: .*broken.lua does not load: .*broken.lua:3",
		lines("scaled scale circle"): "line 3: .*Libraries 'scale' and 'factor' require each other",
		strings.TrimSpace(lines("scaled scale factor")) + " size 1": "the library factor is no module, and takes no arguments",
	} {
		proctest.Tool(t, bin, "!"+want, "serve", "--in-memory", "--addr", proctest.FreeAddr(t), "--config", writeIn(t, dir, "evald.conf", conf))
	}
}

func TestLoadmoduleWithRequiredLibrariesInAGroup(t *testing.T) {
	testtier.Slow(t)
	g := proctest.NewCluster(t, proctest.Build(t), 3)
	for round, factor := range []int{2, 10} {
		for i, order := range []string{"factor scale scaled", "scaled scale factor", "scale scaled factor"} {
			if round > 0 {
				g.Nodes[i].Kill()
			}
			dir := t.TempDir()
			g.Start(t, i, "--config", writeIn(t, dir, "evald.conf", scaledLines(t, dir, factor, order)))
			if round > 0 {
				g.AwaitWhole(t)
			}
		}
		g.AwaitWhole(t)
		for i := range g.Nodes {
			g.Dial(t, i).Await(fmt.Sprintf("...value = %d}...", factor), "FUNCTION LIST LIBRARYNAME factor WITHCODE LOADED")
		}
		c := conn{g.Dial(t, g.Leader(t))}
		c.play(fmt.Sprintf("FUNCTION FLUSH => OK\nSCALED.ADD k%d 1 => %d\nINFO => ...set_aside:0...", round, factor))
		c.Want("OK", "RESTORE copy 0", c.Try("DUMP k0"), "REPLACE", "NOATTRIBUTES")
		c.Want(fmt.Sprint(2*factor), "SCALED.ADD copy 0")
	}
}
