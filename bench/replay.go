package bench

// This file sends recorded requests in their order.

import (
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/wire/reply"
)

// Recorded is one request of Options.Replay.
type Recorded struct {
	Call int      // the index in Options.Calls under which it is reported
	Args []string // the command and its arguments, sent as they are
	// At is when the request was recorded, from the first one. It never decreases.
	At time.Duration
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
