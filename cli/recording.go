package cli

// This file opens what `evald verify` and `evald bench` replay: the directory of `evald record`, or a MONITOR log.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/cli/record"
	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/cli/verify"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/project"
)

// maxSurveyed bounds the bytes of scripts that are remembered from the first pass over a log.
const maxSurveyed = 64 << 20

// recording is a log with its scripts, and with the versions of them that the flags choose.
type recording struct {
	*monitorlog.Contents
	*verify.Code
	commands *command.Table // by which the log is read
	file     *os.File
	size     int64
	snapshot string // path of an RDB file from the start of the log, or ""
}

// openRecording reads --monitor once. The caller closes its file.
func (a *App) openRecording(c *cli.Context) (_ *recording, err error) {
	r, path, dir := &recording{commands: a.Commands()}, c.String("monitor"), c.String("dir")
	var manifest record.Manifest
	var dirs [2]*project.Project
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		if manifest, err = record.ReadManifest(path); err != nil {
			return nil, err
		}
		if manifest.Snapshot {
			r.snapshot = record.Path(path, record.SnapshotFile)
		}
		if scripts := filepath.Join(path, record.ScriptsDir); dir == "" && !missing(scripts) {
			if dirs[1], err = a.readProject(scripts); err != nil {
				return nil, err
			}
		}
		path = record.Path(path, record.LogFile)
	}
	if dirs[0], err = a.readCode(c.String("against")); err != nil {
		return nil, fmt.Errorf("--against: %w", err)
	}
	if dir != "" {
		if dirs[1], err = a.readCode(dir); err != nil {
			return nil, fmt.Errorf("--dir: %w", err)
		}
	}
	if c.IsSet("against") && (dirs[0] == nil || dirs[1] == nil) {
		return nil, errors.New("--against needs the directory of the old scripts, and --dir that of the new ones")
	}
	if r.file, r.size, err = openTwice(path); err != nil {
		return nil, err
	}
	if r.Contents, err = monitorlog.Survey(io.NewSectionReader(r.file, 0, r.size), r.commands, maxSurveyed); err != nil {
		err = fmt.Errorf("%s: %w", path, err)
	} else if len(r.Databases) == 0 {
		err = fmt.Errorf("%s has no command that can be replayed", path)
	}
	if err != nil {
		r.file.Close()
		return nil, err
	}
	var stored []string
	if snapshot := cmp.Or(c.String("rdb"), r.snapshot); isRegular(snapshot) && a.RDB.ReadCode != nil {
		stored = a.RDB.LibrariesIn(snapshot)
	}
	if r.Code = verify.NewCode(r.Contents, stored, dirs, manifest.Scripts); manifest.Format != 0 && !manifest.Exact {
		r.Notes = append(r.Notes, manifest.Seam)
	}
	for _, what := range manifest.Lacks {
		r.Notes = append(r.Notes, "the recording lacks "+what)
	}
	return r, nil
}

func isRegular(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// openTwice returns a file that can be read again, with its present size. A pipe is copied to one.
func openTwice(path string) (*os.File, int64, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, 0, err
	}
	if info, err := f.Stat(); err == nil && info.Mode().IsRegular() {
		return f, info.Size(), nil
	}
	defer f.Close()
	spool, err := os.CreateTemp("", "evald-log-*")
	if err != nil {
		return nil, 0, err
	}
	os.Remove(spool.Name())
	size, err := io.Copy(spool, f)
	if err != nil {
		spool.Close()
	}
	return spool, size, err
}

// readCode returns nil for "".
func (a *App) readCode(dir string) (*project.Project, error) {
	if dir == "" {
		return nil, nil
	}
	p, err := a.readProject(dir)
	if err == nil && len(p.Scripts)+len(p.Libraries) == 0 {
		err = fmt.Errorf("no script or library in %s", dir)
	}
	return p, err
}

// stream reads the log from its start, and reports how far it is.
func (r *recording) stream(show func(step string, done, total int)) *monitorlog.Stream {
	return r.Stream(&progressReader{io.NewSectionReader(r.file, 0, r.size), 0, show})
}

// loadSnapshot imports the snapshot into a server whose clock shows now. Its times are then as far from now as they were from the
// start of the log. It returns a note for the user if some cannot be moved.
func (a *App) loadSnapshot(ctx context.Context, r *recording, server string, o transfer.Import, now time.Time,
	oneDatabase bool) (note string, _ error) {
	o.Format, o.DB, o.Replace, o.Now, o.Out = a.RDB, allDatabases, true, r.Start/1000, io.Discard
	shift := verify.Shift{Millis: now.UnixMilli() - r.Start/1000}
	saw := o.Adjust
	o.Adjust = func(e *transfer.RDBEntry) (err error) {
		if saw != nil {
			if err := saw(e); err != nil {
				return err
			}
		}
		if oneDatabase {
			e.DB = 0 // for which the import sends no SELECT
		}
		e.ExpireAt, e.Payload, err = shift.Key(e.Key, e.ExpireAt, e.Payload)
		return err
	}
	if err := o.File(ctx, r.snapshot, nil); err != nil {
		if problem, _, found := strings.Cut(err.Error(), "; use a target"); found { // the rest is about the flags of import
			err = errors.New(problem + ": use a server that is as new as the recorded one, and has its modules, " +
				"or ports that declare these types with rdb callbacks")
		}
		return "", fmt.Errorf("load the snapshot into %s: %w", server, cmp.Or(ctx.Err(), err))
	}
	return shift.Note(), nil
}

// progressOutput is transferOutput, and also shows progress where a line cannot be redrawn, as in CI.
func (a *App) progressOutput() (_ transfer.Output, erase func()) {
	output, erase := a.transferOutput()
	if last := time.Now(); !isTerminal(a.Err) {
		output.Progress = func(step string, done, total int) {
			if time.Since(last) >= 10*time.Second {
				last = time.Now()
				fmt.Fprintf(a.Err, "%s: %d/%d\n", step, done, total)
			}
		}
	}
	return output, erase
}

func noProgress(string, int, int) {}

// progressReader reports how much of a file has been read.
type progressReader struct {
	file *io.SectionReader
	read int
	show func(step string, done, total int)
}

func (r *progressReader) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	r.read += n
	r.show("replay, KB", r.read>>10, int(r.file.Size()>>10))
	return n, err
}
