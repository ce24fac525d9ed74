package scripting

// The debugger (LDB). After SCRIPT DEBUG, each EVAL and FCALL of the connection is a debug session: the
// script stops before its lines, and the connection sends the debugger's commands. Redis runs a session in a
// forked process. Here it runs on the command loop like every script, and its changes are undone at the end
// unless the mode is SYNC. While it waits for its user, other clients get BUSY.

import (
	"bytes"
	"crypto/sha1"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/ldb"
	"github.com/evald/evald/scripting/lua"
)

// Console is the client's side of a session.
type Console interface {
	// Send sends lines to the client.
	Send(lines []string)
	// Next returns the client's next command, or nil if none has come for a while. Other clients are served
	// meanwhile. The arguments are valid until the next call. The error is ErrConsoleClosed or a breach of
	// the protocol.
	Next() ([][]byte, error)
	// Close ends the session. The server closes the connection after the reply to the command that began it.
	Close()
}

// ErrConsoleClosed is the error of Console.Next when the connection has gone.
const ErrConsoleClosed command.Error = "ERR connection closed"

// debugMode is the debug mode of a connection, which SCRIPT DEBUG sets.
type debugMode uint8

const (
	debugOff  debugMode = iota
	debugUndo           // YES: what a session does is undone
	debugSync           // SYNC: it stays
)

// debugger keeps the debug modes of connections and starts sessions. The current session is interpreter.session.
type debugger struct {
	*interpreter
	host         debugHost
	loader       *loader
	limits       *Limits
	callFunction lua.Value            // redis.call
	modes        map[uint64]debugMode // by client id; none for debugOff
}

// debugHost finds and runs the code of a session. Runtime implements it.
type debugHost interface {
	compile(sha string, src []byte, longest int) (*script, error)
	runScript(c *command.Ctx, s *script, n int, readOnly bool) error
	runFunction(c *command.Ctx, readOnly bool) error
}

// session is one script under the debugger.
type session struct {
	dbg         *debugger
	console     Console
	sync        bool
	code        *lua.Proto
	source      []string // its lines
	line        int      // about to run
	step        bool     // stop at the next line
	breakpoint  bool     // redis.breakpoint was called: stop at the next line
	late        bool     // the script is busy: stop at the next line
	breakpoints []int
	logs        []string // not yet sent
	maxlen      int      // of a value in the logs, 0: no limit
	allDigits   bool     // numbers are not cut to Redis's six digits
	hinted      bool     // the user has been told of maxlen
	paused      bool     // it is carrying out the user's commands
	ended       bool
}

const defaultMaxlen = 256

// scriptDebug sets the debug mode of the connection. SCRIPT DEBUG YES | SYNC | NO
func (dbg *debugger) scriptDebug(c *command.Ctx) error {
	mode := debugOff
	switch {
	case c.Is(2, "yes"):
		mode = debugUndo
	case c.Is(2, "sync"):
		mode = debugSync
	case !c.Is(2, "no"):
		return errDebugMode
	}
	if dbg.opt.DebugReady != nil {
		if err := dbg.opt.DebugReady(c.Client); err != nil {
			return err
		}
	}
	delete(dbg.modes, c.Client.ID())
	if mode != debugOff {
		if dbg.modes == nil {
			dbg.modes = make(map[uint64]debugMode)
		}
		dbg.modes[c.Client.ID()] = mode
	}
	c.Reply.Status("OK")
	return nil
}

// ForgetDebug switches debugging off for a client that was reset or has gone.
func (r *Runtime) ForgetDebug(client uint64) { delete(r.debug.modes, client) }

// Debugging reports whether the scripts of a connection run in the debugger.
func (r *Runtime) Debugging(client uint64) bool {
	return len(r.debug.modes) > 0 && r.debug.modes[client] != debugOff
}

