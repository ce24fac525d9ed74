package scripting

// The inputs of a run. Each kind has one function here, which records it on a server and plays it back in a replay.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/lua"
)

// tape collects the inputs of a recorded run, or has those that a replay has yet to use.
type tape struct {
	playing  bool
	inputs   []input
	size     int
	began    int64                      // unix ms
	required []string                   // libraries
	inserted map[*lua.Table][]lua.Value // keys of the RESP3 maps and sets of one reply; their order decides that of pairs
	lengths  map[*lua.Table]int         // of its arrays with nulls; even those at the end decide what # finds
	received []rawText                  // see input.Documents
	outcome  string                     // the error of the run
}

var (
	errTapeEnd     = errors.New("ERR the recording ends here")
	errTapeInvalid = errors.New("ERR the recording has an invalid value")
)

func (t *tape) full() bool { return t.size > maxTapeBytes }

// fits counts a value of n bytes, before it is copied.
func (t *tape) fits(n int) bool {
	t.size += n + valueOverhead
	return !t.full()
}

func (t *tape) add(in input) {
	if t.fits(len(in.Call)) {
		t.inputs = append(t.inputs, in)
	}
	t.inserted, t.lengths, t.received = nil, nil, nil
}

// next returns the input for a call, or stops the replay.
func (t *tape) next(c *lua.Call, call rawText) input {
	err := errTapeEnd
	if len(t.inputs) > 0 {
		in := t.inputs[0]
		if in.Call == call {
			t.inputs = t.inputs[1:]
			return in
		}
		err = fmt.Errorf("ERR the replay calls %q where the recording has %q", call, in.Call)
	}
	c.CallErrorHook(c.NewText(strings.TrimPrefix(err.Error(), "ERR ")))
	c.State().Stop(err)
	return input{}
}

// newTape returns the tape for a run of a recorded name.
func (vm *interpreter) newTape() *tape {
	if vm.playback != nil || vm.run.stats == nil {
		return vm.playback
	}
	return &tape{began: vm.opt.KS.Now()}
}

// taping reports whether inputs pass through run.tape now. Those of a nested command do not, because its reply stands for
// them. Nor do those of code that the debugger evaluates.
func (vm *interpreter) taping() bool {
	u := &vm.run
	return u.tape != nil && u.depth == 0 && !u.tape.full() && (vm.session == nil || !vm.session.paused)
}

// tapeValue records the value that read returns or raises. A replay does not call read.
func (vm *interpreter) tapeValue(c *lua.Call, call rawText, read func() lua.Value) lua.Value {
	if !vm.taping() {
		return read()
	}
	t := vm.run.tape
	if t.playing {
		in := t.next(c, call)
		v := in.Value.restore(vm.state)
		if in.Failed {
			c.Throw(v)
		}
		return v
	}
	n := len(t.inputs)
	defer func() {
		if err, ok := vm.state.Throwing(); ok && len(t.inputs) == n { // else a handler of xpcall has read inputs
			t.add(input{Call: call, Value: t.saveError(vm, err), Failed: true})
		}
	}()
	v := read()
	t.add(input{Call: call, Value: t.save(v)})
	return v
}

func (vm *interpreter) tapeNumber(c *lua.Call, name string, n float64) float64 {
	n, _ = c.ToNumber(vm.tapeValue(c, rawText(name), func() lua.Value { return lua.Number(n) }))
	return n
}

// executeTaped is execute, which it records or replays. spec is nil for an unknown command.
func (r *Runtime) executeTaped(c *lua.Call, spec *command.Spec, d *session) lua.Value {
	u, t := &r.run, r.run.tape
	call := rawText(strings.Join(clipWords(u.argv), " "))
	if !t.playing {
		u.sink.unused = false
		var v lua.Value
		if spec == nil {
			v = r.reject(nil, textUnknown)
		} else {
			v = r.execute(c, spec, d)
		}
		in := input{Call: call, Failed: u.sink.failed, Documents: t.received}
		if in.Documents == nil || in.Failed {
			in.Value, in.Documents = t.save(v), nil
		}
		t.add(in)
		return v
	}
	in := t.next(c, call)
	u.sink.result, u.sink.failed = in.Value.restore(r.state), in.Failed
	if result := u.sink.result; in.Failed && (!result.IsTable() || !result.Table().Get(r.values.err).IsString()) {
		r.state.Stop(errTapeInvalid)
	}
	if direct, ok := u.ctx.Reply.(*jsondoc.Direct); ok && in.Documents != nil && !in.Failed {
		results := make([]jsondoc.Value, len(in.Documents))
		for i, text := range in.Documents {
			if v, err := jsondoc.Parse([]byte(text)); err == nil {
				results[i] = v
			} else if text != "" {
				r.state.Stop(errTapeInvalid)
			}
		}
		direct.Receive(results)
	}
	if d != nil {
		d.logReply(u.sink.result, in.Failed)
	}
	return u.sink.result
}

