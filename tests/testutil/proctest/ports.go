package proctest

// Ports for servers that bind them later. A port that the kernel chose for a closed listener will not do: the kernel may choose it
// again, for a listener or for an outgoing connection. So all ports lie below the ephemeral range, which starts at 32768 on Linux and
// at 49152 on macOS. The UDP port of the same number is a lock that works between test processes.

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
	"testing"
)

// portRange is where reserve looks for ports. Each port comes with those at the offsets.
type portRange struct {
	from, to int
	offsets  []int
}

func plainPorts() portRange { return portRange{12000, 17000, []int{0}} }

// nodePorts are client ports with their default peer and Sentinel ports.
func nodePorts() portRange { return portRange{7000, 10000, []int{0, 10000, 20000}} }

// reserve returns the first of n consecutive free ports. No other call, in any process, returns one of them until release is called or
// garbage-collected.
func (r portRange) reserve(n int) (first int, release func(), err error) {
	for range 1000 {
		first = r.from + rand.IntN(r.to-r.from-n+1)
		if release, err = r.lock(first, n); err == nil {
			return first, release, nil
		}
	}
	return 0, nil, fmt.Errorf("reserve %d ports between %d and %d: %w", n, r.from, r.to, err)
}

func (r portRange) lock(first, n int) (release func(), err error) {
	var locks []io.Closer
	release = func() {
		for _, lock := range locks {
			lock.Close()
		}
	}
	for _, offset := range r.offsets {
		for i := range n {
			lock, err := lockPort(first + offset + i)
			if err != nil {
				release()
				return nil, err
			}
			locks = append(locks, lock)
		}
	}
	return release, nil
}

// lockPort takes the lock before it tries the TCP port, so that it never binds a port that another test is about to use.
func lockPort(port int) (io.Closer, error) {
	lock, err := net.ListenPacket("udp", loopback(port))
	if err != nil {
		return nil, err
	}
	if err := tryPort(port); err != nil {
		lock.Close()
		return nil, err
	}
	return lock, nil
}

// tryPort fails if a TCP port is in use. It holds off forks: a child that is forked meanwhile would keep a copy of the socket, and
// with it the port.
func tryPort(port int) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return err
	}
	defer syscall.Close(fd)
	return syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}})
}

func (r portRange) reserveFor(tb testing.TB, n int) int {
	tb.Helper()
	first, release, err := r.reserve(n)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(release)
	return first
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// ReservePort is FreePort for code without a testing.TB. The port is reserved until release is called.
func ReservePort() (port string, release func(), err error) {
	first, release, err := plainPorts().reserve(1)
	return strconv.Itoa(first), release, err
}

// FreePort returns an unused TCP port of the loopback interface. No other call, in any process, returns it before the test ends.
func FreePort(tb testing.TB) string {
	tb.Helper()
	return FreePorts(tb, 1)
}

// FreePorts is FreePort for the first of n consecutive ports, one for each shard.
func FreePorts(tb testing.TB, n int) string {
	tb.Helper()
	return strconv.Itoa(plainPorts().reserveFor(tb, n))
}

// FreeAddr is FreePort as an address.
func FreeAddr(tb testing.TB) string {
	tb.Helper()
	return loopback(plainPorts().reserveFor(tb, 1))
}

// FreeNodePorts returns the first of n consecutive client ports. It also reserves their peer and Sentinel ports until the test ends.
func FreeNodePorts(tb testing.TB, n int) int {
	tb.Helper()
	return nodePorts().reserveFor(tb, n)
}
