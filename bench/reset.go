package bench

// This file removes the data of one round before the next.

import (
	"context"
	"net"

	"github.com/evald/evald/bench/ownkeys"
)

const keysLeftWarning = "keys that another client may have written were not deleted, so later rounds ran on the data of earlier ones: " +
	"use a standalone server without other clients, or --flush to delete all keys of the database"

// resetter empties the databases of a run, as far as their keys are the run's own.
type resetter struct {
	o        Options
	trackers map[string]*ownkeys.Tracker // by address; none for shards, whose keys cannot be attributed
	left     bool                        // a reset has left keys
}

// newResetter starts to track the servers. All later connections of the run must come from its dial.
func newResetter(ctx context.Context, o Options) (*resetter, error) {
	r := &resetter{o: o, trackers: map[string]*ownkeys.Tracker{}}
	var libraries []string
	for _, lib := range o.Libraries {
		libraries = append(libraries, lib.Name)
	}
	for _, addr := range o.Addrs {
		if o.Flush || o.OwnServer || o.clusters[addr] != nil {
			continue
		}
		dial := func(ctx context.Context) (net.Conn, error) { return o.Dial(ctx, addr) }
		t, err := ownkeys.Start(ctx, ownkeys.Options{Dial: dial, DB: ownkeys.Selected, Libraries: libraries})
		if err == nil {
			r.trackers[addr] = t // without MONITOR it has nothing to close
		} else if !refused(err) {
			return nil, err
		}
	}
	return r, nil
}

func (r *resetter) dial(ctx context.Context, addr string) (net.Conn, error) {
	if t := r.trackers[addr]; t != nil {
		return t.Adopt(r.o.Dial(ctx, addr))
	}
	return r.o.Dial(ctx, addr)
}

func (r *resetter) reset(ctx context.Context) error {
	if r.o.Flush || r.o.OwnServer {
		return r.o.onServers(ctx, setup.flush)
	}
	for _, addr := range r.o.Addrs {
		t := r.trackers[addr]
		if t == nil {
			r.left = true
			continue
		}
		left, err := t.Remove(ctx, ownkeys.Selected)
		if err != nil {
			return err
		}
		r.left = r.left || left > 0
	}
	return nil
}
