package verify

// This file follows MONITOR on each side, to learn what a call has done besides its reply: its commands and its messages.
// ECHO marks the calls in that output. A goroutine reads it while the caller's waits for the server.

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

// The markers that follow Verifier.token, besides the index of a call in its batch.
const (
	endOfCalls = "-"
	endOfBatch = "."
)

// effects are what MONITOR has shown of one call.
type effects struct {
	commands monitorlog.Trace
	messages []message
	key      string           // of the callback's run that is being read
	edited   bool             // the sides may run different code, and so write keys that the log does not show
	written  []monitorlog.Key // if so, the first maxWritten of them
}

const maxWritten = 64

// A message is a PUBLISH or SPUBLISH with its arguments.
type message struct {
	key   string // of the callback's run that has sent it
	words [3]string
}

// Monitor takes a second connection to the server, which the caller closes. If the server refuses MONITOR or ECHO, the report says so.
func (s *Server) Monitor(conn net.Conn) error {
	m := NewServer(s.Name, conn)
	m.send("ECHO", "")
	replies, err := m.exchange()
	if err == nil && replies[0].Kind != '-' {
		m.send("MONITOR")
		replies, err = m.exchange()
	}
	if err == nil && replies[0].Kind != '-' {
		s.monitor = m
		err = conn.SetDeadline(time.Time{})
	}
	return err
}

// mark queues one command, which is a marker if MONITOR is read.
func (v *Verifier) mark(s *Server, marker string) {
	if s.monitor == nil {
		s.send("SELECT", "0")
	} else {
		s.send("ECHO", v.token+marker)
	}
}

// observe runs work, and meanwhile reads what the server's MONITOR shows. It fills calls, which has the calls that work marks, and adds
// to s.fired.
func (v *Verifier) observe(s *Server, calls []effects, work func() error) error {
	return v.listen(s, func() error { return v.readEffects(s, calls) }, work)
}

// ignoreMonitors runs work on both sides, and discards what MONITOR shows of it. Only the writes of deadlines are noted.
func (v *Verifier) ignoreMonitors(work func() error) error {
	discard := func(s *Server, work func() error) error {
		if v.portWakes() {
			return v.observe(s, nil, work)
		}
		return v.listen(s, func() error {
			for end := []byte(v.token + endOfBatch); ; {
				if line, err := s.monitor.in.ReadSlice('\n'); bytes.Contains(line, end) || err != nil && err != bufio.ErrBufferFull {
					return err
				}
			}
		}, work)
	}
	return discard(v.Servers[0], func() error { return discard(v.Servers[1], work) })
}

// listen runs work, and concurrently read, which must end at the marker endOfBatch. A server drops a monitor that is far behind.
func (v *Verifier) listen(s *Server, read, work func() error) error {
	if s.monitor == nil {
		return work()
	}
	done := make(chan error, 1)
	go func() { done <- read() }()
	err := work()
	if err == nil {
		_, err = s.Do("ECHO", v.token+endOfBatch)
	}
	if err != nil {
		s.monitor.conn.Close()
	} else {
		s.monitor.conn.SetReadDeadline(time.Now().Add(replyTimeout))
	}
	err = cmp.Or(err, <-done)
	s.monitor.conn.SetReadDeadline(time.Time{})
	return err
}

func (v *Verifier) readEffects(s *Server, calls []effects) error {
	marker := `"ECHO" "` + v.token
	var call, current *effects
	for {
		line, err := s.monitor.in.ReadString('\n')
		if err != nil {
			return fmt.Errorf("MONITOR on %s: %w", s.Name, err)
		}
		line = strings.TrimSpace(line)
		head, words, _ := strings.Cut(line, "] ")
		if strings.Contains(head, " [") && !strings.HasPrefix(words, `"`) { // an IPv6 address has brackets of its own
			_, words, _ = strings.Cut(words, "] ")
		}
		text, marked := strings.CutPrefix(words, marker)
		text = strings.TrimSuffix(text, `"`)
		switch number, err := strconv.Atoi(text); {
		case marked && text == endOfBatch:
			return nil
		case marked && err == nil && number < len(calls):
			call, current = &calls[number], &calls[number]
		case marked:
			call, current = nil, nil
		case strings.HasSuffix(head, " "+monitorlog.CallbackClient):
			current = s.callbackBegins(words)
		case call == nil && ownkeys.IsModuleClient(head[strings.LastIndexByte(head, ' ')+1:]):
			current = nil
			v.noteWoken(s, line, words, true)
		case !strings.HasSuffix(head, " "+monitorlog.ScriptClient):
			current = call
		case v.portWakes() && strings.HasPrefix(strings.ToLower(words), `"fcall`): // only wake can, for which the call has had to wait
			current = nil
		case current != nil:
			v.addEffect(current, line, words)
		default:
			v.noteWoken(s, line, words, false)
		}
	}
}

