package peer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/files"
)

// Copies of the store, for a node whose log ends too far behind the others'. The sender makes a copy of hard links, which
// does not change any more, and sends file by file, each with a checksum. The receiver keeps all that has arrived: if the
// connection breaks or its process ends, the next attempt resumes at that byte. adopt.go puts the copy in its place.
const (
	outgoing = "copies" // folder of the copies that are being sent, one for each node
	incoming = "copy"   // folder of the copy that is being received: its files under store/, and where they come from
	origin   = "origin"
	partial  = ".part"

	copyChunk = 64 << 10
	copyStall = time.Minute      // the longest wait for a chunk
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
	Room *int64 `json:",omitempty"` // bytes that the receiver's disk can take; nil: unknown

	Parts    map[string]int64 `json:",omitempty"` // how many bytes it has of incomplete files
	Confirms bool             `json:",omitempty"` // always true. A sender of 0.7.0 otherwise does not wait for the receiver's last byte
}
type copiedFile struct {
	Name string
	Size int64
	From int64 `json:",omitempty"` // the offset of the bytes that follow. The checksum covers the whole file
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

// FetchCopy copies the store of another node. It returns when the copy is whole and on disk, beside the present store.
// After an error, the next call resumes where this one stopped. A snapshot that does not fit is removed instead: on a disk without any
// free space the node could neither start nor store its vote.
func (t *Transport) FetchCopy(from uint64) error {
	r, err := t.member(from)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	c, err := r.open(ctx, classBulk)
	if err != nil {
		return err
	}
	defer c.Close()
	start := time.Now()
	t.opts.Logf("fetching a snapshot from %s", r.name())
	dir := filepath.Join(t.opts.Dir, incoming)
	room, _ := t.room()
	n, err := receiveCopy(c, dir, room)
	if errors.Is(err, syscall.ENOSPC) {
		c.Close()
		err = errors.Join(err, os.RemoveAll(dir))
		t.considerRejoin(err)
		ctxtime.Sleep(ctx, copyRetry)
	}
	if err != nil {
		return fmt.Errorf("after %d MB: %w", n>>20, err)
	}
	t.misfits.Store(0)
	t.opts.Logf("copied %d MB in %.1f seconds", n>>20, time.Since(start).Seconds())
	return nil
}

// receiveCopy receives a copy into dir, and returns how many bytes have come.
func receiveCopy(c net.Conn, dir string, room *int64) (n int64, err error) {
	have := wantedFiles{Room: room, Confirms: true}
	if text, err := os.ReadFile(filepath.Join(dir, origin)); err == nil && json.Unmarshal(text, &have.Copy) == nil {
		have.Have, have.Parts = receivedFiles(filepath.Join(dir, "store"))
	}
	var comes offeredCopy
	if err := errors.Join(c.SetDeadline(time.Now().Add(copyStall)), writeJSON(c, have), readJSON(c, &comes)); err != nil {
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
			break
		}
		if err := receiveFile(c, filepath.Join(dir, "store"), f); err != nil {
			return n, err
		}
		n += f.Size - f.From
	}
	if err := files.SyncDir(os.Open, filepath.Join(dir, "store")); err != nil {
		return n, err
	}
	_ = c.SetWriteDeadline(time.Now().Add(copyStall))
	_, _ = c.Write([]byte{0}) // without it, the sender keeps its copy for a while
	return n, nil
}

// receivedFiles returns the files in dir that were received to their end, and the sizes of the others.
func receivedFiles(dir string) (whole []string, parts map[string]int64) {
	entries, _ := os.ReadDir(dir)
	parts = map[string]int64{}
	for _, e := range entries {
		if name, ok := strings.CutSuffix(e.Name(), partial); !ok {
			whole = append(whole, name)
		} else if info, err := e.Info(); err == nil {
			parts[name] = info.Size()
		}
	}
	return whole, parts
}

// beginCopy makes an empty folder for a copy.
func beginCopy(dir string, comes copied) error {
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(filepath.Join(dir, "store"), files.PrivateDir)); err != nil {
		return err
	}
	return files.Replace(filepath.Join(dir, origin), func(f *os.File) error { return json.NewEncoder(f).Encode(comes) })
}

// receiveFile writes a file. It gets its name when it is whole and on disk.
func receiveFile(c net.Conn, dir string, file copiedFile) error {
	path := filepath.Join(dir, file.Name)
	if filepath.Dir(path) != filepath.Clean(dir) || file.From < 0 || file.Size < file.From {
		return fmt.Errorf("a snapshot has a file named %q of %d bytes", file.Name, file.Size)
	}
	f, err := os.OpenFile(path+partial, os.O_RDWR|os.O_CREATE, files.PrivateFile)
	if err != nil {
		return err
	}
	sum, buf := xxhash.New(), make([]byte, copyChunk)
	if err = f.Truncate(file.From); err == nil {
		_, err = io.Copy(sum, f)
	}
	for left := file.Size - file.From; left > 0 && err == nil; {
		var n int
		if err = c.SetReadDeadline(time.Now().Add(copyStall)); err == nil {
			n, err = io.ReadAtLeast(c, buf[:min(left, copyChunk)], 1)
		}
		if err == nil {
			_, err = io.MultiWriter(f, sum).Write(buf[:n])
		}
		left -= int64(n)
	}
	sent := make([]byte, sum.Size())
	if err == nil {
		_, err = io.ReadFull(c, sent)
	}
	if err == nil && string(sent) != string(sum.Sum(nil)) {
		// The part from before a power failure may be wrong too, because it was not synced.
		err = errors.Join(fmt.Errorf("%s was corrupted in transit", file.Name), os.Remove(f.Name()))
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(path+partial, path)
}
