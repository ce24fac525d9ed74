package scripting

// The error log: failed runs, grouped by their place. It lives in memory and belongs to the command loop.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/scripting/lua"
	"github.com/evald/evald/scripting/luasource"
)

// What a group keeps is bounded by these and by keptErrorText.
const (
	keptWords     = 32 // keys, and as many arguments
	keptWordBytes = 256
	keptMessages  = 8
	redacted      = disclose.Redacted
)

// errorLog records failed runs and implements SCRIPT ERRORS, RECORD and RECORDING.
type errorLog struct {
	*interpreter
	host   errorLogHost
	loader *loader

	limit    int // of groups; 0: off
	redact   bool
	period   int           // counts the changes of redact
	groups   []*errorGroup // the one that failed last comes last
	lastID   int64
	recorded map[string]bool // by the name of the run
}

// errorLogHost looks up code for the error log. Runtime implements it.
type errorLogHost interface {
	callee() callee
	scriptsCalled(word []byte) []*script
	label(s *script) string
	origin(s *script, line int) luasource.Place
}

// errorPlace identifies a group.
type errorPlace struct {
	line    int // in the function's own source; 0 for a returned error
	version int // of the library; 0 for scripts and bundled code
	name    string
	library string
	code    string
	owner   string // if the function has the flag run-as-owner
}

type errorGroup struct {
	errorPlace
	id, count   int64
	first, last int64          // unix ms
	messages    []errorMessage // distinct ones, the newest first
	recording   *recording     // of the last recorded failure, or nil

	// of the last failure
	label              string // see Runtime.label
	user, addr, client string
	db                 int
	keys, args, stack  []string
	rolledBack         bool
}

type errorMessage struct {
	text  string
	count int64
}

// SetErrorLog sets how many groups SCRIPT ERRORS keeps, and whether it leaves out all data. Both apply to existing groups.
func (r *Runtime) SetErrorLog(groups int, redact bool) { r.errors.configure(groups, redact) }

func (l *errorLog) configure(groups int, redact bool) {
	if redact != l.redact {
		l.period++
	}
	l.limit, l.redact = groups, redact
	l.groups = slices.Delete(l.groups, 0, max(0, len(l.groups)-groups))
	if redact || groups == 0 {
		l.recorded = nil
		for _, g := range l.groups {
			g.redact()
		}
	}
}

// redact also drops the messages, because they often quote arguments.
func (g *errorGroup) redact() {
	for _, words := range [][]string{g.keys, g.args} {
		for i := range words {
			words[i] = redacted
		}
	}
	g.messages, g.recording = []errorMessage{{g.code + " " + redacted, g.count}}, nil
}

// group returns the group of a place, and makes it the newest.
func (l *errorLog) group(place errorPlace, now int64) *errorGroup {
	for i, g := range slices.Backward(l.groups) {
		if g.errorPlace == place {
			l.groups = append(slices.Delete(l.groups, i, i+1), g)
			return g
		}
	}
	if len(l.groups) >= l.limit {
		l.evict(place.name)
	}
	l.lastID++
	place.name, place.library, place.code = strings.Clone(place.name), strings.Clone(place.library), strings.Clone(place.code)
	g := &errorGroup{errorPlace: place, id: l.lastID, first: now}
	l.groups = append(l.groups, g)
	return g
}

// evict drops the oldest group. A function that fills a quarter of the log loses its own, so it cannot flush the others.
func (l *errorLog) evict(name string) {
	own, oldest := 0, 0
	for i, g := range slices.Backward(l.groups) {
		if g.name == name {
			own, oldest = own+1, i
		}
	}
	if own <= l.limit/4 {
		oldest = 0
	}
	l.groups = slices.Delete(l.groups, oldest, oldest+1)
}

