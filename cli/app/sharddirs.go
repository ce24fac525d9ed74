package app

// This file checks the directories of a machine's shards before any of them starts.

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/cluster/shard/mesh"
	"github.com/evald/evald/cluster/shard/topo"
	"github.com/evald/evald/persistence"
)

const shardDirPrefix = "shard-"

func (p *shardPlan) dir(index int) string {
	if index == 0 {
		return p.Dir
	}
	return filepath.Join(p.Dir, shardDirPrefix+strconv.Itoa(index))
}

// isFirst reports whether the directory with an index is that of shard 0.
func (p *shardPlan) isFirst(index int) bool { return index == 0 && p.Options.Join == "" }

// indexes returns those of the directories that exist, the highest first.
func (p *shardPlan) indexes() []int {
	list := []int{0}
	entries, _ := os.ReadDir(p.Dir) // the server reports what is wrong with it
	for _, e := range entries {
		if i, _ := strconv.Atoi(strings.TrimPrefix(e.Name(), shardDirPrefix)); i > 0 && filepath.Base(p.dir(i)) == e.Name() {
			list = append(list, i)
		}
	}
	slices.SortFunc(list, func(a, b int) int { return b - a })
	return list
}

// readState returns the state of a directory. A cluster that has moved to another address as a whole may be a copy, so
// it gets none, like a restored backup.
func (p *shardPlan) readState(index int) (mesh.State, error) {
	s, err := mesh.ReadState(p.dir(index))
	own := p.node(p.addr(0), index)
	switch r := s.Known.Registry; {
	case err != nil || s.Group == "":
		return s, err
	case s.Index != index:
		return s, fmt.Errorf("%s is in the wrong place: it was created as %s", p.dir(index), p.dir(s.Index))
	case s.Node.FullAddr() == own.FullAddr():
		return s, nil
	case s.Node.Addr() == own.Addr() && s.Replicated && !p.Options.Rejoin:
		return s, errPeerPort(s.Node, own)
	case r != nil && !p.Options.Rejoin && (s.Replicated ||
		slices.ContainsFunc(r.Entries, func(e topo.Entry) bool { return e.Machines != "" && !e.Removed })):
		return s, fmt.Errorf("other machines know %s as %s, not %s: start it with the old address",
			p.dir(index), s.Node.FullAddr(), own.FullAddr())
	}
	return mesh.State{}, nil
}

// readClaim returns the ownership row of a directory's store, or nil.
func (p *shardPlan) readClaim(index int) (claim *topo.Claim, err error) {
	dir := p.dir(index)
	if !persistence.Exists(dir) || p.Options.Rejoin || peer.Abandoned(dir) {
		return nil, nil
	}
	row, hasData, err := persistence.Peek(persistence.Options{Dir: dir}, "!slots")
	if err == nil && row != nil {
		err = json.Unmarshal(row, &claim)
	}
	if err == nil && claim == nil && hasData && !p.isFirst(index) {
		err = fmt.Errorf("%s has the data of an unsharded server: a new shard needs an empty directory", dir)
	}
	return claim, err
}

// known merges what the directories remember of the cluster.
func (p *shardPlan) known() (*topo.Table, error) {
	t := new(topo.Table)
	recovered, err := mesh.ReadRecovered(p.Dir)
	if err != nil {
		return nil, err
	}
	t.Merge(recovered)
	for _, i := range p.indexes() {
		s, err := p.readState(i)
		if err != nil {
			return nil, err
		}
		if r := s.Known.Registry; r != nil && t.Registry != nil && r.Incarnation != t.Registry.Incarnation {
			return nil, p.errForeign(i)
		}
		t.Merge(s.Known)
	}
	return t, nil
}

func (p *shardPlan) errForeign(index int) error {
	return fmt.Errorf("%s and the shard directories after it belong to different clusters", p.dir(index))
}

// identify returns which shard a directory holds, or nil.
func (p *shardPlan) identify(index int) (*topo.Claim, error) {
	if s, _ := p.readState(index); s.Number() >= 0 && persistence.Exists(p.dir(index)) { // known reports errors
		return &topo.Claim{Cluster: s.Known.Registry.Cluster, Shard: s.Number()}, nil
	}
	return p.readClaim(index)
}

func (p *shardPlan) checkDirectories() error {
	known, err := p.known()
	if err != nil {
		return err
	}
	id, found := "", map[int]string{}
	for _, i := range p.indexes() {
		c, err := p.identify(i)
		if err != nil {
			return err
		}
		if c == nil {
			continue
		}
		id = cmp.Or(id, c.Cluster)
		switch e := known.Registry.Entry(c.Shard); {
		case c.Cluster != id:
			return p.errForeign(i)
		case found[c.Shard] != "":
			return fmt.Errorf("%s and %s both hold shard %d", p.dir(i), found[c.Shard], c.Shard)
		case i >= p.Options.Shards && (e == nil || !e.Removed):
			return errTooFew(i, c.Shard)
		case c.Shard != 0 && p.isFirst(i):
			return fmt.Errorf("%s holds shard %d, not shard 0: start with --join, or use the right directory", p.Dir, c.Shard)
		case c.Shard == 0 && !p.isFirst(i):
			return fmt.Errorf("%s holds shard 0, which must be in --dir itself and start without --join", p.dir(i))
		}
		found[c.Shard] = p.dir(i)
	}
	if p.Members == nil && p.isFirst(0) && len(found) > 0 && found[0] == "" {
		return topo.Lost(0)
	}
	return p.checkMissing(known, found)
}

// checkMissing looks for shards of this machine whose directories are gone.
func (p *shardPlan) checkMissing(known *topo.Table, found map[int]string) error {
	first, err := p.readState(0)
	if err != nil || first.Number() < 0 {
		return err
	}
	for number, e := range known.Registry.Entries {
		switch r := known.Record(number); {
		case e.Machines != first.Machines || e.Removed || found[number] != "":
		case e.Index >= p.Options.Shards:
			return errTooFew(e.Index, number)
		case p.Members == nil && r != nil && r.Generation == e.Generation && r.Slots.Len() > 0 &&
			(number == 0 || number != p.Options.ResetShard):
			return topo.Lost(number)
		}
	}
	return nil
}

func errTooFew(index, number int) error {
	return fmt.Errorf("--shards must be at least %d, unless you drain shard %d and run CLUSTER FORGETSHARD", index+1, number)
}

// refuseSharded stops an unsharded start in a shard's directory. The server checks the store itself as well.
func refuseSharded(dir string) error {
	if s, _ := mesh.ReadState(dir); s.Number() >= 0 {
		return mesh.ErrUnsharded
	}
	return nil
}

// checkShards applies the checks of a start to a stopped machine's directory.
func checkShards(dir string) error {
	first, err := mesh.ReadState(dir)
	if err != nil || first.Number() < 0 || first.Index != 0 {
		return err
	}
	p := &shardPlan{Dir: dir, Host: first.Node.Host, Port: first.Node.Port,
		PeerPorts: map[string]int{first.Node.Addr(): first.Node.PeerPort}}
	p.Options.Shards = math.MaxInt
	if first.Number() != 0 {
		p.Options.Join = "another machine"
	}
	for _, i := range p.indexes() {
		state, _ := p.readState(i) // checkDirectories reports errors
		claim, err := p.readClaim(i)
		if err == nil && claim != nil && state.Number() >= 0 && claim.Shard != state.Number() {
			return fmt.Errorf("the store in %s holds shard %d, not shard %d", p.dir(i), claim.Shard, state.Number())
		}
	}
	return p.checkDirectories()
}
