package tcpconn

import (
	"math"
	"time"

	"golang.org/x/sys/unix"
)

// Silent reports whether a TCP socket waits for an acknowledgement, and has received nothing for limit. An idle socket needs keepalives.
func Silent(fd int, limit time.Duration) bool {
	info, err := unix.GetsockoptTCPInfo(fd, unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil {
		return false
	}
	quiet := min(info.Last_ack_recv, info.Last_data_recv) // ms
	if int64(quiet) < limit.Milliseconds() {
		return false
	}
	// A receiver with a full buffer is probed at growing intervals, so it can be quiet for long. But it answers each probe and
	// retransmission. The latest one may still be in flight.
	unanswered := info.Retransmits > 0 && info.Last_data_sent < quiet && int64(info.Last_data_sent) >= limit.Milliseconds()/8
	return unanswered || info.Probes > 1
}

// tcpRTOMax is TCP_RTO_MAX_MS, which Linux has since 6.15.
const tcpRTOMax = 44

// RetransmitOften makes a TCP socket retransmit every second for as long as it is open, if the kernel can. The caller needs a timeout
// of its own.
func RetransmitOften(fd int) {
	if unix.SetsockoptInt(fd, unix.IPPROTO_TCP, tcpRTOMax, 1000) == nil {
		setUserTimeout(fd, math.MaxInt32*time.Millisecond) // or the kernel gives up after 15 retransmissions
	}
}

// setUserTimeout bounds how long the kernel retransmits, also a SYN. Zero restores the default.
func setUserTimeout(fd int, d time.Duration) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(d.Milliseconds()))
}
