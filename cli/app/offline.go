package app

// This file verifies and recovers data directories that no server is using.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cli/salvage"
	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/replica"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/persistence"
	"github.com/evald/evald/server"
)

// check verifies a store, and the Raft log if dir is a node's. Rows of functions, scripts and users are read but not run.
func check(dir string) (cli.StoreReport, error) {
	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	for prefix := byte('A'); prefix <= 'Z'; prefix++ {
		ks.RegisterRows(prefix, anyRow{})
	}
	r, err := persistence.Check(persistence.Options{Dir: dir}, ks)
	if err != nil {
		return cli.StoreReport{}, err
	}
	report := cli.StoreReport{Tables: r.Tables, Rows: r.Rows, Keys: r.Keys, Faults: r.Faults}
	if ks.Now() != 0 {
		report.LastWrite = time.UnixMilli(ks.Now())
	}
	if o := ks.Ownership(); o != nil {
		report.Shard = &cli.ShardReport{Cluster: o.Cluster, Number: o.Shard, Slots: o.Slots.String()}
	}
	if ks.Linked() {
		report.Primary, report.Promote = ks.Link().Primary, func(dir string) error { return promote(ks, dir) }
	}
	if report.Node, err = persistence.NeedsRaftLog(dir); err != nil {
		return report, err
	}
	self, err := peer.StoredIdentity(dir)
	if errors.Is(err, fs.ErrNotExist) && !report.Node {
		return report, nil
	}
	report.Node = true
	if err == nil {
		report.Entries, err = replica.CheckLog(dir, self.ID, r.Commit)
	}
	if err != nil {
		report.Faults = append(report.Faults, raftLogFault+err.Error())
	}
	return report, nil
}

// promote ends the link of the store in dir, from a copy of which ks was loaded.
func promote(ks *engine.Keyspace, dir string) error {
	if ks.Link().Stage == engine.LinkLoading {
		return errors.New("the backup was taken during a full sync and has only a part of the keys")
	}
	store, err := persistence.Open(persistence.Options{Dir: dir, BallastBytes: -1})
	if err != nil {
		return err
	}
	ks.EncodePromotion(store.Batch())
	store.Commit(1)
	return errors.Join(store.Sync(), store.Close())
}

const (
	raftLogFault = "the Raft log: "
	nodeScratch  = "node" // where recoverNode copies the node's directory
)

// recoverNode makes a standalone store in dir from a copy of a node's directory. The caller removes the rest of dir.
func recoverNode(from, dir string, skipLog bool) (none cli.Recovery, err error) {
	report, err := check(from)
	if err != nil {
		return none, err
	}
	if !report.Node {
		return none, fmt.Errorf("%s is not the directory of a cluster node: use evald restore", from)
	}
	for _, fault := range report.Faults {
		if !strings.HasPrefix(fault, raftLogFault) {
			return none, fmt.Errorf("%s is corrupt: %s. Use another node or a backup", from, fault)
		}
		if !skipLog {
			return none, fmt.Errorf("cannot read %s. --skip-log recovers the older state without it", fault)
		}
	}
	scratch := filepath.Join(dir, nodeScratch)
	var self peer.Identity
	if !skipLog {
		if self, err = peer.StoredIdentity(from); err != nil {
			return none, err
		}
		if err := files.CopyTree(filepath.Join(from, "log"), filepath.Join(scratch, "log")); err != nil {
			return none, err
		}
	}
	if err := files.CopyTree(filepath.Join(from, "store"), filepath.Join(scratch, "store")); err != nil {
		return none, err
	}
	r, err := replica.Recover(scratch, self.ID, dir)
	r.Committed = max(r.Committed, report.LastWrite.UnixMicro()) // the store has only committed entries
	return cli.Recovery(r), err
}

// recoverShards plans and applies a recovery.
func recoverShards(ctx context.Context, r cli.ShardRecovery) error {
	if !r.Unsharded && r.Addr == "" && !slices.ContainsFunc(r.From, salvage.Sharded) {
		return cli.ErrNotSharded
	}
	parameters, err := new(server.Options).Parameters()
	if err != nil {
		return err
	}
	job := salvage.Job{From: r.From, Prefer: r.Prefer, Addr: r.Addr, Dial: r.Dial, Dir: r.Dir, Out: r.Out, Confirm: r.Confirm,
		Archives: r.Archives, Until: r.Until, Catalog: r.Catalog}
	job.Promote = func(dir string) error {
		report, err := check(dir)
		if err != nil || report.Promote == nil {
			return err
		}
		return report.Promote(dir)
	}
	job.Replay = func(from, dir string) (salvage.Position, error) {
		at, err := recoverNode(from, dir, r.SkipLog)
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, nodeScratch)))
		return salvage.Position{Term: at.Term, Index: at.Index, Unconfirmed: at.Unconfirmed, Committed: at.Committed}, err
	}
	job.SharesParameter = func(name string) bool {
		p := parameters.Find(name)
		return p != nil && !p.PerNode && name != "tls-port"
	}
	return job.Run(ctx)
}

// anyRow accepts every row that is not a key.
type anyRow struct{}

func (anyRow) Row([]byte) ([]byte, bool) { return nil, false }
func (anyRow) LoadRow(_, _ []byte) error { return nil }
func (anyRow) SetRow(_, _ []byte)        {}
func (anyRow) DropRow([]byte)            {}
