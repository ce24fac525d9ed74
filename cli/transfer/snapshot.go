package transfer

// This file gives each server of a dataset a snapshot, in a temporary file. The servers are done when these have arrived, however slow
// the destination is. A goroutine for each host receives them, one at a time, so that no machine has to fork twice at once.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"sync"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/redisrepl"
)

// takeSnapshots keeps them in dir, or in TMPDIR for "". If a server refuses, it says so, and the dataset is read by SCAN.
func (d *dataset) takeSnapshots(ctx context.Context, dir string, out Output) error {
	err := d.receiveAll(ctx, dir, out)
	if errors.Is(err, ErrNoSnapshot) {
		d.dropSnapshots()
		fmt.Fprintf(out.Err, "warning: copying by SCAN, which may miss concurrent writes: %v\n", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("%w (--scan needs no snapshot, but may miss concurrent writes)", err)
	}
	if d.slots == nil && d.stamp == "" {
		return nil
	}
	// The snapshots are of different moments, so a slot that has moved could be in none, or in two.
	after, err := openDataset(ctx, d.from, d.partial) // the first connections may have met an idle timeout
	if err != nil {
		return err
	}
	defer after.close()
	if after.id() != d.id() {
		return remote.ErrMoved
	}
	return nil
}

func (d *dataset) receiveAll(ctx context.Context, dir string, out Output) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var mu sync.Mutex // guards out and received
	received := 0
	log := writerFunc(func(p []byte) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		return out.Err.Write(p)
	})
	progress := writerFunc(func(p []byte) (int, error) {
		mu.Lock()
		defer mu.Unlock()
		received += len(p)
		out.Progress("snapshot, MB", received>>20, received>>20+1)
		return len(p), nil
	})
	byHost := map[string][]*source{}
	for _, s := range d.shards {
		host, _, _ := net.SplitHostPort(s.addr)
		byHost[host] = append(byHost[host], s)
	}
	var receiving sync.WaitGroup
	for _, list := range byHost {
		receiving.Go(func() {
			for _, s := range list {
				if err := s.takeSnapshot(ctx, d, dir, log, progress); err != nil {
					cancel(s.wrap(err))
					return
				}
			}
		})
	}
	receiving.Wait()
	return context.Cause(ctx)
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(p []byte) (int, error) { return w(p) }

// takeSnapshot fills s.snapshot, and copies its bytes to progress.
func (s *source) takeSnapshot(ctx context.Context, d *dataset, dir string, log, progress io.Writer) error {
	conn, err := s.dialAgain(ctx, d.from.Dial)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if d.ownForm && s.attributes {
		_, _ = respclient.New(conn).Do("REPLCONF", redisrepl.AttributesOption, "1") // it only saves work
	}
	request, err := NewFullSync(conn, s.evald, log)
	if err != nil {
		return err
	}
	at, err := request.Begin()
	if err != nil {
		return err
	}
	if !s.evald && at.ID == s.position.ID && at.Offset < s.position.Offset {
		// Redis shares a snapshot that it has begun for a replica, which lacks acknowledged writes. The next one has them.
		if err := request.Save(progress); err != nil {
			return err
		}
		conn.Close()
		return s.takeSnapshot(ctx, d, dir, io.Discard, progress)
	}
	if s.snapshot, err = tempFile(dir); err != nil {
		return err
	}
	return request.Save(io.MultiWriter(s.snapshot, progress))
}

// dialAgain opens a second connection to the process that runs the commands of the first. That is the leader of a Raft group, which
// proxies no PSYNC. An address may be that of a load balancer, and the leader's may mean another server here.
func (s *source) dialAgain(ctx context.Context, dial remote.Dial) (net.Conn, error) {
	if s.leader == "" {
		return dial(ctx, s.addr)
	}
	var why error
	for _, addr := range []string{s.addr, s.leader} {
		conn, err := dial(ctx, addr)
		if why = err; err != nil {
			continue
		}
		stop := context.AfterFunc(ctx, func() { conn.Close() })
		info, err := remote.ReadInfo(respclient.New(conn), "server")
		if stop(); err == nil && info["run_id"] == s.runID {
			return conn, nil
		}
		conn.Close()
		why = cmp.Or(err, fmt.Errorf("%s is another server", addr))
	}
	if err := remote.AskOn(s.c).Unchanged(s.leadership); err != nil {
		return nil, err
	}
	return nil, fmt.Errorf("%w: only the Raft leader gives a snapshot, and it cannot be reached: %w", ErrNoSnapshot, why)
}

// tempFile returns a file without a name, so that nothing is left, however the process ends.
func tempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "evald-import-")
	if err != nil {
		return nil, fmt.Errorf("create a temporary file (set TMPDIR to a writable directory): %w", err)
	}
	if err := os.Remove(f.Name()); err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

func (d *dataset) dropSnapshots() {
	for _, s := range d.shards {
		if s.snapshot != nil {
			s.snapshot.Close()
			s.snapshot = nil
		}
	}
}

// scanned reports whether the dataset is read by SCAN.
func (d *dataset) scanned() bool { return d.shards[0].snapshot == nil }

// errEnough ends readSnapshot early, without an error.
var errEnough = errors.New("enough")

// readSnapshot calls visit for the libraries and then the keys of the snapshot. Its checksum is verified at the end.
func (s *source) readSnapshot(format RDBFormat, visit func(RDBEntry) error) error {
	for r := format.Read(io.NewSectionReader(s.snapshot, 0, math.MaxInt64)); ; {
		e, err := r.Next()
		if err == io.EOF {
			s.skipped = skippedBy(r)
			return nil
		} else if err != nil {
			return s.wrap(fmt.Errorf("read the snapshot: %w", err))
		}
		if err := visit(e); err == errEnough {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// serves reports whether clients could read a key of the snapshot. That also has expired keys, and on a node of a Redis Cluster those
// that a slot migration has left behind, or has only begun to copy.
func (s *source) serves(e RDBEntry) bool {
	return (e.ExpireAt == 0 || e.ExpireAt >= s.now) && (s.owned == nil || s.owned.Has(int(engine.Slot(e.Key))))
}
