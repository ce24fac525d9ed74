package verify

// This file follows MONITOR on each side, to learn what a call has done besides its reply: its commands, its messages, and which
// changed code it has run. ECHO marks the calls in that output. It is read after each batch, on the caller's goroutine.

import (
	"bufio"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/tool/monitorlog"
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

// readEffects returns the effects of the n calls of a batch, or nil without MONITOR.
func (v *Verifier) readEffects(s *Server, n int) ([]effects, error) {
	if s.monitor == nil {
		return nil, nil
	}
	if _, err := s.Do("ECHO", v.token+endOfBatch); err != nil {
		return nil, err
	}
	all, marker := make([]effects, n), `"ECHO" "`+v.token
	for current := -1; ; {
		line, err := readLine(s.monitor.conn, s.monitor.in)
		if err != nil {
			return nil, fmt.Errorf("MONITOR on %s: %w", s.Name, err)
		}
		head, command, _ := strings.Cut(line, "] ")
		if strings.Contains(head, " [") && !strings.HasPrefix(command, `"`) { // an IPv6 address has brackets of its own
			_, command, _ = strings.Cut(command, "] ")
		}
		text, marked := strings.CutPrefix(command, marker)
		text, ran := strings.CutPrefix(strings.TrimSuffix(text, `"`), pieceRan)
		switch number, err := strconv.Atoi(text); {
		case marked && ran:
			v.ran[number] = true
		case marked && text == endOfBatch:
			return all, nil
		case marked && err == nil && number < n:
			current = number
		case marked:
			current = -1
		case current >= 0 && strings.HasSuffix(head, " "+monitorlog.ScriptClient):
			all[current].add(command)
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

// add takes a command as MONITOR quotes it.
func (e *effects) add(command string) {
	name, _, _ := strings.Cut(strings.TrimPrefix(command, `"`), `"`)
	name = strings.ToLower(name)
	e.commands.Add(name)
	if name == "publish" || name == "spublish" {
		if words, err := reply.Words(command); err == nil && len(words) == 3 {
			e.messages = append(e.messages, name, words[1], words[2])
		}
	}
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
