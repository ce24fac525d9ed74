package backup

// The files that make checkpoints a backup.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/textfile"
)

const (
	// ManifestFile is written last.
	ManifestFile = "backup.json"
	partFile     = "backup.id" // next to each store

	partialFormat = 2 // of a manifest with Missing
)

// A Manifest describes a finished backup.
type Manifest struct {
	Format  int       `json:"format"`
	ID      string    `json:"id"`
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	Shards  []Part    `json:"shards"`
	Missing *Missing  `json:"missing,omitempty"` // nil unless it is partial
}

// Missing is what a partial backup lacks.
type Missing struct {
	Shards []int     `json:"shards"`
	Slots  slots.Set `json:"slots"`
}

func (m *Missing) String() string {
	return fmt.Sprintf("shards %v with %d slots [%v]", m.Shards, m.Slots.Len(), m.Slots)
}

// A Part says where a shard has written its checkpoint.
type Part struct {
	Number int       `json:"number"` // above its index if shards were removed
	Host   string    `json:"host"`
	Path   string    `json:"path"`
	Slots  slots.Set `json:"slots"`
}

// Dir returns the place of a store in a backup or a data directory.
func Dir(root string, index int) string {
	if index == 0 {
		return root
	}
	return filepath.Join(root, "shard-"+strconv.Itoa(index))
}

func writeFile(dir, name string, text []byte) error {
	if err := os.MkdirAll(dir, files.PrivateDir); err != nil {
		return err
	}
	return files.Replace(filepath.Join(dir, name), func(f *os.File) error {
		_, err := f.Write(append(text, '\n'))
		return err
	})
}

// Read returns the manifest in dir. The error is fs.ErrNotExist if there is none.
func Read(dir string) (*Manifest, error) {
	path := filepath.Join(dir, ManifestFile)
	text, err := textfile.ReadFile(path)
	if err != nil {
		return nil, err
	}
	m := new(Manifest)
	if err := json.Unmarshal(text, m); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if m.Format != 1 && m.Format != partialFormat || m.ID == "" {
		return nil, fmt.Errorf("%s is not a backup manifest that this release reads", path)
	}
	var owned []slots.Set
	for _, p := range m.Shards {
		owned = append(owned, p.Slots)
	}
	if m.Missing != nil {
		owned = append(owned, m.Missing.Slots)
	}
	if err := partition(owned); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return m, nil
}

// Unfinished reports whether dir has parts of a backup, but no manifest.
func Unfinished(dir string) bool {
	exists := func(path ...string) bool {
		_, err := os.Stat(filepath.Join(dir, filepath.Join(path...)))
		return err == nil
	}
	found := exists(partFile)
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		found = found || strings.HasPrefix(e.Name(), "shard-") && exists(e.Name(), partFile)
	}
	return found && !exists(ManifestFile)
}

// Verify returns an error that says what to collect, unless dir has every part of this backup.
func (m *Manifest) Verify(dir string) error {
	var missing []string
	for i, p := range m.Shards {
		if id, _ := os.ReadFile(filepath.Join(Dir(dir, i), partFile)); string(bytes.TrimSpace(id)) != m.ID {
			missing = append(missing,
				fmt.Sprintf("shard %d: copy store and %s from %s on %s into %s", p.Number, partFile, p.Path, p.Host, Dir(dir, i)))
		}
	}
	if missing != nil {
		return fmt.Errorf("%s lacks parts of this backup: %s", dir, strings.Join(missing, "\n"))
	}
	return nil
}
