package server

import (
	"errors"
	"net"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine"
)

// ClusterStore is a Store whose turns are committed by a majority of several nodes. One of them leads: its clients may
// write. The others follow.
type ClusterStore interface {
	Store
	// View returns what this node knows of the cluster. When there is a new View, Notify's function is called. Any
	// goroutine may call View.
	View() *cluster.View
	// Follow gives w the rows of committed entries that the keyspace lacks: whole entries, about 1 MB at most, beginning
	// behind those that Load has given. rest reports that there are more. The loop calls Follow in every turn while this
	// node does not lead.
	Follow(w engine.RowWriter) (rest bool, err error)
	// Lead is called when View().Elected is true and Follow has nothing more to give. If it returns true, this node leads
	// now: the keyspace may write, and every turn handed over is proposed to the other nodes.
	Lead() bool
	// Resign is called when the loop sees that this node has lost the lead. If clean is true, every turn handed over was
	// committed, and Follow goes on from there. Otherwise the keyspace has uncommitted changes: see repairStore and ErrReload.
	Resign() (clean bool)
	// MayRead reports whether replies that show only durable data may leave now: this node holds a lease. If it does not, the
	// loop ends the turn by a Commit without rows, and these replies wait for that turn. It is durable when a majority has
	// confirmed, after Commit, that this node still leads.
	MayRead() bool
	// ReadIndex is for followers. It asks the leader how far the log is committed, and calls ready when Follow has given all
	// entries up to there. ok is false if the leader did not answer. ready may run on any goroutine.
	ReadIndex(ready func(ok bool))
	// Transfer gives the lead to another node, or to the one whose log is longest if to is 0. Change adds or removes a node.
	// Only the leader can do either. done may run on any goroutine.
	Transfer(to uint64, done func(error))
	Change(c cluster.Change, done func(error))
	// Dial connects this server to the one of another node. Both nodes have proved that they know the cluster's secret, so
	// each server believes what the other one says of its clients. Any goroutine may call Dial.
	Dial(node uint64) (net.Conn, error)
	// Accept names the function that takes the connections which other servers have dialled. It is called on a goroutine of
	// its own for each. nil refuses them again.
	Accept(f func(net.Conn))
}

// A meetStore is a ClusterStore that can add a node of which only the address is known.
type meetStore interface {
	Meet(n cluster.Node, done func(error))
}

// ErrReload is what Serve returns when the keyspace no longer holds what the cluster has committed. The caller closes the
// server and makes a new one on the same store, which loads the keyspace again.
var ErrReload = errors.New("server: the keyspace must be loaded again from its store")
