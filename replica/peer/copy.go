package peer

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/evald/evald/internal/base/files"
)

// Copies of the store, for a node whose log ends too far behind the others'. The sender makes a copy of hard links, which
// does not change any more, and sends file by file, each with a checksum. The receiver keeps the files that it has whole:
// if the connection breaks or a process ends, the next attempt goes on behind them. adopt.go puts the copy in its place.
const (
	outgoing = "copies" // folder of the copies that are being sent, one for each node
	incoming = "copy"   // folder of the copy that is being received: its files under store/, and where they come from
	origin   = "origin"
	partial  = ".part"

	copyRate  = 64 << 20 // bytes a second: half of a network of 1 Gbit/s is left for the messages
	copyChunk = 1 << 20
	copyStall = 30 * time.Second // the longest wait for the other node
	copyKept  = 10 * time.Minute // for a receiver that has gone
	copyWatch = time.Second      // how often a kept copy is checked against the free space
	copyRetry = 2 * time.Second  // the pause after a copy did not fit: each attempt costs the sender a checkpoint
)

// copied says which copy it is. The receiver asks for the one of which it has files.
type copied struct {
	From  uint64 // the node that has made it
	Name  string
	Index uint64 // the newest entry in it
}

// wantedFiles is what the receiver asks for, and copiedFile what comes before each file. The last one has no name.
type wantedFiles struct {
	Copy copied
	Have []string
	Room *int64 `json:",omitempty"` // bytes that the receiver's disk can take; nil: unknown, or a release up to 0.3.0
}
type copiedFile struct {
	Name string
	Size int64
}

// offeredCopy is the sender's answer. No files follow if Lacks is set.
type offeredCopy struct {
	copied
	Lacks int64 `json:",omitempty"` // bytes by which the files exceed the receiver's room
	Spare bool  `json:",omitempty"` // with Lacks: the group has a majority that is up to date without the receiver
}

// A measuredReplica is a Replica that knows its free space.
type measuredReplica interface {
	// SnapshotRoom returns how many bytes a second store may take, and whether the node is so low on space that it refuses writes.
	SnapshotRoom() (bytes int64, low bool)
}

func (t *Transport) room() (bytes *int64, low bool) {
	if r := t.replica.Load(); r != nil {
		if m, ok := (*r).(measuredReplica); ok {
			n, low := m.SnapshotRoom()
			return &n, low
		}
	}
	return nil, false
}

// outCopy is a copy that is being sent.
type outCopy struct {
	copied
	dir     string
	expire  *time.Timer
	senders atomic.Int32
}

// sendCopy sends a copy of this node's store.
func (t *Transport) sendCopy(c *secured, to hello) {
	var wanted wantedFiles
	if readJSON(c, &wanted) != nil {
		return
	}
	out, err := t.outCopyFor(to.ID, wanted.Copy)
	if err != nil {
		t.opts.Logf("create a snapshot for %s: %v", to.Addr(), err)
		return
	}
	if out.copied != wanted.Copy {
		wanted.Have = nil
	}
	if wanted.Room != nil {
		if lacks := missingBytes(filepath.Join(out.dir, "store"), wanted.Have) - *wanted.Room; lacks > 0 {
			t.dropOut(to.ID, out) // a later one may be smaller
			_ = writeJSON(c, offeredCopy{out.copied, lacks, canSpare(t.view(), to.ID)})
			return
		}
	}
	out.senders.Add(1)
	defer out.senders.Add(-1)
	if err = writeJSON(c, out.copied); err == nil {
		err = sendFiles(c, filepath.Join(out.dir, "store"), wanted.Have)
	}
	if err != nil {
		t.log.printf("send a snapshot to %s: %v", to.Addr(), err)
		return
	}
	t.dropOut(to.ID, out)
}

// outCopyFor returns the copy that a node has asked for, or makes a new one if there is none like that.
func (t *Transport) outCopyFor(node uint64, wanted copied) (*outCopy, error) {
	t.mu.Lock()
	old := t.out[node]
	t.mu.Unlock()
	if old != nil && old.copied == wanted && old.expire.Reset(copyKept) {
		return old, nil
	}
	r := t.replica.Load()
	if r == nil {
		return nil, errors.New("this node has no store yet")
	}
	t.dropOut(node, old)
	out := &outCopy{copied: copied{From: t.self.Load().ID, Name: rand.Text()}}
	out.dir = filepath.Join(t.opts.Dir, outgoing, out.Name)
	index, err := (*r).Checkpoint(out.dir)
	if err != nil {
		return nil, errors.Join(err, os.RemoveAll(out.dir))
	}
	out.Index = index
	t.mu.Lock()
	defer t.mu.Unlock()
	out.expire = time.AfterFunc(copyKept, func() { t.dropOut(node, out) })
	t.out[node] = out
	t.watchOut(node, out)
	return out, nil
}

