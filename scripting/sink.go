package scripting

// From a command's reply to Lua: the value that redis.call returns. convert.go converts the other way.

import (
	"strconv"

	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/scripting/internal/signature"
	"github.com/evald/evald/scripting/lua"
)

// sink is the command.Reply of redis.call. It builds Lua values directly, without going through RESP. The
// values are those that Redis makes of a RESP2 reply or, after redis.setresp(3), of a RESP3 reply.
type sink struct {
	vm     *interpreter
	proto  int
	result lua.Value
	open   []container
	failed bool // the reply is an error
	unused bool // the script ignores the reply unless it is an error
	form   replyForm
	full   bool // a value did not fit the memory limit: the run must be stopped
	buf    [64]byte
}

// replyForm says which Lua values a reply becomes.
type replyForm uint8

const (
	redisForm  replyForm = iota
	int64Form            // integers are int64 values
	moduleForm           // values from which a module's command makes the same reply again
)

// container is an array, map or set that still misses values.
type container struct {
	t     *lua.Table
	kind  uint8
	holes bool // an array has got a nil
	left  int  // values to come; -1: until its End
	n     int  // values so far
	key   lua.Value
}

const (
	inArray uint8 = iota
	inMap
	inSet
	inOrderedMap
	inOrderedSet
)

func (s *sink) reset(vm *interpreter, proto int) {
	s.vm, s.proto = vm, proto
	s.next(redisForm)
}

// next prepares for another reply in the same run.
func (s *sink) next(form replyForm) {
	s.result, s.open, s.failed, s.unused, s.full, s.form = lua.Nil, s.open[:0], false, false, false, form
}

// put adds a complete value to the innermost container.
func (s *sink) put(v lua.Value) {
	for {
		if len(s.open) == 0 {
			s.result = v
			return
		}
		c := &s.open[len(s.open)-1]
		c.n++
		switch state := s.vm.state; c.kind {
		case inArray, inOrderedMap, inOrderedSet:
			if v.IsNil() && !c.holes {
				c.holes = true
				state.TrimList(c.t, c.n-1)
			}
			c.t.SetInt(state, c.n, v)
		case inMap:
			if c.n%2 == 1 {
				c.key = v
			} else if !c.key.IsNil() {
				s.vm.tapeKey(c.t, c.key)
				c.t.Set(state, c.key, v)
			}
		case inSet:
			if !v.IsNil() {
				s.vm.tapeKey(c.t, v)
				c.t.Set(state, v, lua.Bool(true))
			}
		}
		if c.left < 0 || c.n < c.left {
			return
		}
		v = s.close()
	}
}

// close takes the innermost container off and returns its value.
func (s *sink) close() lua.Value {
	c := s.open[len(s.open)-1]
	s.open[len(s.open)-1] = container{}
	s.open = s.open[:len(s.open)-1]
	if c.holes {
		s.vm.tapeLength(c.t, c.n)
	}
	v := lua.TableValue(c.t)
	switch c.kind {
	case inMap:
		return s.wrap(s.vm.values.mapField, v)
	case inSet:
		return s.wrap(s.vm.values.set, v)
	case inOrderedMap:
		return s.wrap(s.vm.state.NewText("ordered"), v)
	case inOrderedSet:
		return s.wrap(s.vm.state.NewText("ordered_set"), v)
	}
	return v
}

// wrap returns {field = v}.
func (s *sink) wrap(field, v lua.Value) lua.Value {
	t := s.vm.state.NewTable(0, 1)
	t.Set(s.vm.state, field, v)
	return lua.TableValue(t)
}

func (s *sink) begin(kind uint8, values int) {
	n := max(values, 0)
	if s.form == moduleForm && kind != inArray {
		kind += inOrderedMap - inMap
	}
	c := container{kind: kind, left: values}
	if kind != inMap && kind != inSet {
		c.t = s.vm.state.NewList(min(n, 1<<20))
	} else {
		c.t = s.vm.state.NewTable(0, 0) // it grows like Redis's table, so that pairs has the same order
	}
	s.open = append(s.open, c)
	if values == 0 {
		s.put(s.close())
	}
}

func (s *sink) Proto() int { return s.proto }

func (s *sink) Int(n int64) {
	if s.form == int64Form || s.form == moduleForm && (n > signature.MaxInteger || n < -signature.MaxInteger) {
		s.put(s.vm.state.NewInt64(n))
	} else {
		s.put(lua.Number(float64(n)))
	}
}

