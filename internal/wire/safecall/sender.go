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

// stampedKey marks the context of a write whose first attempt is stamped too.
type stampedKey struct{}

// WithCallID returns a context for one write, which then has this call id instead of an automatic one. Repeats with the same id and
// arguments get the first reply.
func WithCallID(ctx context.Context, id string) context.Context {
	return context.WithValue(ctx, callIDKey{}, id)
}

// retryWindow is how long a write is resent. It ends well before the server may forget an id.
const retryWindow = 10 * time.Second

// The replies that are not the result of a call. docs/reference/errors.md describes them.
var (
	unconfirmed = regexp.MustCompile(`^(UNCONFIRMED |ERR the leader gave no answer)`)
	// With the others, a server turns one attempt away. They say nothing about an earlier attempt.
	idsOff     = regexp.MustCompile(`^(NOCALLID call ids are |ERR unknown command .[^ ]*@)`)
	idRejected = regexp.MustCompile(`^(ERR Function not found$|NOSCRIPT No matching|NOPERM .*'(fcall|evalsha)')`)
	badID      = regexp.MustCompile(`^ERR a call id`)
	transient  = regexp.MustCompile(`^(LOADING|READONLY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|ERR max number of) `)
	denied     = regexp.MustCompile(`^(NOCALLID|NOPERM|NOAUTH|WRONGPASS|DENIED|MISCONF|OOM|MOVED|ASK|CROSSSLOT|BUSY Redis) |` +
		`^ERR internal error`)
)

func errorMatches(err error, kinds ...*regexp.Regexp) bool {
	for _, kind := range kinds {
		if err != nil && kind.MatchString(err.Error()) {
			return true
		}
	}
	return false
}

// Sender sends writes, with call ids if the server takes them. It is safe for concurrent use.
type Sender struct {
	// Observer, if set, is called before a write whose id was rejected is sent again.
	Observer interface{ Progress() }

	// Until these times, in Unix ms, functions and other commands are sent without ids, because the server has rejected one.
	plainCallsUntil, plainCommandsUntil atomic.Int64
	sessions                            callSessions
}

// SentWrite is one write, with all its attempts. One goroutine runs Deliver, and another may call Unknown.
type SentWrite struct {
	sender     *Sender
	idempotent bool
	blocks     bool // it takes no id, and is not resent once it may have run
	keyAt      int  // the index of the first key of a command, or 0 if it has none
	id         string
	own        bool        // the caller chose the id
	session    callSession // of another id
	plain      atomic.Bool // it was last sent without its id
	lost       atomic.Bool // an attempt may have run, or may still run
	final      bool        // no resend is possible, because the server takes no id for it

	// The last request got the call's result; or it did not run, for a reason that may pass soon.
	answered, temporary bool
}

// Begin gives a write its id, unless it is idempotent.
func (s *Sender) Begin(ctx context.Context, idempotent bool) *SentWrite {
	w := &SentWrite{sender: s, idempotent: idempotent, keyAt: 1}
	if idempotent {
		return w
	}
	if w.id, w.own = ctx.Value(callIDKey{}).(string); !w.own {
		w.session = s.sessions.take()
		w.id = w.session.id()
	}
	return w
}

// BeginCommand is Begin for a module's command. mode is "write", "idempotent" or "blocking". keyAt is the index of the first key among
// its words, or 0 if it has none.
func (s *Sender) BeginCommand(ctx context.Context, mode string, keyAt int) *SentWrite {
	w := s.Begin(ctx, mode != "write")
	if mode == "blocking" {
		w.idempotent, w.blocks = false, true
		_, w.own = ctx.Value(callIDKey{}).(string)
	}
	w.keyAt = keyAt
	return w
}

// End says that the caller has the result. The id of a lost write is never released: the caller may repeat it, or a copy may be in flight.
func (w *SentWrite) End() {
	if w.session.name != "" && !w.lost.Load() {
		w.sender.sessions.put(w.session)
	}
}

// Unknown returns the error of a write whose reply is not waited for any longer. It may be called during Deliver.
func (w *SentWrite) Unknown(cause error) error {
	w.lost.Store(true)
	if w.plain.Load() {
		return &UnknownOutcomeError{Err: cause}
	}
	return &UnknownOutcomeError{w.id, cause}
}

