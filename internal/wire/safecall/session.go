package safecall

import (
	"crypto/rand"
	"strconv"
	"sync"
	"time"
)

// A callSession numbers writes that follow each other. The server releases the id of one when the next arrives.
type callSession struct {
	name  string
	calls int
	used  int64 // Unix ms
}

func (s callSession) id() string { return "~" + s.name + "." + strconv.Itoa(s.calls) }

// callSessions has the sessions without a write in flight, the most recently used last.
type callSessions struct {
	mu   sync.Mutex
	idle []callSession
}

// take returns a session for the next write. One that was idle for long is dropped: the process may since have been cloned from a snapshot.
func (p *callSessions) take() (s callSession) {
	now := time.Now().UnixMilli()
	p.mu.Lock()
	if n := len(p.idle) - 1; n >= 0 && now-p.idle[n].used < retryWindow.Milliseconds() {
		s, p.idle = p.idle[n], p.idle[:n]
	} else {
		p.idle = p.idle[:0]
	}
	p.mu.Unlock()
	if s.name == "" {
		s.name = strconv.FormatInt(now, 36) + rand.Text()[:16] // ascending ids are cheaper to store
	}
	s.calls++
	return s
}

func (p *callSessions) put(s callSession) {
	s.used = time.Now().UnixMilli()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.idle = append(p.idle, s)
}
