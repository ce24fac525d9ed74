package scripting

// The debugger's output: log lines, source lines, Lua values, commands and their replies.

import (
	"iter"
	"math"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/double"
	"github.com/evald/evald/internal/wire/quote"
	"github.com/evald/evald/scripting/internal/luaarg"
	"github.com/evald/evald/scripting/internal/module"
	"github.com/evald/evald/scripting/ldb"
	"github.com/evald/evald/scripting/lua"
)

// log adds a line to the log, which flush sends.
func (d *session) log(line string) { d.logs = append(d.logs, oneLine(line)) }

// flush sends the log.
func (d *session) flush() {
	d.console.Send(d.logs)
	d.logs = d.logs[:0]
}

// logSource logs a line of the source. Marks show a breakpoint and the line that runs next.
func (d *session) logSource(line int) {
	text := "<out of range source code line>"
	if line >= 1 && line <= len(d.source) {
		text = d.source[line-1]
	}
	mark := ldb.MarkNone
	switch here, stop := line == d.line, d.isBreakpoint(line); {
	case here && stop:
		mark = ldb.MarkCurrentBreakpoint
	case here:
		mark = ldb.MarkCurrent
	case stop:
		mark = ldb.MarkBreakpoint
	}
	number := strconv.Itoa(line)
	for len(number) < 3 {
		number += " "
	}
	d.log(mark + number + " " + text)
}

// logTrimmed logs the text of w, cut to maxlen bytes.
func (d *session) logTrimmed(w *valueWriter) {
	s := w.String()
	if d.maxlen == 0 || len(s) <= d.maxlen {
		d.log(s)
		return
	}
	d.log(s[:d.maxlen] + " ...")
	if !d.hinted {
		d.hinted = true
		d.log("<hint> The above reply was trimmed. Use 'maxlen 0' to disable trimming.")
	}
}

func (d *session) logValue(prefix string, v lua.Value) {
	w := d.writer()
	w.text(prefix)
	w.value(v, 0)
	d.logTrimmed(w)
}

// stepping returns the session while its user steps through the script, else nil. Commands are logged then.
func (vm *interpreter) stepping() *session {
	if d := vm.session; d != nil && d.step {
		return d
	}
	return nil
}

// maxLoggedArgs is how many arguments of a command are logged.
const maxLoggedArgs = 10

// logCall logs a command that the script calls.
func (d *session) logCall(args [][]byte) {
	var b strings.Builder
	b.WriteString("<redis>")
	for i, a := range args {
		b.WriteByte(' ')
		if i == maxLoggedArgs {
			b.WriteString("... (" + strconv.Itoa(len(args)-i-1) + " more)") // sic: one too few
			break
		}
		b.Write(a)
	}
	d.log(b.String())
}

// logReply logs the reply of a command. failed says that it is an error.
func (d *session) logReply(v lua.Value, failed bool) {
	if failed && v.IsTable() {
		d.log("<error> -" + v.Table().Get(d.dbg.values.err).Str())
	}
	w := d.writer()
	w.text("<reply> ")
	w.reply(v, 0)
	d.logTrimmed(w)
}

// logError logs an error of the redis functions themselves, which Redis logs without the code ERR.
func (d *session) logError(msg string) {
	if short, found := strings.CutPrefix(msg, "ERR "); found {
		d.log("<error> " + short)
	} else {
		d.log("<error> -" + msg)
	}
}

// valueWriter writes values for people, up to a limit of bytes.
type valueWriter struct {
	strings.Builder
	d     *session
	limit int
}

// maxValue is the longest text of a value, in bytes, if maxlen does not limit it. Tables that hold each other
// many times would give a huge text.
const maxValue = 1 << 20

// writer returns a writer for a log line that logTrimmed takes.
func (d *session) writer() *valueWriter {
	w := &valueWriter{d: d, limit: maxValue}
	if d.maxlen > 0 {
		w.limit = min(w.limit, d.maxlen+1) // one more byte tells logTrimmed that the value is longer
	}
	return w
}

// pairs iterates over a table without metamethods.
func pairs(t *lua.Table) iter.Seq2[lua.Value, lua.Value] {
	return func(yield func(k, v lua.Value) bool) {
		for k := lua.Nil; ; {
			key, v, more, _ := t.Next(k)
			if !more || !yield(key, v) {
				return
			}
			k = key
		}
	}
}

func (w *valueWriter) full() bool { return w.Len() >= w.limit }

func (w *valueWriter) text(s string) { w.WriteString(s) }

// quoted writes a string in quotes, with escapes as redis-cli shows them.
func (w *valueWriter) quoted(s string) {
	var escape [4]byte
	w.WriteByte('"')
	for i := 0; i < len(s) && !w.full(); i++ {
		w.Write(quote.AppendByte(escape[:0], s[i]))
	}
	w.WriteByte('"')
}

// maxPrintDepth is how deep nested tables are shown.
const maxPrintDepth = 10