// Deliver calls attempt, which uses Send, until the write has a result. It retries in place of go-redis.
//
// While the write is known not to have run, only temporary errors are retried, and as often as go-redis would. Once an attempt is
// unaccounted for, every failure is retried until retryWindow is over, and the only possible error is an UnknownOutcomeError.
func (w *SentWrite) Deliver(ctx context.Context, rdb redis.UniversalClient, attempt func() (any, error)) (any, error) {
	if w.own && w.blocks {
		return nil, errors.New("a write that can block takes no call id")
	}
	if w.own && (w.id == "" || strings.Contains(w.id, "@")) { // the server would read what follows an @ as a stamp
		return nil, errors.New("a call id must have 1 to 64 bytes, none of them @")
	}
	start := time.Now()
	for retries, wait := 0, 20*time.Millisecond; ; retries, wait = retries+1, min(4*wait, time.Second) {
		w.answered, w.temporary = false, false
		v, err := attempt()
		if err == nil || w.answered {
			return v, err
		}
		retry := w.temporary && retries < maxRetries(rdb)
		if w.lost.Load() {
			retry = !w.final && !errors.Is(err, redis.ErrClosed) && err != ctx.Err()
		}
		if retry && time.Since(start)+wait < retryWindow {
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
		if w.lost.Load() {
			err = w.Unknown(err)
		}
		return nil, err
	}
}

// Send makes one attempt. words are FCALL, EVALSHA or EVAL with their arguments, or another command, whose first argument is a key unless
// BeginCommand says otherwise. Its results are those of redis.Cmd.
func (w *SentWrite) Send(ctx context.Context, rdb redis.UniversalClient, words []any) (any, error) {
	s, now := w.sender, time.Now().UnixMilli()
	plainUntil := &s.plainCommandsUntil
	if isScriptCall(words) {
		plainUntil = &s.plainCallsUntil
	}
	needsID := w.own || w.lost.Load()
	if w.idempotent || w.blocks || !needsID && (words[0] == "EVAL" || now < plainUntil.Load()) {
		return w.request(ctx, rdb, words, "")
	}
	if words[0] == "EVAL" {
		return nil, errors.New("the script cannot be loaded, and EVAL takes no call id")
	}
	v, rejection := w.requestWithID(ctx, rdb, words, needsID || ctx.Value(stampedKey{}) != nil)
	if !errorMatches(rejection, idsOff, idRejected) {
		return v, rejection
	}
	if !errorMatches(rejection, idsOff) {
		// The function may be missing for the moment. Only a server that knows ids objects to an empty one.
		s.progress()
		switch err := rdb.Do(ctx, withIDSuffix(words, "@")...).Err(); {
		case err == nil || errorMatches(err, badID):
			return nil, rejection
		case !errorMatches(err, idsOff, idRejected):
			return nil, err
		}
	}
	if w.own || w.lost.Load() {
		w.final = true
		return nil, fmt.Errorf("the server takes no call id for this call: %w", rejection)
	}
	s.progress()
	v, err := w.request(ctx, rdb, words, "")
	if !redis.HasErrorPrefix(err, "NOPERM") && !redis.HasErrorPrefix(err, "unknown command") { // the id was the reason
		plainUntil.Store(now + 60_000)
	}
	return v, err
}

func (s *Sender) progress() {
	if s.Observer != nil {
		s.Observer.Progress()
	}
}

// requestWithID sends the write with its id. A stamp keeps earlier copies from running after this one, even if it writes nothing.
func (w *SentWrite) requestWithID(ctx context.Context, rdb redis.UniversalClient, words []any, stamped bool) (any, error) {
	if stamped {
		v, err := w.request(ctx, rdb, words, "@"+w.id+"@"+nextStamp(w.id))
		if !errorMatches(err, badID) { // evald 0.8 takes no stamps
			return v, err
		}
	}
	return w.request(ctx, rdb, words, "@"+w.id)
}

// request sends the write once, with suffix after its name, and records what is known of its fate.
func (w *SentWrite) request(ctx context.Context, rdb redis.UniversalClient, words []any, suffix string) (any, error) {
	w.plain.Store(suffix == "")
	words = withIDSuffix(words, suffix)
	place := min(namePlace(words)+1, len(words)-1)
	watched := &watchedWord{text: fmt.Sprint(words[place])}
	words[place] = watched
	cmd := redis.NewCmd(ctx, words...)
	var err error
	if isScriptCall(words) {
		err = rdb.Process(ctx, onceCmd{cmd})
	} else {
		err = processCommand(ctx, rdb, onceCmd{cmd}, w.keyAt)
	}

	var reply redis.Error
	var op *net.OpError
	var network net.Error
	sends, isReply := watched.sends.Load(), errors.As(err, &reply)
	_, redirects := rdb.(*redis.ClusterClient)
	lost := sends > 1 && !redirects // a version of go-redis without NoRetry has resent it
	w.answered, w.temporary = false, false
	switch {
	case err == nil:
	case isReply && errorMatches(err, unconfirmed):
		lost = lost || sends > 0
	case isReply:
		w.temporary = errorMatches(err, transient)
		w.answered = sends > 0 && !errorMatches(err, idsOff, idRejected, badID, transient, denied)
	case errors.As(err, &op) && op.Op == "dial", errors.Is(err, redis.ErrPoolTimeout): // these can follow a redirection
		w.temporary = true
	case sends == 0:
		w.temporary = ctx.Err() == nil && (errors.As(err, &network) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF))
	case !strings.HasPrefix(err.Error(), "redis: can't marshal"): // the server never gets the end of such a command
		lost = true
	}
	if lost {
		w.lost.Store(true)
		w.final = suffix == "" && !w.idempotent
	}
	if err != nil {
		return nil, err
	}
	return cmd.Val(), nil
}

