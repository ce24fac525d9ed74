// Package monitorlog reads the saved output of `redis-cli MONITOR`, for `evald verify`, `evald bench` and `evald scripts dump`.
// Survey reads a log once for its scripts. A Stream then returns its requests, in bounded memory.
package monitorlog

import (
	"cmp"
	"hash/fnv"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

// Why a command of the log is not replayed.
const (
	byScript       = "issued by scripts"
	byModule       = "issued by C modules"
	byServer       = "triggers and jobs"
	administrative = "administrative"
	ofConnection   = "connection, transaction or subscription"
	blocking       = "blocking, with nothing to pop"
	repeatedAsEval = "EVALSHA that got NOSCRIPT"
	incomplete     = "incomplete first or last line"
	unknownScript  = "EVALSHA of an unknown script"
)

// What MONITOR shows in place of a client's address.
const (
	ScriptClient   = "lua"
	CallbackClient = "callback:0"
)

// resumes begins a line in which evald names the client whose preempted script issues the next commands.
const resumes = "resume"

// Key is a key in a database.
type Key struct {
	DB   int
	Name string
}

// Request is a line of a log. ParseLine sets the fields up to Client, and a Stream the others.
type Request struct {
	Line, DB int
	Micros   int64    // Unix time
	Args     []string // from a Stream, without a call id
	Client   string
	Script   Script // of EVAL and EVALSHA; zero if its text is unknown
	Touched  []Key  // by the commands that it issued when it was recorded
	Issued   *Trace // those commands; nil unless it calls a script or function, and the log has such lines
	// WaitsUntil is when a blocking pop gives up, in Unix microseconds. It is 0 for other commands.
	WaitsUntil int64

	sha    string
	size   int
	issued bool   // commands, so it did run
	skip   string // why it is not replayed, unless it did run
}

// entry matches the beginning of `1339518083.107412 [0 127.0.0.1:60866] "GET" "k"`. An IPv6 address has brackets of its own.
var entry = regexp.MustCompile(`^\+?\d+\.\d+ \[(\d+) (.*?)\] "`)

// ParseLine returns nil for a line that is not from MONITOR.
func ParseLine(line string) *Request {
	m := entry.FindStringSubmatch(line[:min(len(line), 256)])
	if m == nil {
		return nil
	}
	args, err := reply.Words(line[len(m[0])-1:])
	seconds, timeErr := strconv.ParseFloat(line[:strings.IndexByte(line, ' ')], 64)
	db, dbErr := strconv.Atoi(m[1])
	if cmp.Or(err, timeErr, dbErr) != nil || seconds > math.MaxInt64/1e9 {
		return nil
	}
	return &Request{DB: db, Micros: int64(math.Round(seconds * 1e6)), Args: args, Client: m[2], size: len(line)}
}

// Name returns the command in lower case.
func (r *Request) Name() string { return strings.ToLower(r.Args[0]) }

// IsScript reports whether the request is EVAL, EVALSHA or one of their read-only forms.
func (r *Request) IsScript() bool {
	return len(r.Args) >= 3 && (isEval(r.Name()) || isEvalsha(r.Name()))
}

// IsFunction reports whether the request is FCALL or FCALL_RO.
func (r *Request) IsFunction() bool { return len(r.Args) >= 3 && strings.HasPrefix(r.Name(), "fcall") }

func isEval(name string) bool    { return name == "eval" || name == "eval_ro" }
func isEvalsha(name string) bool { return name == "evalsha" || name == "evalsha_ro" }

// Keys returns the keys among the arguments.
func (r *Request) Keys(commands *command.Table) (keys []Key) {
	if r.IsScript() || r.IsFunction() {
		n, _ := strconv.Atoi(r.Args[2])
		for _, key := range r.Args[3:][:max(0, min(n, len(r.Args)-3))] {
			keys = append(keys, Key{r.DB, key})
		}
		return keys
	}
	if spec, args := r.Spec(commands); spec != nil {
		refs, _ := spec.KeyRefs(nil, args)
		for _, ref := range refs {
			keys = append(keys, Key{r.DB, r.Args[ref.Arg]})
		}
	}
	return keys
}

// Spec returns the declaration of the command, or nil, and its arguments as package command takes them.
func (r *Request) Spec(commands *command.Table) (*command.Spec, [][]byte) {
	args := make([][]byte, len(r.Args))
	for i, arg := range r.Args {
		args[i] = []byte(arg)
	}
	spec, _, err := commands.ResolveWithID(args)
	if err != nil {
		return nil, nil
	}
	return spec, args
}

// A Trace summarises the commands that one call has issued. It leaves out their arguments, which may depend on the time.
type Trace struct {
	Names []string // each once
	hash  uint64
	last  string
}

// Add appends a command. A replay answers TIME itself, and may need several attempts at an XADD.
func (t *Trace) Add(name string) {
	if name == "time" || name == resumes || name == "xadd" && t.last == name {
		return
	}
	h := fnv.New64a()
	h.Write([]byte(name))
	t.hash, t.last = t.hash*1099511628211+h.Sum64(), name
	if !slices.Contains(t.Names, name) {
		t.Names = append(t.Names, name)
	}
}

// Equal reports whether two calls have issued the same commands in the same order.
func (t *Trace) Equal(other *Trace) bool { return t.hash == other.hash }

// The commands that their flags do not give away.
const (
	administrativeCommands = " acl cluster command config debug flushall flushdb function info latency memory migrate module " +
		"restore-asking script sentinel slowlog swapdb "
	connectionCommands = " asking auth client discard echo exec hello multi ping quit readonly readwrite reset select unwatch " +
		"wait waitaof watch "
)

// skipReason returns why a client's command is not replayed, or "".
func skipReason(name string, commands *command.Table) string {
	spec := commands.Lookup([]byte(name))
	switch {
	case strings.Contains(connectionCommands, " "+name+" ") || strings.HasSuffix(name, "subscribe"):
		return ofConnection
	case strings.Contains(administrativeCommands, " "+name+" ") || spec != nil && spec.Flags&command.Admin != 0:
		return administrative
	}
	return ""
}
