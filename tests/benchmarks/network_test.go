package benchmarks

// What TLS and HTTP cost.

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

// overTLS runs redis-benchmark with client certificates. The keys are RSA, whose handshakes are part of the result.
func overTLS(t *testing.T) {
	dir, requests := t.TempDir(), measure.Scaled(200_000)
	measure.Run(t, "sh", "-ec", `cd "$0"
		openssl req -x509 -newkey rsa:2048 -nodes -days 2 -keyout ca.key -out ca.crt -subj /CN=authority
		openssl req -newkey rsa:2048 -nodes -keyout server.key -out server.csr -subj /CN=localhost
		openssl x509 -req -in server.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -out server.crt`, dir)
	ca, cert, key := dir+"/ca.crt", dir+"/server.crt", dir+"/server.key"
	var servers []*measure.Server
	ports := map[*measure.Server]string{}
	for _, program := range measure.Programs("redis88") {
		parameters := map[string]string{"tls-port": proctest.FreePort(t), "tls-cert-file": cert, "tls-key-file": key, "tls-ca-cert-file": ca}
		s := measure.Config{Parameters: parameters}.Start(t, program)
		servers, ports[s] = append(servers, s), parameters["tls-port"]
	}
	table := measure.NewTable("command | pipeline", measure.Names(t, "redis88"), measure.Higher("req/s"), measure.Lower("us"))
	for _, depth := range []string{"1", "16"} {
		for _, command := range []string{"GET", "SET"} {
			if !measure.Selected(command, depth) {
				continue
			}
			table.Row(measure.Alternate(1+measure.Rounds(5), servers, func(s *measure.Server, round int) []float64 {
				var csv string
				cpu := s.Cost(requests, func() {
					csv = measure.Run(t, redistest.Redis88.Path(t, "redis-benchmark"), "-p", ports[s], "--tls", "--cacert", ca, "--cert", cert,
						"--key", key, "-c", "50", "-n", strconv.Itoa(requests), "-P", depth, "-r", "100000", "-t", command, "--csv")
				})
				if round == 0 { // warms up
					return nil
				}
				rate, err := strconv.ParseFloat(strings.Split(csv[strings.LastIndexByte(csv, '\n'):], `"`)[3], 64)
				must(t, err)
				return []float64{rate, cpu}
			}), command, depth)
		}
	}
}

var emptyHandler = flag.String("empty-handler", "", "internal: the address of TestEmptyHandler")

// TestEmptyHandler is the process that rest compares with.
func TestEmptyHandler(t *testing.T) {
	if *emptyHandler == "" {
		t.Skip("a benchmark: make bench NAME=rest")
	}
	t.Fatal(http.ListenAndServe(*emptyHandler, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})))
}

// rest compares the server's CPU time for a call over HTTP with that of an empty net/http handler plus the same call over RESP.
func rest(t *testing.T) {
	emptyAddr := proctest.FreeAddr(t)
	empty := proctest.Command(os.Args[0], "-test.run", "TestEmptyHandler", "-empty-handler", emptyAddr)
	must(t, empty.Start())
	defer empty.Process.Kill()
	measure.Header("persistence | bytes | clients | HTTP us | empty handler us | RESP us | to their sum")
	for _, c := range []measure.Config{{}, {Fsync: "always"}} {
		port := proctest.FreePort(t)
		c.Parameters = map[string]string{"rest-port": port}
		s := c.Start(t, "evald")
		s.Do("ACL SETUSER app on >pw ~* +@all")
		s.Do("FUNCTION LOAD", "#!lua name=l\nredis.register_function('put', function(k, a) return redis.call('SET', k[1], a[1]) end)")
		for _, size := range []int{16, 4096} {
			for _, clients := range []int{1, 32} {
				if !measure.Selected(c, size, clients) {
					continue
				}
				words := []string{"FCALL", "put", "1", "k", strings.Repeat("v", size)}
				var r measure.Result
				for range measure.Rounds(5) {
					ours := callerCost(t, s.PID, "127.0.0.1:"+port, clients, words, overHTTP)
					handler := callerCost(t, empty.Process.Pid, emptyAddr, clients, words, overHTTP)
					resp := callerCost(t, s.PID, s.Addr, clients, words, overRESP)
					r.Add(ours, handler, resp, handler+resp)
				}
				measure.Row(c, size, clients, r[0].Median(), r[1].Median(), r[2].Median(), measure.Lower("").Paired().Ratio(r[0], r[3]))
			}
		}
		s.Stop()
	}
}

// callerCost returns the microseconds of a process for each call of concurrent clients.
func callerCost(t *testing.T, pid int, addr string, clients int, words []string, caller func(net.Conn, []string) func() error) float64 {
	var all sync.WaitGroup
	before, each := measure.ProcessCPU(t, pid), measure.Scaled(min(4000, 16_000/clients))
	for range clients {
		nc := proctest.Dial(t, addr).Conn
		all.Go(func() {
			defer nc.Close()
			for call, i := caller(nc, words), 0; i < each; i++ {
				if err := call(); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	all.Wait()
	return measure.Micros(measure.ProcessCPU(t, pid)-before) / float64(each*clients)
}

func overHTTP(nc net.Conn, words []string) func() error {
	body, _ := json.Marshal(words)
	request := fmt.Appendf(nil, "POST / HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer app:pw\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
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

func overRESP(nc net.Conn, words []string) func() error {
	c := respclient.New(nc)
	c.Do("AUTH", "app", "pw")
	return func() error { _, err := c.Do(words...); return err }
}
