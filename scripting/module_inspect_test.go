package scripting

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/reserved"
	"github.com/evald/evald/engine/table"
	"github.com/evald/evald/internal/wire/reply"
)

// inspect returns the reply of MODULE INSPECT with brackets around each array.
func (w *world) inspect(args string) string {
	w.t.Helper()
	c := w.ctx
	c.Args = nil
	for _, arg := range strings.Fields("MODULE INSPECT " + args) {
		c.Args = append(c.Args, []byte(arg))
	}
	w.out.Buf = w.out.Buf[:0]
	if err := w.r.InspectSpec().Do(&c); err != nil {
		return err.Error()
	}
	values, err := reply.Parse(w.out.Buf)
	if err != nil || len(values) != 1 {
		w.t.Fatalf("%s: the reply %q is not one value: %v", args, w.out.Buf, err)
	}
	var show func(v reply.Value) string
	show = func(v reply.Value) string {
		if v.IsNull() {
			return "nil"
		} else if !v.IsAggregate() {
			return v.Text
		}
		var parts []string
		for _, e := range v.Elems {
			parts = append(parts, show(e))
		}
		return "[" + strings.Join(parts, " ") + "]"
	}
	return show(values[0])
}

func (w *world) expectInspected(pairs ...string) {
	w.t.Helper()
	for i := 0; i < len(pairs); i += 2 {
		if got := w.inspect(pairs[i]); got != pairs[i+1] {
			w.t.Errorf("MODULE INSPECT %s\n got %.2000s\nwant %.2000s", pairs[i], got, pairs[i+1])
		}
	}
}

// fillValue declares a type, and runs code on a new value v under the key k.
func (w *world) fillValue(declaration, code string) {
	w.t.Helper()
	if got := w.deployModule("local T = module.type{name = 't', " + declaration + "}\n" +
		"module.command{syntax = 'FILL key', callback = function(key) local v = T.create(key) " + code + " return 1 end}"); got[0] == '-' {
		w.t.Fatal(got)
	}
	w.expectReplies("FILL k", ":1")
}

func TestInspect(t *testing.T) {
	w := newWorld(t)
	w.fillValue(`version = 3, fields = {'n', 'label:string', 'id:int64'}, wake = function() end, tables = {
		rows = {columns = {'score:number', 'member:string', 'at:integer', 'list:numbers'}, key = 'member', indexes = {ranked = {'-score'}}},
		empty = {columns = {'id:int64'}, key = 'id'}}`, `
		v.n, v.label, v.id = 1.5, 'text', redis.int64.max
		v.rows:set(1, 'a', -5, {1, 2.5}) v.rows:set(3, 'b', 6, {}) v.rows:set(2, 'c', 7, {0})
		v:map(7):set('x', '1') v:map(7):set('y', '2')
		v:buffer(2):set(string.rep('a', 32) .. 'bc')
		v:set_terms{'red', 'blue'}
		v:vectors(1, {dimensions = 2}):put('p', struct.pack('<ff', 0.1, -2))
		v:vectors(2, {dimensions = 2, type = 'i8', metric = 'l2'}):put('q', '\1\255')
		v:wake_at(1800000000000)`)
	w.expectReplies("SET string 1", "OK")
	const head = "[type t version 3 declared-version 3 converting 0 deadline 1800000000000 " +
		"fields [n 1.5 label text id 9223372036854775807] rows ["
	w.expectInspected(
		"k", head+"[kind table name empty size 0 details id:int64; key id] "+
			"[kind table name rows size 3 details score:number, member:string, at:integer, list:numbers; key member, index ranked by -score] "+
			"[kind terms name  size 2 details ] [kind map name 7 size 2 details ] "+
			"[kind vectors name 1 size 1 details 2 dimensions of type f32, metric cosine, m 16, effort 200] "+
			"[kind vectors name 2 size 1 details 2 dimensions of type i8, metric l2, m 16, effort 200] "+
			"[kind buffer name 2 size 34 details ]] size 7 next nil]",
		"k FROM 3 COUNT 1", head+"[kind map name 7 size 2 details ]] size 7 next 4]",
		"k TABLE rows COUNT 2", "[rows [[score 3 member b at 6 list []] [score 2 member c at 7 list [0]]] size 3 next 2]",
		"k from 2 table rows", "[rows [[score 1 member a at -5 list [1 2.5]]] size 3 next nil]",
		"k TABLE rows FROM 9223372036854775807", "[rows [] size 3 next nil]",
		"k TABLE empty", "[rows [] size 0 next nil]",
		"k MAP 7 FROM 1", "[rows [[key y value 2]] size 2 next nil]",
		"k MAP 8", "[rows [] size 0 next nil]",
		"k BUFFER 2 COUNT 1", "[rows [[offset 0 bytes "+strings.Repeat("a", 32)+"]] size 34 next 32]",
		"k BUFFER 2 FROM 31", "[rows [[offset 31 bytes abc]] size 34 next nil]",
		"k TERMS", "[rows [[term blue] [term red]] size 2 next nil]",
		"k VECTORS 1", "[rows [[id p vector [0.1 -2]]] size 1 next nil]",
		"k VECTORS 2", "[rows [[id q vector [1 -1]]] size 1 next nil]",
		"missing", "nil",
		"string", engine.ErrWrongType.Error(),
		"k TABLE other", "ERR the value has no such table",
		"k TERMS MAP 1", command.ErrSyntax.Error(),
		"k COUNT", command.ErrSyntax.Error(),
		"k FROM x", command.ErrNotInt.Error())
	for _, args := range []string{"k COUNT 0", "k FROM -1", "k OFFSET -1", "k MAP 0", "k MAP 4294967295", "k VECTORS 256", "k BUFFER -1"} {
		if got := w.inspect(args); !strings.HasPrefix(got, "ERR ") {
			t.Errorf("MODULE INSPECT %s = %s, want an error", args, got)
		}
	}
}

