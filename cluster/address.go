package cluster

// The address of a node: HOST:PORT for clients, and a peer port for the other nodes.

import (
	"cmp"
	"fmt"
	"net"
	"strconv"
	"strings"
)

// PeerOffset is the default distance from a node's client port to its peer port.
const PeerOffset = 10000

// Peer returns the port on which the node listens for other nodes.
func (n *Node) Peer() int { return cmp.Or(n.PeerPort, n.Port+PeerOffset) }

// Addr returns HOST:PORT, the node's address for clients.
func (n *Node) Addr() string { return net.JoinHostPort(n.Host, strconv.Itoa(n.Port)) }

// FullAddr returns HOST:PORT@PEERPORT, or HOST:PORT if the peer port is the default.
func (n *Node) FullAddr() string {
	if n.PeerPort == 0 {
		return n.Addr()
	}
	return n.Addr() + "@" + strconv.Itoa(n.PeerPort)
}

// WithPeer returns n with a peer port. The default is stored as 0, so that equal addresses compare equal.
func (n Node) WithPeer(port int) Node {
	n.PeerPort = port
	if port == n.Port+PeerOffset {
		n.PeerPort = 0
	}
	return n
}

// SplitAddr reads HOST:PORT or HOST:PORT@PEERPORT. peer is 0 if the address has none.
func SplitAddr(addr string) (host string, port, peer int, err error) {
	client, peerText, hasPeer := strings.Cut(addr, "@")
	host, portText, err := net.SplitHostPort(client)
	if err == nil {
		port, err = strconv.Atoi(portText)
	}
	if err == nil && hasPeer {
		peer, err = strconv.Atoi(peerText)
	}
	if err != nil || host == "" || !validPort(port) || hasPeer && !validPort(peer) {
		return "", 0, 0, fmt.Errorf("%q is not HOST:PORT or HOST:PORT@PEERPORT", addr)
	}
	return host, port, peer, nil
}

// ParseAddr returns the node with an address. If that has no peer port, it is the client port plus offset.
func ParseAddr(addr string, offset int) (Node, error) {
	host, port, peer, err := SplitAddr(addr)
	if err != nil {
		return Node{}, err
	}
	switch peer = cmp.Or(peer, port+offset); {
	case strings.ContainsFunc(host, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' }): // CLUSTER NODES has no escapes
		return Node{}, fmt.Errorf("%q is not a host name or an IP address", host)
	case !validPort(peer):
		return Node{}, fmt.Errorf("the peer port of %s would be %d: set cluster-port, or write %[1]s@PEERPORT", addr, peer)
	case peer == port:
		return Node{}, fmt.Errorf("the peer port of %s must differ from its client port", addr)
	}
	return Node{Host: host, Port: port}.WithPeer(peer), nil
}

func validPort(port int) bool { return port > 0 && port <= 65535 }
