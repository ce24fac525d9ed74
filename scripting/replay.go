package scripting

// Replaying a recording in the debugger. It uses a runtime of its own, without commands or data, on the caller's goroutine.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/trigger"
)

// Replay is a failed run, ready to be repeated once.
type Replay struct {
	Name  string    // of the function, callback or command, or the script's SHA1
	Time  time.Time // when the run began
	Error string    // with which it ended
	Proto int       // the caller's RESP version

	rec     recording
	runtime *Runtime
	source  string
	call    command.Ctx
	do      command.Handler
}

// OpenReplay reads a reply of SCRIPT RECORDING and loads its code.
func OpenReplay(data []byte) (*Replay, error) {
	var rec recording
	switch err := json.Unmarshal(data, &rec); {
	case rec.Format > recordingFormat:
		return nil, fmt.Errorf("the recording has format %d, which needs a newer evald", rec.Format)
	case err != nil:
		return nil, fmt.Errorf("not a recording: %w", err)
	case rec.Format != recordingFormat || rec.Proto != 2 && rec.Proto != 3:
		return nil, errors.New("not a recording: evald_recording or resp is missing")
	}
	start := time.Now()
	ks := engine.New(engine.Options{Databases: 1, Random: func() uint64 { return 0 }})
	env := &command.Env{Table: command.NewTable(), MaxBulk: 512 << 20, Nanotime: func() int64 { return int64(time.Since(start)) }}
	r := New(Options{KS: ks, Env: env, Version: rec.Version,
		CallbackBegins: func(*command.Ctx) {}, CallbackEnded: func(*command.Ctx, int64) {}})
	r.Limits.DebugWait = 0
	r.playback, r.errors.recorded = &tape{playing: true, inputs: rec.Inputs}, map[string]bool{rec.Name: true}
	r.state.FilterInputs(r.tapeNumber)
	p := &Replay{Name: rec.Name, Time: time.UnixMilli(rec.Time), Error: string(rec.Error), Proto: rec.Proto,
		rec: rec, runtime: r, call: command.Ctx{KS: ks, DB: ks.DB(0), Env: env, Spec: &command.Spec{}}}
	if err := cmp.Or(p.loadLibraries(), p.prepareCall()); err != nil {
		return nil, fmt.Errorf("load the recorded code: %w", err)
	}
	return p, nil
}

func (p *Replay) loadLibraries() error {
	r := p.runtime
	r.SetBundle(func() (b Bundle) {
		for _, source := range p.rec.Bundled {
			b.Libraries = append(b.Libraries, BundledLibrary{Source: string(source)})
		}
		return b
	})
	r.loader.stored = map[string]string{}
	for name, source := range p.rec.Libraries {
		r.loader.stored[name] = string(source)
	}
	l := loadBatch{loader: &r.loader, limits: func(string) loadLimits {
		return loadLimits{cpu: 5 * time.Second, memory: r.Limits.MaxMemory, source: anySource}
	}}
	for _, name := range slices.Sorted(maps.Keys(r.loader.stored)) {
		l.load(name)
	}
	return l.err
}

func (p *Replay) prepareCall() error {
	r, rec := p.runtime, &p.rec
	words := slices.Concat([]rawText{"replay", rawText(rec.Name), rawText(strconv.Itoa(len(rec.Keys)))}, rec.Keys, rec.Args)
	switch f, cmd := r.loader.function([]byte(rec.Name)), r.loader.customCommand([]byte(rec.Name)); {
	case rec.Event != nil:
		return p.prepareEvent()
	case rec.Script != "":
		s, err := r.compile(rec.Name, []byte(rec.Script), anySource)
		if err != nil {
			return err
		}
		p.source, p.do = s.source, func(c *command.Ctx) error { return r.runScript(c, s, len(rec.Keys), false) }
	case rec.Command && cmd != nil && cmd.name == rec.Name:
		words = append([]rawText{rawText(rec.Name)}, rec.Args...)
		if len(words) < max(cmd.spec.Arity, -cmd.spec.Arity) {
			return command.WrongArity(cmd.name)
		}
		p.source, p.do = cmd.lib.source, cmd.spec.Do
	case !rec.Command && f != nil && f.name == rec.Name:
		p.source, p.do = f.lib.source, func(c *command.Ctx) error { return r.runFunction(c, false) }
	default:
		return errNoCode
	}
	for _, w := range words {
		p.call.Args = append(p.call.Args, []byte(w))
	}
	return nil
}

func (p *Replay) prepareEvent() error {
	r, rec := p.runtime, &p.rec
	for _, lib := range r.libs.byName {
		i := slices.IndexFunc(lib.callbacks, func(cb *callback) bool { return cb.name == rec.Name })
		if i < 0 || len(rec.Keys) != 1 || rec.Event.Change >= trigger.Changes {
			continue
		}
		cb := lib.callbacks[i]
		e := &trigger.Event{Key: []byte(rec.Keys[0]), Change: rec.Event.Change, ID: []byte(rec.Event.ID), Due: rec.Event.Due,
			Missed: rec.Event.Missed, Attempt: rec.Event.Attempt}
		for _, arg := range rec.Args {
			e.Args = append(e.Args, []byte(arg))
		}
		cb.DB = 0 // the replay has no other
		p.source, p.do = lib.source, func(c *command.Ctx) error {
			err := cb.Call(e)
			if err == nil {
				c.Reply.Status("OK")
			}
			return err
		}
		return nil
	}
	return errNoCode
}

// Run repeats the run as a debug session, and writes its reply to out. It returns an error unless the run fails as recorded.
func (p *Replay) Run(console Console, out command.Reply) error {
	r := p.runtime
	p.call.Reply = out
	r.opt.KS.BeginTurn(p.Time.UnixMicro())
	r.opt.KS.Begin(false)
	if err := r.debug.runSession(console, false, p.source, func() error { return p.do(&p.call) }); err != nil {
		out.Error(err.Error())
	}
	switch {
	case r.playback.outcome == p.Error:
		return nil
	case p.rec.Truncated:
		return errors.New("the recording ends before the error: the run read more than a recording holds")
	}
	return errors.New("the replay did not end with the recorded error: the run depended on state that its library keeps " +
		"between calls, or was stopped by a limit or by KILL")
}