// tapeDocuments notes the results of redis.json for executeTaped.
func (vm *interpreter) tapeDocuments(results []jsondoc.Value) {
	t := vm.run.tape
	if !vm.taping() || t.playing {
		return
	}
	t.received = []rawText{}
	for _, v := range results {
		var text []byte
		if v.Exists() {
			text = v.Excerpt(maxTapeBytes)
		}
		if !t.fits(len(text)) {
			return
		}
		t.received = append(t.received, rawText(text))
	}
}

// tapeDocument is tapeValue for a JSON value, which may be absent. It records the text, which has more than the Lua value.
func (vm *interpreter) tapeDocument(c *lua.Call, call rawText, find func() jsondoc.Value) (doc jsondoc.Value) {
	if !vm.taping() {
		return find()
	}
	text := vm.tapeValue(c, call, func() lua.Value {
		if doc = find(); !doc.Exists() {
			return lua.Nil
		}
		text := doc.Excerpt(maxTapeBytes + 1)
		if len(text) > maxTapeBytes {
			vm.run.tape.fits(len(text)) // the tape ends here
			return lua.Nil
		}
		return c.NewString(text)
	})
	if vm.run.tape.playing && text.IsString() {
		var err error
		if doc, err = jsondoc.Parse(slices.Clone(text.Bytes())); err != nil {
			vm.state.Stop(errTapeInvalid)
		}
	}
	return doc
}

// tapeModuleValue records the result of opening a key. A replay creates the value in its own keyspace.
func (vm *interpreter) tapeModuleValue(c *lua.Call, db *engine.DB, key []byte, typ engine.ModuleType, m engine.ModuleValue,
	err error) (engine.ModuleValue, error) {
	t := vm.run.tape
	in := input{Call: rawText(typ.Name + ".open " + clip(key, keptWordBytes)), Failed: err != nil}
	if !t.playing {
		if err == nil && m.Exists() {
			in.Version, in.Buffers = m.Version(), map[uint32]rawText{}
			for id, b := range m.Buffers() {
				if !t.fits(len(b)) {
					break
				}
				in.Buffers[id] = rawText(b)
			}
			in.Maps = t.saveMaps(&m)
		}
		t.add(in)
		return m, err
	}
	in = t.next(c, in.Call)
	if in.Failed {
		return m, engine.ErrWrongType
	}
	db.Delete(key)
	m, err = db.ModuleForUpdate(key, typ.Name)
	if err != nil || in.Buffers == nil {
		return m, err
	}
	stored := typ
	stored.Version = in.Version
	if !stored.Valid() {
		vm.state.Stop(errTapeInvalid)
	}
	m.Create(stored)
	for id, b := range in.Buffers {
		m.Set(id, []byte(b))
	}
	for id, entries := range in.Maps {
		if !restoreMap(&m, id, entries) {
			vm.state.Stop(errTapeInvalid)
		}
	}
	return m, nil
}

// saveMaps returns the keys and values of each map in turns. It is incomplete if the tape gets full.
func (t *tape) saveMaps(m *engine.ModuleValue) (all map[engine.MapID][]rawText) {
	for id, x := range m.Maps() {
		if all == nil {
			all = map[engine.MapID][]rawText{}
		}
		x.Walk(0, false, func(key, value []byte) bool {
			fits := t.fits(len(key) + len(value))
			if fits {
				all[id] = append(all[id], rawText(key), rawText(value))
			}
			return fits
		})
	}
	return all
}

