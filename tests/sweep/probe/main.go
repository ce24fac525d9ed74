// Probe is evald with a report of its own work and memory. The scaling sweep builds it with coverage counters.
//
// A report is a line of three numbers: basic blocks executed, bytes allocated and bytes on the heap. A server gives one for each request
// on the socket PID.sock, in the directory of the executable. Any other subcommand writes one to PID.report there when it ends, with
// its peak RSS in bytes in place of the heap.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"syscall"

	"github.com/evald/evald/cli/app"
	"github.com/evald/evald/tests/sweep/probe/counters"
	"github.com/evald/evald/tests/testutil/testwait"
)

// memoryCap ends the process when its data would exceed so many bytes.
const memoryCap = 2 << 30

func main() {
	executable, err := os.Executable()
	check(err)
	check(syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: memoryCap, Max: memoryCap}))
	base := filepath.Join(filepath.Dir(executable), strconv.Itoa(os.Getpid()))
	if len(os.Args) > 1 && os.Args[1] == "serve" {
		listener, err := net.Listen("unix", base+".sock")
		check(err)
		go answer(listener)
		app.Main()
	}
	code := app.Run()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	check(os.WriteFile(base+".report", fmt.Appendln(nil, counters.Sum(), m.TotalAlloc, peak()), 0o600))
	os.Exit(code)
}

func check(err error) {
	if err != nil {
		log.Fatal("probe: ", err)
	}
}

// answer serves one connection. A request is a line:
//
//	read      only reports
//	collect   collects the garbage first, so that the heap is what the server retains
//	clear     sets the counters to 0 first
//	exit      ends the process, which writes the counters to GOCOVERDIR
func answer(listener net.Listener) {
	conn, err := listener.Accept()
	check(err)
	for requests := bufio.NewScanner(conn); requests.Scan(); {
		awaitIdle()
		switch requests.Text() {
		case "collect":
			runtime.GC()
			runtime.GC() // a sync.Pool keeps its objects for one more cycle
		case "clear":
			counters.Clear()
		case "exit":
			os.Exit(0)
		}
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		fmt.Fprintln(conn, counters.Sum(), m.TotalAlloc, m.HeapAlloc)
	}
}

// awaitIdle waits until no other goroutine can run. So the work that a command leaves to the background counts for that command.
func awaitIdle() {
	samples := []metrics.Sample{{Name: "/sched/goroutines/running:goroutines"}, {Name: "/sched/goroutines/runnable:goroutines"}}
	testwait.Until(func() bool {
		metrics.Read(samples)
		return samples[0].Value.Uint64()+samples[1].Value.Uint64() <= 1
	})
}

// peak returns 0 without /proc. The maximum in rusage would include the process that has started this one.
func peak() (bytes int64) {
	status, _ := os.ReadFile("/proc/self/status")
	_, value, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(value, &bytes)
	return bytes << 10
}
