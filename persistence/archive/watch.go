package archive

// Noticing that objects are deleted under a writer. Putting the next ones would still succeed.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/evald/evald/persistence/archive/host"
)

// A listing costs about ten times as much as a get.
const (
	getEvery  = 2 * time.Second
	listEvery = 20 * time.Second
)

type watch struct {
	got, listed int64   // when
	witness     Segment // the first one since the last listing, or none
	unverified  bool    // something was written since got. So an idle writer looks only as often as it renews the head
	looking     bool
}

func (w *watch) sample(s Segment) {
	if w.unverified = true; w.witness == (Segment{}) {
		w.witness = s
	}
}

// verify starts a job that sets Archiver.deleted if something is gone that the newest instant needs.
func (w *writer) verify(m mark) {
	if w.looking || !w.unverified || m.time-w.got < getEvery.Microseconds() {
		return
	}
	stream, newest, witness, list := w.stream, w.newest, w.witness, m.time-w.listed >= listEvery.Microseconds()
	if w.looking, w.unverified, w.got = true, false, m.time; list && newest != nil {
		w.listed, w.witness = m.time, Segment{}
	}
	w.spawn(func(ctx context.Context) func() {
		name, err := w.findDeleted(ctx, stream, newest, witness, list)
		return func() {
			if w.looking = false; errors.Is(err, fs.ErrNotExist) {
				if w.newest == newest { // else pruning may have deleted it
					w.deleted = fmt.Errorf("%s was deleted from the archive", name)
				}
				return
			}
			if w.finished(ctx, verifying, err); err != nil {
				w.unverified = true
			}
		}
	})
}

// findDeleted returns the name of an object with fs.ErrNotExist.
func (a *Archiver) findDeleted(ctx context.Context, s Stream, newest *Checkpoint, witness Segment, list bool) (name string, err error) {
	name = streamsDir + "/" + s.Name
	if _, err := a.Bucket.Get(ctx, name); err != nil || newest == nil {
		return name, err
	}
	var listed manifest
	name = s.path(checkpointsDir + "/" + newest.name())
	if err := getJSON(ctx, a.Bucket, name, &listed); errors.Is(err, ErrCorrupt) || errors.Is(err, ErrForeign) {
		return name, fs.ErrNotExist
	} else if err != nil || !list {
		return name, err
	}
	parts, err := a.Bucket.List(ctx, s.path(partsDir), newest.name())
	if err != nil {
		return name, err
	}
	count := 0
	for _, f := range listed.Files {
		count += f.Parts
	}
	for n := range count {
		if _, ok := slices.BinarySearch(parts, newest.part(n)[len(partsDir)+1:]); !ok {
			// The manifest would keep offering the checkpoint.
			if err := a.Bucket.Delete(ctx, name); err != nil {
				return name, err
			}
			return s.path(newest.part(n)), fs.ErrNotExist
		}
	}
	if witness.Last.Number > newest.Number {
		name = s.path(commitsDir + "/" + witness.name())
		names, err := a.Bucket.List(ctx, s.path(commitsDir), fmt.Sprintf("%016x", witness.Last.Number))
		if err != nil {
			return name, err
		} else if !slices.Contains(names, witness.name()) {
			return name, fs.ErrNotExist
		}
	}
	return "", nil
}

// countDeletion runs when a new writer has read the archive. Nothing is lost if the archive was only away, or another checkpoint serves.
func (w *writer) countDeletion(ctx context.Context, m mark) {
	why := w.deleted
	if w.deleted = nil; why == nil || w.covered() {
		return
	}
	w.inGap = true
	w.update(func(s *host.Status) { s.Gaps, s.LastGap, w.restorable = s.Gaps+1, m.time, 0 })
	w.Log.Error("The archive has a gap: objects were deleted. Instants up to the next checkpoint may not be restorable", "why", why)
	w.finished(ctx, writingCheckpoint, why) // shown until a checkpoint succeeds
}
