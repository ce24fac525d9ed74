package monitorlog

// This file reads a log of any length in bounded memory. Unlike Read, it keeps transactions, databases and times.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/lua/luasource"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	lookahead      = 4096 // units that are held back, because a later line may show that an EVALSHA got NOSCRIPT
	lookaheadBytes = 8 << 20
	maxTouched     = 64 // keys that are kept of the commands that one script call issued
	generationSize = 16 << 20
)

// Key is a key in a database.
type Key struct {
	DB   int
	Name string
}

// Request is a command that a client sent.
type Request struct {
	Line, DB int
	Micros   int64    // Unix time
	Args     []string // without a call id
	Script   Script   // of EVAL and EVALSHA; zero if its text is unknown
	Touched  []Key    // by the commands that it issued when it was recorded

	client, sha string
	size        int
	issued      bool   // commands, so it did run
	skip        string // why it is not replayed, unless it did run
}

// IsScript reports whether the request is EVAL, EVALSHA or one of their read-only forms.
func (r *Request) IsScript() bool {
	name := strings.ToLower(r.Args[0])
	return len(r.Args) >= 3 && (isEval(name) || isEvalsha(name))
}

// recent is a map that forgets what has not been used for two generations.
type recent[V any] struct {
	young, old map[string]V
	size       int
}

func (c *recent[V]) get(key string) (V, bool) {
	v, ok := c.young[key]
	if !ok {
		v, ok = c.old[key]
	}
	return v, ok
}

func (c *recent[V]) put(key string, v V, size int) {
	if _, ok := c.young[key]; ok {
		return
	}
	if c.young == nil || c.size > generationSize {
		c.young, c.old, c.size = map[string]V{}, c.young, 0
	}
	c.young[key] = v
	c.size += 200 + size
}

// Stream returns the units of a log: single requests, and those of a transaction together.
type Stream struct {
	Skipped map[string]int // by reason

	nextLine  func() (string, error)
	commands  *command.Table
	line      int
	started   bool  // an entry has been read
	ended     bool  // all lines have been read
	malformed error // of the previous line

	known map[string]Script // by SHA1
	names map[luasource.Fingerprint]string
	texts recent[Script]
	ids   recent[bool]

	queue    [][]*Request
	queued   int                   // bytes
	open     map[string][]*Request // transactions, by client
	previous map[string]*Request   // each client's last request in queue
	last     *Request              // the one to which lines of scripts belong
}

// NewStream reads a log whose scripts are in the log itself or among known.
func NewStream(r io.Reader, commands *command.Table, known []Script) *Stream {
	s := &Stream{Skipped: map[string]int{}, nextLine: textfile.NewLines(r).Next, commands: commands,
		names: map[luasource.Fingerprint]string{}, open: map[string][]*Request{}, previous: map[string]*Request{}}
	s.known, _ = new(Log).Identify(known)
	for _, script := range slices.Backward(known) {
		s.names[luasource.FingerprintOf(script.Source)] = script.Name
	}
	return s
}

// Next returns the next unit, or io.EOF.
func (s *Stream) Next() ([]*Request, error) {
	for {
		for !s.ended && (len(s.queue) < 2 || len(s.queue) < lookahead && s.queued < lookaheadBytes) {
			if err := s.readLine(); err != nil {
				return nil, err
			}
		}
		if len(s.queue) == 0 {
			return nil, io.EOF
		}
		unit := slices.DeleteFunc(s.queue[0], s.release)
		s.queue[0] = nil
		s.queue = s.queue[1:]
		if len(unit) > 0 {
			return unit, nil
		}
	}
}

// release completes a request that leaves the queue, and reports whether it is skipped.
func (s *Stream) release(r *Request) bool {
	s.queued -= r.size
	if s.previous[r.client] == r {
		delete(s.previous, r.client)
	}
	if r.skip != "" && !r.issued {
		s.Skipped[r.skip]++
		return true
	}
	if r.sha != "" && r.Script.Name == "" {
		r.Script = s.lookup(r.sha)
	}
	return false
}

func (s *Stream) lookup(sha string) Script {
	script, ok := s.texts.get(sha)
	if !ok {
		return s.known[sha]
	}
	s.texts.put(sha, script, len(script.Source))
	return script
}

// learn remembers the text of a script.
func (s *Stream) learn(text string) (sha string, script Script) {
	sha = sha1Of(text)
	if script = s.lookup(sha); script.Name == "" {
		script = Script{cmp.Or(s.names[luasource.FingerprintOf(text)], luasource.HeadingOf(text).Name, sha[:8]), text}
		s.texts.put(sha, script, len(text))
	}
	return sha, script
}

