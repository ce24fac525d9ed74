package monkey

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/scripts"
)

// generator makes what one client sends.
type generator struct {
	dice
	*vocabulary
	avoid   func(args []string) bool // commands that are never sent
	bundled []string                 // functions that come with the server
	loops   bool                     // libraries may loop while they are loaded: that blocks the server, see limitLoads
	again   []string                 // the newest library of a client with loops, which it sends twice
}

func newGenerator(d dice, v *vocabulary, avoid func([]string) bool) *generator {
	g := &generator{dice: d, vocabulary: v, avoid: avoid}
	for _, lib := range scripts.Libraries() {
		for _, f := range lib.Functions {
			g.bundled = append(g.bundled, f.Name)
		}
	}
	return g
}

// step returns the commands that a client sends at once.
func (g *generator) step() [][]string {
	var list [][]string
	switch n := g.IntN(100); {
	case n < 4:
		list = g.sketch()
	case n < 44:
		list = [][]string{g.command()}
	case n < 58:
		list = [][]string{g.script()}
	case n < 64:
		list = [][]string{g.library()}
	case n < 90:
		list = [][]string{g.call()}
	case n < 93:
		list = [][]string{g.configSet()}
	case n < 94:
		list = [][]string{append([]string{"ACL", "SETUSER", g.extra()}, g.rules()...)}
	case n < 97:
		list = [][]string{{"PEXPIRE", g.key(""), strconv.Itoa(g.IntN(100))}}
	case n < 98:
		list = [][]string{{"CLIENT", "PAUSE", g.pick("0", "0", "1", "2"), "WRITE"}, g.command(), g.command()}
	default:
		list = append(list, []string{"MULTI"})
		for range g.IntN(5) {
			list = append(list, g.pickOf(g.command, g.script, g.call))
		}
		list = append(list, []string{g.pick("EXEC", "EXEC", "EXEC", "DISCARD", "RESET")})
	}
	return slices.DeleteFunc(list, harmful)
}

// sketch creates a filter or sketch, which random arguments seldom do, and calls commands of its family on it.
func (g *generator) sketch() [][]string {
	create := strings.Fields(g.pick("bf.reserve 0.01 2", "bf.reserve 0.01 5000", "cf.reserve 4", "cf.reserve 5000",
		"cms.initbydim 200 3", "topk.reserve 3", "tdigest.create compression 1", "ts.create chunk_size 48 labels a b"))
	family, _, _ := strings.Cut(create[0], ".")
	key := g.pick("k:"+family, g.key(""))
	list := [][]string{slices.Insert(create, 1, key)}
	for _, spec := range slices.Concat(g.groups...) {
		if strings.HasPrefix(spec.name[0], family+".") && g.one(3) {
			c := maker{generator: g, spec: spec, out: []string{spec.name[0], key}}
			c.sequence(spec.args[1:])
			list = append(list, c.out)
		}
	}
	return list
}

func (g *generator) pickOf(makers ...func() []string) []string { return makers[g.IntN(len(makers))]() }

// command makes a call of any command from its syntax. One in eight is spoiled.
func (g *generator) command() []string {
	group := g.groups[g.IntN(len(g.groups))]
	c := maker{generator: g, spec: group[g.IntN(len(group))]}
	if last := c.spec.name[len(c.spec.name)-1]; strings.HasPrefix(last, "flush") && !g.one(20) {
		return g.command() // else there is never much to work on
	}
	c.out = append(c.out, c.spec.name...)
	c.sequence(c.spec.args)
	if c.out[0] == "debug" {
		c.out = append(c.out[:1], g.debug()...)
	}
	if g.one(8) {
		return g.spoil(c.out)
	}
	return c.out
}

// debug is DEBUG without what stops the server as it should.
func (g *generator) debug() []string {
	return [][]string{{"object", g.key("")}, {"digest-value", g.key("")}, {"reload"}, {"check"}, {"digest"}, {"populate", "20", "k:s", "10"}, {"protocol", g.pick("map", "set", "push", "attrib")},
		{"set-active-expire", "0"}, {"set-active-expire", "1"}, {"stringmatch-len", g.pattern(), g.text()}, {"error", g.text()}, {"log", "x"}}[g.IntN(12)]
}

func (g *generator) spoil(args []string) []string {
	i := g.IntN(len(args))
	switch g.IntN(4) {
	case 0:
		return args[:max(1, i)]
	case 1:
		return slices.Insert(args, i, args[i])
	case 2:
		return append(args, g.text())
	}
	if i > 0 {
		args[i] = g.text()
	}
	return args
}

// maker is a call in the making.
type maker struct {
	*generator
	spec *spec
	out  []string
	want int // keys that numkeys has announced
}

func (c *maker) sequence(args []argument) {
	for i := range args {
		if a := &args[i]; !a.optional || c.one(3) {
			c.argument(a)
		}
	}
}

func (c *maker) argument(a *argument) {
	n := 1
	if a.multiple {
		n = 1 + c.IntN(3)
	}
	if a.kind == "key" && c.want > 0 {
		n, c.want = c.want, 0
	}
	for i := range n {
		if a.token != "" && (i == 0 || a.eachToken) {
			c.out = append(c.out, a.token)
		}
		switch a.kind {
		case "pure-token":
		case "oneof":
			c.argument(&a.args[c.IntN(len(a.args))])
		case "block":
			c.sequence(a.args)
		default:
			c.out = append(c.out, c.value(a))
		}
	}
}

