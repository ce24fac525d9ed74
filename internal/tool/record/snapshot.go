package record

// This file takes the snapshot as `redis-cli --rdb` does, and leaves markers around that moment in the output of MONITOR.

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/feature/redisrepl"
	"github.com/evald/evald/internal/tool/remote"
	"github.com/evald/evald/internal/wire/reply"
)

// Markers, besides the number of a sample.
const (
	beforeSnapshot = "before"
	afterSnapshot  = "after"
)

// samplePause limits the load of asking for the replication offset, which continues while Redis waits for repl-diskless-sync-delay.
const samplePause = 250 * time.Microsecond

// errRefused wraps a server's reason for sending no snapshot.
var errRefused = errors.New("PSYNC was refused")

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
	refusal := r.sync(ctx, path, reply.ParseInfo(info)["evald_version"] != "")
	if r.Snapshot = refusal == nil; !errors.Is(refusal, errRefused) {
		return refusal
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

// sync saves the RDB file that the server would send to a replica. With "capa eof", Redis needs no file of its own for that.
func (r *Recording) sync(ctx context.Context, path string, evald bool) error {
	conn, err := r.Dial(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	in := bufio.NewReaderSize(patientReader{conn}, 64<<10)
	for _, option := range []string{"capa eof capa evald", "version 9.0.0", "rdb-only 1"} { // see redisrepl; any may be refused
		if _, err := ask(conn, in, strings.Fields("REPLCONF "+option)...); err != nil {
			return fmt.Errorf("%w: %w", errRefused, err) // a proxy closes the connection
		}
	}
	stop := r.sample(!evald)
	line, err := ask(conn, in, "PSYNC", "?", "-1")
	samples, failed := stop()
	var id string
	var offset int64
	if _, malformed := fmt.Sscanf(line, "+FULLRESYNC %s %d", &id, &offset); failed != nil {
		return failed
	} else if malformed != nil {
		return fmt.Errorf("%w: %.200v", errRefused, cmp.Or(err, errors.New(strings.TrimPrefix(line, "-"))))
	}
	stats, err := r.do("INFO", "stats")
	r.seam.narrow(samples, offset, reply.ParseInfo(stats).Int("latest_fork_usec"))
	if err := cmp.Or(err, r.begin()); err != nil {
		return err
	}
	f, err := create(path)
	if err != nil {
		return err
	}
	if err := cmp.Or(redisrepl.CopySnapshot(&progressWriter{w: f, show: r.Progress}, in), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("save the snapshot: %w", err)
	}
	return nil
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

// patientReader times out only if nothing arrives.
type patientReader struct{ net.Conn }

func (p patientReader) Read(b []byte) (int, error) {
	p.SetReadDeadline(time.Now().Add(silence))
	return p.Conn.Read(b)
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
