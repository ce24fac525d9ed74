package app

// Which entry of --cluster a node is.

import (
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/cli"
	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/peer"
)

// ownAddress returns the address by which peer.Locate finds this node. A node that has been a member is what its directory says: after
// a move to another IP address, DNS may for a while give this machine another node's name, or several.
//
// Evidence that needs no DNS still counts, so that a directory on the wrong machine is refused: --addr, the hostname, and IP addresses in
// the list.
func ownAddress(o cli.ServeOptions, dir string) string {
	id, err := peer.StoredIdentity(dir)
	if err != nil || net.ParseIP(id.Host) != nil {
		return o.Addr
	}
	var members []string
	for entry := range strings.SplitSeq(o.Cluster, ",") {
		host, port, _, _ := cluster.SplitAddr(strings.TrimSpace(entry)) // Locate reports an error
		if peer.HasHostname(host) && !peer.HasHostname(id.Host) {
			return o.Addr
		}
		members = append(members, net.JoinHostPort(host, strconv.Itoa(port)))
	}
	_, port, _ := net.SplitHostPort(o.Addr)
	if o.Rejoin || slices.Contains(members, o.Addr) || !slices.Contains(members, id.Addr()) || port != "" && port != strconv.Itoa(id.Port) {
		return o.Addr
	}
	return id.Addr()
}
