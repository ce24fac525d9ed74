package latency

// The server's CPU time for a call over HTTP, against an empty net/http handler plus the same call over RESP.

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
)

var emptyHandler = flag.String("empty-handler", "", "the address of TestEmptyHandler")

// TestEmptyHandler is the process that TestRESTCost compares with.
func TestEmptyHandler(t *testing.T) {
	if *emptyHandler == "" {
		t.Skip("a benchmark: make bench-rest")
	}
	t.Fatal(http.ListenAndServe(*emptyHandler, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
}

func processCPU(pid int) (sum float64) {
	tasks, _ := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, task := range tasks {
		stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%s/schedstat", pid, task.Name()))
		first, _, _ := strings.Cut(string(stat), " ")
		ns, _ := strconv.ParseFloat(first, 64)
		sum += ns
	}
	return sum / 1000
}

// cpuPerCall returns the microseconds of a process for each call of concurrent clients.
func cpuPerCall(t *testing.T, pid int, addr string, clients int, caller func(net.Conn) func() error) float64 {
	var all sync.WaitGroup
	before, each := processCPU(pid), min(4000, 16_000/clients)
	for range clients {
		nc, err := net.DialTimeout("tcp", addr, time.Second)
		if err != nil {
			t.Fatal(err)
		}
		all.Go(func() {
			defer nc.Close()
			for call, i := caller(nc), 0; i < each; i++ {
				if err := call(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return (processCPU(pid) - before) / float64(each*clients)
}

func TestRESTCost(t *testing.T) {
	if *binary == "" {
		t.Skip("a benchmark: make bench-rest")
	}
	emptyAddr := proctest.FreeAddr(t)
	empty := proctest.Command(os.Args[0], "-test.run", "TestEmptyHandler", "-empty-handler", emptyAddr)
	if err := empty.Start(); err != nil {
		t.Fatal(err)
	}
	defer empty.Process.Kill()
	for _, mode := range [][]string{{"--in-memory"}, {"--dir", t.TempDir()}} {
		addr, port := proctest.FreeAddr(t), proctest.FreePort(t)
		p, err := proctest.RunAt(*binary, addr, append(mode, "--set", "rest-port="+port)...)
		if err != nil {
			t.Fatal(err)
		}
		p.Ready(time.Minute)
		proctest.Do(addr, "ACL", "SETUSER", "app", "on", ">pw", "~*", "+@all")
		proctest.Do(addr, "FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('put', function(k, a) return redis.call('SET', k[1], a[1]) end)")
		for _, size := range []int{16, 4096} {
			for _, clients := range []int{1, 32} {
				words := []string{"FCALL", "put", "1", "k", strings.Repeat("v", size)}
				body, _ := json.Marshal(words)
				request := fmt.Appendf(nil, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer app:pw\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
				overHTTP := func(nc net.Conn) func() error {
					in := bufio.NewReader(nc)
					return func() error {
						nc.Write(request)
						r, err := http.ReadResponse(in, nil)
						if err != nil || r.StatusCode != http.StatusOK {
							return fmt.Errorf("%v %w", r, err)
						}
						_, err = io.Copy(io.Discard, r.Body)
						return err
					}
				}
				overRESP := func(nc net.Conn) func() error {
					c := respclient.New(nc)
					c.Do("AUTH", "app", "pw")
					return func() error { _, err := c.Do(words...); return err }
				}
				var rounds [][4]float64
				for range 5 {
					a, b := cpuPerCall(t, p.PID(), "127.0.0.1:"+port, clients, overHTTP), cpuPerCall(t, empty.Process.Pid, emptyAddr, clients, overHTTP)
					c := cpuPerCall(t, p.PID(), addr, clients, overRESP)
					rounds = append(rounds, [4]float64{a / (b + c), a, b, c})
				}
				slices.SortFunc(rounds, func(a, b [4]float64) int { return slices.Compare(a[:], b[:]) })
				t.Logf("%s %d bytes, %d clients: %.2f", mode[0], size, clients, rounds[2])
			}
		}
		p.Kill()
	}
}