func TestInspectIsBounded(t *testing.T) {
	w := newWorld(t)
	w.fillValue(`fields = {'text:string'}, tables = {rows = {columns = {'id:integer', 'text:string', 'list:numbers'}, key = 'id'}}`, `
		local long, list = string.rep('a', 1024) .. 'bc', {}
		for i = 1, 5000 do list[i] = 1 end
		v.text = long
		for i = 1, 300 do v.rows:set(i, long, list) v:map(1):set(module.key(i), long) end
		v:buffer(1):resize(2 ^ 24)
		v:vectors(1, {dimensions = 257}):put('p', string.rep('\0', 1024) .. struct.pack('<f', 7))`)
	for _, part := range []string{"TABLE rows", "MAP 1", "BUFFER 1"} {
		if got := w.inspect("k COUNT 1000000 " + part); len(w.out.Buf) > 300<<10 || strings.HasSuffix(got, "next nil]") {
			t.Errorf("a page of %s has %d bytes, and ends with %q", part, len(w.out.Buf), got[len(got)-30:])
		}
	}
	for args, want := range map[string]string{
		"k":                       "fields [text [length 1026 offset 0 part " + strings.Repeat("a", 1024) + "]]",
		"k OFFSET 1024":           "fields [text [length 1026 offset 1024 part bc]]",
		"k OFFSET 5000":           "fields [text [length 1026 offset 1026 part ]]",
		"k VECTORS 1 OFFSET 1025": "[id p vector [length 1028 offset 1024 part [7]]]",
		"k TABLE rows FROM 299":   " offset 0 part [1 1 1 ",
	} {
		if got := w.inspect(args); !strings.Contains(got, want) {
			t.Errorf("MODULE INSPECT %s = %.300s, want it to contain %.300s", args, got, want)
		}
	}
}

func TestInspectOlderValues(t *testing.T) {
	w := newWorld(t)
	w.fillValue(`fields = {'a', 'b:string'}, tables = {rows = {columns = {'id:string', 'n:integer'}, key = 'id'}}`,
		`v.a, v.b = 1, 'x' v.rows:set('old', 5)`)
	w.deployModule(`module.type{name = 't', version = 2, fields = {'c:string'}, upgrade = function() error('it ran') end,
		tables = {rows = {columns = {'name:string', 'count:integer'}, key = 'name', indexes = {counted = {'count'}}}}}`)
	const stored = " deadline nil fields [a 1 b x] rows [[kind table name rows size 1 details id:string, n:integer; key id]] size 1 next nil]"
	w.expectInspected("k", "[type t version 1 declared-version 2 converting 0"+stored)

	// One row is converted, and one is of no known version.
	m, _ := w.ks.DB(0).ModuleForUpdate([]byte("k"), "t")
	var id engine.MapID
	for id = range m.Maps() {
	}
	w.ks.Begin(false)
	m.SetConversion(&reserved.Conversion{})
	converted := table.NewSchema([]table.Type{table.String, table.Integer}, 0, [][]byte{{1}})
	m.Map(id).Set([]byte("new"), table.Integer.Append(converted, table.Cell{Bits: 6}))
	foreign := table.NewSchema([]table.Type{table.String, table.String}, 0, nil)
	m.Map(id).Set([]byte("other"), table.String.Append(foreign, table.Cell{Bytes: []byte("y")}))
	w.ks.End()
	w.expectInspected("k TABLE rows", "[rows [[id old n 5] [#1 other #2 y] [name new count 6]] size 3 next nil]")

	w.expectReplies("FUNCTION FLUSH", "OK")
	w.expectInspected("k", "[type t version 1 declared-version nil converting 1"+strings.Replace(stored, "size 1", "size 3", 1))
	w.r.modules.api.Layouts.DropRow([]byte("Lt"))
	w.r.modules.api.Layouts.DropRow([]byte("Lt.rows"))
	name := fmt.Sprint("#", uint64(id-engine.FirstTable))
	w.expectInspected("k COUNT 1", "[type t version 1 declared-version nil converting 1 deadline nil fields [#2 x] "+
		"rows [[kind table name "+name+" size 3 details ]] size 2 next 1]",
		"k COUNT 1 TABLE "+name, "[rows [[#1 old #2 5]] size 3 next 1]",
		"k BUFFER 0", "[rows [[offset 0 bytes \x00\x00\x00\x00\x00\x00\xf0\x3f"+strings.Repeat("\x00", 8)+"]] size 16 next nil]")
}
