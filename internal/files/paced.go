package files

import "io"

// syncEvery is the most that a paced file leaves unsynced.
const syncEvery = 4 << 20

// A Syncer is a file, such as *os.File.
type Syncer interface {
	io.ReadWriteSeeker
	Sync() error
}

// Pace returns f with a sync after every few megabytes written. Use it for a large file on the disk of a running WAL. Otherwise the
// kernel writes the whole file back at once, and commits wait behind it: see the full sync in make bench-waits.
func Pace(f Syncer) io.ReadWriteSeeker { return &paced{Syncer: f} }

type paced struct {
	Syncer
	unsynced int
}

func (p *paced) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = p.Syncer.Write(b[written:min(len(b), written+syncEvery-p.unsynced)])
		written += n
		p.unsynced += n
		if err == nil && p.unsynced == syncEvery {
			p.unsynced = 0
			err = p.Sync()
		}
	}
	return written, err
}
