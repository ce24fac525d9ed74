package safecall

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// ErrUnknownOutcome means that the reply to a write was lost: the call ran once or not at all.
var ErrUnknownOutcome = errors.New("outcome unknown")

// retryWindow ends well before the server may forget an id.
const retryWindow = 10 * time.Second

// Errors with which a server turns a call away without running it.
var (
	idRejected = regexp.MustCompile(`^(NOCALLID |ERR Function not found$|NOSCRIPT No matching|NOPERM .*'(fcall|evalsha)')`)
	transient  = regexp.MustCompile(`^(LOADING|READONLY|CLUSTERDOWN|TRYAGAIN|MASTERDOWN|NOREPLICAS|ERR max number of) `)
	denied     = regexp.MustCompile(`^(NOPERM|NOAUTH|WRONGPASS|MISCONF|MOVED|BUSY Redis) `)
)

// Sender sends writes, with call ids if the server takes them. It is safe for concurrent use.
type Sender struct {
	// Observer, if set, is called before a write whose id was rejected is sent again.
	Observer interface{ Progress() }

	plainUntil atomic.Int64 // Unix ms
}

// Write sends FCALL, EVALSHA or EVAL. Its results are those of redis.Cmd.
func (s *Sender) Write(ctx context.Context, rdb redis.UniversalClient, words []any) (any, error) {
	now := time.Now().UnixMilli()
	if words[0] == "EVAL" || now < s.plainUntil.Load() {
		return deliver(ctx, rdb, words, false)
	}
	id := strconv.FormatInt(now, 36) + rand.Text()[:16] // ascending ids are cheaper to store
	v, rejection := deliver(ctx, rdb, append([]any{words[0], words[1].(string) + "@" + id}, words[2:]...), true)
	if rejection == nil || !idRejected.MatchString(rejection.Error()) {
		return v, rejection
	}
	if s.Observer != nil {
		s.Observer.Progress()
	}
	v, err := deliver(ctx, rdb, words, false)
	if strings.HasPrefix(rejection.Error(), "NOCALLID") {
		s.plainUntil.Store(now + 1000)
	} else if err == nil || !idRejected.MatchString(err.Error()) { // the id was the reason
		s.plainUntil.Store(now + 60_000)
	}
	return v, err
}

// onceCmd is a command that go-redis must not resend.
type onceCmd struct{ *redis.Cmd }

func (onceCmd) NoRetry() bool { return true }

// deliver retries in place of go-redis, but after a lost reply only if the call has an id.
func deliver(ctx context.Context, rdb redis.UniversalClient, words []any, hasID bool) (any, error) {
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
			lost, retry = true, hasID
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
			err = fmt.Errorf("%w: %w", ErrUnknownOutcome, err)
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
