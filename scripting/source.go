package scripting

// Compiling the sources of scripts and libraries: the limits, and serving other clients meanwhile. It runs on the command loop.

import (
	"bytes"
	"crypto/sha1"
	"errors"
	"fmt"
	"math"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/lua"
)

// anySource accepts a source of any length, whatever compiling it takes. It is for sources that were accepted before, and for the
// server's own.
const anySource = math.MaxInt

// libraryChunk is the chunk name of every library.
const libraryChunk = "@user_function"

const (
	// Compiling may take so many steps, and more for each byte. Real code needs 2 or 3 a byte. Steps give every machine the same verdict.
	compileSteps, compileStepsPerByte = 50_000_000, 32
	// minCompileMemory is allowed even if script-max-memory is less. That is enough for megabytes of real code.
	minCompileMemory = 16 << 20
	// heavyCompile is the steps from which compiling is slow work, of which only one runs at a time: some 10 ms.
	heavyCompile = 10 * heavyWork
	// largeSource is the length from which a stored script is compiled only when it first runs.
	largeSource = 64 << 10
)

var (
	errCompileSteps   = errors.New("script is too complex: it takes too long to compile for its size")
	errCompileStarved = errors.New("not enough memory: the server is close to the memory limit of its cgroup or machine")
)

func errTooLarge(longest int) error {
	return fmt.Errorf("%w: it exceeds lua-max-script-size (%d bytes)", lua.ErrTooLarge, longest)
}

func errCompileMemory(limit int64) error {
	return fmt.Errorf("%w: compiling it takes over %d bytes, see script-max-memory", lua.ErrTooLarge, limit)
}

func errCompilingScript(err error) error {
	return command.Error("ERR Error compiling script (new function): " + err.Error())
}

// compileMemory returns the bytes that compiling a new source may take.
func (l *Limits) compileMemory() int64 {
	if l.MaxMemory == 0 {
		return math.MaxInt64
	}
	return max(l.MaxMemory, minCompileMemory)
}

// A compilation is the budget of one source.
type compilation struct {
	r           *Runtime
	preemptible bool
	maxSteps    int64 // 0: the source was accepted before, and has no limits

	steps, bytes int64
	afforded     int64 // the process has room for so many bytes
}

// spend is a lua.Meter. It can raise engine.Conflict if the compilation is preemptible.
func (c *compilation) spend(steps int, bytes int64) error {
	r := c.r
	c.steps, c.bytes = c.steps+int64(steps), c.bytes+bytes
	switch {
	case c.maxSteps == 0:
	case c.steps > c.maxSteps:
		return errCompileSteps
	case c.bytes > r.Limits.compileMemory():
		return errCompileMemory(r.Limits.compileMemory())
	case c.bytes > c.afforded && !c.afford(bytes):
		return errCompileStarved
	}
	if c.preemptible {
		if c.steps > heavyCompile && r.SlowMustWait() && !r.opt.KS.RunsOnce() {
			panic(engine.Conflict{Slow: true})
		}
		r.opt.Compiling()
	}
	return nil
}

// afford reports whether the process has room for that many bytes and the next lap. Up to three quarters of the bytes so far are yet to be
// allocated: the code of a function gets its final form when the function ends.
func (c *compilation) afford(bytes int64) bool {
	c.afforded = c.bytes + lua.MinLap
	if c.r.opt.Afford == nil {
		return true
	}
	wanted := bytes + lua.MinLap + c.bytes/4*3
	ok, collect := c.r.opt.Afford(wanted, false)
	if !ok && collect != nil {
		collect()
		ok, _ = c.r.opt.Afford(wanted, true)
	}
	return ok
}

// parse compiles a source that may have up to longest bytes. If preemptible is set, other units may run meanwhile, and it can raise
// engine.Conflict.
func (r *Runtime) parse(body, chunk string, longest int, preemptible bool) (p *lua.Proto, steps int64, err error) {
	r.state.SetMaxSource(r.Limits.MaxSource) // for loadstring
	if len(body) > longest {
		return nil, 0, errTooLarge(longest)
	}
	c := compilation{r: r, preemptible: preemptible && r.mayPreemptCompiler(), afforded: lua.MinLap}
	if longest != anySource {
		c.maxSteps = compileSteps + compileStepsPerByte*int64(len(body))
	}
	load, probed := r.state.LoadMetered, r.probed.has(body)
	if probed {
		load = r.state.LoadProbed
	}
	if p, err = load(body, chunk, c.spend); err != nil {
		return nil, c.steps, err
	}
	if chunk == libraryChunk {
		p.MarkLibrary()
	}
	if probed {
		r.probed.add(body, p)
	} else if r.covering {
		p.Cover()
	}
	return p, c.steps, nil
}

func (r *Runtime) mayPreemptCompiler() bool {
	return r.opt.Compiling != nil && !r.run.active && r.session == nil && !r.opt.KS.Replaying
}

// inBackground runs work that uses nothing of the Runtime, and serves other clients meanwhile if it can. It can raise engine.Conflict.
func (r *Runtime) inBackground(work func()) {
	if r.mayPreemptCompiler() && r.opt.CompileInBackground != nil {
		r.opt.CompileInBackground(work)
	} else {
		work()
	}
}

// compile makes a script from a source that may have up to longest bytes. The error is a reply. Other units may run meanwhile, and it
// can raise engine.Conflict.
func (r *Runtime) compile(sha string, src []byte, longest int) (*script, error) {
	s := &script{sha: sha, source: string(src)}
	if err := r.compileScript(s, longest, true); err != nil {
		return nil, err
	}
	return s, nil
}

func (r *Runtime) compileScript(s *script, longest int, preemptible bool) error {
	limits, body, err := parseScript(s.source)
	if err != nil {
		return err
	}
	proto, _, err := r.parse(body, "@user_script", longest, preemptible)
	if err != nil {
		return errCompilingScript(err)
	}
	if s.proto == nil { // else another client has been faster
		s.limits, s.proto = limits, proto
	}
	return nil
}

// storedScript makes a script from a source that this server or another has accepted. A large one is left to openScript, so that it
// holds up neither a start nor replication.
func (r *Runtime) storedScript(sha string, src []byte) (s *script, err error) {
	s = &script{sha: sha, source: string(src)}
	if len(src) >= largeSource {
		s.limits, _, err = parseScript(s.source)
	} else {
		err = r.compileScript(s, anySource, false)
	}
	return s, err
}

// scriptOf returns the script of a source that a command has brought, and whether the cache has it. It does not allocate if so.
// Otherwise it is like compile.
func (r *Runtime) scriptOf(src []byte) (s *script, cached bool, err error) {
	longest := r.Limits.MaxSource
	if r.opt.KS.Replaying { // a primary has accepted it
		longest = anySource
	}
	if len(src) > r.scripts.longest && bodyLength(src) > longest { // before it is hashed and copied
		return nil, false, errCompilingScript(errTooLarge(longest))
	}
	var sha [2 * sha1.Size]byte
	shaOf(&sha, src)
	if s = r.scripts.get(sha[:]); s != nil {
		return s, true, nil
	}
	if longest == anySource {
		s, err = r.storedScript(string(sha[:]), src)
	} else {
		s, err = r.compile(string(sha[:]), src, longest)
	}
	if known := r.scripts.get(sha[:]); known != nil { // another client has been faster
		return known, true, nil
	}
	return s, false, err
}

// bodyLength returns the length of a source without its shebang.
func bodyLength(src []byte) int {
	if bytes.HasPrefix(src, []byte("#!")) {
		return len(src) - max(0, bytes.IndexByte(src, '\n'))
	}
	return len(src)
}
