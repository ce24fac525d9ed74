package safecall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// ErrUnknownOutcome means that the reply to a write was lost: the call ran once or not at all.
var ErrUnknownOutcome = errors.New("outcome unknown")

// UnknownOutcomeError is an ErrUnknownOutcome. Repeat the call with its CallID to learn the outcome: see WithCallID.
type UnknownOutcomeError struct {
	CallID string // "" if the function is idempotent, or the server takes no ids
	Err    error
}

func (e *UnknownOutcomeError) Error() string {
	if e.CallID == "" {
		return fmt.Sprintf("%v: %v", ErrUnknownOutcome, e.Err)
	}
	return fmt.Sprintf("%v: %v (call id %q)", ErrUnknownOutcome, e.Err, e.CallID)
}

func (e *UnknownOutcomeError) Unwrap() []error { return []error{ErrUnknownOutcome, e.Err} }

// callIDKey has no name of its own, so that it is the same type in package client and in every generated client.
type callIDKey = struct{ EvaldCallID bool }

// WithCallID returns a context for one write, which then has this call id instead of an automatic one. Repeats with the same id and
// arguments get the first reply.
func WithCallID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, callIDKey{}, id)
}

// retryWindow ends well before the server may forget an id.
const retryWindow = 10 * time.Second

// Errors with which a server turns a call away without running it.
var (
	idsOff     = regexp.MustCompile(`^NOCALLID call ids are `)
	idRejected = regexp.MustCompile(`^(NOCALLID call ids are |ERR Function not found$|NOSCRIPT No matching|NOPERM .*'(fcall|evalsha)')`)
	transient  = regexp.MustCompile(`^(LOADING|READONLY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|ERR max number of) `)
	denied     = regexp.MustCompile(`^(NOCALLID|NOPERM|NOAUTH|WRONGPASS|MISCONF|MOVED|BUSY Redis) `)
)

// Sender sends writes, with call ids if the server takes them. It is safe for concurrent use.
type Sender struct {
	// Observer, if set, is called before a write whose id was rejected is sent again.
	Observer interface{ Progress() }

	plainUntil atomic.Int64 // Unix ms
	sessions   callSessions
}

// SentWrite is one write, with all its attempts.
type SentWrite struct {
	sender     *Sender
	idempotent bool
	id         string
	own        bool        // the caller chose the id
	session    callSession // of another id
	plain      atomic.Bool // it was sent without its id
	lost       atomic.Bool // an attempt went unanswered
}

// Begin gives a write its id, unless it is idempotent.
func (s *Sender) Begin(ctx context.Context, idempotent bool) *SentWrite {
	w := &SentWrite{sender: s, idempotent: idempotent}
	if idempotent {
		return w
	}
	if w.id, w.own = ctx.Value(callIDKey{}).(string); !w.own {
		w.session = s.sessions.take()
		w.id = w.session.id()
	}
	return w
}

// End says that the caller has the result. The id of a lost write is never released: the caller may repeat it, or a copy may be in flight.
func (w *SentWrite) End() {
	if w.session.name != "" && !w.lost.Load() {
		w.sender.sessions.put(w.session)
	}
}

// Unknown returns the error of a write whose reply is not waited for any longer. It may be called during Send.
func (w *SentWrite) Unknown(cause error) error {
	w.lost.Store(true)
	if w.plain.Load() {
		return &UnknownOutcomeError{Err: cause}
	}
	return &UnknownOutcomeError{w.id, cause}
}

// Send sends FCALL, EVALSHA or EVAL. Its results are those of redis.Cmd.
func (w *SentWrite) Send(ctx context.Context, rdb redis.UniversalClient, words []any) (any, error) {
	s, now := w.sender, time.Now().UnixMilli()
	withID := func(id string) []any { return append([]any{words[0], words[1].(string) + "@" + id}, words[2:]...) }
	if w.idempotent || !w.own && (words[0] == "EVAL" || now < s.plainUntil.Load()) {
		return w.deliver(ctx, rdb, words, false)
	}
	if words[0] == "EVAL" {
		return nil, errors.New("the script cannot be loaded, and EVAL takes no call id")
	}
	v, rejection := w.deliver(ctx, rdb, withID(w.id), true)
	if rejection == nil || !idRejected.MatchString(rejection.Error()) {
		return v, rejection
	}
	if !idsOff.MatchString(rejection.Error()) {
		// The function may be missing for the moment. Only a server that knows ids objects to an empty one.
		s.progress()
		switch err := rdb.Do(ctx, withID("")...).Err(); {
		case err == nil || strings.HasPrefix(err.Error(), "ERR a call id"):
			return nil, rejection
		case !idRejected.MatchString(err.Error()):
			return nil, err
		}
	}
	if w.own {
		return nil, fmt.Errorf("the server takes no call id for this call: %w", rejection)
	}
	s.progress()
	v, err := w.deliver(ctx, rdb, words, false)
	if err == nil || !strings.HasPrefix(err.Error(), "NOPERM") { // the id was the reason
		s.plainUntil.Store(now + 60_000)
	}
	return v, err
}

func (s *Sender) progress() {
	if s.Observer != nil {
		s.Observer.Progress()
	}
}

// onceCmd is a command that go-redis must not resend.
type onceCmd struct{ *redis.Cmd }

func (onceCmd) NoRetry() bool { return true }

// deliver retries in place of go-redis, but after a lost reply only if the call has an id or is idempotent.
func (w *SentWrite) deliver(ctx context.Context, rdb redis.UniversalClient, words []any, hasID bool) (any, error) {
	w.plain.Store(!hasID)
	start, lost := time.Now(), false
	for attempt, wait := 0, 20*time.Millisecond; ; attempt, wait = attempt+1, min(4*wait, time.Second) {
		cmd := redis.NewCmd(ctx, words...)
		err := rdb.Process(ctx, onceCmd{cmd})
		if err == nil {
			return cmd.Val(), nil
		}
		var reply redis.Error
		var op *net.OpError
		var broken net.Error
		retry := false
		switch text := err.Error(); {
		case errors.As(err, &reply):
			retry = transient.MatchString(text)
			if !retry && !idRejected.MatchString(text) && !denied.MatchString(text) {
				return nil, err // the function's own result
			}
		case errors.As(err, &op) && op.Op == "dial", errors.Is(err, redis.ErrPoolTimeout):
			retry = true
		case errors.As(err, &broken), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
			lost, retry = true, hasID || w.idempotent
			w.lost.Store(true)
		}
		if retry && attempt < maxRetries(rdb) && time.Since(start)+wait < retryWindow {
			if cluster, ok := rdb.(*redis.ClusterClient); ok {
				cluster.ReloadState(ctx)
			}
			select {
			case <-time.After(wait):
				continue
			case <-ctx.Done():
				err = fmt.Errorf("%w after %w", ctx.Err(), err)
			}
		}
		if lost {
			err = w.Unknown(err)
		}
		return nil, err
	}
}

func maxRetries(rdb redis.UniversalClient) int {
	switch rdb := rdb.(type) {
	case *redis.Client:
		return rdb.Options().MaxRetries
	case *redis.ClusterClient:
		return rdb.Options().MaxRedirects
	case *redis.Ring:
		return rdb.Options().MaxRetries
	}
	return 3
}
