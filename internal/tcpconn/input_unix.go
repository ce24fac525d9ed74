//go:build unix

package tcpconn

import (
	"syscall"
)

// hasInput peeks at a non-blocking socket.
func hasInput(fd uintptr) bool {
	_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
	return err == nil || err == syscall.ECONNRESET
}