// addEffect takes a line of a script, and its part that follows the client.
func (v *Verifier) addEffect(e *effects, line, text string) {
	name, _, _ := strings.Cut(strings.TrimPrefix(text, `"`), `"`)
	name = strings.ToLower(name)
	e.commands.Add(name)
	if spec := v.Commands.Lookup([]byte(name)); spec != nil && spec.OfLibraryModule() {
		if r := monitorlog.ParseLine(line); r != nil {
			v.ofModule(r)
		}
	}
	if name == "publish" || name == "spublish" {
		if words, err := reply.Words(text); err == nil && len(words) == 3 {
			e.messages = append(e.messages, message{e.key, [3]string{name, words[1], words[2]}})
		}
	} else if spec := v.Commands.Lookup([]byte(name)); e.edited && spec != nil && spec.Flags&command.Write != 0 {
		if r := monitorlog.ParseLine(line); r != nil && len(e.written) < maxWritten {
			e.written = append(e.written, r.Keys(v.Commands)...)
		}
	}
}

// compareUndeclared compares the keys that the batch has written and has not probed. They may be gone by the end of the log.
func (v *Verifier) compareUndeclared() error {
	var keys []monitorlog.Key
	var writers []*outcome
	seen := map[monitorlog.Key]bool{}
	for _, u := range v.batch {
		for _, key := range u.keys {
			seen[key] = true
		}
	}
	for _, u := range v.batch {
		for i := range u.calls {
			for _, side := range u.outcomes {
				for _, key := range cmp.Or(side[i].effects, &effects{}).written {
					if !seen[key] && !v.diverged[key] {
						seen[key], keys, writers = true, append(keys, key), append(writers, &u.outcomes[1][i])
					}
				}
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	s, err := v.snapshots(keys, smallValues)
	for i := 0; i < len(keys) && err == nil; i++ {
		if d := v.compareWritten(keys[i], s, i); d != nil {
			writers[i].undeclared = d
			v.noteDiverged(keys[i])
		}
	}
	return err
}

// compareWritten is compareKey for snapshots that were taken some time after the write.
func (v *Verifier) compareWritten(key monitorlog.Key, s [2]snapshot, i int) *Difference {
	if d := v.compareKey(key, s, i, v.tolerance()); d != nil && !v.expiring(s, i) && !v.fieldExpiring(s, i) {
		return d
	}
	return nil
}

// compareEffects compares the messages of a call. It counts whether the call did what the log shows.
func (v *Verifier) compareEffects(row *Row, c Call, sides [2]*effects) *Difference {
	reproduced := false
	for _, e := range sides {
		if e == nil {
			continue
		}
		for _, name := range e.commands.Names {
			row.replayed[name] = true
		}
		reproduced = reproduced || c.Issued != nil && e.commands.Equal(c.Issued)
	}
	if c.Issued != nil && sides != [2]*effects{} {
		if row.Traced++; reproduced {
			row.Reproduced++
		}
		for _, name := range c.Issued.Names {
			if c.recorded {
				row.recorded[name]++
			}
		}
	}
	if v.portWakes() && v.ofModule(c.Request) { // MONITOR hides a C module's messages, and shows those of a wake-up as the call's
		return nil
	}
	return v.compareMessages(row, sides)
}

// compareMessages takes nil for a side without MONITOR.
func (v *Verifier) compareMessages(row *Row, sides [2]*effects) *Difference {
	var messages [2]string
	for side, e := range sides {
		var words []string
		for _, m := range cmp.Or(e, &effects{}).messages {
			words = append(words, v.quote(m.words[0]), v.quote(m.words[1]), v.quote(m.words[2]))
		}
		messages[side] = strings.Join(words, " ")
	}
	if sides[0] == nil || sides[1] == nil {
		row.unheard = row.unheard || messages != [2]string{}
	} else if messages[0] != messages[1] {
		return differ("list of published messages", "["+messages[0]+"]", "["+messages[1]+"]")
	}
	return nil
}
