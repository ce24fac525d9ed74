package catalog

// The goroutines and connections that carry versions and updates.

import (
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/redial"
)

const (
	serviceName = shard.CatalogService
	pollTime    = 2 * time.Second // after which shard 0 answers that nothing has changed
)

// Host is the server. Its methods fail unless it is its shard's leader. Any goroutine may call them.
type Host interface {
	// Lead runs f as an execution unit of shard 0, and returns when the resulting catalog is on disk.
	Lead(ctx context.Context, f func(*Source)) error
	// Follow applies an update, and returns the shard's version when that is on disk.
	Follow(ctx context.Context, u *Update) (Version, error)
	// Offer returns the catalog of another shard than shard 0, when that is on disk.
	Offer(ctx context.Context) (Offer, error)
	// Merge runs Source.Merge as Lead would.
	Merge(ctx context.Context, o Offer) (Merge, error)
}

// A request is a shard's durable version. It has the fields of a Version, which is all that release 0.8.0 sends and reads.
type request struct {
	Number, Stamp uint64
	Offer         *Offer // in answer to Update.Wanted
}

// Service is one process's part in the exchange. Any goroutine may use it.
type Service struct {
	Network shard.Network
	Host    Host
	Log     *slog.Logger

	changed, acked signal
	heard          atomic.Pointer[time.Time]
}

// signal wakes all goroutines that wait for it.
type signal struct {
	mu sync.Mutex
	c  chan struct{}
}

func (s *signal) next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c == nil {
		s.c = make(chan struct{})
	}
	return s.c
}

func (s *signal) fire() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.c != nil {
		close(s.c)
		s.c = nil
	}
}

// Start serves or pulls the catalog until ctx ends, which it must with the leader's term.
func (s *Service) Start(ctx context.Context) {
	if s.Network.Self() == 0 {
		s.Network.Handle(serviceName, func(from int, c net.Conn) { s.serve(ctx, from, c) })
		return
	}
	s.hear()
	go func() {
		for retry := redial.Backoff(0); ctx.Err() == nil; retry.Wait(ctx) {
			heard := s.heard.Load()
			if s.pull(ctx); s.heard.Load() != heard {
				retry = 0
			}
		}
	}()
}

// Changed announces a new version on shard 0.
func (s *Service) Changed() { s.changed.fire() }

func (s *Service) hear() {
	now := time.Now()
	s.heard.Store(&now)
}

// Silence returns for how long an answer of shard 0 has been overdue.
func (s *Service) Silence() time.Duration {
	if at := s.heard.Load(); at != nil {
		return max(0, time.Since(*at)-pollTime-2*s.Network.RoundTrip())
	}
	return 0
}

func (s *Service) serve(ctx context.Context, from int, c net.Conn) {
	defer c.Close()
	in, out := gob.NewDecoder(c), gob.NewEncoder(c)
	for asked := 0; ; { // how often in a row, for an offer
		var q request
		if in.Decode(&q) != nil {
			return
		}
		if q.Offer != nil && s.merge(ctx, from, *q.Offer) != nil {
			ctxtime.Sleep(ctx, pollTime) // the shard would send it again at once
			return
		}
		var u Update
		have := Version{q.Number, q.Stamp}
		pull := func(src *Source) { u = src.Pull(from, have) }
		changed := s.changed.next()
		err := s.Host.Lead(ctx, pull)
		s.acked.fire()
		asked++
		if !u.Wanted {
			asked = 0
		}
		if asked == 2 {
			s.Log.Error("Shard 0 has returned to an older state. Another shard keeps the newer catalog, and passes it on once it is upgraded",
				"of_shard", from)
		}
		if err == nil && u.To == have && asked != 1 {
			select {
			case <-changed:
				err = s.Host.Lead(ctx, pull)
			case <-time.After(pollTime):
			case <-ctx.Done():
				return
			}
		}
		if err != nil || out.Encode(u) != nil {
			return
		}
	}
}

func (s *Service) merge(ctx context.Context, from int, o Offer) error {
	m, err := s.Host.Merge(ctx, o)
	if err != nil || !m.Done {
		return err
	}
	s.Log.Warn("Shard 0 had returned to an older state, and has taken the newer catalog of another shard", "of_shard", from)
	if len(m.Overridden) > 0 {
		s.Log.Error("The newer catalog has replaced unconfirmed changes of shard 0: repeat them", "changed", strings.Join(m.Overridden, ", "))
	}
	return nil
}

// pull follows shard 0 until something fails.
func (s *Service) pull(ctx context.Context) {
	c, err := s.Network.Dial(ctx, 0, 0, serviceName)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()
	in, out := gob.NewDecoder(c), gob.NewEncoder(c)
	for u := new(Update); ; s.hear() {
		q, err := s.answer(ctx, u)
		u = new(Update)
		if err != nil || out.Encode(q) != nil || in.Decode(u) != nil {
			return
		}
	}
}

func (s *Service) answer(ctx context.Context, u *Update) (request, error) {
	if u.Wanted {
		o, err := s.Host.Offer(ctx)
		return request{o.Version.Number, o.Version.Stamp, &o}, err
	}
	have, err := s.Host.Follow(ctx, u)
	return request{Number: have.Number, Stamp: have.Stamp}, err
}

var errSuperseded = errors.New("shard 0 had an outdated catalog, and the newer one may have replaced the change: repeat it")

// LagError lists the shards that have not confirmed a committed change.
type LagError []int

func (e LagError) Error() string {
	return "the change is committed, but these shards have not confirmed it and will apply it when they can: " +
		strings.Trim(fmt.Sprint([]int(e)), "[]")
}

// Lagging returns the current shards that are not known to have a version. Only the owner of src may call it.
func (s *Service) Lagging(src *Source, number uint64) []int {
	shards := s.Network.Topology().Shards
	return slices.DeleteFunc(src.Lagging(len(shards), number), func(i int) bool { return i < len(shards) && shards[i].Removed })
}

// Await returns on shard 0 when every shard has a version. ctx must end with the leader's term.
func (s *Service) Await(ctx context.Context, number uint64, limit time.Duration) error {
	for timeout := time.After(shard.Timeout(s.Network, limit)); ; {
		var lagging LagError
		var superseded bool
		acked := s.acked.next()
		err := s.Host.Lead(ctx, func(src *Source) { lagging, superseded = s.Lagging(src, number), src.Superseded(number) })
		switch {
		case err != nil:
			return fmt.Errorf("the outcome of the change is unknown: %w", err)
		case superseded:
			return errSuperseded
		case len(lagging) == 0:
			return nil
		}
		select {
		case <-acked:
		case <-ctx.Done():
		case <-timeout:
			return lagging
		}
	}
}