// watchOut removes a copy that waits for its receiver when the disk gets low, because it keeps deleted tables on the disk.
func (t *Transport) watchOut(node uint64, out *outCopy) {
	time.AfterFunc(copyWatch, func() {
		t.mu.Lock()
		kept := t.out[node] == out && t.ctx.Err() == nil
		t.mu.Unlock()
		if !kept {
			return
		}
		if _, low := t.room(); low && out.senders.Load() == 0 {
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
	out.expire.Stop()
	if err := os.RemoveAll(out.dir); err != nil {
		t.opts.Logf("remove a sent snapshot: %v", err)
	}
}

func sendFiles(c *secured, dir string, have []string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	p := pace{start: time.Now()}
	for _, e := range entries {
		if !slices.Contains(have, e.Name()) {
			if err := sendFile(c, filepath.Join(dir, e.Name()), &p); err != nil {
				return err
			}
		}
	}
	return writeJSON(c, copiedFile{})
}

func sendFile(c *secured, path string, p *pace) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if err := writeJSON(c, copiedFile{filepath.Base(path), info.Size()}); err != nil {
		return err
	}
	sum := xxhash.New()
	for left := info.Size(); left > 0; {
		n := min(left, copyChunk)
		if err := c.SetWriteDeadline(time.Now().Add(copyStall)); err != nil {
			return err
		}
		if _, err := io.CopyN(io.MultiWriter(c, sum), f, n); err != nil {
			return err
		}
		left -= n
		p.wait(n)
	}
	_, err = c.Write(sum.Sum(nil))
	return err
}

// pace holds the sender to copyRate.
type pace struct {
	start time.Time
	sent  int64
}

func (p *pace) wait(n int64) {
	p.sent += n
	time.Sleep(time.Until(p.start.Add(time.Duration(float64(p.sent) / copyRate * float64(time.Second)))))
}

// FetchCopy copies the store of another node. It returns when the copy is whole and on disk, beside the present store.
// After an error, the next call resumes where this one stopped. A snapshot that does not fit is removed instead: on a disk without any
// free space the node could neither start nor store its vote.
func (t *Transport) FetchCopy(from uint64) error {
	l := (*t.links.Load())[from]
	if l == nil {
		return fmt.Errorf("node %x is not a member", from)
	}
	ctx, cancel := context.WithCancel(l.ctx)
	defer cancel()
	c, _, err := t.dial(ctx, l.node, wantCopy, from)
	if err != nil {
		return err
	}
	defer c.Close()
	start := time.Now()
	t.opts.Logf("fetching a snapshot from %s", address(l.node.Host, l.node.Port))
	dir := filepath.Join(t.opts.Dir, incoming)
	room, _ := t.room()
	n, err := receiveCopy(c, dir, room)
	if errors.Is(err, syscall.ENOSPC) {
		c.Close()
		err = errors.Join(err, os.RemoveAll(dir))
		t.considerRejoin(err)
		select {
		case <-time.After(copyRetry):
		case <-ctx.Done():
		}
	}
	if err != nil {
		return fmt.Errorf("after %d MB: %w", n>>20, err)
	}
	t.misfits.Store(0)
	t.opts.Logf("copied %d MB in %.1f seconds", n>>20, time.Since(start).Seconds())
	return nil
}

// receiveCopy receives a copy into dir, and returns how many bytes have come.
func receiveCopy(c *secured, dir string, room *int64) (n int64, err error) {
	have := wantedFiles{Room: room}
	if text, err := os.ReadFile(filepath.Join(dir, origin)); err == nil && json.Unmarshal(text, &have.Copy) == nil {
		have.Have = wholeFiles(filepath.Join(dir, "store"))
	}
	var comes offeredCopy
	if err := errors.Join(c.SetDeadline(time.Now().Add(2*copyStall)), writeJSON(c, have), readJSON(c, &comes)); err != nil {
		return 0, err
	}
	if comes.Lacks > 0 {
		return 0, misfit(comes)
	}
	if comes.copied != have.Copy {
		if err := beginCopy(dir, comes.copied); err != nil {
			return 0, err
		}
	}
	for {
		if err := c.SetReadDeadline(time.Now().Add(copyStall)); err != nil {
			return n, err
		}
		var f copiedFile
		if err := readJSON(c, &f); err != nil {
			return n, err
		}
		if f.Name == "" {
			return n, files.SyncDir(os.Open, filepath.Join(dir, "store"))
		}
		if err := receiveFile(c, filepath.Join(dir, "store"), f); err != nil {
			return n, err
		}
		n += f.Size
	}
}

// wholeFiles returns the files in dir that were received to their end.
func wholeFiles(dir string) (names []string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if filepath.Ext(e.Name()) != partial {
			names = append(names, e.Name())
		}
	}
	return names
}

// beginCopy makes an empty folder for a copy.
func beginCopy(dir string, comes copied) error {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, "store"), 0o755)); err != nil {
		return err
	}
	return files.Replace(filepath.Join(dir, origin), func(f *os.File) error { return json.NewEncoder(f).Encode(comes) })
}

// receiveFile writes a file. It gets its name when it is whole and on disk.
func receiveFile(c *secured, dir string, file copiedFile) error {
	path := filepath.Join(dir, file.Name)
	if filepath.Dir(path) != filepath.Clean(dir) || file.Size < 0 {
		return fmt.Errorf("a snapshot has a file named %q of %d bytes", file.Name, file.Size)
	}
	f, err := os.Create(path + partial)
	if err != nil {
		return err
	}
	sum := xxhash.New()
	for left := file.Size; left > 0 && err == nil; left -= copyChunk {
		if err = c.SetReadDeadline(time.Now().Add(copyStall)); err == nil {
			_, err = io.CopyN(io.MultiWriter(f, sum), c, min(left, copyChunk))
		}
	}
	sent := make([]byte, sum.Size())
	if err == nil {
		_, err = io.ReadFull(c, sent)
	}
	if err == nil && string(sent) != string(sum.Sum(nil)) {
		err = fmt.Errorf("%s was corrupted in transit", file.Name)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(path+partial, path)
}
