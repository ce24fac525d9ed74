package app

// Which new nodes a cluster without cluster-secret takes in by itself. Its nodes authenticate each other with their configured requirepass,
// or with nothing. Once that no longer logs a client in, it must not get a new node all the data either. An operator who has logged in
// can still add the node.
//
// This keeps out an evald that was merely started. The secret, or the operating system's user, keeps out other programs (cluster/peer).

import (
	"slices"

	"github.com/evald/evald/cluster/peer"
	"github.com/evald/evald/server"
)

// admission implements peer.Admission. Any goroutine may use it.
type admission struct {
	explicit bool   // cluster-secret is set, and suffices
	secret   string // otherwise what stands in for it
	firstDir string // of this machine's first shard, or of the node if it has no shards
	former   string // the cluster that firstDir was a member of before --rejoin
	server   func() *server.Server
}

// membership returns the cluster of which a directory is or was a member, or "".
func membership(dir string) string {
	id, err := peer.StoredIdentity(dir)
	if err != nil {
		id, _ = peer.AbandonedIdentity(dir)
	}
	if !id.Member {
		return ""
	}
	return id.Cluster
}

// References returns what this node has in common with the members besides the secret: a line for the default user, or a directory that
// has been admitted before.
func (a *admission) References() []string {
	list := []string{a.former, membership(a.firstDir)}
	if s := a.server(); s != nil {
		list = append(list, s.DefaultUserDigest())
	}
	return slices.DeleteFunc(list, func(reference string) bool { return reference == "" })
}

// Admits reports whether a new node with these references may join.
func (a *admission) Admits(references []string) bool {
	s := a.server()
	if a.explicit || s == nil {
		return a.explicit
	}
	rules, _ := s.LoginRules("default", a.secret)
	return rules != "" || slices.ContainsFunc(a.References(), func(own string) bool { return slices.Contains(references, own) })
}
