// Package salvage is the plan of `evald restore`. It examines directories, archives and running shards, has package recovery make a
// plan, and carries that out: it writes a store for each shard that does not run, and tells the running ones their slots.
//
// It never changes the directories that it reads. The new stores appear only after the running shards have changed, so an
// interrupted run can simply be repeated.
package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/cluster/shard/backup"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/files"
)

// A Job is one recovery.
type Job struct {
	From   []string // data directories, backups and archives
	Prefer []string // of those, or parts of them: what to keep of copies that have diverged. The first counts most
	Addr   string   // of any running node, or ""
	Dial   remote.Dial
	Dir    string // for the rebuilt shards; "" removes the lost shards instead
	Out    io.Writer

	// Catalog is the entry of From to whose catalog all shards return. Without it they keep the newest.
	Catalog string

	// Archives has the entries of From that are archives. Each function restores its archive's stores into a new directory.
	Archives map[string]func(ctx context.Context, dir string) error
	Until    time.Time // unless it is zero, directories that were written at or after it are refused

	// Confirm returns nil to apply the plan that has been printed. routine says that no running shard is involved, and that every
	// shard and every slot has a whole copy.
	Confirm func(routine bool) error
	// Replay makes a standalone store in dir from the directory of a Raft node.
	Replay func(from, dir string) (Position, error)
	// Promote ends the replication of the store in dir from a primary.
	Promote func(dir string) error
	// SharesParameter reports whether a stored parameter belongs to the catalog.
	SharesParameter func(name string) bool

	stores    map[*recovery.Copy]*store
	running   *survey
	known     topo.Table
	unsharded bool
}

// A Position is how far a Raft node's log went.
type Position struct {
	Term, Index, Unconfirmed uint64
	Committed                int64 // see recovery.Copy
}

func (j *Job) scratch(name ...string) string {
	return filepath.Join(j.Dir, "recover.part", filepath.Join(name...))
}

// Run returns nil once the whole plan is applied.
func (j *Job) Run(ctx context.Context) (err error) {
	if j.Dir != "" {
		if _, err := os.Stat(filepath.Join(j.Dir, mesh.StateFile)); err == nil {
			return fmt.Errorf("%s still belongs to a shard: use an empty directory", j.Dir)
		}
		if err := os.RemoveAll(j.scratch()); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, os.RemoveAll(j.scratch())) }()
	}
	plan, err := j.plan(ctx)
	if err != nil {
		return err
	}
	j.print(plan)
	if !slices.ContainsFunc(plan.Shards, func(s recovery.Shard) bool { return s.Action != recovery.Keep }) {
		fmt.Fprintln(j.Out, "nothing to recover: every shard runs, and every slot has one owner")
		return nil
	}
	if plan.Undecided() && len(j.Prefer) > 0 {
		return errors.New("more copies have diverged, so nothing was changed: name the one to keep with another --prefer, after the others")
	}
	if plan.Undecided() {
		return errors.New("copies have diverged, so nothing was changed: name the one to keep with --prefer")
	}
	if err := j.Confirm(j.routine(plan)); err != nil {
		return err
	}
	if j.unsharded {
		return j.installUnsharded(plan.Shards[0].Base)
	}
	return j.apply(ctx, plan)
}

func (j *Job) plan(ctx context.Context) (*recovery.Plan, error) {
	stored, err := j.examineAll(ctx)
	if err != nil {
		return nil, err
	}
	for attempt := 0; ; attempt++ {
		if j.running, err = j.survey(ctx); err != nil {
			return nil, err
		}
		copies := slices.Concat(j.running.copies(), stored)
		if err := j.rank(copies); err != nil {
			return nil, err
		}
		if j.unsharded {
			copies = preferred(copies)
		}
		j.mergeTopologies(stored)
		plan, err := recovery.New(copies, &j.known, j.Dir != "")
		if err == nil && j.Catalog != "" {
			return plan, j.revertCatalog(plan, copies)
		}
		if !errors.Is(err, recovery.ErrMoving) || attempt == maxAttempts || !ctxtime.Sleep(ctx, retryDelay) {
			return plan, err
		}
	}
}

// revertCatalog applies Catalog.
func (j *Job) revertCatalog(plan *recovery.Plan, copies []*recovery.Copy) error {
	if j.unsharded {
		return errors.New("--catalog-from is for shards: without them, one source supplies everything")
	}
	chosen := slices.DeleteFunc(slices.Clone(copies), func(c *recovery.Copy) bool { return c.Running || j.stores[c].source != j.Catalog })
	return plan.RevertCatalog(chosen, copies)
}

