package server

// A shard's part in a backup of all shards (internal/shard/backup).

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/shard/backup"
)

// backupPause implements backup.Shard. It pauses writes as CLIENT PAUSE does, which stops expiry, eviction and jobs too.
type backupPause struct {
	s       *Server
	id      string // of the backup
	until   int64  // uptime
	before  paused
	ended   uint64 // pauses that had ended when it began
	catalog uint64
}

// holds reports whether the pause has lasted without a gap. Catalog changes and moves wait meanwhile.
func (b *backupPause) holds() bool {
	return b.s.clock.Uptime < b.until && b.s.paused.ended == b.ended
}

func (b *backupPause) Do(term context.Context, r backup.Request) (state backup.State, err error) {
	s := b.s
	ended := s.across.tasks.await(term, func() bool {
		s.tick()
		err = b.step(r)
		o := s.ks.Ownership()
		state = backup.State{Cluster: o.Cluster, Slots: o.Slots, Shards: len(s.across.network.Topology().Shards),
			Unsettled: !s.across.admitted || o.Prepared != nil || o.Released != nil}
		return true
	})
	return state, cmp.Or(ended, err)
}

func (b *backupPause) step(r backup.Request) error {
	s := b.s
	switch {
	case s.store == nil:
		return errors.New("persistence is disabled")
	case s.ks.Linked():
		return errors.New("it replicates another server, whose writes cannot be paused")
	case b.holds() && b.id != r.ID:
		return errors.New("another backup is in progress")
	case r.Step == backup.Pause:
		*b = backupPause{s, r.ID, s.clock.Uptime + backup.PauseTime.Milliseconds(), s.paused.paused, s.paused.ended, s.catalog.version.Number}
		s.paused.pause(b.until, false)
	case !b.holds():
		s.router.unpark()
		return errors.New("its write pause ended before all shards were ready")
	case r.Step == backup.Checkpoint:
		defer b.resume()
		if s.catalog.source != nil && s.catalog.version.Number != b.catalog {
			return errors.New("the catalog has changed during the pause")
		}
		// The checkpoint waits for this write, which a deposed leader cannot commit.
		s.ownUnit(func() { s.ks.TouchRow([]byte(versionRow), nil) })
		s.commit()
		return s.store.Checkpoint(r.Dir)
	case r.Step == backup.Resume:
		b.resume()
	}
	return nil
}

// resume ends the pause, but not one that a client has asked for.
func (b *backupPause) resume() {
	if p := &b.s.paused; b.before.until == 0 && p.until == b.until {
		p.unpause()
	}
	b.until = 0
	b.s.router.unpark()
}

// backUpAll is BACKUP on a shard.
func (a *acrossShards) backUpAll(x *command.Ctx, dir string) error {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return command.Error(errorText(err))
	}
	return a.s.waits.later(x, func(done func([]byte, error)) {
		go func() {
			reply := "+OK\r\n"
			m, err := backup.Take(a.life, a.network, dir)
			if err == nil && m.Verify(dir) != nil {
				reply = "+OK, in parts on several machines: " + backup.ManifestFile + " lists what to collect\r\n"
			}
			done([]byte(reply), err)
		}()
	})
}
