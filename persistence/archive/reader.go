package archive

// Reading a checkpoint and the commits after it.

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"sync"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/bucket"
	"github.com/evald/evald/persistence/archive/host"
)

// readAhead is how many objects are fetched at once.
const readAhead = 8

// fetch yields the contents of objects in order.
func fetch(ctx context.Context, b bucket.Bucket, count int, name func(int) string) iter.Seq2[[]byte, error] {
	type result struct {
		content []byte
		err     error
	}
	return func(yield func([]byte, error) bool) {
		ctx, cancel := context.WithCancel(ctx)
		var requests sync.WaitGroup
		defer requests.Wait() // the caller may close the bucket next
		defer cancel()
		var ahead []chan result
		for next := 0; next < count || len(ahead) > 0; ahead = ahead[1:] {
			for ; next < count && len(ahead) < readAhead; next++ {
				done, name := make(chan result, 1), name(next)
				ahead = append(ahead, done)
				requests.Go(func() {
					content, err := getRows(ctx, b, name)
					if errors.Is(err, fs.ErrNotExist) {
						err = fmt.Errorf("%w: %s is missing", ErrCorrupt, name)
					}
					done <- result{content, err}
				})
			}
			r := <-ahead[0]
			if err := ctx.Err(); err != nil {
				r.err = err
			}
			if !yield(r.content, r.err) {
				return
			}
		}
	}
}

// Download makes the data directory dir from a checkpoint. progress counts bytes.
func (s *Stream) Download(ctx context.Context, b bucket.Bucket, c Checkpoint, dir string, progress func(done, total int64)) error {
	var list manifest
	name := s.path(checkpointsDir + "/" + c.name())
	if err := getJSON(ctx, b, name, &list); err != nil {
		return err
	}
	parts, done, total := 0, int64(0), int64(0)
	for _, f := range list.Files {
		if f.Name != filepath.Base(f.Name) || !filepath.IsLocal(f.Name) || f.Parts < 0 {
			return fmt.Errorf("%w: %s lists the file %q", ErrCorrupt, name, f.Name)
		}
		parts, total = parts+f.Parts, total+f.Size
	}
	dir = filepath.Join(dir, "store")
	if err := os.MkdirAll(dir, files.PrivateDir); err != nil {
		return err
	}
	next, stop := iter.Pull2(fetch(ctx, b, parts, func(n int) string { return s.path(c.part(n)) }))
	defer stop()
	for _, listed := range list.Files {
		f, err := os.OpenFile(filepath.Join(dir, listed.Name), os.O_CREATE|os.O_EXCL|os.O_WRONLY, files.PrivateFile)
		if err != nil {
			return err
		}
		for n := 0; n < listed.Parts && err == nil; n++ {
			var content []byte
			if content, err, _ = next(); err == nil {
				_, err = f.Write(content)
			}
			done += int64(len(content))
			progress(done, total)
		}
		if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return files.SyncDir(os.Open, dir)
}

// A Commit is the rows of a commit, which only package persistence reads, and its time.
type Commit struct {
	Time int64
	Rows []byte
}

// Replay calls apply for the commits after a checkpoint and before an instant within its Reach. progress counts segments.
func (c *Contents) Replay(ctx context.Context, b bucket.Bucket, from Checkpoint, until int64, apply func(Commit) error,
	progress func(done, total int64)) error {
	var needed []Segment
	for at, i := (Segment{Last: from.Position, Through: from.From}), 0; i < len(c.Segments) && at.Through < until; i++ {
		if s := c.Segments[i]; s.After <= at.Last.Number && s.Last.Number > at.Last.Number {
			needed, at = append(needed, s), s
		}
	}
	name := func(n int) string { return c.path(commitsDir + "/" + needed[n].name()) }
	at, intact, n := from.Position, from.From, 0
	for content, err := range fetch(ctx, b, len(needed), name) {
		if err != nil {
			return withIntactTime(err, intact)
		}
		commits, err := decodeSegment(needed[n], content, at)
		if err != nil {
			return withIntactTime(fmt.Errorf("%s: %w", name(n), err), intact)
		}
		for _, commit := range commits {
			if commit.Time >= until {
				progress(int64(len(needed)), int64(len(needed)))
				return nil
			}
			if err := apply(commit); err != nil {
				return err
			}
		}
		at, intact = needed[n].Last, max(intact, needed[n].Through)
		n++
		progress(int64(n), int64(len(needed)))
	}
	return nil
}

// withIntactTime adds to the error of a damaged segment the newest instant that does not need it.
func withIntactTime(err error, intact int64) error {
	if !errors.Is(err, ErrCorrupt) && !errors.Is(err, ErrForeign) {
		return err
	}
	return fmt.Errorf("%w. To restore the commits before it, use --until %s", err, host.FormatTime(intact))
}

// decodeSegment returns the commits with rows that follow a position within the segment.
func decodeSegment(s Segment, content []byte, from persistence.Position) (commits []Commit, _ error) {
	if len(content) < 8 {
		return nil, ErrCorrupt
	}
	at := persistence.Position{Number: s.After, Time: int64(binary.BigEndian.Uint64(content))}
	joint := at.Time
	for data := content[8:]; len(data) > 0; {
		number, rows, rest, ok := cutCommit(data)
		if !ok || number <= at.Number {
			return nil, ErrCorrupt
		}
		if at, data = advance(at, number, rows), rest; number <= from.Number {
			joint = at.Time
		} else if len(rows) > 0 {
			commits = append(commits, Commit{at.Time, rows})
		}
	}
	switch {
	case at.Time != s.Last.Time || at.Number > s.Last.Number:
		return nil, ErrCorrupt
	case joint != from.Time:
		return nil, fmt.Errorf("%w: these commits do not follow those up to %s. Two copies of one disk have written this history",
			ErrForeign, host.FormatTime(from.Time))
	}
	return commits, nil
}
