package sharding

// A shard's part in a backup of all shards (cluster/shard/backup).

import (
	"cmp"
	"context"
	"errors"
	"path/filepath"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
)

// backupPause implements backup.Shard. It pauses writes as CLIENT PAUSE does, which stops expiry, eviction and jobs too.
type backupPause struct {
	sh      *Shard
	id      string // of the backup
	until   int64  // uptime
	joined  bool   // a client had paused the server before
	ended   uint64 // pauses that had ended when it began
	catalog uint64
	copying chan error // gets the result of the checkpoint; nil unless one is in progress
}

// holds reports whether the pause has lasted without a gap. Catalog changes and moves wait meanwhile.
func (b *backupPause) holds() bool {
	_, ended := b.sh.host.Clients.Paused()
	return b.copying != nil || b.sh.host.Clock.Uptime < b.until && ended == b.ended
}

func (b *backupPause) Do(term context.Context, r backup.Request) (state backup.State, err error) {
	sh := b.sh
	var copied chan error
	ended := sh.tasks.await(term, func() bool {
		sh.host.Loop.Tick()
		err = b.step(r)
		copied = b.copying
		o := sh.host.KS.Ownership()
		state = backup.State{Cluster: o.Cluster, Slots: o.Slots, Shards: len(sh.network.Topology().Shards),
			Unsettled: !sh.admitted || o.Prepared != nil || o.Released != nil}
		for _, h := range []*engine.Handover{o.Prepared, o.Released} {
			if h != nil {
				state.WaitsFor = append(state.WaitsFor, h.Peer)
			}
		}
		if !sh.admitted {
			state.WaitsFor = append(state.WaitsFor, 0)
		}
		return true
	})
	if err := cmp.Or(ended, err); err != nil || copied == nil {
		return state, err
	}
	select {
	case err = <-copied:
		return state, err
	case <-term.Done():
		return state, errNotLeading
	}
}

func (b *backupPause) step(r backup.Request) error {
	sh, h := b.sh, &b.sh.host
	switch {
	case !h.Store.Persistent():
		return errors.New("persistence is disabled")
	case h.KS.Linked():
		return errors.New("it replicates another server, whose writes cannot be paused")
	case b.copying != nil || b.holds() && b.id != r.ID:
		return errors.New("another backup is in progress")
	case r.Step == backup.Pause:
		until, ended := h.Clients.Paused()
		end := h.Clock.Uptime + backup.PauseTime(sh.network).Milliseconds()
		*b = backupPause{sh, r.ID, end, until != 0, ended, sh.catalog.version.Number, nil}
		h.Clients.Pause(b.until)
	case !b.holds():
		h.Clients.Unpark()
		return errors.New("its write pause ended before all shards were ready")
	case r.Step == backup.Checkpoint:
		if sh.catalog.source != nil && sh.catalog.version.Number != b.catalog {
			b.resume()
			return errors.New("the catalog has changed during the pause")
		}
		// The checkpoint waits for this write, which a deposed leader cannot commit.
		h.Loop.Unit(func() { h.KS.TouchRow([]byte(versionRow), nil) })
		b.copying = make(chan error, 1)
		h.Store.Checkpoint(r.Dir, func(err error) {
			h.Loop.Post(func() {
				b.copying <- err
				b.copying = nil
				b.resume()
			})
		})
	case r.Step == backup.Resume:
		b.resume()
	}
	return nil
}

// resume ends the pause, but not one that a client has asked for.
func (b *backupPause) resume() {
	clients := b.sh.host.Clients
	if until, _ := clients.Paused(); !b.joined && until == b.until {
		clients.Unpause()
	}
	b.until = 0
	clients.Unpark()
}

// BacksUpAll reports whether BACKUP is BackUp. If not, this server is the only shard, and copies its own store.
func (sh *Shard) BacksUpAll() bool { return sh.host.KS.Ownership() != nil || sh.Distributed() }

// BackUp is BACKUP of all shards.
func (sh *Shard) BackUp(x *command.Ctx, dir string, partial bool) (err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return command.Error("ERR " + err.Error())
	}
	return sh.host.Clients.Later(x, func() ([]byte, error) {
		m, err := backup.Take(sh.life, sh.network, dir, partial)
		if err != nil {
			return nil, err
		}
		reply := "+OK"
		if m.Missing != nil {
			reply = "+PARTIAL backup, which lacks " + m.Missing.String()
		}
		if m.Verify(dir) != nil {
			reply += ", in parts on several machines: " + backup.ManifestFile + " lists what to collect"
		}
		return []byte(reply + "\r\n"), nil
	})
}
