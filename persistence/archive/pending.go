package archive

// Commits that a shutdown could not archive. The WAL has no events and may lack commits, so they wait in a file of the data directory, from
// which the next start fills the buffer. The file is a list of sealed objects, each after its length as u64: a pendingHeader, then commits.

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/persistence/archive/host"
)

const pendingFile = "archive.pending"

type pendingHeader struct {
	Origin uint64
	After  persistence.Position // what the commits follow
	Events []host.Event
}

func (a *Archiver) pendingPath() string { return filepath.Join(a.Dir, pendingFile) }

// savePending runs after the store has been closed.
func (a *Archiver) savePending() error {
	a.commits.mu.Lock()
	chunks, origin := slices.Clone(a.commits.chunks), a.commits.origin
	a.commits.mu.Unlock()
	if len(chunks) == 0 { // the store was never opened
		return nil
	}
	header, _ := json.Marshal(pendingHeader{origin, chunks[0].after, a.takeEvents()}) // plain data
	return files.Replace(a.pendingPath(), func(f *os.File) error {
		var err error
		write := func(content []byte) {
			if err == nil {
				data := seal(pendingFile, content)
				_, err = f.Write(append(binary.BigEndian.AppendUint64(nil, uint64(len(data))), data...))
			}
		}
		write(header)
		for _, c := range chunks {
			write(c.data)
		}
		return err
	})
}

// parsePending calls add for each commit of the file.
func parsePending(data []byte, begin func(pendingHeader), add func(number uint64, rows []byte)) error {
	for first := true; first || len(data) > 0; first = false {
		if len(data) < 8 || binary.BigEndian.Uint64(data) > uint64(len(data)-8) {
			return ErrCorrupt
		}
		end := 8 + int(binary.BigEndian.Uint64(data))
		content, _, err := unseal(pendingFile, data[8:end])
		if data = data[end:]; err != nil {
			return err
		}
		if first {
			var h pendingHeader
			if err := json.Unmarshal(content, &h); err != nil {
				return err
			}
			begin(h)
			continue
		}
		for number, rows, rest, ok := cutCommit(content); ok; number, rows, rest, ok = cutCommit(rest) {
			add(number, rows)
		}
	}
	return nil
}

// tap is the buffer, with the pending commits before those of the store.
type tap struct{ a *Archiver }

// Add implements persistence.Tap.
func (t tap) Add(number uint64, rows []byte) {
	b := &t.a.commits
	b.Add(number, rows)
	if end := t.a.pendingEnd.Load(); end != nil && number == *end {
		b.mu.Lock()
		b.grow(0) // so that an idle server can release them, and remove the file
		b.mu.Unlock()
	}
}

// Needed implements persistence.Tap.
func (t tap) Needed() uint64 { return t.a.commits.Needed() }

// Begin implements persistence.Tap.
func (t tap) Begin(at persistence.Position, origin uint64) {
	a := t.a
	files.RemoveAbandoned(a.pendingPath())
	data, err := os.ReadFile(a.pendingPath())
	var header pendingHeader
	last := at.Number // of the commits that the file protects
	earlier := buffer{limit: a.commits.limit, filled: func() {}}
	if err == nil {
		err = parsePending(data, func(h pendingHeader) {
			if header = h; h.After.Number > at.Number { // a Raft log can repeat more than the file has
				h.After = at
			}
			earlier.Begin(h.After, h.Origin)
		}, func(number uint64, rows []byte) {
			if last = max(last, number); number <= at.Number { // the store repeats the later ones
				earlier.Add(number, rows)
			}
		})
	}
	if err == nil {
		if end, _ := earlier.newest(); header.Origin != origin || end.Time != at.Time || end.Number > at.Number {
			err = errors.New("they do not lead to the state of the store")
		}
	}
	if err != nil {
		if a.commits.Begin(at, origin); !errors.Is(err, fs.ErrNotExist) {
			a.Log.Warn("Ignoring the commits that the last shutdown left for the archive", "file", a.pendingPath(), "why", err)
			os.Remove(a.pendingPath())
		}
		return
	}
	earlier.grow(0) // so that all of them can be released
	a.commits.mu.Lock()
	a.commits.origin, a.commits.chunks, a.commits.bytes = origin, earlier.chunks, earlier.bytes
	a.commits.chunks[len(earlier.chunks)-1] = chunkAt(at)
	a.commits.mu.Unlock()
	for _, e := range header.Events {
		a.Note(e)
	}
	a.pendingEnd.Store(&last)
}

// dropPending removes the file once the buffer has released its commits. Until then it protects them from a crash.
func (a *Archiver) dropPending() {
	if end := a.pendingEnd.Load(); end != nil && a.commits.oldest() >= *end {
		a.pendingEnd.Store(nil)
		os.Remove(a.pendingPath())
	}
}