func restoreMap(m *engine.ModuleValue, id engine.MapID, entries []rawText) (ok bool) {
	var terms [][]byte
	for ; len(entries) >= 2 && id.Accepts([]byte(entries[0]), []byte(entries[1])); entries = entries[2:] {
		if id == 0 {
			terms = append(terms, []byte(entries[0]))
		} else {
			m.Map(id).Set([]byte(entries[0]), []byte(entries[1]))
		}
	}
	if len(entries) == 0 && id == 0 {
		m.SetTerms(terms)
	}
	return len(entries) == 0
}

// tapeRequire notes a library that the run asks for.
func (vm *interpreter) tapeRequire(name string) {
	if t := vm.run.tape; vm.taping() && !t.playing && !slices.Contains(t.required, name) && t.fits(len(name)) {
		t.required = append(t.required, strings.Clone(name))
	}
}

// tapeKey notes that the sink adds a key to a map or set.
func (vm *interpreter) tapeKey(table *lua.Table, key lua.Value) {
	if t := vm.run.tape; vm.taping() && t.fits(0) {
		if t.inserted == nil {
			t.inserted = map[*lua.Table][]lua.Value{}
		}
		t.inserted[table] = append(t.inserted[table], key)
	}
}

// tapeLength notes that the sink has made an array of n values, some of them nil.
func (vm *interpreter) tapeLength(table *lua.Table, n int) {
	if t := vm.run.tape; vm.taping() && t.fits(0) {
		if t.lengths == nil {
			t.lengths = map[*lua.Table]int{}
		}
		t.lengths[table] = n
	}
}

// saveError keeps only the message of a table, because a handler of xpcall may have made one with a cycle.
func (t *tape) saveError(vm *interpreter, err lua.Value) savedValue {
	if !err.IsTable() {
		return t.save(err)
	}
	s := savedValue{Type: "table"}
	if text := err.Table().Get(vm.values.err); text.IsString() {
		s.Pairs = []savedValue{t.save(vm.values.err), t.save(text)}
	}
	return s
}

// save copies a reply, which has no cycle. The copy is incomplete if the tape gets full.
func (t *tape) save(v lua.Value) (s savedValue) {
	if !t.fits(0) || v.IsNil() || v.IsString() && !t.fits(len(v.Str())) {
		return s
	}
	s.Type = v.TypeName()
	switch {
	case v.IsNumber():
		s.Text = rawText(strconv.FormatFloat(v.Number(), 'g', -1, 64))
	case !v.IsTable():
		s.Text = rawText(strings.Clone(luaarg.PlainText(v)))
	case t.lengths[v.Table()] > 0:
		for i := 1; i <= t.lengths[v.Table()] && !t.full(); i++ {
			s.Array = append(s.Array, t.save(v.Table().GetInt(i)))
		}
	case t.inserted[v.Table()] != nil:
		for _, k := range t.inserted[v.Table()] {
			s.Pairs = append(s.Pairs, t.save(k), t.save(v.Table().Get(k)))
		}
	default:
		for k, e := range pairs(v.Table()) {
			for k.IsNumber() && len(s.Array) < int(k.Number()) && !t.full() { // with the holes that nulls leave
				s.Array = append(s.Array, t.save(v.Table().GetInt(len(s.Array)+1)))
			}
			if t.full() {
				break
			} else if !k.IsNumber() {
				s.Pairs = append(s.Pairs, t.save(k), t.save(e))
			}
		}
	}
	return s
}

// restore makes the Lua value, or stops the replay.
func (s savedValue) restore(state *lua.State) lua.Value {
	switch s.Type {
	case "":
		return lua.Nil
	case "string":
		return state.NewText(string(s.Text))
	case "boolean":
		return lua.Bool(s.Text == "true")
	case "number":
		if n, err := strconv.ParseFloat(string(s.Text), 64); err == nil {
			return lua.Number(n)
		}
	case "int64":
		if n, err := strconv.ParseInt(string(s.Text), 10, 64); err == nil {
			return state.NewInt64(n)
		}
	case "table":
		t := state.NewTable(0, 0) // it grows as the reply did, so that it has the same length with holes
		for i, e := range s.Array {
			t.SetInt(state, i+1, e.restore(state))
		}
		for i := 0; i+1 < len(s.Pairs); i += 2 {
			t.Set(state, s.Pairs[i].restore(state), s.Pairs[i+1].restore(state))
		}
		return lua.TableValue(t)
	}
	state.Stop(errTapeInvalid)
	return lua.Nil
}
