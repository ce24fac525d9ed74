package safecall

import (
	"crypto/rand"
	"strconv"
	"sync"
	"sync/atomic"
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

// lastStamps has the last stamp of the ids with each hash. It belongs to the process, because a caller may repeat an id through another
// client. One counter for all ids would run ahead of the clock above 1,000 calls a second.
var lastStamps [1024]atomic.Int64

// nextStamp returns the time in Unix ms, or more if that is not above the id's last stamp.
func nextStamp(id string) string {
	hash := 0
	for i := range len(id) {
		hash = (31*hash + int(id[i])) % len(lastStamps)
	}
	for {
		last := lastStamps[hash].Load()
		stamp := max(time.Now().UnixMilli(), last+1)
		if lastStamps[hash].CompareAndSwap(last, stamp) {
			return strconv.FormatInt(stamp, 10)
		}
	}
}