// value writes a Lua value. Strings are quoted, and tables show their keys unless they are arrays.
func (w *valueWriter) value(v lua.Value, depth int) {
	if depth == maxPrintDepth {
		w.text("<max recursion level reached! Nested table?>")
		return
	}
	switch {
	case v.IsString():
		w.quoted(v.Str())
	case v.IsNumber() && w.d.allDigits && !math.IsNaN(v.Number()) && !math.IsInf(v.Number(), 0):
		w.Write(double.Append(nil, v.Number()))
	case v.IsNumber():
		w.text(shortNumber(v.Number()))
	case v.IsInt64():
		w.text(luaarg.PlainText(v))
	case v.IsNil():
		w.text("nil")
	case v.IsBool():
		w.text(strconv.FormatBool(v.Truthy()))
	case v.IsTable():
		w.table(v.Table(), depth+1)
	case w.handle(v):
	default:
		name := v.TypeName()
		if v.IsLightUserdata() {
			name = "light-userdata"
		}
		w.text(`"` + name + "@" + v.Address() + `"`)
	}
}

func (w *valueWriter) table(t *lua.Table, depth int) {
	array, n := true, 0
	for k := range pairs(t) {
		n++
		if !k.IsNumber() || k.Number() != float64(n) {
			array = false
			break
		}
	}
	w.text("{")
	separator := ""
	for k, v := range pairs(t) {
		if w.full() {
			break
		}
		w.text(separator)
		separator = "; "
		if !array {
			w.text("[")
			w.value(k, depth)
			w.text("]=")
		}
		w.value(v, depth)
	}
	w.text("}")
}

// shortNumber is C's %g.
func shortNumber(f float64) string {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return lua.FormatNumber(f)
	}
	return strconv.FormatFloat(f, 'g', 6, 64)
}

// reply writes the reply of a command as Redis's debugger shows it. v is the Lua value that the reply has
// become.
func (w *valueWriter) reply(v lua.Value, depth int) {
	n := &w.d.dbg.values
	switch {
	case v.IsString():
		w.quoted(v.Str())
	case v.IsNumber():
		w.text(strconv.FormatInt(truncate(v.Number()), 10))
	case v.IsNil():
		w.text("(null)")
	case v.IsBool() && w.d.dbg.run.sink.proto < 3:
		w.text("NULL")
	case v.IsBool():
		w.text("#" + strconv.FormatBool(v.Truthy()))
	case !v.IsTable() || depth == maxPrintDepth*maxPrintDepth: // no command nests so deep
		w.text("?")
	default:
		t := v.Table()
		if f := t.Get(n.err); f.IsString() {
			w.quoted("-" + f.Str())
		} else if f := t.Get(n.ok); f.IsString() {
			w.quoted("+" + f.Str())
		} else if f := t.Get(n.double); f.IsNumber() {
			w.text("(double) " + string(double.Append(nil, f.Number())))
		} else if f := t.Get(n.bigNumber); f.IsString() {
			w.text("(" + f.Str())
		} else if f := t.Get(n.verbatim); f.IsTable() {
			w.quoted(f.Table().Get(n.str).Str())
		} else if f := t.Get(n.mapField); f.IsTable() {
			w.entries("{", f.Table(), depth, true, "}")
		} else if f := t.Get(n.set); f.IsTable() {
			w.entries("~(", f.Table(), depth, false, ")")
		} else {
			w.elements(t, depth)
		}
	}
}

// elements writes an array. The nulls of RESP3 are holes in its table, so those behind the last element are
// lost.
func (w *valueWriter) elements(t *lua.Table, depth int) {
	last := 0
	for k := range pairs(t) {
		if k.IsNumber() {
			last = max(last, int(k.Number()))
		}
	}
	w.text("[")
	for i := 1; i <= last && !w.full(); i++ {
		if i > 1 {
			w.text(",")
		}
		w.reply(t.GetInt(i), depth+1)
	}
	w.text("]")
}

// entries writes a map or a set. The members of a set are the keys of its table.
func (w *valueWriter) entries(begin string, t *lua.Table, depth int, values bool, end string) {
	w.text(begin)
	separator := ""
	for k, v := range pairs(t) {
		if w.full() {
			break
		}
		w.text(separator)
		separator = ","
		w.reply(k, depth+1)
		if values {
			w.text(" => ")
			w.reply(v, depth+1)
		}
	}
	w.text(end)
}

// event writes the fields that an event has without reading the key.
func (w *valueWriter) event(e *event) {
	separator := ""
	w.text("event{")
	for _, name := range []string{"key", "kind", "due", "missed", "attempt"} {
		if v, ok := e.Field(e.cs.state.Intern(name)); ok {
			w.text(separator + name + "=")
			w.value(v, 0)
			separator = "; "
		}
	}
	w.text("}")
}

// handle writes the contents of a handle, and reports whether v is one.
func (w *valueWriter) handle(v lua.Value) bool {
	if e, ok := v.Host().(*event); ok {
		w.event(e)
		return true
	}
	return module.Printer{Text: w.text, Quoted: w.quoted, Number: func(n lua.Value) { w.value(n, 0) }, Len: w.Len, Limit: w.limit}.Print(v)
}
