package archive

// Noticing that objects are deleted under a writer. Putting the next ones would still succeed.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/evald/evald/internal/archive/host"
)

// A listing costs about ten times as much as a get.
const (
	getEvery  = 2 * time.Second
	listEvery = 20 * time.Second
)

type watch struct {
	got, listed int64   // when
	witness     Segment // the first one since the last listing, or none
}

func (w *watch) sample(s Segment) {
	if w.witness == (Segment{}) {
		w.witness = s
	}
}

// verify returns errReopen if something is gone that the newest instant needs.
func (w *writer) verify(ctx context.Context, m mark) error {
	if m.time-w.got < getEvery.Microseconds() {
		return nil
	}
	name, err := w.findDeleted(ctx, m)
	if errors.Is(err, fs.ErrNotExist) {
		w.deleted = fmt.Errorf("%s was deleted from the archive", name)
		return fmt.Errorf("%w: %w", w.deleted, errReopen)
	}
	if err == nil {
		w.got = m.time
	}
	return err
}

// findDeleted returns the name of an object with fs.ErrNotExist.
func (w *writer) findDeleted(ctx context.Context, m mark) (name string, err error) {
	name = streamsDir + "/" + w.stream.Name
	if _, err := w.Bucket.Get(ctx, name); err != nil || w.newest == nil {
		return name, err
	}
	var list manifest
	name = w.stream.path(checkpointsDir + "/" + w.newest.name())
	if err := getJSON(ctx, w.Bucket, name, &list); errors.Is(err, ErrCorrupt) || errors.Is(err, ErrForeign) {
		return name, fs.ErrNotExist
	} else if err != nil || m.time-w.listed < listEvery.Microseconds() {
		return name, err
	}
	parts, err := w.Bucket.List(ctx, w.stream.path(partsDir), w.newest.name())
	if err != nil {
		return name, err
	}
	count := 0
	for _, f := range list.Files {
		count += f.Parts
	}
	for n := range count {
		if _, ok := slices.BinarySearch(parts, w.newest.part(n)[len(partsDir)+1:]); !ok {
			// The manifest would keep offering the checkpoint.
			if err := w.Bucket.Delete(ctx, name); err != nil {
				return name, err
			}
			return w.stream.path(w.newest.part(n)), fs.ErrNotExist
		}
	}
	if s := w.witness; s.Last.Number > w.newest.Number {
		name = w.stream.path(commitsDir + "/" + s.name())
		names, err := w.Bucket.List(ctx, w.stream.path(commitsDir), fmt.Sprintf("%016x", s.Last.Number))
		if err != nil {
			return name, err
		} else if !slices.Contains(names, s.name()) {
			return name, fs.ErrNotExist
		}
	}
	w.listed, w.witness = m.time, Segment{}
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
