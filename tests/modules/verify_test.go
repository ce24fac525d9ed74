package modules

// `evald verify` on a module and its port.

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testtier"
)

const bagPort = `#!lua name=bag
local module = redis.register_module{name = 'bag'}
local Bag = module.type{name = 'a-bag-of-', fields = {'adds'}, rdb = {
  save = function(bag, write)
    write('ii', bag.adds, bag:map(1):count())
    for i = 1, bag:map(1):count() do write('s', (bag:map(1):at(-i))) end
  end,
  load = function(bag, read)
    bag.adds = read('i')
    for _ = 1, read('i') do bag:map(1):set(read('s'), '') end
  end,
}}
module.command{syntax = 'BAG.PUT ttl:integer key item', callback = function(ttl, key, item)
  local bag = Bag.open(key) or Bag.create(key)
  bag.adds = bag.adds + 1
  bag:map(1):set(item, '')
  redis.call('EXPIRE', key, ttl)
  return module.OK
end}
module.command{syntax = 'BAG.SIZE key', flags = {'no-writes'}, callback = function(key)
  local bag = Bag.open(key)
  if not bag then
    return 0
  end
  return bag:map(1):count()
end}
module.command{syntax = 'BAG.IDLE', callback = function() return 1 end}
`

// startOriginal starts what stands in for a Redis with a C module: a server that does not show its module's code. Its dumps have the items
// in another order than the port's.
func startOriginal(t *testing.T, bin string) *proctest.Node {
	source := strings.NewReplacer("name=bag", "name=original", "bag:map(1):count() do write('s', (bag:map(1):at(-i))) end",
		"bag:map(1):count() do write('s', (bag:map(1):at(i))) end").Replace(bagPort)
	dir := t.TempDir()
	conf := "user default on nopass ~* &* +@all -function|list\nloadmodule " + writeIn(t, dir, "original.lua", source)
	return proctest.StartNode(t, bin, "--in-memory", "--config", writeIn(t, dir, "evald.conf", conf))
}

// recordBags returns a recording. The key "gone" does not last until its end, and "large" is too large to be compared after each call.
func recordBags(t *testing.T, bin string) string {
	source, dir := startOriginal(t, bin), filepath.Join(t.TempDir(), "traffic")
	c := conn{source.Dial()}
	for i := range 3000 {
		c.Do("BAG.PUT 9000 large", fmt.Sprint("an item ", i))
	}
	c.play("BAG.PUT 9000 old a => OK\nBAG.PUT 9000 old b => OK")
	check(t, os.Mkdir(dir, 0o700))
	proctest.Tool(t, bin, "2 keys", "export", "--addr", source.Addr, "--for", "redis", "--rdb", filepath.Join(dir, "snapshot.rdb"))
	var log strings.Builder
	for i, line := range strings.Split("BAG.PUT 8000 gone x|BAG.SIZE gone|BAG.PUT 8000 gone y|BAG.SIZE gone|DEL gone|"+
		"BAG.SIZE old|BAG.PUT 8000 large z", "|") {
		fmt.Fprintf(&log, "1700000000.%06d [0 127.0.0.1:5000] \"%s\"\n", i, strings.ReplaceAll(line, " ", `" "`))
	}
	writeIn(t, dir, "traffic.log", log.String())
	return dir
}

