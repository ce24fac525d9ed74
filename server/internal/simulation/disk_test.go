package simulation

// Disks that stall.

import (
	"bytes"
	"math/rand/v2"
	"runtime/debug"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stallDisk stalls the disk of one machine, and sometimes that of a second one, so that nothing commits.
func (w *world) stallDisk(r *rand.Rand, i int) func() {
	other := pick(r, i, (i+1)%machines)
	add := func(n int32) {
		w.diskStalls[i].Add(n)
		w.diskStalls[other].Add(n)
	}
	add(1)
	return func() { add(-1) }
}

type stallingDisk struct {
	vfs.FS
	p *process
}

func (d stallingDisk) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := d.FS.OpenReadWrite(name, category, opts...)
	if err != nil {
		return nil, err
	}
	return stallingFile{f, d.p}, nil
}

type stallingFile struct {
	vfs.File
	p *process
}

// SyncData stalls only for Raft's appends. Other callers hold a mutex, and virtual time stands still while a goroutine waits for one.
func (f stallingFile) SyncData() error {
	if stalls := &f.p.world.diskStalls[f.p.index]; stalls.Load() > 0 && bytes.Contains(debug.Stack(), []byte("raftlog.(*Log).Sync(")) {
		for f.p.world.reach("stalled sync"); stalls.Load() > 0; {
			sleep(10 * time.Millisecond)
		}
	}
	return f.File.SyncData()
}
