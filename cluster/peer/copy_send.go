package peer

// The sender's side of a snapshot (copy.go). Each transfer has a goroutine.

import (
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/evald/evald/cluster"
)

// defaultCopyRate is in bytes per second. It leaves half of a network of 1 Gbit/s to the other traffic.
const defaultCopyRate = 64 << 20

// outCopy is a snapshot that is being sent, or waits for its receiver to return.
type outCopy struct {
	copied
	dir     string
	ready   chan struct{} // closed when the checkpoint has ended, and Index and err are set
	err     error
	offered atomic.Bool // the receiver has been told of it

	// These are guarded by Transport.mu.
	senders int
	left    time.Time // when the last transfer ended
}

// A retainingReplica is a Replica that keeps the log which the receiver of a snapshot will need.
type retainingReplica interface {
	// RetainLog keeps the entries after index while the node makes progress. It is called for as long as the transfer does.
	RetainLog(node, index uint64)
}

// sendCopy sends a snapshot of this node's store.
func (t *Transport) sendCopy(c net.Conn, to cluster.Node) {
	var wanted wantedFiles
	if c.SetReadDeadline(time.Now().Add(copyStall)) != nil || readJSON(c, &wanted) != nil {
		return
	}
	out, err := t.outCopyFor(to.ID, wanted.Copy)
	if err != nil {
		t.opts.Logf("create a snapshot for %s: %v", to.Addr(), err)
		return
	}
	defer t.leaveOut(out)
	if out.copied != wanted.Copy {
		wanted.Have, wanted.Parts = nil, nil
	}
	store := filepath.Join(out.dir, "store")
	if wanted.Room != nil {
		lacks := missingBytes(store, wanted.Have) - *wanted.Room
		for _, n := range wanted.Parts {
			lacks -= n
		}
		if lacks > 0 {
			t.dropOut(to.ID, out) // a later one may be smaller
			_ = writeJSON(c, offeredCopy{out.copied, lacks, canSpare(t.view(), to.ID)})
			return
		}
	}
	if err = writeJSON(c, out.copied); err == nil {
		out.offered.Store(true)
		err = sendFiles(&copyWriter{t: t, conn: c, node: to.ID, index: out.Index}, store, wanted)
	}
	if err == nil { // the receiver sends a byte when the copy is on its disk. The last megabytes may still be on their way
		_ = c.SetReadDeadline(time.Now().Add(copyKept))
		_, err = io.ReadFull(c, make([]byte, 1))
	}
	if err != nil {
		t.log.printf("send a snapshot to %s: %v", to.Addr(), err)
		return
	}
	t.dropOut(to.ID, out)
}

// outCopyFor returns the snapshot that a node has asked for, or one whose checkpoint took longer than the node waited, or else a new one.
// The caller must call leaveOut.
func (t *Transport) outCopyFor(node uint64, wanted copied) (*outCopy, error) {
	r := t.replica.Load()
	if r == nil {
		return nil, errors.New("this node has no store yet")
	}
	t.mu.Lock()
	old := t.out[node]
	out := old
	if old == nil || old.Name != wanted.Name && old.offered.Load() {
		out = &outCopy{copied: copied{From: t.self.Load().ID, Name: rand.Text()}, ready: make(chan struct{})}
		out.dir = filepath.Join(t.opts.Dir, outgoing, out.Name)
		t.out[node] = out
	}
	out.senders++
	t.mu.Unlock()
	if out != old {
		t.dropOut(node, old)
		out.Index, out.err = (*r).Checkpoint(out.dir)
		close(out.ready)
		t.watchOut(node, out)
	}
	if <-out.ready; out.err != nil {
		t.dropOut(node, out)
		return nil, out.err
	}
	return out, nil
}

func (t *Transport) leaveOut(out *outCopy) {
	t.mu.Lock()
	defer t.mu.Unlock()
	out.senders, out.left = out.senders-1, time.Now()
}

// watchOut removes a snapshot whose receiver has been away for copyKept. It does not wait that long if the disk gets low, because the
// snapshot keeps deleted tables on it.
func (t *Transport) watchOut(node uint64, out *outCopy) {
	time.AfterFunc(copyWatch, func() {
		t.mu.Lock()
		kept, unused, left := t.out[node] == out && t.ctx.Err() == nil, out.senders == 0, out.left
		t.mu.Unlock()
		if !kept {
			return
		}
		if _, low := t.room(); unused && (low || time.Since(left) > copyKept) {
			t.dropOut(node, out)
		} else {
			t.watchOut(node, out)
		}
	})
}

// missingBytes returns the size of the files in dir that the receiver does not have.
func missingBytes(dir string, have []string) (n int64) {
	entries, _ := os.ReadDir(dir) // sendFiles reports the errors
	for _, e := range entries {
		if info, err := e.Info(); err == nil && !slices.Contains(have, e.Name()) {
			n += info.Size()
		}
	}
	return n
}

// dropOut removes a copy that is not needed any more.
func (t *Transport) dropOut(node uint64, out *outCopy) {
	if out == nil {
		return
	}
	t.mu.Lock()
	if t.out[node] == out {
		delete(t.out, node)
	}
	t.mu.Unlock()
	if err := os.RemoveAll(out.dir); err != nil {
		t.opts.Logf("remove a sent snapshot: %v", err)
	}
}

func sendFiles(w io.Writer, dir string, wanted wantedFiles) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !slices.Contains(wanted.Have, e.Name()) {
			if err := sendFile(w, filepath.Join(dir, e.Name()), wanted.Parts[e.Name()]); err != nil {
				return err
			}
		}
	}
	return writeJSON(w, copiedFile{})
}

// sendFile sends a file from an offset on.
func sendFile(w io.Writer, path string, from int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if from > info.Size() {
		from = 0
	}
	if err := writeJSON(w, copiedFile{filepath.Base(path), info.Size(), from}); err != nil {
		return err
	}
	sum := xxhash.New()
	if _, err := io.CopyN(sum, f, from); err != nil {
		return err
	}
	if _, err := io.CopyBuffer(io.MultiWriter(w, sum), io.LimitReader(f, info.Size()-from), make([]byte, copyChunk)); err != nil {
		return err
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

// A copyWriter paces a transfer, and reports its progress to the replica.
type copyWriter struct {
	t           *Transport
	conn        net.Conn
	node, index uint64
	reported    time.Time
}

func (w *copyWriter) Write(p []byte) (int, error) {
	if time.Since(w.reported) > copyWatch {
		if r, ok := (*w.t.replica.Load()).(retainingReplica); ok {
			r.RetainLog(w.node, w.index)
		}
		w.reported = time.Now()
	}
	w.t.pace.wait(len(p))
	if err := w.conn.SetWriteDeadline(time.Now().Add(copyKept)); err != nil { // a full window can take minutes to open on a bad link
		return 0, err
	}
	return w.conn.Write(p)
}

// pace holds all transfers together to a rate.
type pace struct {
	rate atomic.Int64 // bytes per second; 0: no limit

	mu   sync.Mutex
	next time.Time // when the bytes so far may have been sent
}

// paceBurst is how much unused time a sender may make up for, because a sleep always takes longer than asked.
const paceBurst = 20 * time.Millisecond

func (p *pace) wait(n int) {
	rate := p.rate.Load()
	if rate == 0 {
		return
	}
	p.mu.Lock()
	if earliest := time.Now().Add(-paceBurst); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(time.Duration(n) * time.Second / time.Duration(rate))
	until := p.next
	p.mu.Unlock()
	time.Sleep(time.Until(until))
}
