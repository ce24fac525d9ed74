package peer

// A follower whose outdated store leaves no room for a snapshot would stay behind for ever. It discards that store and joins under a new
// identity, as with --rejoin. The old identity never votes again, so Raft's safety does not depend on the conditions here. They only keep
// the group from losing a voter that it needs.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/files"
)

const (
	// abandonedFile is the identity file of a directory whose data is to be discarded. A rename needs no free space.
	abandonedFile = identityFile + ".abandoned"
	// maxMisfits is how many snapshots in a row must be too large. The leader's store shrinks for a while after a deletion.
	maxMisfits = 3
)

// A misfit is the offer of a snapshot that is too large for the free space.
type misfit offeredCopy

func (m misfit) Error() string {
	return fmt.Sprintf("the snapshot needs %d MB more free space: %v", m.Lacks>>20+1, syscall.ENOSPC)
}
func (misfit) Unwrap() error { return syscall.ENOSPC }

// canSpare reports whether v is a leader's view in which a majority of the voters is up to date without a node.
func canSpare(v *cluster.View, node uint64) bool {
	if v == nil || !v.Elected || v.Leader != v.Self {
		return false
	}
	voters, current := 0, 0
	for _, n := range v.Nodes {
		if !n.Learner {
			voters++
		}
		if !n.Learner && n.ID != node && n.Alive && n.Behind < time.Second {
			current++
		}
	}
	return 2*current > voters
}

// considerRejoin is called after a snapshot has failed for lack of space.
func (t *Transport) considerRejoin(err error) {
	var m misfit
	own := missingBytes(filepath.Join(t.opts.Dir, presentStore), nil) + missingBytes(filepath.Join(t.opts.Dir, "log"), nil)
	// A new, empty store needs some space too: without a margin, it could be discarded again and again.
	if !errors.As(err, &m) || !m.Spare || m.Lacks > own*3/4 || t.opts.Outgrown == nil || time.Since(t.started) < t.minAge() {
		t.misfits.Store(0)
	} else if t.misfits.Add(1) == maxMisfits {
		t.opts.Outgrown()
	}
}

// minAge is how long a node must have run before it discards its data. One that has just done so waits longer: each time costs the group
// a change of its members.
func (t *Transport) minAge() time.Duration {
	if t.opts.Rejoin {
		return 30 * time.Second
	}
	return 0
}

// Abandon marks the data in dir as outdated. From then on the node must be started with Options.Rejoin.
func Abandon(dir string) error {
	if err := os.Rename(filepath.Join(dir, identityFile), filepath.Join(dir, abandonedFile)); err != nil {
		return fmt.Errorf("rejoin: %w", err)
	}
	return files.SyncDir(os.Open, dir)
}

// Abandoned reports whether dir has been abandoned, and the node has not joined again yet.
func Abandoned(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, abandonedFile))
	return err == nil
}

// AbandonedIdentity returns the identity that dir had before Abandon.
func AbandonedIdentity(dir string) (Identity, error) {
	return identityIn(filepath.Join(dir, abandonedFile))
}
