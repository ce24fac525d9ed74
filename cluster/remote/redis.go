package remote

// The discovery of a Redis Cluster, which has no CLUSTER TOPOLOGY. evald answers these commands too.

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// IsRedisCluster reports whether INFO server describes a node of a Redis or Valkey cluster.
func IsRedisCluster(info reply.Info) bool {
	return (info["redis_mode"] == "cluster" || info["server_mode"] == "cluster") && info["evald_version"] == ""
}

// A SlotMap is the reply to CLUSTER SLOTS, sorted by slot. It has the addresses that the cluster announces to clients.
type SlotMap []SlotRange

// A SlotRange is a run of slots, with the address of the primary that serves it.
type SlotRange struct {
	First, Last int
	Primary     string
}

// ReadSlotMap asks the server behind conn, whose address is addr.
func ReadSlotMap(conn *respclient.Client, addr string) (m SlotMap, err error) {
	v, err := conn.Do("CLUSTER", "SLOTS")
	if err != nil {
		return nil, err
	}
	for _, e := range v.Array() {
		r := e.Array()
		if len(r) < 3 || len(r[2].Array()) < 2 {
			return nil, errors.New("malformed reply to CLUSTER SLOTS")
		}
		node := r[2].Array()
		m = append(m, SlotRange{r[0].Integer(), r[1].Integer(), nodeAddr(addr, node[0].String(), node[1].String())})
	}
	slices.SortFunc(m, func(a, b SlotRange) int { return a.First - b.First })
	return m, nil
}

// Primaries returns the address of each primary, sorted.
func (m SlotMap) Primaries() (addrs []string) {
	for _, r := range m {
		addrs = append(addrs, r.Primary)
	}
	slices.Sort(addrs)
	return slices.Compact(addrs)
}

// Served returns the number of slots that have a primary.
func (m SlotMap) Served() (n int) {
	for _, r := range m {
		n += r.Last - r.First + 1
	}
	return n
}

// A Node is a line of CLUSTER NODES. Unlike a SlotMap, these include failed nodes and migrating slots.
type Node struct {
	reply.Node
	Addr  string    // fit for dialing
	Owned slots.Set // empty for a replica
}

// ReadNodes asks the server behind conn, whose address is addr.
func ReadNodes(conn *respclient.Client, addr string) ([]Node, error) {
	v, err := conn.Do("CLUSTER", "NODES")
	if err != nil {
		return nil, err
	}
	return ParseNodes(addr, v.String())
}

// ParseNodes reads the reply that the server at asked has given to CLUSTER NODES.
func ParseNodes(asked, text string) ([]Node, error) {
	lines, err := reply.ParseNodes(text)
	nodes := make([]Node, len(lines))
	for i, line := range lines {
		nodes[i] = Node{Node: line, Addr: nodeAddr(asked, line.Host, strconv.Itoa(line.Port))}
		err = cmp.Or(err, nodes[i].Owned.UnmarshalText([]byte(strings.Join(line.Slots, ","))))
	}
	return nodes, err
}
