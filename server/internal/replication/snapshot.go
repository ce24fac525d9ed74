package replication

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"
	"sync/atomic"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/internal/rdbfile"
	"github.com/evald/evald/server/redisrepl"
)

// A full sync sends an RDB file that has exactly the units up to the replica's offset. A goroutine writes it from a snapshot
// of the store, one file at a time. Without a store the loop writes it.

type snapshot struct {
	file  *os.File
	done  atomic.Bool // the writer has set size and err
	size  int64
	err   error
	sent  int64
	began int64 // uptime
}

type tempFile struct {
	file *os.File
	err  error
}

// takeFile returns the file for the next snapshot. Until a goroutine has flushed the store and created it, ok is false.
func (d *downstream) takeFile() (f tempFile, ok bool) {
	if d.nextFile == nil {
		created, dir, flush := make(chan tempFile, 1), d.Config.Dir, d.FlushAhead()
		d.nextFile = created
		d.snapshots.Go(func() {
			if flush != nil {
				flush()
			}
			file, err := redisrepl.TempFile(dir)
			created <- tempFile{file, err}
			d.Wake()
		})
	}
	select {
	case f = <-d.nextFile:
		d.nextFile = nil
		return f, true
	default:
		return f, false
	}
}

// stepSnapshot begins the next full sync.
func (d *downstream) stepSnapshot() {
	p := d.admit()
	if p == nil || d.writing != nil && !d.writing.done.Load() || d.Loading() || d.Clock.Uptime < d.nextSnapshot || d.CommitWaits() {
		return
	}
	if !p.rdbOnly && (d.Transferring() || d.Frozen()) { // enroll may write
		return
	}
	next, ok := d.takeFile()
	if !ok {
		return
	}
	if next.err != nil {
		d.drop(p, next.err)
		return
	}
	id := noReplicationID
	if !p.rdbOnly {
		d.join(p)
		id, p.sent = d.backlog.ID, d.backlog.End
	}
	if p.psync {
		p.c.Output().Writer().Status(fmt.Sprint("FULLRESYNC ", id, " ", p.sent))
		p.c.Wrote()
	}
	d.writing = &snapshot{file: next.file, began: d.Clock.Uptime}
	p.stage, p.snapshot = syncing, d.writing
	d.fullSyncs++
	d.Log.Info("Replica connected", "replica", p.addr(), "sync", "full", "offset", p.sent)
	d.ShowSnapshot(p.c)
	d.CommitNow()
	d.write(p)
}

// write starts to write the file. Later units do not reach it.
func (d *downstream) write(p *Replica) {
	defer func(all engine.ModuleCodecs) { d.KS.Codecs = all }(d.KS.Codecs)
	d.KS.Codecs = d.codecs(p)
	snap, libraries, databases, codecs := p.snapshot, d.Libraries(p.medium()), d.KS.Databases(), d.KS.Codecs
	if !p.evald {
		libraries = d.portable(libraries, p.dialect)
	}
	var dst io.ReadWriteSeeker = snap.file
	if d.Persistent() {
		dst = files.Pace(snap.file)
	}
	file := rdb.NewFileWriterFor(dst, p.dialect)
	file.Medium, file.Layouts = p.medium(), d.KS.Layouts.Known()
	if !p.evald && !p.rdbOnly { // Redis drops its data before it finds out that it cannot load a snapshot
		file.Lacks = append(d.lacks(p), "evald")
	}
	encode := func(keys func(*rdb.FileWriter) error) error {
		if p.librariesOnly {
			keys = func(*rdb.FileWriter) error { return nil }
		}
		return rdbfile.Encode(file, d.RedisVersion, libraries, keys)
	}
	finish := func(err error) {
		snap.size, snap.err = snap.file.Seek(0, io.SeekEnd)
		snap.err = cmp.Or(err, snap.err)
		snap.done.Store(true)
		d.Wake()
	}
	read, err := d.RowReader()
	if read == nil {
		finish(cmp.Or(err, encode(d.KS.WriteRDB)))
		return
	}
	thaw := d.Freeze()
	d.snapshots.Go(func() {
		defer thaw()
		finish(read(func(scan engine.RowScanner) error {
			thaw()
			return encode(func(w *rdb.FileWriter) error { return engine.RowsToRDB(w, scan, databases, codecs) })
		}))
	})
}

// sendSnapshot sends the next part of the file, or a sign of life while there is none.
func (d *downstream) sendSnapshot(p *Replica) error {
	c, out, snap, now := p.c, p.c.Output(), p.snapshot, d.Clock.Uptime
	if snap == nil || !snap.done.Load() {
		if now-p.keptAlive >= 1000 {
			p.keptAlive, p.heard = now, now
			out.Append([]byte{'\n'})
		}
		return nil
	}
	d.behind = d.behind || !c.Congested()
	if snap.err != nil {
		d.nextSnapshot = now + 100 + 10*(now-snap.began) // the replica retries at once, and would keep a core busy
		if !p.rdbOnly && !p.evald {
			return d.refuseSnapshot(p)
		}
		if !p.rdbOnly {
			return fmt.Errorf("full sync: %w", snap.err)
		}
		d.Log.Warn("Dropping a replica", "replica", p.addr(), "why", "full sync: "+snap.err.Error())
		out.Append(fmt.Appendf(nil, "-ERR full sync: %.1000s\r\n", strings.Join(strings.Fields(snap.err.Error()), " "))) // for evald export
		go snap.file.Close()
		p.stage, p.snapshot = online, nil
		c.CloseAfterOutput()
		return nil
	}
	if c.Unsent() >= replicaWindow {
		return nil
	}
	if snap.sent == 0 {
		out.Append(fmt.Appendf(nil, "$%d\r\n", snap.size))
	}
	n := int(min(replicaWindow, snap.size-snap.sent))
	if _, err := snap.file.ReadAt(out.Extend(n), snap.sent); err != nil {
		return err
	}
	snap.sent, p.heard = snap.sent+int64(n), now
	if snap.sent == snap.size {
		go snap.file.Close() // freeing a large file takes long
		p.stage, p.snapshot = online, nil
		if p.rdbOnly {
			c.CloseAfterOutput()
		}
		d.Log.Info("Snapshot sent", "replica", p.addr(), "bytes", snap.size)
	}
	return nil
}

// portable removes the libraries that a dialect cannot load from a payload of FUNCTION DUMP.
func (d *downstream) portable(payload []byte, to rdb.Dialect) []byte {
	kept, leftOut, _ := scripting.PortableLibraries(payload, to) // the payload is this server's own
	if len(leftOut) > 0 {
		d.Log.Warn("Replicas do not get libraries that they cannot load", "replicas", to, "libraries", leftOut)
	}
	return kept
}
