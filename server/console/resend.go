package console

// A browser sends a request again, even a POST, if a reused connection ends before the first byte of the answer. The page does not learn
// of that, so it gives each request an id, by which the second one is refused. Any goroutine may use this file.

import (
	"errors"
	"strconv"
	"sync"
)

// maxRequestIDs is more requests than a page can make before it gives one up.
const maxRequestIDs = 1 << 14

var errLostAnswer = errors.New("the network has lost the server's answer")

// requestIDs has at least the last maxRequestIDs ids of a session.
type requestIDs struct {
	mu           sync.Mutex
	newer, older map[uint64]bool
}

// repeated notes an id, and reports whether it was known. A request need not have one.
func (l *requestIDs) repeated(header string) bool {
	id, err := strconv.ParseUint(header, 10, 64)
	if err != nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.newer[id] || l.older[id] {
		return true
	}
	if l.newer == nil || len(l.newer) == maxRequestIDs {
		l.newer, l.older = map[uint64]bool{}, l.newer
	}
	l.newer[id] = true
	return false
}

func (l *requestIDs) clear() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.newer, l.older = nil, nil
}
