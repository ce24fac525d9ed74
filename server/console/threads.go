package console

// The load of the server's I/O threads.

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
)

// threads returns the lines of INFO for the I/O threads, without that of the event loop.
func (r *reading) threads() (list []reply.Info) {
	for i := 1; r.info["io_thread_"+strconv.Itoa(i)] != ""; i++ {
		list = append(list, r.info.Parts("io_thread_"+strconv.Itoa(i)))
	}
	return list
}

// busiestThread returns the most seconds that an I/O thread has worked between two readings.
func busiestThread(a, b *reading) (seconds float64) {
	before, after := a.threads(), b.threads()
	for i := range min(len(before), len(after)) {
		seconds = max(seconds, (after[i].Float("busy_usec")-before[i].Float("busy_usec"))/1e6)
	}
	return seconds
}

// threadLoads lists the current load of each I/O thread. It is empty if there is none.
func (r *reading) threadLoads() string {
	var loads []string
	for _, thread := range r.threads() {
		loads = append(loads, fmt.Sprintf("%.0f\u00a0%%", 100*thread.Float("load")))
	}
	return strings.Join(loads, ", ")
}
