package monitorlog

// This file reads a log of any length in bounded memory.

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/compressed"
	"github.com/evald/evald/internal/textfile"
)

const (
	lookahead      = 4096 // units that are held back, because a later line may show that an EVALSHA got NOSCRIPT
	lookaheadBytes = 8 << 20
	maxTouched     = 64 // keys that are kept of the commands that one script call issued
	generationSize = 16 << 20
	maxPreamble    = 100 // lines before the first command, such as warnings of nohup and redis-cli
)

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

	contents *Contents
	learned  func(sha, text string) // may be nil
	texts    recent[Script]
	ids      recent[bool]
	cached   recent[bool]          // the scripts that the server is known to have had, by SHA1
	silent   map[string][]*Request // by SHA1: the calls in queue of other scripts, which may have got NOSCRIPT

	queue    [][]*Request
	queued   int                   // bytes
	open     map[string][]*Request // transactions, by client
	previous map[string]*Request   // each client's last request in queue
	last     *Request              // the call to which lines of scripts belong
}

// Stream reads the log from its start. It may be compressed with gzip.
func (c *Contents) Stream(r io.Reader) *Stream {
	lines := textfile.NewLines(compressed.NewReader(r))
	return &Stream{Skipped: map[string]int{}, nextLine: lines.Next, commands: c.commands, contents: c,
		open: map[string][]*Request{}, previous: map[string]*Request{}, silent: map[string][]*Request{}}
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
	if s.previous[r.Client] == r {
		delete(s.previous, r.Client)
	}
	if list := s.silent[r.sha]; len(list) > 1 && list[0] == r {
		s.silent[r.sha] = list[1:]
	} else if len(list) == 1 && list[0] == r {
		delete(s.silent, r.sha)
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
		return s.contents.scripts[sha]
	}
	s.texts.put(sha, script, len(script.Source))
	return script
}

// learn remembers the text of a script.
func (s *Stream) learn(text string) (sha string, script Script) {
	sha = sha1Of(text)
	if script = s.lookup(sha); script.Name == "" {
		script = Script{s.contents.nameOf(sha, text), text}
		s.texts.put(sha, script, len(text))
	}
	if s.learned != nil {
		s.learned(sha, text)
	}
	for _, r := range s.silent[sha] { // a pool may load the script through another connection
		r.skip = repeatedAsEval
	}
	s.noteCached(sha)
	return sha, script
}

func (s *Stream) noteCached(sha string) {
	s.cached.put(sha, true, 0)
	delete(s.silent, sha)
}

// readLine tolerates other text before the first command, and a last line that Ctrl-C may have cut.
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
	r := ParseLine(line)
	if s.malformed != nil && (s.started || s.line > maxPreamble) {
		return s.malformed
	}
	if r == nil {
		s.Skipped[incomplete]++
		s.malformed = cmp.Or(s.malformed, foreignLine(s.line, line))
		return nil
	}
	r.Line, s.started, s.malformed = s.line, true, nil
	s.add(r)
	return nil
}

// foreignLine returns the error for a line that is not from MONITOR. It shows only text.
func foreignLine(number int, line string) error {
	isControl := func(r rune) bool { return r < ' ' && r != '\t' && r != '\x1b' }
	if strings.ContainsFunc(line, isControl) || !utf8.ValidString(line) {
		return fmt.Errorf("line %d is not from MONITOR: it is binary data", number)
	}
	return fmt.Errorf("line %d is not from MONITOR: %.60q", number, line)
}

func (s *Stream) add(r *Request) {
	if ownkeys.IsModuleClient(r.Client) {
		s.Skipped[byModule]++
		return
	}
	switch r.Client {
	case ScriptClient:
		s.addIssued(r)
		return
	case CallbackClient:
		s.Skipped[byServer]++
		s.last = nil
		return
	}
	s.last = nil
	name, before := r.Name(), s.previous[r.Client]
	if len(r.Args) > 2 && name == "function" || len(r.Args) > 1 && name == "script" {
		name += " " + strings.ToLower(r.Args[1])
	}
	afterEvalsha := before != nil && before.IsScript() && isEvalsha(before.Name())
	reason := skipReason(r.Name(), s.commands)
	switch name {
	case "multi", "exec", "discard", "reset":
		s.enqueue(s.open[r.Client])
		delete(s.open, r.Client)
		if name == "multi" {
			s.open[r.Client] = nil
		}
		return
	case "script load":
		if sha, _ := s.learn(r.Args[len(r.Args)-1]); afterEvalsha && before.sha == sha {
			before.skip = repeatedAsEval
		}
	case "flushall", "flushdb", "swapdb", "function load":
		reason = ""
	case "script flush":
		s.cached = recent[bool]{}
	}
	if reason != "" {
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
		if _, cached := s.cached.get(r.sha); !cached && s.contents.Traced {
			s.silent[r.sha] = append(s.silent[r.sha], r)
		}
	} else if r.IsScript() {
		r.sha, r.Script = s.learn(r.Args[1])
		if afterEvalsha && before.sha == r.sha && slices.Equal(before.Args[2:], r.Args[2:]) {
			before.skip = repeatedAsEval
		}
	}
	if r.IsScript() || r.IsFunction() {
		if s.last = r; s.contents.Traced {
			r.Issued = new(Trace)
		}
	}
	s.previous[r.Client] = r
	if unit, ok := s.open[r.Client]; ok {
		s.open[r.Client] = append(unit, r)
	} else {
		r.WaitsUntil = r.Deadline(s.commands)
		s.enqueue([]*Request{r})
	}
}

func (s *Stream) addIssued(r *Request) {
	s.Skipped[byScript]++
	if r.Args[0] == resumes && len(r.Args) == 2 {
		s.last = s.previous[r.Args[1]]
		return
	} else if s.last == nil {
		return
	}
	if s.last.issued = true; s.last.sha != "" {
		s.noteCached(s.last.sha)
	}
	if s.last.Issued != nil {
		s.last.Issued.Add(r.Name())
	}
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
