// Package stats holds the server's statistics: the counters of INFO, and SLOWLOG, LATENCY and HOTKEYS with their commands.
// Only the loop's goroutine may use them.
package stats

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
)

// Counters are counters since start or the last CONFIG RESETSTAT.
type Counters struct {
	Connections, RejectedConnections uint64
	BytesIn, BytesOut                uint64
	Reads, Writes                    uint64 // transfers of at least one byte, except those of I/O threads
	ExpireNanos                      int64  // spent in active expiry
	AboveMaxMemory                   Stopwatch
	ReplInRate, ReplOutRate          Rate
	Errors, ProtocolErrors           uint64
	FailedHandshakes                 uint64
	QueryBufferDisconnects           uint64
	OutputBufferDisconnects          uint64
	ErrorCodes                       map[string]*uint64
	EvictedClients                   uint64
	Preemptions, WaitedForScript     uint64 // of preemption
	PeakMemory                       int64
	CommandsRate, InRate, OutRate    Rate
	ACLDenied                        [acl.Reasons]uint64 // refusals by reason
	Turns                            command.Usage       // of the loop
}

// CountRead counts a read that returned n bytes, or failed with a negative n.
func (st *Counters) CountRead(n int) {
	if n > 0 {
		st.Reads++
		st.BytesIn += uint64(n)
	}
}

// CountWrite is CountRead for a write.
func (st *Counters) CountWrite(n int) {
	if n > 0 {
		st.Writes++
		st.BytesOut += uint64(n)
	}
}

// Stopwatch measures how long a condition holds, in ms.
type Stopwatch struct {
	Current, Total int64 // Total includes Current

	running bool
	at      int64
}

// Sample notes whether the condition holds at uptime now.
func (w *Stopwatch) Sample(now int64, holds bool) {
	if w.running {
		w.Current += now - w.at
		w.Total += now - w.at
	}
	if !holds {
		w.Current = 0
	}
	w.running, w.at = holds, now
}

// Rate is a moving average of a counter over 16 samples, per second.
type Rate struct {
	samples [16]float64
	next    int
	last    uint64
	at      int64
}

// Sample adds the counter's value at uptime now, in ms.
func (r *Rate) Sample(now int64, count uint64) {
	if r.at != 0 && now > r.at && count >= r.last {
		r.samples[r.next] = float64(count-r.last) * 1000 / float64(now-r.at)
		r.next = (r.next + 1) % len(r.samples)
	}
	r.at, r.last = now, count
}

// Mean returns the average.
func (r *Rate) Mean() float64 {
	sum := 0.0
	for _, v := range r.samples {
		sum += v
	}
	return sum / float64(len(r.samples))
}

// TotalCommands returns how many commands have been processed.
func TotalCommands(table *command.Table) uint64 {
	n := uint64(0)
	for _, spec := range table.All() {
		n += spec.Usage().Calls
	}
	return n
}

// CountError counts an error reply by its code.
func (st *Counters) CountError(text string) {
	st.Errors++
	code, _, _ := strings.Cut(text[:min(len(text), maxErrorCode)], " ")
	if n := st.ErrorCodes[code]; n != nil {
		*n++
		return
	}
	if len(st.ErrorCodes) >= maxErrorCodes {
		return
	}
	if st.ErrorCodes == nil {
		st.ErrorCodes = map[string]*uint64{}
	}
	one := uint64(1)
	st.ErrorCodes[strings.Clone(code)] = &one // a copy does not keep the whole text
}

// These bound errorstats: scripts may reply any code.
const (
	maxErrorCodes = 128
	maxErrorCode  = 100 // bytes of one
)