func TestVerifyPort(t *testing.T) {
	testtier.Slow(t)
	bin := proctest.Build(t)
	recording, original := recordBags(t, bin), startOriginal(t, bin)
	verify := func(want string, args ...string) {
		t.Helper()
		proctest.Tool(t, bin, proctest.AcrossLines(want), append([]string{"verify", "--monitor", filepath.Join(recording, "traffic.log"),
			"--rdb", filepath.Join(recording, "snapshot.rdb")}, args...)...)
	}
	const equal = "the log never calls BAG.IDLE\nwarning: bag: code never ran at line 23, 27\n0 of 7 calls and 0 of 2 keys differ"
	for _, plant := range []struct{ old, text, want string }{
		{"", "", equal},
		{"  return bag:map(1):count()", "  return 1", "!BAG.SIZE: the reply differs\n  #4: BAG.SIZE gone.*2 of 7 calls and 0 of 2 keys"},
		{"adds + 1", "adds + (key == 'gone' and 2 or 1)", `!BAG.PUT: the value of "gone".*a-bag-of- 1, 1, "x".*a-bag-of- 2, 1, "x"`},
		{"adds + 1", "adds + (key == 'large' and 2 or 1)", `!at the end: the value of "large".*a-bag-of- 3001, .*a-bag-of- 3002, `},
		{"key, ttl)\n  return", "key, ttl + 60)\n  return", `!BAG.PUT: the TTL of "gone"`},
		{"BAG.PUT", "BAG.ADD", `!BAG.PUT: the reply differs \(only the C module has the command\).*not compared: 3 calls.*3 of 4 calls`},
		{"a-bag-of-", "a-sack-of", "!the module type a-bag-of- is not supported"},
		{"write('ii', bag.adds,", "write('ii', 0,", "!the rdb callbacks of a-bag-of- drop or change a field"},
	} {
		dir := t.TempDir()
		writeIn(t, dir, "bag.lua", strings.Replace(bagPort, plant.old, plant.text, 1))
		verify(plant.want, "--addr", original.Addr, "--dir", dir)
		original.Dial().Want("0", "DBSIZE")
	}

	deployed := proctest.StartNode(t, bin, "--in-memory")
	deployed.Dial().Want("bag", "FUNCTION LOAD", bagPort)
	verify(equal, "--addr", original.Addr+","+deployed.Addr)
	configured := proctest.StartNode(t, bin, "--in-memory", "--set", "loadmodule="+writeIn(t, t.TempDir(), "bag.lua", bagPort))
	verify("its lines are not counted.*0 of 7 calls and 0 of 2 keys differ", "--addr", original.Addr+","+configured.Addr)
}

func TestRecordModuleOfAFile(t *testing.T) {
	testtier.Slow(t)
	bin, dir := proctest.Build(t), filepath.Join(t.TempDir(), "traffic")
	n := proctest.StartNode(t, bin, "--in-memory", "--set", "loadmodule="+writeIn(t, t.TempDir(), "bag.lua", bagPort))
	c, done := proctest.DialClient(t, n.Addr), make(chan error)
	n.Dial().Want("OK", "BAG.PUT 9000 old a")
	go func() {
		_, err := proctest.TryTool(bin, "", "commands in", "record", "--addr", n.Addr, "--for", "1h", "--max-mb", "1", dir)
		done <- err
	}()
	for recording := true; recording; {
		select {
		case err := <-done:
			check(t, err)
			recording = false
		default:
			_, err := c.Do("BAG.PUT", "9000", "new", strings.Repeat("x", 4000))
			check(t, err)
		}
	}
	proctest.Tool(t, bin, `BAG.PUT +\d+(?s:.*)\n0 of \d+ calls and 0 of 2 keys differ`, "verify", "--recording", dir)
}

func TestVerifyNamesTheCallOfACrash(t *testing.T) {
	testtier.Slow(t)
	bin, dir := proctest.Build(t), t.TempDir()
	original := startOriginal(t, bin)
	proxy := tcpproxy.Start(t, original.Addr, tcpproxy.Options{BeforeRequest: func(chunk []byte) {
		if strings.Contains(string(chunk), "fatal") {
			original.Kill()
		}
	}})
	writeIn(t, dir, "bag.lua", strings.Replace(bagPort, "    return 0", "    return -1", 1))
	var log strings.Builder
	for i, line := range []string{`"BAG.SIZE" "k"`, `"BAG.PUT" "9000" "k" "a"`, `"BAG.PUT" "9000" "k" "fatal"`, `"BAG.SIZE" "k"`} {
		fmt.Fprintf(&log, "%d.000000 [0 127.0.0.1:5000] %s\n", 1700000000+min(i, 1), line)
	}
	proctest.Tool(t, bin, proctest.AcrossLines("!BAG.SIZE: the reply differs.*has crashed or was stopped in #3: BAG.PUT 9000 k fatal"),
		"verify", "--monitor", writeIn(t, t.TempDir(), "log", log.String()), "--addr", proxy.Addr, "--dir", dir)
}
