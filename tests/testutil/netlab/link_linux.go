package netlab

// Delay, loss and limited bandwidth between the machines. Not every kernel has netem, so their packets are sent to a port of the bridge
// that the test process reads. It passes them on, late or never.

import (
	"math/rand/v2"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A Link describes each direction between any two machines. The zero value is a perfect one.
type Link struct {
	RoundTrip time.Duration
	Loss      float64 // share of the packets
	Mbits     int     // per second; 0: no limit
}

const (
	wirePort = Outside - 1 // the number in its hardware address
	// routerQueue is how long a packet may wait for a link with limited bandwidth before it is dropped.
	routerQueue = 100 * time.Millisecond
	// virtioHeader precedes each frame, and keeps the kernel's note that its checksum is still to be computed.
	virtioHeader = 10
)

// Shape changes the links between all machines. The test's own connections to them stay perfect. No packets may be dropped by Drop.
func (l *Lab) Shape(link Link) {
	if l.link.Swap(&link) == nil {
		l.openWire()
	}
	for from := range l.pids {
		segments := 65535
		if link != (Link{}) {
			segments = 1 // or one packet would stand for many
		}
		l.Run(from, "ip link set eth0 gso_max_segs %d", segments)
		for to := range l.pids {
			if from != to {
				l.Run(from, neighbour, l.Host(to), l.nextHop(to))
			}
		}
	}
}

const neighbour = "ip neigh replace %s lladdr %s dev eth0 nud permanent"

// nextHop returns the hardware address to which other machines send the packets for one.
func (l *Lab) nextHop(to int) string {
	if link := l.link.Load(); link != nil && *link != (Link{}) {
		return mac(wirePort)
	}
	return mac(to)
}

func (l *Lab) openWire() {
	l.Run(Outside, "ip link add wireport type veth peer name wire address %s", mac(wirePort))
	l.Run(Outside, "ip link set wireport master eth0 up")
	l.Run(Outside, "ip link set wire arp off up")
	must := func(err error) {
		if err != nil {
			l.t.Fatal(err)
		}
	}
	const ipv4 = unix.ETH_P_IP >> 8 // in network byte order
	device, err := net.InterfaceByName("wire")
	must(err)
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, ipv4)
	must(err)
	must(unix.SetsockoptInt(fd, unix.SOL_PACKET, unix.PACKET_VNET_HDR, 1))
	must(unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 16<<20)) // as far as the system allows
	must(unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: ipv4, Ifindex: device.Index}))
	wire := os.NewFile(uintptr(fd), "wire")
	l.t.Cleanup(func() { wire.Close() })
	go l.forward(wire, device.HardwareAddr)
	go func() { // packets wait in the socket while this process does not run
		for last := time.Now(); l.t.Context().Err() == nil; last = time.Now() {
			time.Sleep(10 * time.Millisecond)
			l.noteLateness(time.Since(last))
		}
	}()
}

// Lateness returns the longest time since its last call for which this process has held packets back beyond what the Link says, for lack of
// CPU time.
func (l *Lab) Lateness() time.Duration { return time.Duration(l.late.Swap(0)) }

func (l *Lab) noteLateness(d time.Duration) {
	for old := l.late.Load(); int64(d) > old && !l.late.CompareAndSwap(old, int64(d)); {
		old = l.late.Load()
	}
}

type packet struct {
	frame []byte
	due   time.Time
}

type direction struct {
	packets chan packet
	free    time.Time // when the link has sent all earlier packets
}

func (l *Lab) forward(wire *os.File, own net.HardwareAddr) {
	directions := map[[2]byte]*direction{}
	defer func() {
		for _, d := range directions {
			close(d.packets)
		}
	}()
	for buf := make([]byte, 80<<10); ; {
		n, err := wire.Read(buf)
		if err != nil {
			return
		}
		ethernet, link := buf[virtioHeader:n], l.link.Load()
		if len(ethernet) < 34 || string(ethernet[:6]) != string(own) || rand.Float64() < link.Loss {
			continue
		}
		hosts := [2]byte{ethernet[29], ethernet[33]} // the last bytes of the IP addresses
		d := directions[hosts]
		if d == nil {
			d = &direction{packets: make(chan packet, 1<<16)}
			directions[hosts] = d
			go l.deliver(d, wire)
		}
		now := time.Now()
		if d.free.Before(now) {
			d.free = now
		} else if d.free.Sub(now) > routerQueue {
			continue
		}
		if link.Mbits != 0 {
			d.free = d.free.Add(time.Duration(len(ethernet)) * 8 * time.Microsecond / time.Duration(link.Mbits))
		}
		copy(ethernet[6:], own)
		ethernet[5] = hosts[1] // see mac
		d.packets <- packet{append([]byte(nil), buf[:n]...), d.free.Add(link.RoundTrip / 2)}
	}
}

func (l *Lab) deliver(d *direction, wire *os.File) {
	for p := range d.packets {
		time.Sleep(time.Until(p.due))
		_, _ = wire.Write(p.frame) // or it is lost
		l.noteLateness(time.Since(p.due))
	}
}