// eval is EVAL in the debugger. It compiles the script for this session alone.
//
// As an extension, a script with the shebang "#!lua function=name" stands for FCALL name. So clients that
// know only EVAL can debug functions.
func (dbg *debugger) eval(c *command.Ctx, readOnly bool) error {
	src := string(c.Args[1])
	if name := shebangFunction(src); name != "" {
		if cmd := dbg.loader.customCommand([]byte(name)); cmd != nil && dbg.loader.function([]byte(name)) == nil {
			return dbg.custom(c, cmd, readOnly)
		}
		inner := *c
		inner.Args = append([][]byte{c.Args[0], []byte(name)}, c.Args[2:]...)
		inner.Spec = c.Env.Table.Lookup([]byte("fcall"))
		if err := c.Client.Allowed(&inner); err != nil {
			return err
		}
		inner.Spec = c.Spec
		return dbg.fcall(&inner, readOnly)
	}
	return dbg.start(c, src, func() error {
		keys, err := numkeys(c)
		if err != nil {
			return err
		}
		var sha [2 * sha1.Size]byte
		shaOf(&sha, c.Args[1])
		s, err := dbg.host.compile(string(sha[:]), c.Args[1], dbg.limits.MaxSource)
		if err != nil {
			return err
		}
		return dbg.host.runScript(c, s, keys, readOnly)
	})
}

// custom runs a library's command in the debugger. Its arguments are all that follow numkeys.
func (dbg *debugger) custom(c *command.Ctx, cmd *customCommand, readOnly bool) (err error) {
	inner := *c
	inner.Args = append(bytes.Split([]byte(cmd.name), []byte("|")), c.Args[3:]...)
	if inner.Spec, err = c.Env.Table.Resolve(inner.Args); err != nil {
		return err
	}
	if err := command.Check(&inner); err != nil {
		return err
	}
	if err := dbg.admit(&inner, cmd.flags, readOnly); err != nil {
		return err
	}
	return dbg.start(c, cmd.lib.source, func() error { return cmd.spec.Do(&inner) })
}

// fcall is FCALL in the debugger, an extension. The debugger shows the source of the function's library.
func (dbg *debugger) fcall(c *command.Ctx, readOnly bool) error {
	src := ""
	if f := dbg.loader.function(c.Args[1]); f != nil {
		src = f.lib.source
	}
	return dbg.start(c, src, func() error { return dbg.host.runFunction(c, readOnly) })
}

// shebangFunction returns the name in a shebang "#!lua function=name", "" if there is none.
func shebangFunction(src string) string {
	h, _, ok := splitShebang(src + "\n") // the shebang may be the whole script
	if !ok || !strings.EqualFold(h.engine, "lua") {
		return ""
	}
	for _, o := range h.options {
		if o.name == "function" {
			return o.value
		}
	}
	return ""
}

// start runs a script as a session. In every case the client gets the marker of the session's end before
// the reply.
func (dbg *debugger) start(c *command.Ctx, src string, run func() error) error {
	if c.Mode&command.InMulti != 0 {
		return errDebugMulti
	}
	if dbg.opt.OpenConsole == nil || dbg.session != nil {
		return errDebugConnection
	}
	dbg.opt.KS.RunOnce()
	if dbg.opt.KS.HasSuspended() { // there is one session at a time, and it begins alone
		panic(engine.Conflict{})
	}
	console, err := dbg.opt.OpenConsole(c.Client)
	if err != nil {
		return err
	}
	return dbg.runSession(console, dbg.modes[c.Client.ID()] == debugSync, src, run)
}

func (dbg *debugger) runSession(console Console, sync bool, src string, run func() error) error {
	d := &session{dbg: dbg, console: console, sync: sync, step: true, maxlen: defaultMaxlen}
	if src = strings.TrimRight(src, "\r\n"); src != "" {
		d.source = strings.Split(src, "\n")
	}
	dbg.session = d
	err := run()
	dbg.session = nil
	d.end()
	console.Close()
	return err
}

// end sends the remaining log lines and the marker by which clients recognise the end. The reply follows.
func (d *session) end() {
	if !d.ended {
		d.ended = true
		d.log(ldb.EndSession)
		d.flush()
	}
}

