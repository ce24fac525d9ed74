package mesh

// The state file of a shard's directory. It lies outside the store, so that no backup or Raft snapshot carries it.

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/files"
)

// StateFile is the file's name.
const StateFile = "shard.json"

// State is a process's identity and the last topology that it knew.
type State struct {
	topo.Place
	Group      string
	Replicated bool
	Node       cluster.Node
	Starts     uint64 // the term of an unreplicated shard
	Divide     int    // shard 0 was created empty, and divides the slots among this many shards
	Contested  bool   `json:",omitempty"` // it has stopped for another cluster, so the next start listens for that one
	Moved      bool   `json:",omitempty"` // its address has changed since its first start
	// HasPeerPort is false if a release that ignored cluster-port wrote the state, and as long as that parameter stays set.
	HasPeerPort bool `json:",omitempty"`
	Known       topo.Update
}

// Number returns the shard's number, or -1 if it has none yet.
func (s *State) Number() int { return s.Known.Registry.Find(s.Group) }

// ReadState returns the zero State if dir has no state file.
func ReadState(dir string) (s State, err error) {
	path := filepath.Join(dir, StateFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	if json.Unmarshal(text, &s) != nil || s.Group == "" || s.Node.ID == 0 {
		return State{}, fmt.Errorf("%s is corrupt: delete it, and the shard enrolls again with its data", path)
	}
	return s, nil
}

// RecoveredFile is in the directory of a rebuilt shard 0 until its first start. It has the topology of the running shards.
const RecoveredFile = "recovered.json"

// WriteRecovered writes the RecoveredFile, or removes it if u is nil.
func WriteRecovered(dir string, u *topo.Update) error {
	path := filepath.Join(dir, RecoveredFile)
	if u != nil {
		return files.Replace(path, func(f *os.File) error { return json.NewEncoder(f).Encode(u) })
	}
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// ReadRecovered returns the zero Update if dir has no RecoveredFile.
func ReadRecovered(dir string) (u topo.Update, err error) {
	path := filepath.Join(dir, RecoveredFile)
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return u, nil
	}
	if err == nil && json.Unmarshal(text, &u) != nil {
		err = fmt.Errorf("%s is corrupt: repeat evald cluster recover", path)
	}
	return u, err
}

func (m *Mesh) save() error {
	if m.opts.Dir == "" {
		return nil
	}
	m.saving.Lock()
	defer m.saving.Unlock()
	s, path := m.opts.State, filepath.Join(m.opts.Dir, StateFile)
	m.Read(func(t *topo.Table) { s.Known = t.Snapshot() })
	s.Contested = m.contested() != nil
	err := os.MkdirAll(m.opts.Dir, files.PrivateDir)
	if err == nil {
		files.RemoveAbandoned(path)
		err = files.Replace(path, func(f *os.File) error { return json.NewEncoder(f).Encode(s) })
	}
	if err != nil {
		return fmt.Errorf("save the topology: %w", err)
	}
	return nil
}

// keepSaved saves the state after every change, and stops the process once its removal is on disk.
func (m *Mesh) keepSaved() {
	for m.ctx.Err() == nil {
		changed, entry := m.changes(), m.Registry().Entry(m.number)
		if err := m.save(); err != nil {
			m.opts.Log.Warn("A restart would use a stale topology", "error", err)
		}
		if entry != nil && entry.Removed {
			m.opts.Removed()
		}
		select {
		case <-changed:
		case <-m.ctx.Done():
		}
	}
}
