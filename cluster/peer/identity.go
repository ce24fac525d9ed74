package peer

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/files"
)

// Identity says which member of which cluster a data directory is. It stands in the file "replica" beside the store, and
// not in it: a copy of the store that another node takes must not carry it. A directory that was emptied gets a new one,
// because a node that has forgotten its votes must not vote under its old id.
type Identity struct {
	Cluster string // UUID; "" while the node belongs to none
	ID      uint64
	Host    string // the address that the node has for clients
	Port    int
	Founder bool `json:",omitempty"` // the node has to found the cluster, with what its store holds
	Member  bool `json:",omitempty"` // the node is or was a member: its store says of which nodes the cluster consists

	PeerPort int `json:",omitempty"` // 0: the default
}

// Node returns the node's id and address.
func (i Identity) Node() cluster.Node {
	return cluster.Node{ID: i.ID, Host: i.Host, Port: i.Port}.WithPeer(cmp.Or(i.PeerPort, i.Port+PortOffset))
}

// fullAddr returns the node's address as Self.List has it.
func (i Identity) fullAddr() string {
	n := i.Node()
	return n.FullAddr()
}

// Addr returns the node's address for clients.
func (i Identity) Addr() string { return address(i.Host, i.Port) }

const identityFile = "replica"

// ReadIdentity reads the identity of a data directory. One that belongs to no cluster, or shall forget the one that it has,
// gets a new id. The file is written when the node has found its cluster.
func ReadIdentity(dir, host string, port int, forget bool) (Identity, error) {
	i, err := StoredIdentity(dir)
	if forget || errors.Is(err, fs.ErrNotExist) {
		return Identity{ID: newID(), Host: host, Port: port}, nil
	}
	switch {
	case err != nil:
		return i, err
	case i.Host != host || i.Port != port:
		return i, fmt.Errorf("the data in %s belongs to node %s, and this is %s: start it with the old name, or with an empty directory",
			dir, i.Addr(), address(host, port))
	}
	return i, nil
}

// StoredIdentity reads the identity of a data directory. If it has none, the error is an fs.ErrNotExist.
func StoredIdentity(dir string) (i Identity, err error) {
	return identityIn(filepath.Join(dir, identityFile))
}

func identityIn(path string) (i Identity, err error) {
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &i)
	}
	if err != nil {
		return i, fmt.Errorf("read the node identity: %w", err)
	}
	if i.Cluster == "" || i.ID == 0 {
		return i, fmt.Errorf("%s is corrupt: empty the directory, and the node joins the cluster again", path)
	}
	return i, nil
}

// Write writes the identity of a data directory. It is on disk when Write returns.
func (i Identity) Write(dir string) error {
	err := os.MkdirAll(dir, files.PrivateDir)
	if err == nil {
		err = files.Replace(filepath.Join(dir, identityFile), func(f *os.File) error { return json.NewEncoder(f).Encode(i) })
	}
	if err != nil {
		return fmt.Errorf("write the node identity: %w", err)
	}
	return nil
}

// newID returns the id of a new node. Random ids are never used again.
func newID() uint64 {
	var b [8]byte
	for {
		_, _ = rand.Read(b[:]) // never fails
		if id := binary.BigEndian.Uint64(b[:]); id != 0 {
			return id
		}
	}
}

// newUUID returns the name of a new cluster.
func newUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}
