package redisrepl

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"strconv"
	"sync"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

// A full sync stores the RDB file, checks all of it, and only then replaces the data by RESTORE commands. It runs on the
// session's goroutine.

// TempFile returns a file without a name in dir, so that a crash leaves nothing behind. A server without a store may have
// no usable directory, and gets the system's.
func TempFile(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, ".sync-*")
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		f, err = os.CreateTemp("", "evald-sync-*")
	}
	if err != nil {
		return nil, fmt.Errorf("create a file for the full sync: %w", err)
	}
	os.Remove(f.Name())
	return f, nil
}

func (s *Session) fullSync(r *bufio.Reader, at Position) error {
	s.phase.Store("receiving")
	s.stats.SyncBytes.Store(0)
	s.stats.SyncKeys.Store(0)
	s.stats.LoadedKeys.Store(0)
	file, err := TempFile(s.set.Dir)
	if err != nil {
		return err
	}
	defer file.Close()
	if err := CopySnapshot(countedFile{file, s.stats}, r); err != nil {
		return fmt.Errorf("receive the RDB file: %w", err)
	}
	stream, err := newSpool(r, s.set.Dir)
	if err != nil {
		return err
	}
	defer stream.file.Close()
	go s.acknowledge()

	s.phase.Store("checking")
	libraries, err := s.check(file, &at)
	if err != nil {
		return fmt.Errorf("the primary's RDB file was not loaded: %w", err)
	}
	s.phase.Store("loading")
	s.deliver(&Batch{Step: BeginLoad, Position: at, Units: []Unit{{Commands: [][][]byte{
		{[]byte("FUNCTION"), []byte("RESTORE"), libraries, []byte("FLUSH")}, {[]byte("FLUSHALL")},
	}}}})
	if err := s.load(file); err != nil {
		return fmt.Errorf("load the RDB file: %w", err)
	}
	file.Close()
	s.deliver(&Batch{Step: EndLoad, Position: at})
	return s.follow(bufio.NewReaderSize(stream, readSize))
}

type countedFile struct {
	file  *os.File
	stats *Stats
}

func (c countedFile) Write(p []byte) (int, error) {
	c.stats.SyncBytes.Add(int64(len(p)))
	return c.file.Write(p)
}

// eachEntry reads the file from its start.
func (s *Session) eachEntry(file *os.File, use func(rdb.Entry) error) (*rdb.FileReader, error) {
	r := rdb.NewFileReader(io.NewSectionReader(file, 0, math.MaxInt64))
	for s.ctx.Err() == nil {
		e, err := r.Next()
		if err == io.EOF {
			return r, nil
		}
		if err == nil {
			err = use(e)
		}
		if err != nil {
			return r, err
		}
	}
	return r, s.ctx.Err()
}

// check decodes every value, and sets the database in which the stream begins. It returns the libraries as one payload.
func (s *Session) check(file *os.File, at *Position) (libraries []byte, err error) {
	var all rdb.Libraries
	payload := func() []byte { return new(rdb.Writer).Libraries(all) }
	// The values must load with the modules that this server will have by then. The file has its libraries before its keys.
	codecs := sync.OnceValue(func() engine.ModuleCodecs {
		if s.Foreign() == nil {
			if theirs, err := s.set.CodecsWith(payload()); err == nil { // FUNCTION RESTORE reports a library that does not load
				return theirs
			}
		}
		return s.set.Codecs
	})
	r, err := s.eachEntry(file, func(e rdb.Entry) error {
		if e.Function {
			l, err := rdb.DecodeLibraries(slices.Clone(e.Payload))
			all.Code, all.Rows = append(all.Code, l.Code...), append(all.Rows, l.Rows...)
			return err
		}
		if s.isRecord(e) {
			_, err := recordBody(e)
			return err
		}
		s.stats.SyncKeys.Add(1)
		if e.DB >= s.set.Databases {
			return fmt.Errorf("key %.80q is in database %d, but the parameter databases is %d", e.Key, e.DB, s.set.Databases)
		}
		v, err := codecs().ForPrimary(e.Payload).Load(e.Payload)
		if err == nil && s.set.CheckLayout != nil {
			err = s.set.CheckLayout(&v)
		}
		if err != nil {
			return fmt.Errorf("key %.80q of database %d: %w", e.Key, e.DB, err)
		}
		return nil
	})
	s.stats.SyncSkipped.Store(r.Skipped())
	// A primary that is itself a replica passes its stream on without a SELECT.
	if db, _ := strconv.Atoi(r.Aux("repl-stream-db")); db > 0 {
		at.DB = db
	}
	return payload(), err
}

func (s *Session) load(file *os.File) error {
	b, db := s.newBatch(Load), -1
	_, err := s.eachEntry(file, func(e rdb.Entry) error {
		if b.args.Len() >= batchBytes {
			s.deliver(b)
			b = s.newBatch(Load)
		}
		if e.Function {
			return nil
		}
		if s.isRecord(e) {
			return b.addRecord(e)
		}
		var number, hint [20]byte
		if e.DB != db {
			db = e.DB
			b.add([]byte("SELECT"), strconv.AppendInt(number[:0], int64(db), 10))
		}
		args := append(make([][]byte, 0, 7), []byte("RESTORE"), e.Key, strconv.AppendInt(number[:0], e.ExpireAt, 10),
			e.Payload, []byte("ABSTTL"))
		if e.Idle >= 0 {
			args = append(args, []byte("IDLETIME"), strconv.AppendInt(hint[:0], e.Idle, 10))
		} else if e.Freq >= 0 {
			args = append(args, []byte("FREQ"), strconv.AppendInt(hint[:0], int64(e.Freq), 10))
		}
		b.add(args...)
		s.stats.LoadedKeys.Add(1)
		return nil
	})
	s.deliver(b)
	return err
}

// spool drains the stream into a file until its reader has caught up, and then steps aside. Otherwise the primary's output
// buffer would overflow during a long load.
type spool struct {
	source io.Reader
	file   *os.File
	read   int64

	mu       sync.Mutex
	changed  sync.Cond
	written  int64
	caughtUp bool
	ended    bool // drain no longer uses source
	err      error
}

func newSpool(source io.Reader, dir string) (*spool, error) {
	file, err := TempFile(dir)
	if err != nil {
		return nil, err
	}
	s := &spool{source: source, file: file}
	s.changed.L = &s.mu
	go s.drain()
	return s, nil
}

func (s *spool) drain() {
	for buf := make([]byte, readSize); !s.ended; {
		n, err := s.source.Read(buf)
		if _, failed := s.file.Write(buf[:n]); failed != nil {
			n, err = 0, failed
		}
		s.mu.Lock()
		s.written += int64(n)
		s.err, s.ended = err, err != nil || s.caughtUp
		s.mu.Unlock()
		s.changed.Signal()
	}
}

func (s *spool) Read(p []byte) (int, error) {
	s.mu.Lock()
	for s.read == s.written && !s.ended {
		s.caughtUp = true
		s.changed.Wait()
	}
	left, ended, failed := s.written-s.read, s.ended, s.err
	s.mu.Unlock()
	switch {
	case left > 0:
		n, err := s.file.ReadAt(p[:min(int64(len(p)), left)], s.read)
		s.read += int64(n)
		if ended && int64(n) == left {
			s.file.Close() // frees its space
		}
		return n, err
	case failed != nil:
		return 0, failed
	}
	return s.source.Read(p)
}
