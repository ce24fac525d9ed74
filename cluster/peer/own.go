package peer

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/evald/evald/cluster"
)

// Locate reads the addresses that --cluster names, separated by commas, and finds this node among them as Own does. peerPort is this
// node's cluster-port, or 0. An address without a peer port has it as far from its client port as this node's cluster-port is.
func Locate(ctx context.Context, list, addr string, peerPort int) (members []cluster.Node, self cluster.Node, err error) {
	entries := strings.Split(list, ",")
	var addrs []string
	for i, entry := range entries {
		entries[i] = strings.TrimSpace(entry)
		host, port, _, err := cluster.SplitAddr(entries[i])
		if err != nil {
			return nil, self, fmt.Errorf("--cluster: %w", err)
		}
		if slices.Contains(addrs, address(host, port)) {
			return nil, self, fmt.Errorf("--cluster names %s twice", address(host, port))
		}
		addrs = append(addrs, address(host, port))
	}
	own, err := Own(ctx, addrs, addr)
	if err != nil {
		return nil, self, err
	}
	offset := PortOffset
	if _, port, _, _ := cluster.SplitAddr(own); peerPort != 0 {
		offset = peerPort - port
	}
	for _, entry := range entries {
		n, err := cluster.ParseAddr(entry, offset)
		if err != nil {
			return nil, self, fmt.Errorf("--cluster: %w", err)
		}
		members = append(members, n)
	}
	self = members[slices.Index(addrs, own)]
	if peerPort != 0 && self.Peer() != peerPort {
		return nil, self, fmt.Errorf("--cluster gives this node the peer port %d, and cluster-port is %d: correct one of them",
			self.Peer(), peerPort)
	}
	return members, self, nil
}

// Own returns which address of the list is this node's: the one that equals addr, where the server listens, or else the
// only one whose host is this machine. addr may be "".
func Own(ctx context.Context, list []string, addr string) (string, error) {
	if slices.Contains(list, addr) {
		return addr, nil
	}
	_, port, _ := net.SplitHostPort(addr)
	var own []string
	var unknown error
	for _, a := range list {
		host, p, _ := net.SplitHostPort(a)
		if port != "" && p != port {
			continue
		}
		is, err := isThisMachine(ctx, host)
		if is {
			own = append(own, a)
		}
		unknown = cmp.Or(unknown, err)
	}
	switch len(own) {
	case 0:
		if unknown != nil {
			return "", fmt.Errorf("find this machine in --cluster %s: %w. Set this node's address with --addr", strings.Join(list, ","), unknown)
		}
		return "", fmt.Errorf("no address of --cluster %s resolves to this machine: set this node's address with --addr", strings.Join(list, ","))
	case 1:
		return own[0], nil
	}
	return "", fmt.Errorf("%s are all addresses of this machine: choose one with --addr", strings.Join(own, " and "))
}

// HasHostname reports whether a host is named after this machine. That needs no DNS.
func HasHostname(host string) bool {
	name, err := os.Hostname()
	return err == nil && (isShort(name, host) || isShort(host, name))
}

// isThisMachine reports whether a name or an IP address is one of this machine's. The error says that the system does not
// tell its addresses.
func isThisMachine(ctx context.Context, host string) (bool, error) {
	// The name may be unknown to DNS as long as the node does not run: so it is in Kubernetes.
	if HasHostname(host) {
		return true, nil
	}
	ips, err := net.DefaultResolver.LookupIP(ctx, "ip", host)
	if err != nil {
		return false, nil // another machine, which does not run yet
	}
	if slices.ContainsFunc(ips, net.IP.IsLoopback) {
		return true, nil
	}
	addrs, err := net.InterfaceAddrs()
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && slices.ContainsFunc(ips, n.IP.Equal)
	}), err
}

// isShort reports whether short is the whole name, or its first parts.
func isShort(short, name string) bool {
	return strings.HasPrefix(strings.ToLower(name)+".", strings.ToLower(short)+".")
}

// OnlyLoopback reports whether no other machine can reach any address of the list.
func OnlyLoopback(list []string) bool {
	return !slices.ContainsFunc(list, func(addr string) bool {
		host, _, _ := net.SplitHostPort(addr)
		return !IsLoopback(host)
	})
}

// IsLoopback reports whether a host is an address or the name of the loopback interface.
func IsLoopback(host string) bool {
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
