// Package documents tests JSON documents on a whole server: scripts, permissions, restarts and the guide.
package documents

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// conn has the commands and checks for documents and indexes.
type conn struct{ *proctest.Conn }

func dial(t testing.TB, addr string) conn { return conn{proctest.Dial(t, addr)} }

func serve(t testing.TB, bin string, args ...string) (conn, *proctest.Process) {
	n := proctest.StartNode(t, bin, args...)
	return conn{n.Dial()}, n.Process
}

func (c conn) lua(want, source string) {
	c.TB.Helper()
	c.Want(want, "EVAL", "local json = redis.json "+source, "0")
}

func TestServer(t *testing.T) {
	bin := proctest.Build(t)
	for name, test := range map[string]func(conn){"lua": testLua, "checks": testChecks, "guide": testGuide} {
		t.Run(name, func(t *testing.T) {
			c, _ := serve(t, bin, "--in-memory")
			test(c)
		})
	}
	t.Run("replica", func(t *testing.T) {
		primary, _ := serve(t, bin, "--dir", t.TempDir())
		replica, _ := serve(t, bin, "--dir", t.TempDir())
		testReplica(primary, replica)
	})
	t.Run("own command", func(t *testing.T) { testOwnCommand(t, bin) })
}

const sample = `{"z":null,"l":[],"o":{},"id":9223372036854775807,"f":false,"a":[{"y":1,"x":2.5},{"y":"é\n","w":null}]}`

func testLua(c conn) {
	c.Want("OK", "JSON.SET k $", sample)
	c.lua(sample, "json.set('copy', '$', json.get('k')) return redis.call('JSON.GET', 'copy')")
	c.lua(sample, "return json.encode(json.decode(redis.call('JSON.GET', 'k')))")
	c.lua(`{"y":1,"a":[],"b":{},"c":1.0}`, `local v = json.get('k', '$.a[0]')
		v.x, v.c, v.b, v.a = nil, json.number('1.0'), {}, json.array() return json.encode(v)`)
	c.lua("9223372036854775806", "return json.numincrby('k', '$.id', -1)")
	for _, condition := range []string{
		"json.get('k', '$.z') == cjson.null and json.get('k', 'f') == false",
		"json.get('k', '$.none') == nil and json.get('none') == nil and #json.query('none', '$') == 0",
		"json.is_array(json.get('k', '$.l')) and not json.is_array(json.get('k', '$.o'))",
		"json.query('k', '$..y')[2] == 'é\\n' and json.set('k', '$.z', 1, 'NX') == false",
		"json.arrappend('k', '$.l', 1, {n = 2}) == 2 and json.arrinsert('k', 'l', 0, '3') == 3",
		"json.arrpop('k', '$.l').n == 2 and json.arrpop('k', '$.l', 0) == '3' and json.arrpop('k', '$.o') == nil",
		"json.merge('k', '$', {f = json.null}) and json.get('k', '$.f') == nil",
		"json.set('k', '$.s', ('\\0'):rep(9999)) and #json.encode(json.get('k', '$.s')) == 59996",
		"not pcall(json.get, 'k', '$[') and redis.call('JSON.GET', 'k', 'l') == '[1]'",
	} {
		c.lua("1", "return "+condition)
	}
	for value, want := range map[string]string{
		"{1, nil, 3}": "keys 1 to n", "{1, a = 2}": "keys 1 to n", "{[2] = 1}": "keys 1 to n", "0/0": "not finite",
		"'\\255'": "UTF-8", "{type}": "function value", "nil": "nil value", "t": "contains itself",
		"json.array(redis)": "read-only", "json.number('[]')": "not the text of a number", "json.decode('{')": "column 2",
	} {
		c.lua("..."+want+"...", "local t = {} t.t = t json.set('k', '$', "+value+")")
	}
}

