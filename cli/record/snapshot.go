package record

// This file takes the snapshot as an export does, and leaves markers around that moment in the output of MONITOR.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Markers, besides the number of a sample.
const (
	beforeSnapshot = "before"
	afterSnapshot  = "after"
)

// samplePause limits the load of asking for the replication offset, which continues while Redis waits for repl-diskless-sync-delay.
const samplePause = 250 * time.Microsecond

// errScan is the reason for a copy by SCAN that the user has chosen.
var errScan = errors.New("--scan")

// do runs a command on the control connection. A refusal gives "".
func (r *Recording) do(args ...string) (string, error) {
	r.control.SetDeadline(time.Now().Add(silence))
	v, err := r.client.Do(args...)
	if remote.Refused(err) {
		return "", nil
	}
	return v.String(), err
}

func (r *Recording) mark(marker string) error {
	text, err := r.do("ECHO", r.token+marker)
	if err == nil && text == "" {
		err = errors.New("the server refuses ECHO, which marks the start of the recording")
	}
	return err
}

func (r *Recording) takeSnapshot(ctx context.Context) error {
	info, err := r.do("INFO")
	clients, failed := r.do("CLIENT", "LIST")
	if err := cmp.Or(err, failed, r.mark(beforeSnapshot)); err != nil {
		return err
	}
	r.role = reply.ParseInfo(info)["role"]
	r.blocked, r.seam = blockedClients(clients), seam{from: beforeSnapshot, to: afterSnapshot, share: 1}
	if r.Export == nil {
		r.Seam = "no snapshot was taken, so a replay starts without data"
		return r.begin()
	}
	path := filepath.Join(r.Dir, SnapshotFile)
	refusal := errScan
	if !r.Scan {
		refusal = r.sync(ctx, path, reply.ParseInfo(info)["evald_version"] != "")
		if r.Snapshot = refusal == nil; !errors.Is(refusal, transfer.ErrNoSnapshot) {
			return refusal
		}
	}
	r.seam = seam{from: beforeSnapshot, to: afterSnapshot, share: 1}
	if err := r.Export(path); err != nil {
		r.Lacks = append(r.Lacks, fmt.Sprintf("a snapshot: %v, and SCAN failed (%v)", refusal, reply.OneLine(err)))
		r.Seam = "there is no snapshot, so a replay starts without data"
	} else {
		r.Snapshot, r.seam.scanned = true, refusal
	}
	r.control.Close() // it may have met the server's idle timeout
	conn, err := r.Dial(ctx)
	if err != nil {
		return err
	}
	r.control, r.client = conn, respclient.New(conn)
	return r.begin()
}

func blockedClients(list string) map[string]string {
	blocked := map[string]string{}
	for line := range strings.Lines(list) {
		fields := map[string]string{}
		for _, field := range strings.Fields(line) {
			name, value, _ := strings.Cut(field, "=")
			fields[name] = value
		}
		if strings.Contains(fields["flags"], "b") {
			blocked[fields["addr"]] = fields["cmd"]
		}
	}
	return blocked
}

// sync saves the RDB file that the server would send to a replica.
func (r *Recording) sync(ctx context.Context, path string, evald bool) error {
	conn, err := r.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	request, err := transfer.NewFullSync(conn, evald, r.Err)
	if err != nil {
		return err
	}
	stop := r.sample(!evald)
	at, err := request.Begin()
	samples, failed := stop()
	if err := cmp.Or(failed, err); err != nil {
		return err
	}
	stats, err := r.do("INFO", "stats")
	r.seam.narrow(samples, at.Offset, reply.ParseInfo(stats).Int("latest_fork_usec"))
	if err := cmp.Or(err, r.begin()); err != nil {
		return err
	}
	f, err := create(path)
	if err != nil {
		return err
	}
	return cmp.Or(request.Save(&progressWriter{w: f, show: r.Progress}), f.Sync(), f.Close())
}

// sample is the replication offset at a marker.
type sample struct {
	offset   int64
	counting bool // without a backlog, writes do not advance it
}

// sample takes samples on another goroutine, one before it returns and one after stop is called.
func (r *Recording) sample(enabled bool) (stop func() ([]sample, error)) {
	var samples []sample
	var err error
	take := func() {
		if !enabled || err != nil {
			return
		}
		r.control.SetDeadline(time.Now().Add(silence))
		r.client.Send("INFO", "replication") // in one packet with its marker, so that nothing runs between them
		r.client.Send("ECHO", r.token+strconv.Itoa(len(samples)))
		err = r.client.Flush()
		text, refusal := r.client.Receive()
		if err = cmp.Or(err, r.client.Discard()); refusal != nil {
			enabled = false
			return
		}
		info := reply.ParseInfo(text.String())
		samples = append(samples, sample{info.Int("master_repl_offset"), info.Int("repl_backlog_active") == 1})
	}
	take()
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for {
			select {
			case <-quit:
				return
			case <-time.After(samplePause):
				take()
			}
		}
	}()
	return func() ([]sample, error) {
		close(quit)
		<-done
		take()
		return samples, err
	}
}

// narrow limits the seam to the samples around the snapshot's offset.
func (s *seam) narrow(samples []sample, offset, forkMicros int64) {
	after := slices.IndexFunc(samples, func(s sample) bool { return s.offset > offset })
	if after < 0 {
		after = len(samples)
	}
	if s.early = after == 0 && len(samples) > 0; after == 0 {
		return
	}
	before := samples[after-1]
	switch s.from, s.pause = strconv.Itoa(after-1), forkMicros; {
	case before.counting && before.offset == offset:
		s.to = s.from
	case after < len(samples):
		s.to, s.share = strconv.Itoa(after), float64(offset-before.offset)/float64(samples[after].offset-before.offset)
	}
}

type progressWriter struct {
	w     io.Writer
	bytes int
	show  func(step string, done, total int)
}

func (p *progressWriter) Write(b []byte) (int, error) {
	p.bytes += len(b)
	p.show("snapshot, MB", p.bytes>>20, p.bytes>>20+1)
	return p.w.Write(b)
}