// newLine is the line hook, which the VM calls before each new line.
func (d *session) newLine(c *lua.Call) int {
	d.line = c.State().CurrentRow()
	reason := ldb.ReasonStep
	switch {
	case d.breakpoint:
		reason = "redis.breakpoint() called"
	case d.isBreakpoint(d.line):
		reason = "break point"
	case d.step:
	case d.late:
		reason = "timeout reached, infinite loop?"
	default:
		return 0
	}
	d.pause(c, reason)
	return 0
}

// atError stops at an error that is about to end the script. After a tail call into a required library, no frame of the script
// is left, and it stops at the last line that has run.
func (d *session) atError(c *lua.Call, err lua.Value) {
	frames := c.Frames()
	if d.ended || len(frames) == 0 {
		return
	}
	reason := ldb.ReasonError + clip(d.dbg.thrownText(err), keptErrorText)
	if lib := d.dbg.loader.libraryWith(frames[0].Function()); lib != nil && !frames[0].Hooked {
		reason += " (library " + lib.name + ")"
	}
	if i := slices.IndexFunc(frames, func(f lua.Frame) bool { return f.Hooked }); i >= 0 {
		d.line = frames[i].Row()
	}
	d.pause(c, reason)
}

// pause waits at d.line until the user resumes the script.
func (d *session) pause(c *lua.Call, reason string) {
	d.paused = true
	defer func() { d.paused = false }()
	d.step, d.breakpoint, d.late = false, false, false
	d.log(ldb.Stopped + strconv.Itoa(d.line) + ldb.Reason + reason)
	d.logSource(d.line)
	d.flush()
	d.dbg.unmetered(func() { d.converse(c) })
	u := &d.dbg.run
	u.started = d.dbg.opt.Env.Nanotime() // the user's time does not count for the limits
	u.sliced, d.dbg.opt.Env.Mark = u.started, 0
}

// converse carries out the user's commands until one resumes the script.
func (d *session) converse(c *lua.Call) {
	for {
		args := d.next(c)
		if args == nil || d.do(c, args) {
			return
		}
		d.flush()
	}
}

// next waits for the user's next command. It returns nil if the script is to run on without stops. It does
// not return if the script is to end.
func (d *session) next(c *lua.Call) [][]byte {
	env := d.dbg.opt.Env
	since := env.Nanotime()
	for {
		args, err := d.console.Next()
		switch limit := d.dbg.limits.DebugWait; {
		case d.dbg.run.killed:
			c.State().Stop(errKilled)
		case err == ErrConsoleClosed:
			return d.leave(c, ErrConsoleClosed)
		case err != nil:
			d.dbg.throw(c, "ERR protocol error")
		case args != nil:
			return args
		case limit > 0 && env.Nanotime()-since >= limit*1e6:
			return d.leave(c, errDebugWait)
		}
	}
}

// leave ends the session of a user who has gone. In sync mode the script runs on without stops, as in Redis.
// Otherwise it ends with err, since its changes would be undone anyway.
func (d *session) leave(c *lua.Call, err error) [][]byte {
	if !d.sync {
		c.State().Stop(err)
	}
	d.dbg.state.UnhookLines()
	return nil
}

// isBreakpoint reports whether a line has a breakpoint.
func (d *session) isBreakpoint(line int) bool {
	for _, b := range d.breakpoints {
		if b == line {
			return true
		}
	}
	return false
}

// breakpoint is redis.breakpoint(). In a session it stops the script at the next line and returns true.
func (dbg *debugger) breakpoint(c *lua.Call) int {
	d := dbg.session
	if d != nil {
		d.breakpoint = true
	}
	return c.Return1(lua.Bool(d != nil))
}

// log is redis.debug(value ...). In a session it logs its arguments.
func (dbg *debugger) log(c *lua.Call) int {
	d := dbg.session
	if d == nil {
		return 0
	}
	w := &valueWriter{d: d, limit: maxValue}
	w.text(ldb.DebugLine + strconv.Itoa(d.line) + ": ")
	for i := 1; i <= c.N(); i++ {
		if i > 1 {
			w.text(", ")
		}
		w.value(c.Arg(i), 0)
	}
	d.log(w.String())
	return 0
}
