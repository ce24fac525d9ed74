package archive

// Retention. Pruning is a job of the writer, and deletes in an order that leaves the rest restorable.

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

const deletesAtOnce = 16

// prune removes what no instant within the retention needs.
func (a *Archiver) prune(ctx context.Context, own Stream, now int64) error {
	if err := a.pruneStream(ctx, own, now-a.Retention.Microseconds()); err != nil {
		return err
	}
	streams, err := readStreams(ctx, a.Bucket)
	for _, s := range streams {
		if s.Name != own.Name && err == nil {
			err = a.pruneEnded(ctx, s, own, now)
		}
	}
	bucket.Tidy(a.Bucket, "data/"+own.Name)
	return err
}

// pruneStream keeps the newest checkpoint from before the cutoff, and everything after it.
func (a *Archiver) pruneStream(ctx context.Context, s Stream, cutoff int64) error {
	checkpoints, err := listCheckpoints(ctx, a.Bucket, s)
	if err != nil || len(checkpoints) == 0 {
		return err
	}
	for len(checkpoints) > 1 && checkpoints[1].From <= cutoff {
		checkpoints = checkpoints[1:]
	}
	oldest, newest := checkpoints[0], checkpoints[len(checkpoints)-1]
	before := fmt.Sprintf("%016x", oldest.Number)
	unwanted := map[string]func(name string) bool{
		checkpointsDir: func(name string) bool { return name < oldest.name() },
		commitsDir:     func(name string) bool { return name < before },
		eventsDir:      func(name string) bool { return name < fmt.Sprintf("%016x", oldest.From) },
		partsDir: func(name string) bool { // also those of failed uploads. A newer one may be in progress
			name, _, _ = strings.Cut(name, ".")
			c, ok := parseCheckpoint(name)
			return ok && c.Number < newest.Number && !slices.Contains(checkpoints, c)
		},
	}
	for _, dir := range streamDirs() {
		if err := a.deleteAll(ctx, s.path(dir), "", unwanted[dir]); err != nil {
			return err
		}
	}
	return nil
}

// streamDirs returns the directories of a stream, in the order of their deletion.
func streamDirs() []string { return []string{checkpointsDir, partsDir, commitsDir, eventsDir} }

// pruneEnded removes another stream once all of it is older than both its writer's retention and ours. The stream of another
// shard of this history stays while it has slots: that shard may just be down.
func (a *Archiver) pruneEnded(ctx context.Context, s, own Stream, now int64) error {
	head, err := readHead(ctx, a.Bucket, s)
	if errors.Is(err, ErrCorrupt) || head != nil && head.Retention == 0 {
		return nil
	}
	if err != nil {
		return err
	}
	keep, end := a.Retention, s.Created
	if head != nil {
		keep, end = max(keep, head.Retention), max(end, head.Through+head.IdleFor.Microseconds())
	}
	if end+keep.Microseconds() >= now || s.History == own.History && s.Shard != own.Shard && (head == nil || !head.NoSlots) {
		return nil
	}
	c, err := ReadContents(ctx, a.Bucket, s, true) // the head of a busy writer lags
	if err != nil {
		return err
	}
	if end = c.End(); end+keep.Microseconds() >= now {
		return nil
	}
	a.Log.Info("Pruning a history that ended before archive-retention", "history", s.History, "stream", s.Name,
		"ended", host.FormatTime(end))
	for _, dir := range streamDirs() {
		if err := a.deleteAll(ctx, s.path(dir), "", func(string) bool { return true }); err != nil {
			return err
		}
	}
	if err := a.Bucket.Delete(ctx, s.path(headObject)); err != nil {
		return err
	}
	bucket.Tidy(a.Bucket, "data")
	return a.Bucket.Delete(ctx, streamsDir+"/"+s.Name)
}

// deleteAll removes the unwanted objects among those in dir that sort after a name.
func (a *Archiver) deleteAll(ctx context.Context, dir, after string, unwanted func(name string) bool) error {
	names, err := a.Bucket.List(ctx, dir, after)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool { return !unwanted(name) })
	return forEach(ctx, len(names), deletesAtOnce, func(ctx context.Context, n int) error {
		return a.Bucket.Delete(ctx, dir+"/"+names[n])
	})
}