// processCommand sends a command whose keys go-redis may not know. keyAt is the index of the first, or 0. Without a key, its name chooses
// the shard, so that a resend finds the call id.
func processCommand(ctx context.Context, rdb redis.UniversalClient, cmd redis.Cmder, keyAt int) error {
	if cluster, ok := rdb.(*redis.ClusterClient); ok && keyAt == 0 {
		node, err := cluster.MasterForKey(ctx, strings.ToUpper(cmd.Name()))
		if err != nil {
			return err
		}
		return node.Process(ctx, cmd)
	}
	cmd.SetFirstKeyPos(int8(min(keyAt, 127))) // for a later key, the server redirects
	return rdb.Process(ctx, cmd)
}

// CommandWords returns the words of a command for Send, or an error if name is not that of a command with a key.
func CommandWords(name, key string, args []any) ([]any, error) {
	if !commandName.MatchString(name) || scriptCommand.MatchString(name) {
		return nil, fmt.Errorf("%q is not the name of a command whose first argument is a key", name)
	}
	return append([]any{name, key}, args...), nil
}

var (
	commandName   = regexp.MustCompile(`^[^\s@]+$`)
	scriptCommand = regexp.MustCompile(`(?i)^(FCALL|EVAL|EVALSHA)(_RO)?$`)
)

func isScriptCall(words []any) bool {
	return words[0] == "FCALL" || words[0] == "EVALSHA" || words[0] == "EVAL"
}

// namePlace returns the index of the word that takes the id: the function, the script or the command.
func namePlace(words []any) int {
	if isScriptCall(words) {
		return 1
	}
	return 0
}

// withIDSuffix returns a copy of words with suffix after the name.
func withIDSuffix(words []any, suffix string) []any {
	place := namePlace(words)
	words = append([]any(nil), words...)
	words[place] = words[place].(string) + suffix
	return words
}

// A watchedWord is an argument that counts how often go-redis has written it to a connection. Hooks and routing use String instead.
type watchedWord struct {
	text  string
	sends atomic.Int32
}

func (w *watchedWord) String() string { return w.text }

func (w *watchedWord) MarshalBinary() ([]byte, error) {
	w.sends.Add(1)
	return []byte(w.text), nil
}

// onceCmd is a command that go-redis must not resend.
type onceCmd struct{ *redis.Cmd }

func (onceCmd) NoRetry() bool { return true }

// Name leaves out the call id, because a cluster client looks the name up, and hooks label their metrics with it.
func (c onceCmd) Name() string {
	name, _, _ := strings.Cut(c.Cmd.Name(), "@")
	return name
}

func (c onceCmd) FullName() string { return c.Name() }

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
