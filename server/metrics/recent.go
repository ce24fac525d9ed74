package metrics

import (
	"context"
	"errors"
	"time"

	"github.com/evald/evald/server"
)

// recent is an answer of the server that all who ask within a short time share. So no number of requests can keep the
// command loop busy, and a loop that does not answer costs one goroutine.
type recent[T any] struct {
	asking chan struct{} // whoever has put something in may ask, and use the rest
	of     *server.Server
	at     time.Time
	answer T
}

func newRecent[T any]() recent[T] { return recent[T]{asking: make(chan struct{}, 1)} }

// maxAge is how old a shared answer may be.
const maxAge = 200 * time.Millisecond

var (
	errStarting = errors.New("the server is starting")
	errEnded    = errors.New("the server has stopped")
	errSilent   = errors.New("the event loop is not responding")
)

func (r *recent[T]) get(ctx context.Context, s *server.Server, ask func(*server.Server) (T, bool)) (answer T, err error) {
	if s == nil {
		return answer, errStarting
	}
	select {
	case r.asking <- struct{}{}:
	case <-ctx.Done():
		return answer, errSilent
	}
	if r.of == s && time.Since(r.at) < maxAge {
		defer func() { <-r.asking }()
		return r.answer, nil
	}
	done := make(chan T, 1) // closed without an answer if the server has ended
	go func() {
		defer func() { <-r.asking }()
		defer close(done)
		if next, ok := ask(s); ok {
			r.of, r.at, r.answer = s, time.Now(), next
			done <- next
		}
	}()
	select {
	case answer, ok := <-done:
		if !ok {
			return answer, errEnded
		}
		return answer, nil
	case <-ctx.Done():
		return answer, errSilent
	}
}
