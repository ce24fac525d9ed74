package salvage

// A server or Raft group without shards. The planner sees it as one shard that owns every slot.

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/evald/evald/cluster/shard/recovery"
	"github.com/evald/evald/internal/files"
)

// checkKinds sets j.unsharded, and refuses a mix of shards and unsharded data.
func (j *Job) checkKinds(copies []*recovery.Copy) error {
	i := slices.IndexFunc(copies, func(c *recovery.Copy) bool { return j.stores[c].unsharded })
	j.unsharded = i >= 0
	if j.unsharded && (j.Addr != "" || slices.ContainsFunc(copies, func(c *recovery.Copy) bool { return !j.stores[c].unsharded })) {
		return fmt.Errorf("%s has the data of an unsharded server, so it cannot be combined with shards or --addr", copies[i].Name)
	}
	return nil
}

// preferred returns the copies that the operator has ranked highest. Unsharded stores record no lineage, so the planner never finds
// them diverged, and would not look at the preference.
func preferred(copies []*recovery.Copy) []*recovery.Copy {
	best := slices.MaxFunc(copies, func(a, b *recovery.Copy) int { return cmp.Compare(a.Preference, b.Preference) })
	return slices.DeleteFunc(copies, func(c *recovery.Copy) bool { return c.Preference < best.Preference })
}

// installUnsharded makes the chosen copy the store of j.Dir.
func (j *Job) installUnsharded(c *recovery.Copy) error {
	st := j.stores[c]
	dir := st.dir
	if !st.scratch {
		dir = j.scratch("new")
		if err := files.CopyTree(filepath.Join(st.dir, "store"), filepath.Join(dir, "store")); err != nil {
			return err
		}
	}
	if st.primary != "" { // a resumed link would overwrite what has been restored
		if j.Promote == nil {
			return errors.New(c.Name + " is a replica of " + st.primary)
		}
		if err := j.Promote(dir); err != nil {
			return err
		}
		fmt.Fprintf(j.Out, "%s is of a replica of %s; the restored server will be a primary\n", c.Name, st.primary)
	}
	if err := j.installFirst(dir); err != nil {
		return err
	}
	fmt.Fprintf(j.Out, "recovered %d keys to %s\nnext: start with --dir %[2]s\n"+
		"      with --cluster, start the other nodes with empty directories, and never start an old node's directory again\n", st.keys, j.Dir)
	return nil
}
