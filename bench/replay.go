package bench

// This file sends recorded requests in their order, and optionally at their pace.

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"sort"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Recorded is one request of Options.Replay.
type Recorded struct {
	Call int      // the index in Options.Calls under which it is reported
	Args []string // the command and its arguments, sent as they are
	// At is when the request was recorded, from the first one. It never decreases.
	At time.Duration
}

// pacedReplay is the schedule of Options.Pace.
type pacedReplay struct {
	requests []Recorded
	factor   float64
}

// due returns the intended start of request i. The recording repeats after one mean interval, which keeps its rate.
func (p pacedReplay) due(i int) time.Duration {
	n, first := len(p.requests), p.requests[0].At
	period := float64(p.requests[n-1].At-first) * float64(n) / float64(n-1)
	at := float64(float64(i/n)*period) + float64(p.requests[i%n].At-first)
	return time.Duration(min(at/p.factor, float64(maxLatency))) // no overflow
}

// ensurePace validates Pace, and sets Requests.
func (o *Options) ensurePace() error {
	switch {
	case !(o.Pace > 0) || math.IsInf(o.Pace, 0):
		return fmt.Errorf("pace is %v, want a positive factor", o.Pace)
	case len(o.Replay) == 0 || len(o.Rates) > 0:
		return errors.New("a pace needs a recording, and excludes a rate")
	case o.Replay[0].At == o.Replay[len(o.Replay)-1].At:
		return errors.New("all recorded requests have the same time, so they have no pace: use --rate")
	}
	p := pacedReplay{o.Replay, o.Pace}
	o.Requests = cmp.Or(o.Requests, len(o.Replay))
	if o.Duration > 0 {
		o.Requests = sort.Search(maxRequests+1, func(i int) bool { return p.due(i) >= o.Duration })
	}
	if o.Requests > 0 && p.due(o.Requests-1) > 24*time.Hour {
		return fmt.Errorf("a round would take over 24h at pace %v: raise --pace, or set --duration", o.Pace)
	}
	return nil
}

// generator makes the requests of a custom workload.
type generator interface {
	// Append appends the next request to b, and returns the index of its call.
	Append(b []byte) ([]byte, int)
}

// replayer is a generator that starts again after the last request.
type replayer struct {
	requests []Recorded
	next     int
}

func (r *replayer) Append(b []byte) ([]byte, int) {
	request := r.requests[r.next]
	r.next = (r.next + 1) % len(r.requests)
	return respclient.AppendCommand(b, request.Args...), request.Call
}

// EachRequest calls use with the requests of the first round of a custom workload, until it fails. Call EnsureDefaults first.
func (o *Options) EachRequest(use func(Recorded) error) error {
	var requests generator
	requests, err := compile(*o, o.Seed)
	if err != nil {
		return err
	}
	if len(o.Replay) > 0 {
		requests = &replayer{requests: o.Replay}
	}
	for range o.Requests {
		encoded, call := requests.Append(nil)
		parsed, err := reply.Parse(encoded)
		if err != nil {
			return err
		}
		r := Recorded{Call: call}
		for _, word := range parsed[0].Elems {
			r.Args = append(r.Args, word.Text)
		}
		if err := use(r); err != nil {
			return err
		}
	}
	return nil
}
