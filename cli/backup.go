package cli

// This file has `evald backup`, and `evald check` of a store.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/internal/files"
)

func (a *App) backupCommand() *cli.Command {
	return &cli.Command{
		Name:  "backup",
		Usage: "back up a running server",
		Description: "A backup is a complete data directory, with every write that was acknowledged before it began.\n" +
			"It uses hard links where the file system supports them.\n" +
			"With --to DIR/{time}, --keep N removes all but the N newest timestamped backups.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms, Value: defaultAddr},
			&cli.StringFlag{Name: "to", Usage: "new directory for the backup; {time} expands to a timestamp", Required: true},
			&cli.IntFlag{Name: "keep", Usage: "keep only the `N` newest backups in the parent directory (0: all)"},
			&cli.BoolFlag{Name: "partial", Usage: "leave out the shards that are down, and name their slots"},
			&cli.BoolFlag{Name: "allow-stale", Usage: "copy what a Raft node has, even without a majority; acknowledged writes may be missing"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			if c.Bool("allow-stale") && (c.Bool("partial") || c.Int("keep") > 0) { // it must not displace a complete backup
				return errors.New("backup: --allow-stale cannot be combined with --partial or --keep")
			}
			to, err := filepath.Abs(expandTime(c.String("to"), time.Now()))
			if err != nil {
				return fmt.Errorf("backup: %w", err)
			}
			e, err := a.server(c, "addr")
			if err != nil {
				return err
			}
			conn, err := e.dial(c.Context)
			if err != nil {
				return err
			}
			defer conn.Close()
			args := []string{"BACKUP", to}
			if c.Bool("partial") {
				args = append(args, "PARTIAL")
			} else if c.Bool("allow-stale") {
				args = append(args, "STALE")
			}
			status, err := conn.Do(args...)
			if err != nil {
				return fmt.Errorf("backup: %w", err)
			}
			fmt.Fprintln(a.data, to)
			if status.String() != "OK" {
				fmt.Fprintln(a.Err, status.String())
				if m, err := backup.Read(to); err == nil && m.Verify(to) != nil {
					fmt.Fprintln(a.Err, m.Verify(to))
				}
			}
			if n := c.Int("keep"); n > 0 {
				return prune(c.String("to"), n)
			}
			return nil
		},
	}
}

// timeMark at the end of a path stands for the time. Copies sorted by name are then sorted by age.
const timeMark = "{time}"

func expandTime(path string, now time.Time) string {
	dir, base := filepath.Split(path)
	if prefix, ok := strings.CutSuffix(base, timeMark); ok {
		entries, _ := os.ReadDir(filepath.Clean(dir + ".")) // what is wrong with the folder shows when the copy is made
		var others []string
		for _, e := range entries {
			if name, ok := strings.CutPrefix(e.Name(), prefix); ok {
				others = append(others, name)
			}
		}
		base = prefix + files.TimedName(now, others)
	}
	return filepath.Join(dir, base)
}

// prune removes the oldest copies until keep are left. It looks only at copies whose names pattern, which
// ends in {time}, has made. Partial backups are counted separately, so that they never displace a complete one.
func prune(pattern string, keep int) error {
	dir, base := filepath.Split(pattern)
	prefix, ok := strings.CutSuffix(base, timeMark)
	if !ok {
		return errors.New("backup: --keep needs --to to end in {time}")
	}
	entries, err := os.ReadDir(filepath.Clean(dir + "."))
	if err != nil {
		return fmt.Errorf("backup: %w", err)
	}
	var complete, partial []string
	for _, e := range entries { // ReadDir sorts by name
		path := filepath.Join(dir, e.Name())
		if at, ok := strings.CutPrefix(e.Name(), prefix); !ok || !e.IsDir() || !files.IsTimed(at) || backup.Unfinished(path) {
			continue
		}
		if m, err := backup.Read(path); err == nil && m.Missing != nil {
			partial = append(partial, path)
		} else {
			complete = append(complete, path)
		}
	}
	for _, copies := range [][]string{complete, partial} {
		for _, path := range copies[:max(0, len(copies)-keep)] {
			if err := os.RemoveAll(path); err != nil {
				return fmt.Errorf("backup: %w", err)
			}
		}
	}
	return nil
}

// StoreReport is the result of a check.
type StoreReport struct {
	Tables, Rows, Keys int
	Entries            int       // of the log of a cluster's node
	Faults             []string  // one line each; none: the store is intact
	LastWrite          time.Time // of the newest write in the store; zero if there was none
	Node               bool      // the directory is a cluster node's: its store is incomplete without its Raft log

	Shard *ShardReport // nil unless the store is a shard's

	// Primary is the server that the store replicates by REPLICAOF, if any. Promote then ends that link in a copy of the store.
	Primary string
	Promote func(dir string) error
}

func (a *App) checkStore(dir string) error {
	r, err := a.Check(dir)
	if err != nil {
		return err
	}
	return a.printReport(dir, r)
}

func (a *App) printReport(dir string, r StoreReport) error {
	if r.Shard != nil {
		fmt.Fprintf(a.Out, "shard %d, slots [%s]: ", r.Shard.Number, r.Shard.Slots)
	}
	fmt.Fprintf(a.Out, "%d tables, %d rows, %d keys\n", r.Tables, r.Rows, r.Keys)
	if r.Entries > 0 {
		fmt.Fprintf(a.Out, "%d entries in the Raft log, whose rows are not counted\n", r.Entries)
	}
	for _, f := range r.Faults {
		fmt.Fprintln(a.Out, "corrupt: "+f)
	}
	if len(r.Faults) > 0 {
		return fmt.Errorf("check: %s is corrupt in %d places", dir, len(r.Faults))
	}
	fmt.Fprintln(a.Out, "intact")
	return nil
}
