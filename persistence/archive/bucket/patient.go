package bucket

// Repeating requests that have failed for a reason that may pass.

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/evald/evald/internal/ctxtime"
)

// ErrTemporary is matched by the errors of a throttled, overloaded, silent or unreachable service, and by that of a truncated response.
var ErrTemporary = errors.New("temporary failure")

// Patient returns a bucket that repeats each request after a temporary error, for up to a duration. retrying is called with the error
// before each pause, on the goroutine of the request.
func Patient(b Bucket, duration time.Duration, retrying func(error)) Bucket {
	return &patient{b, duration, retrying}
}

type patient struct {
	next     Bucket
	duration time.Duration
	retrying func(error)
}

func (p *patient) repeat(ctx context.Context, request func() error) error {
	const firstPause, longestPause = 100 * time.Millisecond, 2 * time.Second
	began := time.Now()
	for pause := firstPause; ; pause = min(2*pause, longestPause) {
		err := request()
		if !errors.Is(err, ErrTemporary) || ctx.Err() != nil || time.Since(began) >= p.duration {
			return err
		}
		p.retrying(err)
		if !ctxtime.Sleep(ctx, pause/2+rand.N(pause/2)) {
			return context.Cause(ctx)
		}
	}
}

func (p *patient) Put(ctx context.Context, name string, data []byte) error {
	return p.repeat(ctx, func() error { return p.next.Put(ctx, name, data) })
}

func (p *patient) Get(ctx context.Context, name string) (data []byte, err error) {
	err = p.repeat(ctx, func() (err error) {
		data, err = p.next.Get(ctx, name)
		return err
	})
	return data, err
}

func (p *patient) List(ctx context.Context, dir, after string) (names []string, err error) {
	err = p.repeat(ctx, func() (err error) {
		names, err = p.next.List(ctx, dir, after)
		return err
	})
	return names, err
}

func (p *patient) Delete(ctx context.Context, name string) error {
	return p.repeat(ctx, func() error { return p.next.Delete(ctx, name) })
}