func testChecks(c conn) {
	c.Want("OK", "JSON.SET k $", "["+strings.Repeat("[],", 50000)+"1]")
	c.Want("...Write commands are not allowed...", "EVAL_RO", "redis.json.set('k', '$', 1)", "0")
	c.lua("...no...", "json.set('k', '$[0]', 1) redis.rollback('ERR no')")
	c.Want("[]", "JSON.GET k [0]")
	const limited = "#!lua max-memory=500000\n"
	c.Want("...memory...", "EVAL", limited+"redis.json.get('k')", "0")
	c.Want("...memory...", "EVAL", limited+"local t = {} for i = 1, 60 do t = {t, t} end redis.json.encode(t)", "0")
	c.Want("1", "EVAL", limited+"for i = 1, 999 do redis.json.encode(('x'):rep(9999)) end return redis.json.get('k', '[-1]')", "0")
	c.Want("OK", "CONFIG SET proto-max-bulk-len 1mb max-unit-bytes 1mb")
	c.Want("...proto-max-bulk-len...", "JSON.GET k INDENT", strings.Repeat(" ", 99))
	c.Want("...max-unit-bytes...", "JSON.SET k $[*]", sample)
	events := dial(c.TB, c.Addr)
	events.Try("SUBSCRIBE __keyspace@0__:e")
	c.Want("OK", "CONFIG SET notify-keyspace-events Kd")
	for _, line := range []string{"SET e $ [1]", "DEL e $.none", "MSET e $ 1 e $ {", "ARRPOP e", "FORGET e"} {
		c.Try("JSON." + line)
	}
	c.Try("PUBLISH __keyspace@0__:e end")
	for _, want := range []string{"json.set", "json.arrpop", "json.del", "end"} {
		events.WantNext("[message __keyspace@0__:e " + want + "]")
	}
	c.Want("OK", "ACL SETUSER default -@all +eval +@json -json.merge resetkeys %R~k ~mine")
	c.lua("1", "return json.set('mine', '$', json.get('k', '[-1]'))")
	for _, source := range []string{"json.get('other')", "json.set('k', '$', 1)", "json.merge('mine', '$', 1)"} {
		c.lua("...permissions...", source)
	}
	for _, line := range []string{"JSON.MGET k other $", "JSON.MSET mine $ 1 k $ 1", "JSON.DEBUG MEMORY other"} {
		c.Want("NOPERM...", line)
	}
}

// testOwnCommand checks that a library keeps a name that it took before the server had the command.
func testOwnCommand(t *testing.T, bin string) {
	dir := t.TempDir()
	c, p := serve(t, bin, "--dir", dir)
	c.Want("mine", "FUNCTION LOAD",
		"#!lua name=mine\nredis.register_command{name='json.get', callback=function() return 'own' end}\n"+
			"redis.register_command{name='json.debug', callback=function() end}")
	c.Want("OK", "ACL SETUSER app +json.get +json.debug|mine")
	c.Want("OK", "JSON.SET k $", sample)
	p.Kill()
	c, _ = serve(t, bin, "--dir", dir)
	c.Want("own", "JSON.GET")
	c.Want("OK", "ACL DRYRUN app JSON.GET")
	c.Want("OK", "ACL DRYRUN app JSON.DEBUG mine")
	c.Want("...no permissions...", "ACL DRYRUN app JSON.DEBUG other")
	c.lua("own", "return redis.call('JSON.GET', 'k')")
	c.lua("...replaced by a library...", "return json.get('k')")
	c.Want("OK", "FUNCTION DELETE mine")
	c.Want(sample, "JSON.GET k")
}

// testGuide runs the examples about the key cart: commands with their replies, and a script.
func testGuide(c conn) {
	page, err := os.ReadFile("../../docs/build/json.md")
	examples := regexp.MustCompile("(?m)^> (JSON.* cart .*)\n(.*)|^```lua\n(local cart[^`]*)").FindAllStringSubmatch(string(page), -1)
	if err != nil || len(examples) < 5 {
		c.TB.Fatal("the examples are missing: ", err)
	}
	for _, m := range examples {
		if m[3] != "" {
			c.Want("1", "EVAL", m[3], "1", "cart")
		} else {
			c.Want(m[2], "", strings.Fields(strings.ReplaceAll(m[1], "'", ""))...)
		}
	}
}