// readLine tolerates a malformed first or last line, as Read does.
func (s *Stream) readLine() error {
	line, err := s.nextLine()
	if errors.Is(err, io.EOF) {
		s.ended = true
		for _, client := range slices.Sorted(maps.Keys(s.open)) { // MONITOR shows commands when they run, so only EXEC is missing
			s.enqueue(s.open[client])
		}
		if !s.started {
			return s.malformed
		}
		return nil
	} else if err != nil {
		return err
	}
	s.line++
	if line = strings.TrimSpace(line); line == "" || strings.TrimPrefix(line, "+") == "OK" {
		return nil
	}
	r := parseRequest(line)
	if s.malformed != nil && (s.line > 2 || r == nil) {
		return s.malformed
	}
	if r == nil {
		s.Skipped[incomplete]++
		s.malformed = fmt.Errorf("line %d is not from MONITOR: %.60q", s.line, line)
		return nil
	}
	r.Line, s.started, s.malformed = s.line, true, nil
	s.add(r)
	return nil
}

func parseRequest(line string) *Request {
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
	return &Request{DB: db, Micros: int64(math.Round(seconds * 1e6)), Args: args, client: m[2], size: len(line)}
}

func (s *Stream) add(r *Request) {
	if r.client == "lua" {
		s.addIssued(r)
		return
	}
	name, before := strings.ToLower(r.Args[0]), s.previous[r.client]
	if len(r.Args) > 2 && (name == "script" || name == "function") {
		name += " " + strings.ToLower(r.Args[1])
	}
	afterEvalsha := before != nil && before.IsScript() && isEvalsha(strings.ToLower(before.Args[0]))
	reason := skipReason(strings.ToLower(r.Args[0]), r.Args, s.commands)
	switch name {
	case "multi", "exec", "discard", "reset":
		s.enqueue(s.open[r.client])
		delete(s.open, r.client)
		if name == "multi" {
			s.open[r.client] = nil
		}
		return
	case "script load":
		if sha, _ := s.learn(r.Args[2]); afterEvalsha && before.sha == sha {
			before.skip = repeatedAsEval
		}
	case "flushall", "flushdb", "swapdb", "function load":
		reason = ""
	case "wait", "waitaof":
		reason = ofConnection
	}
	if reason != "" && reason != blocking {
		s.Skipped[reason]++
		return
	}
	if id := cutCallID(r.Args); id != "" {
		if _, seen := s.ids.get(id); seen {
			r.skip = repeatedID
		}
		s.ids.put(id, true, 0)
	}
	if r.IsScript() && isEvalsha(name) {
		r.sha = strings.ToLower(r.Args[1])
	} else if r.IsScript() {
		r.sha, r.Script = s.learn(r.Args[1])
		if afterEvalsha && before.sha == r.sha && slices.Equal(before.Args[2:], r.Args[2:]) {
			before.skip = repeatedAsEval
		}
	}
	s.last, s.previous[r.client] = r, r
	if unit, ok := s.open[r.client]; ok {
		s.open[r.client] = append(unit, r)
	} else {
		s.enqueue([]*Request{r})
	}
}

func (s *Stream) addIssued(r *Request) {
	s.Skipped[byScript]++
	if s.last == nil {
		return
	}
	s.last.issued = true
	for _, key := range r.Keys(s.commands) {
		if len(s.last.Touched) < maxTouched && !slices.Contains(s.last.Touched, key) {
			s.last.Touched = append(s.last.Touched, key)
		}
	}
}

func (s *Stream) enqueue(unit []*Request) {
	for _, r := range unit {
		s.queued += r.size
	}
	if len(unit) > 0 {
		s.queue = append(s.queue, unit)
	}
}

// Keys returns the keys among the arguments.
func (r *Request) Keys(commands *command.Table) (keys []Key) {
	if name := strings.ToLower(r.Args[0]); r.IsScript() || len(r.Args) >= 3 && strings.HasPrefix(name, "fcall") {
		n, _ := strconv.Atoi(r.Args[2])
		for _, key := range r.Args[3:][:max(0, min(n, len(r.Args)-3))] {
			keys = append(keys, Key{r.DB, key})
		}
		return keys
	}
	args := make([][]byte, len(r.Args))
	for i, arg := range r.Args {
		args[i] = []byte(arg)
	}
	if spec, err := commands.Resolve(args); err == nil {
		refs, _ := spec.KeyRefs(nil, args)
		for _, ref := range refs {
			keys = append(keys, Key{r.DB, r.Args[ref.Arg]})
		}
	}
	return keys
}
