package reply

// The text of CLUSTER NODES, from evald, Redis or Valkey.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A Node is one line of CLUSTER NODES.
type Node struct {
	ID        string
	Host      string // without brackets; "" if the node does not know its own address
	Port, Bus int    // for clients, and for other nodes
	Epoch     uint64 // of its claim to its slots
	Failed    bool
	Myself    bool     // it is the node that has replied
	Slots     []string // each a number or a range
	Moving    bool     // it is migrating or importing a slot
}

// ParseNodes reads the reply of CLUSTER NODES.
func ParseNodes(text string) (nodes []Node, err error) {
	for line := range strings.Lines(text) {
		words := strings.Fields(line)
		if len(words) < 8 {
			return nil, fmt.Errorf("CLUSTER NODES has an unexpected line: %.100q", line)
		}
		flags := strings.Split(words[2], ",")
		n := Node{ID: words[0], Failed: slices.Contains(flags, "fail"), Myself: slices.Contains(flags, "myself")}
		addr, _, _ := strings.Cut(words[1], ",") // a host name may follow
		addr, bus, _ := strings.Cut(addr, "@")
		colon := strings.LastIndexByte(addr, ':')
		n.Host = strings.Trim(addr[:max(0, colon)], "[]")
		n.Bus, _ = strconv.Atoi(bus)
		n.Epoch, _ = strconv.ParseUint(words[6], 10, 64)
		if n.Port, err = strconv.Atoi(addr[colon+1:]); err != nil {
			return nil, fmt.Errorf("CLUSTER NODES has an unexpected address: %.100q", words[1])
		}
		n.Slots = slices.DeleteFunc(words[8:], func(slot string) bool { return slot[0] == '[' })
		n.Moving = len(n.Slots) < len(words)-8
		nodes = append(nodes, n)
	}
	return nodes, nil
}