// value draws a value by the argument's type, and by its name where that says more.
func (c *maker) value(a *argument) string {
	switch a.name {
	case "numkeys":
		c.want = 1 + c.IntN(3)
		return strconv.Itoa(c.want)
	case "timeout":
		return c.pick("0.01", "0.1", "1", "0", "-1", "1e9", "nan")
	case "username":
		return c.pick(c.extra(), c.extra(), "nobody", "")
	case "categoryname", "category":
		return c.pick(c.categories...)
	case "command", "command-name":
		return c.pick(c.names...)
	case "rule":
		return c.rule()
	case "parameter":
		return c.params[c.IntN(len(c.params))].name
	case "script":
		return c.program(c.IntN(2) == 0)
	case "sha1":
		return c.pick(strings.Repeat("0", 40), strings.Repeat("a", 40), "")
	case "function":
		return c.function()
	case "function-code":
		return c.librarySource()
	case "library-name", "library-name-pattern":
		return c.libraryName()
	case "channel", "shardchannel":
		return c.pick("ch:1", "ch:2", "k:s1", "__keyevent@0__:expired")
	case "host":
		return "127.0.0.1"
	case "port":
		return "1"
	case "db", "index", "destination-db", "index1", "index2":
		return c.pick("0", "0", "0", "1", "2", "15", "16", "-1")
	case "group", "consumer":
		return c.pick("g1", "g2")
	case "id", "start", "end", "lastid":
		if c.spec.group == "stream" {
			return c.pick("0", "$", ">", "*", "-", "+", "1-1", "2-2", "3-*", "18446744073709551615-18446744073709551615", "(1-1")
		}
	case "min", "max":
		return c.pick("-inf", "+inf", "0", "(1", "2", "[a", "(b", "-", "+", "nan")
	}
	switch a.kind {
	case "key":
		return c.key(c.spec.group)
	case "integer":
		return c.integer()
	case "double":
		return c.double()
	case "pattern":
		return c.pattern()
	case "unix-time":
		return c.moment(a.name)
	}
	return c.text()
}

// configSet changes one parameter, or two at once.
func (g *generator) configSet() []string {
	args := []string{"CONFIG", "SET"}
	for range 1 + g.IntN(2) {
		p := g.params[g.IntN(len(g.params))]
		if g.one(2) {
			p.name = g.pick("maxmemory", "maxmemory-policy", "notify-keyspace-events", "lua-max-script-size", "client-output-buffer-limit", "appendfsync")
		}
		args = append(args, p.name, g.setting(p))
	}
	return args
}

// call calls a function: one of the monkeys', or one that comes with the server; or a command that a library has brought.
func (g *generator) call() []string {
	args := []string{g.pick("FCALL", "FCALL", "FCALL_RO"), g.function()}
	if g.one(4) {
		return []string{g.customCommand(), g.key(""), g.text()}
	}
	keys := g.IntN(3)
	args = append(args, strconv.Itoa(keys))
	for range keys {
		args = append(args, g.key(""))
	}
	for range g.IntN(4) {
		args = append(args, g.text())
	}
	return args
}

func (g *generator) function() string {
	if g.one(30) { // seldom: the first call of each is the one that loads it
		return g.pick(g.bundled...)
	}
	return fmt.Sprintf("f%d", g.IntN(functions))
}

// harmful tells whether a command does harm as it should: it ends the server, makes it wait, shuts the test out, or gives users the
// rights by which the secrets may be seen.
func harmful(args []string) bool {
	words := make([]string, 3)
	for i := range min(3, len(args)) {
		words[i] = strings.ToLower(args[i])
	}
	switch words[0] {
	case "shutdown", "sync", "psync":
		return true
	case "replicaof", "slaveof":
		return words[1] != "no" || words[2] != "one"
	case "debug":
		return slices.Contains([]string{"sleep", "panic", "clock", "segfault", "restart", "crash-and-recover", "set-disable-deny-scripts"}, words[1])
	case "client":
		return words[1] == "pause" && (len(args) != 4 || len(args[2]) > 1 || args[3] != "WRITE") // only for a moment
	case "acl":
		return words[1] == "setuser" && !strings.HasPrefix(words[2], "extra") || words[1] == "deluser" && slices.ContainsFunc(args[2:], reserved)
	case "config":
		return words[1] == "set" && slices.ContainsFunc(args[2:], shutsOut)
	case "migrate":
		return len(args) < 6 || args[1] != "127.0.0.1" || args[2] != "1"
	}
	return false
}

func reserved(user string) bool { return !strings.HasPrefix(user, "extra") }

// shutsOut tells whether a parameter decides if and when the server answers the test itself.
func shutsOut(param string) bool {
	return slices.Contains([]string{"requirepass", "maxclients", "busy-reply-threshold", "lua-time-limit", "port", "bind", "timeout", "dir", "maxmemory-clients",
		"script-debug-timeout"}, strings.ToLower(param))
}