func (g *errorGroup) addMessage(text string) {
	m := errorMessage{text: clip(text, keptErrorText)}
	if i := slices.IndexFunc(g.messages, func(old errorMessage) bool { return old.text == m.text }); i >= 0 {
		m = g.messages[i]
		g.messages = slices.Delete(g.messages, i, i+1)
	}
	m.count++
	g.messages = slices.Insert(g.messages[:min(len(g.messages), keptMessages-1)], 0, m)
}

// add records the run that is ending. err is nil if it has returned its error.
func (l *errorLog) add(err *lua.Error) {
	u := &l.run
	message := u.returned
	if err != nil {
		message = l.errorMessage(err)
	}
	if u.tape != nil {
		u.tape.outcome = strings.Clone(message)
	}
	if l.limit == 0 || u.stats == nil { // nil: a dry run or a debug session
		return
	}
	c, now := l.host.callee(), l.opt.KS.Now()
	place := errorPlace{name: u.name, code: disclose.Code(message), owner: u.script.Owner}
	if c.lib != nil {
		place.library = c.lib.name
		if v := l.loader.libs.known(c.lib.name, c.lib.source); v != nil {
			place.version = v.number
		}
	}
	var stack []string
	if err != nil {
		stack, place.line = l.describeStack(c, err.Stack())
	}
	g := l.group(place, now)
	g.count++
	if g.label = g.name; c.script != nil {
		g.label = l.host.label(c.script)
	}
	g.addMessage(message)
	g.last, g.db, g.stack, g.rolledBack = now, u.caller.DB.Index(), stack, err != nil && u.undo && u.script.Wrote || u.callback != nil
	g.keys, g.args = clipWords(c.keys), clipWords(c.args)
	if l.opt.Caller != nil {
		g.user, g.addr, g.client = l.opt.Caller(u.caller.Client)
	}
	if l.redact {
		g.redact()
	} else if u.tape != nil {
		l.keep(g, l.finishRecording(c))
	}
}

// describeStack returns entries such as "shop:12 in pay", with the lines of the original files. line is the innermost one of the
// callee's own source, as the server has it.
func (l *errorLog) describeStack(c callee, stack []lua.StackEntry) (entries []string, line int) {
	for _, e := range stack {
		source := "loadstring" // its chunk name is its text, which may be data
		var origin luasource.Place
		switch {
		case e.Source == "@user_script":
			source, line = "script", cmp.Or(line, e.Line)
			if c.script != nil {
				origin = l.host.origin(c.script, e.Line)
			}
		case c.lib != nil && c.lib.proto.Contains(e.Proto):
			source, line, origin = c.lib.name, cmp.Or(line, e.Line), c.lib.origin(e.Line)
		case e.Source == "@user_function":
			source = cmp.Or(c.lib.partWith(e.Proto), l.libraryOf(e.Proto), "user_function")
		}
		entry := fmt.Sprintf("%s:%d", cmp.Or(origin.File, source), cmp.Or(origin.Line, e.Line))
		if e.Name != "" {
			entry += " in " + e.Name
		}
		entries = append(entries, clip(entry, keptWordBytes))
	}
	return entries, line
}

// libraryOf returns the name of the library that has some code, or "".
func (l *errorLog) libraryOf(p *lua.Proto) string {
	for _, lib := range l.loader.bundled.libraries {
		if lib.proto.Contains(p) {
			return lib.name
		}
	}
	for _, lib := range l.loader.libs.byName {
		if lib.proto.Contains(p) {
			return lib.name
		}
	}
	return ""
}

// clip returns a copy of at most n bytes of a text, and says how many are missing.
func clip[T string | []byte](text T, n int) string {
	if len(text) <= n {
		return string(append(make([]byte, 0, keptErrorText), text...))
	}
	return fmt.Sprintf("%s... (%d more bytes)", text[:n], len(text)-n)
}

func clipWords(words [][]byte) []string {
	list := make([]string, min(len(words), keptWords))
	for i := range list {
		list[i] = clip(words[i], keptWordBytes)
	}
	if len(words) > keptWords {
		list = append(list, fmt.Sprintf("... (%d more)", len(words)-keptWords))
	}
	return list
}
