package record

// This file has the files of a recording.

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/internal/jsonfile"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/quote"
)

// The files in the directory of a recording.
const (
	ManifestFile = "recording.json" // written last
	LogFile      = "traffic.log"
	SnapshotFile = "snapshot.rdb"
	ScriptsDir   = "scripts"
)

const format = 1

// Manifest is the content of ManifestFile.
type Manifest struct {
	Format   int               `json:"format"`
	Snapshot bool              `json:"snapshot"`
	Exact    bool              `json:"exact"` // the log begins where the snapshot ends
	Seam     string            `json:"seam"`  // how they meet, for the user
	Lacks    []string          `json:"lacks,omitempty"`
	Scripts  map[string]string `json:"scripts"` // names by SHA1
}

// Path returns a file of a recording, by the name that gzip has given it if there is only that.
func Path(dir, file string) string {
	path := filepath.Join(dir, file)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Stat(path + ".gz"); err == nil {
			return path + ".gz"
		}
	}
	return path
}

// ReadManifest reads that of a directory.
func ReadManifest(dir string) (m Manifest, err error) {
	path := filepath.Join(dir, ManifestFile)
	data, err := textfile.ReadFile(path)
	if found := Path(dir, ManifestFile); found != path {
		return m, fmt.Errorf("%s is compressed: unpack all files of the recording but %s and %s", found, LogFile, SnapshotFile)
	} else if errors.Is(err, fs.ErrNotExist) {
		return m, fmt.Errorf("%s is no complete recording: it lacks %s, which evald record writes last", dir, ManifestFile)
	} else if err = cmp.Or(err, jsonfile.Decode(data, &m)); err != nil {
		return m, fmt.Errorf("%s: %w", path, err)
	} else if m.Format != format {
		return m, fmt.Errorf("%s has format %d, and this release reads format %d", path, m.Format, format)
	}
	return m, nil
}

// Traffic returns the lines before the snapshot, which may have the text of a script, and those after it.
func (r *Recording) Traffic() (before, after io.Reader) {
	return io.NewSectionReader(r.spool, 0, r.seam.offset), io.NewSectionReader(r.spool, r.seam.offset, math.MaxInt64-r.seam.offset)
}

// eachForeignLine calls visit for the lines after the seam, except for the recorder's markers and its INFO. The address in a line does
// not suffice to tell those: all clients of a Unix socket have the same.
func (r *Recording) eachForeignLine(visit func(line string)) error {
	own := map[string]bool{} // addresses
	err := r.eachLine(0, func(_ int64, line string) bool {
		if !strings.Contains(line, r.token) {
			return true
		}
		q := monitorlog.ParseLine(line)
		if q != nil {
			own[q.Client] = true
		}
		return q == nil || r.marker(q) != afterSnapshot
	})
	return cmp.Or(err, r.eachLine(r.seam.offset, func(_ int64, line string) bool {
		var q *monitorlog.Request
		if strings.Contains(line, r.token) || strings.Contains(line, `] "INFO" `) {
			q = monitorlog.ParseLine(line)
		}
		if q == nil || !own[q.Client] || q.Name() != "info" && r.marker(q) == "" {
			visit(line)
		}
		return true
	}))
}

// Write completes the directory, and makes its files private. The log begins with the commands of loads, which supply texts.
func (r *Recording) Write(loads [][]string) error {
	pops, err := r.waitingPops()
	if err != nil {
		return err
	}
	f, err := create(filepath.Join(r.Dir, LogFile))
	if err != nil {
		return err
	}
	out := bufio.NewWriterSize(f, 1<<20) // keeps its first error
	writeLine := func(q *monitorlog.Request) {
		line := fmt.Appendf(nil, "%d.%06d [%d %s]", r.seam.micros/1e6, r.seam.micros%1e6, q.DB, q.Client)
		for _, arg := range q.Args {
			line = quote.Append(append(line, ' '), []byte(arg))
		}
		_, _ = out.Write(append(line, '\n'))
	}
	for _, args := range loads {
		writeLine(&monitorlog.Request{Client: "recorder", Args: args})
	}
	for _, q := range pops {
		writeLine(q)
	}
	err = r.eachForeignLine(func(line string) { _, _ = out.WriteString(line) })
	if err := cmp.Or(err, out.Flush(), f.Sync(), f.Close()); err != nil {
		return err
	}
	err = filepath.WalkDir(r.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			return os.Chmod(path, 0o700)
		}
		return cmp.Or(err, os.Chmod(path, 0o600))
	})
	data, failed := json.MarshalIndent(r.Manifest, "", "  ")
	if err := cmp.Or(err, failed); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.Dir, ManifestFile), append(data, '\n'), 0o600)
}
