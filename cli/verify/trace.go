package verify

// This file follows MONITOR on each side, to learn what a call has done besides its reply: its commands, its messages, and which
// changed code it has run. ECHO marks the calls in that output. It is read after each batch, on the caller's goroutine.

import (
	"bufio"
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

// The markers that follow Verifier.token, besides the index of a call in its batch.
const (
	endOfCalls = "-"
	endOfBatch = "."
	pieceRan   = "r" // and its number
)

// effects are what MONITOR has shown of one call.
type effects struct {
	commands monitorlog.Trace
	messages []string
	edited   bool             // the sides may run different code, and so write keys that the log does not show
	written  []monitorlog.Key // if so, the first maxWritten of them
}

const maxWritten = 64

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

// readEffects returns the effects of the batch's calls, or nil without MONITOR.
func (v *Verifier) readEffects(s *Server) ([]effects, error) {
	if s.monitor == nil {
		return nil, nil
	}
	if _, err := s.Do("ECHO", v.token+endOfBatch); err != nil {
		return nil, err
	}
	var all []effects
	for _, u := range v.batch {
		for _, c := range u.calls {
			all = append(all, effects{edited: c.IsFunction() || c.Sources[0] != c.Sources[1]})
		}
	}
	marker := `"ECHO" "` + v.token
	for current := -1; ; {
		line, err := readLine(s.monitor.conn, s.monitor.in)
		if err != nil {
			return nil, fmt.Errorf("MONITOR on %s: %w", s.Name, err)
		}
		head, words, _ := strings.Cut(line, "] ")
		if strings.Contains(head, " [") && !strings.HasPrefix(words, `"`) { // an IPv6 address has brackets of its own
			_, words, _ = strings.Cut(words, "] ")
		}
		text, marked := strings.CutPrefix(words, marker)
		text, ran := strings.CutPrefix(strings.TrimSuffix(text, `"`), pieceRan)
		switch number, err := strconv.Atoi(text); {
		case marked && ran:
			v.ran[number] = true
		case marked && text == endOfBatch:
			return all, nil
		case marked && err == nil && number < len(all):
			current = number
		case marked:
			current = -1
		case current >= 0 && strings.HasSuffix(head, " "+monitorlog.ScriptClient):
			v.addEffect(&all[current], line, words)
		}
	}
}

func readLine(conn net.Conn, in *bufio.Reader) (string, error) {
	if in.Buffered() < in.Size()/2 {
		conn.SetReadDeadline(time.Now().Add(replyTimeout))
	}
	line, err := in.ReadString('\n')
	return strings.TrimSpace(line), err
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
			e.messages = append(e.messages, name, words[1], words[2])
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
		if d := v.compareKey(keys[i], s, i, v.tolerance()); d != nil && !v.expiring(s, i) && !v.fieldExpiring(s, i) {
			if writers[i].undeclared = d; len(v.diverged) < maxDiverged {
				v.diverged[keys[i]] = true
			}
		}
	}
	return err
}

// compareEffects compares the messages of a call. It counts whether the call did what the log shows.
func (v *Verifier) compareEffects(row *Row, c Call, sides [2]*effects) *Difference {
	var messages [2]string
	reproduced := false
	for side, e := range sides {
		if e == nil {
			continue
		}
		for _, name := range e.commands.Names {
			row.replayed[name] = true
		}
		for _, word := range e.messages {
			messages[side] += " " + v.quote(word)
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
	if sides[0] == nil || sides[1] == nil {
		row.unheard = row.unheard || messages != [2]string{}
	} else if messages[0] != messages[1] {
		return differ("list of published messages", "["+strings.TrimSpace(messages[0])+"]", "["+strings.TrimSpace(messages[1])+"]")
	}
	return nil
}
