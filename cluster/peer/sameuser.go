package peer

// Every process can prove an empty secret. So a node without a secret connects only with processes of its own operating system user, who
// can read its data directory anyway. Any goroutine may call this.

import (
	"net"
	"os"
	"runtime"

	"github.com/prometheus/procfs"
)

var errOtherUser = refused{"without a cluster-secret, all nodes must run on one machine as one user"}

// checkSameUser returns errOtherUser unless this user has the other end of nc. Only Linux tells who has a socket: elsewhere it is enough
// that the other end is on this machine.
func checkSameUser(nc net.Conn) error {
	near, isTCP := nc.LocalAddr().(*net.TCPAddr)
	far, _ := nc.RemoteAddr().(*net.TCPAddr)
	if !isTCP || runtime.GOOS != "linux" && far.IP.IsLoopback() {
		return nil
	}
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return errOtherUser
	}
	//lint:ignore SA1019 The alternative is netlink's sock_diag, which some kernels and sandboxes lack.
	for _, table := range []func() (procfs.NetTCP, error){proc.NetTCP, proc.NetTCP6} {
		sockets, _ := table() // a kernel without IPv6 has no second table
		for _, s := range sockets {
			isFarEnd := int(s.LocalPort) == far.Port && int(s.RemPort) == near.Port && s.LocalAddr.Equal(far.IP) && s.RemAddr.Equal(near.IP)
			// A socket that its process has closed has no inode, and is listed as root's.
			if isFarEnd && s.Inode != 0 && int(s.UID) == os.Geteuid() {
				return nil
			}
		}
	}
	return errOtherUser
}
