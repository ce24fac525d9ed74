package console

// The findings about other nodes and shards, and about this node's readiness.

import (
	"fmt"
	"strconv"

	"github.com/evald/evald/cluster"
)

func (f *findings) cluster(now *reading) {
	cutOff := now.info["master_link_status"] == "down"
	if cutOff && now.info["cluster_enabled"] == "1" {
		f.add(true, "cluster", "This node has no contact with a leader.")
	} else if cutOff {
		f.add(true, "", "This replica has no contact with its primary, so its data may be old.")
	} else if why := now.info["unready_because"]; why != "" {
		f.add(true, "", "This node is not ready: %s.", why)
	}
	if now.Group != nil {
		f.group(now.Group)
	}
	f.shards(now)
}

// group judges the members of this node's Raft group.
func (f *findings) group(v *cluster.View) {
	var silent []string
	for _, n := range v.Nodes {
		switch {
		case !n.Alive:
			silent = append(silent, fmt.Sprintf("%s for %.0f s", n.Addr(), n.Lag.Seconds()))
		case n.Stalled:
			f.add(false, "cluster", "The disk of %s has stalled.", n.Addr())
		case n.DiskFull:
			f.add(false, "cluster", "The disk of %s is full.", n.Addr())
		case n.Behind.Seconds() >= lagSecs:
			f.add(false, "cluster", "%s is at least %.0f s behind the leader.", n.Addr(), n.Behind.Seconds())
		}
	}
	up, voters := countVoters(v.Nodes)
	if up <= voters/2 && silent != nil {
		f.add(true, "cluster", "No quorum: this node reaches %d of %d voters. Unreachable: %s.", up, voters, some(silent))
	} else if silent != nil {
		f.add(false, "cluster", "Unreachable: %s. %d of %d voters are up.", some(silent), up, voters)
	}
}

func countVoters(nodes []cluster.Node) (up, all int) {
	for _, n := range nodes {
		if n.Learner {
			continue
		}
		if all++; n.Alive {
			up++
		}
	}
	return up, all
}

// shards judges the other shards. This node hears only their leaders, which report on their followers.
func (f *findings) shards(now *reading) {
	var down, weakened []string
	for _, s := range now.Shards {
		up, voters := countVoters(s.Nodes)
		if leader := s.Node(s.Leader); leader == nil || !leader.Alive || up <= voters/2 {
			down = append(down, strconv.Itoa(s.Number))
		} else if up < voters {
			weakened = append(weakened, strconv.Itoa(s.Number))
		}
	}
	if down != nil {
		f.add(true, "cluster", "Down or unreachable: shard %s. Commands for those slots fail.", some(down))
	}
	if weakened != nil {
		f.add(false, "cluster", "A node is unreachable in shard %s.", some(weakened))
	}
}