func (s *sink) Bulk(b []byte) {
	if s.room(len(b)) {
		s.put(s.vm.state.NewString(b))
	}
}

func (s *sink) BulkString(b string) {
	if s.room(len(b)) {
		s.put(s.vm.state.NewText(b))
	}
}

// room reports whether a string of n bytes fits the memory limit. If not, the rest of the reply is dropped:
// the run will be stopped.
func (s *sink) room(n int) bool {
	s.full = s.full || !s.vm.state.Room(n)
	return !s.full
}

func (s *sink) Status(b string) {
	switch {
	case s.unused && len(s.open) == 0:
	case b == "OK":
		s.put(s.wrap(s.vm.values.ok, s.vm.values.okText))
	default:
		s.put(s.wrap(s.vm.values.ok, s.vm.state.NewText(b)))
	}
}

func (s *sink) Error(msg string) {
	s.failed = len(s.open) == 0
	s.put(s.vm.countedError(msg))
}

func (s *sink) Nil() {
	if s.form == moduleForm {
		s.put(lua.LightUserdata(0))
	} else if s.proto >= 3 {
		s.put(lua.Nil)
	} else {
		s.put(lua.Bool(false))
	}
}

func (s *sink) NilArray() {
	if s.form == moduleForm && s.proto < 3 {
		s.put(s.wrap(s.vm.state.NewText("null_array"), lua.Bool(true)))
	} else {
		s.Nil()
	}
}

func (s *sink) Double(f float64) {
	if s.proto >= 3 {
		s.put(s.wrap(s.vm.values.double, lua.Number(f)))
		return
	}
	s.Bulk(double.Append(s.buf[:0], f))
}

// Position adds a coordinate. Redis writes it with 17 decimals, and the script gets the number that reads
// back from that text.
func (s *sink) Position(f float64) {
	b := double.AppendFixed(s.buf[:0], f)
	if s.proto < 3 {
		s.Bulk(b)
		return
	}
	f, _ = strconv.ParseFloat(string(b), 64)
	s.put(s.wrap(s.vm.values.double, lua.Number(f)))
}

func (s *sink) Full(n int) bool { return !s.room(n) }

func (s *sink) Bool(b bool) {
	switch {
	case s.proto >= 3:
		s.put(lua.Bool(b))
	case b:
		s.Int(1)
	default:
		s.Int(0)
	}
}

func (s *sink) BigNumber(n string) {
	if s.proto >= 3 {
		s.put(s.wrap(s.vm.values.bigNumber, s.vm.state.NewText(n)))
		return
	}
	s.BulkString(n)
}

func (s *sink) Verbatim(format, text string) {
	if s.proto < 3 {
		s.BulkString(text)
		return
	}
	st := s.vm.state
	t := st.NewTable(0, 2)
	t.Set(st, s.vm.values.format, st.NewText(format))
	t.Set(st, s.vm.values.str, st.NewText(text))
	s.put(s.wrap(s.vm.values.verbatim, lua.TableValue(t)))
}

func (s *sink) Array(n int) { s.begin(inArray, n) }
func (s *sink) Push(n int)  { s.begin(inArray, n) }

func (s *sink) Map(n int) {
	if s.proto >= 3 {
		s.begin(inMap, 2*n)
	} else {
		s.begin(inArray, 2*n)
	}
}

func (s *sink) Set(n int) {
	if s.proto >= 3 {
		s.begin(inSet, n)
	} else {
		s.begin(inArray, n)
	}
}

const untilEnd = -1

func (s *sink) DeferArray() int {
	s.begin(inArray, untilEnd)
	return 0
}

func (s *sink) DeferMap() int {
	if s.proto >= 3 {
		s.begin(inMap, untilEnd)
	} else {
		s.begin(inArray, untilEnd)
	}
	return 0
}

func (s *sink) DeferSet() int {
	if s.proto >= 3 {
		s.begin(inSet, untilEnd)
	} else {
		s.begin(inArray, untilEnd)
	}
	return 0
}

func (s *sink) EndArray(_, _ int) { s.put(s.close()) }
func (s *sink) EndMap(_, _ int)   { s.put(s.close()) }
func (s *sink) EndSet(_, _ int)   { s.put(s.close()) }
