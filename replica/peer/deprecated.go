package peer

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster"
)

// SplitAddress reads HOST:PORT. The port must leave room for that of the node connections.
//
// Deprecated: use cluster.ParseAddr, which also reads a peer port.
func SplitAddress(addr string) (host string, port int, err error) {
	host, text, err := net.SplitHostPort(addr)
	if err == nil {
		port, err = strconv.Atoi(text)
	}
	if err != nil || host == "" || port <= 0 || port+PortOffset > 65535 {
		return "", 0, fmt.Errorf("%q is not HOST:PORT with a port of at most %d", addr, 65535-PortOffset)
	}
	return host, port, nil
}

// ParseList reads the addresses that --cluster names, separated by commas.
//
// Deprecated: use Locate, which also reads peer ports.
func ParseList(list string) ([]string, error) {
	var addrs []string
	for _, addr := range strings.Split(list, ",") {
		host, port, err := SplitAddress(strings.TrimSpace(addr))
		if err != nil {
			return nil, fmt.Errorf("--cluster: %w", err)
		}
		addr = address(host, port)
		if slices.Contains(addrs, addr) {
			return nil, fmt.Errorf("--cluster names %s twice", addr)
		}
		addrs = append(addrs, addr)
	}
	return addrs, nil
}

// DialShard is DialNode for a node with the default peer port.
//
// Deprecated: use DialNode.
func (t *Transport) DialShard(ctx context.Context, host string, port int) (net.Conn, error) {
	return t.DialNode(ctx, cluster.Node{Host: host, Port: port})
}