// rank applies Prefer. A directory stands for all its shards.
func (j *Job) rank(copies []*recovery.Copy) error {
	absolute := func(path string) string {
		path, _ = filepath.Abs(path) // without a working directory, the stores could not have been read
		return path
	}
	for i, name := range j.Prefer {
		found := false
		for _, c := range copies {
			if c.Name == name || !c.Running && (j.stores[c].source == name || slices.Contains(storeDirs(absolute(name)), absolute(c.Name))) {
				c.Preference, found = max(c.Preference, len(j.Prefer)-i), true
			}
		}
		if !found {
			return fmt.Errorf("--prefer %s is not among the --from directories", name)
		}
	}
	return nil
}

// mergeTopologies keeps what the newest incarnation knew. A backup may stem from an earlier one, whose versions are unrelated.
func (j *Job) mergeTopologies(stored []*recovery.Copy) {
	var updates []topo.Update
	for _, n := range j.running.nodes {
		updates = append(updates, n.Known)
	}
	stored = slices.Clone(stored)
	slices.SortStableFunc(stored, func(a, b *recovery.Copy) int {
		return cmp.Or(cmp.Compare(b.Preference, a.Preference), cmp.Compare(b.Time, a.Time))
	})
	for _, c := range stored {
		updates = append(updates, j.stores[c].known...)
	}
	j.known = topo.Table{}
	for _, u := range updates {
		if r := j.known.Registry; u.Registry != nil && (r == nil || r.Incarnation == u.Registry.Incarnation) {
			j.known.Merge(u)
		}
	}
}

func (j *Job) routine(plan *recovery.Plan) bool {
	return j.Addr == "" && !slices.ContainsFunc(plan.Shards, func(s recovery.Shard) bool {
		return s.Base == nil || slices.ContainsFunc(s.Pieces, func(p recovery.Piece) bool { return p.Whole == nil })
	})
}

func (j *Job) apply(ctx context.Context, plan *recovery.Plan) error {
	var rebuilt []int
	for i := range plan.Shards {
		if s := &plan.Shards[i]; s.Action == recovery.Rebuild {
			keys, err := j.rebuild(ctx, plan, s, backup.Dir(j.scratch("new"), len(rebuilt)))
			if err != nil {
				return fmt.Errorf("rebuild shard %d: %w; nothing was changed", s.Shard, err)
			}
			fmt.Fprintf(j.Out, "shard %d: recovered %d keys to %s\n", s.Shard, keys, backup.Dir(j.Dir, len(rebuilt)))
			rebuilt = append(rebuilt, s.Shard)
		}
	}
	if err := j.changeRunning(ctx, plan); err != nil {
		return fmt.Errorf("incomplete: %w. Run the command again", err)
	}
	if len(rebuilt) == 0 {
		fmt.Fprintln(j.Out, "next: run evald cluster status --check. Never start a lost shard's directory again")
		return nil
	}
	if err := j.install(rebuilt); err != nil {
		return fmt.Errorf("incomplete: %w. Empty %s, and run the command again", err, j.Dir)
	}
	join := ""
	if rebuilt[0] != 0 {
		join = " --join " + j.running.leader(0).addr
	}
	fmt.Fprintf(j.Out, "next: start with --dir %s --shards %d%s, and run evald cluster status --check\n"+
		"      with --cluster, start the other machines with empty directories, all with --shards %[2]d%[3]s\n"+
		"      never start an old directory of these shards again\n", j.Dir, len(rebuilt), join)
	return nil
}

// install moves the new stores into place, the first one last.
func (j *Job) install(rebuilt []int) error {
	for i := 1; i < len(rebuilt); i++ {
		if err := os.Rename(backup.Dir(j.scratch("new"), i), backup.Dir(j.Dir, i)); err != nil {
			return err
		}
	}
	var known *topo.Update // without running shards, the result is a separate cluster, like a restored backup
	if rebuilt[0] == 0 && j.Addr != "" {
		known = new(topo.Update)
		*known = j.known.Snapshot()
	}
	if err := errors.Join(mesh.WriteRecovered(j.Dir, known), files.SyncDir(os.Open, j.Dir)); err != nil {
		return err
	}
	return j.installFirst(j.scratch("new"))
}

// installFirst moves the store of a scratch directory into place, which makes j.Dir startable.
func (j *Job) installFirst(from string) error {
	if err := os.Rename(filepath.Join(from, "store"), filepath.Join(j.Dir, "store")); err != nil {
		return err
	}
	return files.SyncDir(os.Open, j.Dir)
}
