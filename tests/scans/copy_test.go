package scans

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

const accounts, balance = 3000, 1000

// A bank has accounts under one hash tag. Each write moves money between them, and appends its number to the bank's log.
type bank struct {
	proctest.Ledger
	tag string
}

const (
	openBank = `for i = 0, ARGV[1] - 1 do redis.call('SET', KEYS[1] .. i, ARGV[2]) end return 0`
	transfer = `for i = ARGV[2] * 20, ARGV[2] * 20 + 19 do
  redis.call('DECRBY', KEYS[1] .. i * 7919 % ARGV[1], 7)
  redis.call('INCRBY', KEYS[1] .. i % ARGV[1], 7)
end
return redis.call('RPUSH', KEYS[1] .. 'log', ARGV[2])`
	// A copy also has to get through a key that is replaced.
	replace = `redis.call('COPY', KEYS[1] .. 'log', KEYS[1] .. 'new', 'REPLACE') redis.call('RENAME', KEYS[1] .. 'new', KEYS[1] .. 'log') `
	audit   = `local n, sum = 0, 0
for i = 0, ARGV[1] - 1 do
  local money = redis.call('GET', KEYS[1] .. i)
  if money then n, sum = n + 1, sum + money end
end
return {n, sum, redis.call('LRANGE', KEYS[1] .. 'log', 0, -1)}`
)

func (b *bank) run(ctx context.Context, s *site) {
	b.Run(ctx, testwait.Workload(5*time.Millisecond), func(n int) error {
		script, nodes := transfer, s.addrs[0]
		if n%10 == 0 && b.Acknowledged() > 0 {
			script = replace + transfer
		}
		_, err := s.send(nodes[n%len(nodes)], false, "EVAL", script, "1", b.tag, fmt.Sprint(accounts), fmt.Sprint(n))
		return err
	})
}

// A way to copy a site. take copies the node at addr into a directory, and returns how to start a server with the result.
type way struct {
	name     string
	snapshot bool // the copy is of one moment
	take     func(s *site, addr, dir string) (open func() (addr string), err error)
}

func (s *site) tool(args ...string) error {
	_, err := proctest.TryTool(s.bin, "", "", args...)
	return err
}

// viaFile is a way whose command writes an RDB file. In args, DIR and ADDR stand for the directory and the node.
func viaFile(file, args string) func(s *site, addr, dir string) (func() string, error) {
	return func(s *site, addr, dir string) (func() string, error) {
		words := strings.Fields(args)
		for i := range words {
			words[i] = strings.NewReplacer("DIR", dir, "ADDR", addr).Replace(words[i])
		}
		return func() string {
			target := proctest.Start(s.t, s.bin)
			proctest.Tool(s.t, s.bin, "", "import", "--to", target, filepath.Join(dir, file))
			return target
		}, s.tool(words...)
	}
}

func viaImport(flags ...string) func(s *site, addr, dir string) (func() string, error) {
	return func(s *site, addr, _ string) (func() string, error) {
		target := proctest.Start(s.t, s.bin)
		return func() string { return target }, s.tool(append([]string{"import", "--from", addr, "--to", target}, flags...)...)
	}
}

func viaBackup(s *site, addr, dir string) (func() string, error) {
	backup := filepath.Join(dir, "backup")
	return func() string {
		if len(s.addrs) == 1 {
			return proctest.StartNode(s.t, s.bin, "--dir", backup).Addr
		}
		restored := proctest.NewShards(s.t, s.bin, len(s.addrs), 1)
		proctest.Tool(s.t, s.bin, "", "restore", "--from", backup, "--dir", restored.Dir(0))
		restored.Start(s.t, 0)
		restored.AwaitWhole(s.t)
		return restored.Addrs[0]
	}, s.tool("backup", "--addr", addr, "--to", backup)
}

func (s *site) ways() []way {
	all := []way{
		{"export", true, viaFile("out.rdb", "export --addr ADDR --rdb DIR/out.rdb")},
		{"export --scan", false, viaFile("out.rdb", "export --scan --addr ADDR --rdb DIR/out.rdb")},
		{"import --from", true, viaImport()},
		{"import --from --scan", false, viaImport("--scan")},
		{"backup", true, viaBackup},
	}
	if len(s.addrs) == 1 { // a recording covers one node
		all = append(all, way{"record", true, viaFile("traffic/snapshot.rdb", "record --for 100ms --addr ADDR DIR/traffic")})
	}
	return all
}

// copyAndCheck takes a copy while meanwhile runs. It returns the error of a copy that fails, and fails the test if one succeeds that
// is not whole.
func (s *site) copyAndCheck(w way, banks []*bank, meanwhile func()) (err error) {
	addr, dir, logs := s.anyNode(0), s.t.TempDir(), map[*bank][]string{}
	read := func() {
		var open func() string
		var taking sync.WaitGroup
		taking.Go(func() { open, err = w.take(s, addr, dir) })
		meanwhile()
		if taking.Wait(); err != nil {
			return
		}
		copied := open()
		for _, b := range banks {
			logs[b] = s.audit(w, copied, b)
		}
	}
	var wrong error
	for _, b := range banks { // nested, so that each ledger notes what was acknowledged before the copy began
		inner := read
		read = func() { wrong = errors.Join(b.Check(func() []string { inner(); return logs[b] }), wrong) }
	}
	if read(); err == nil && wrong != nil {
		s.t.Errorf("%s has succeeded, but %v", w.name, wrong)
	}
	return err
}

// audit checks a bank's accounts on a copy, and returns its log.
func (s *site) audit(w way, addr string, b *bank) (log []string) {
	v, err := s.send(addr, false, "EVAL", audit, "1", b.tag, strconv.Itoa(accounts))
	if err != nil {
		s.t.Fatal(err)
	}
	if n, sum := v.Array()[0].Integer(), v.Array()[1].Integer(); n != accounts || w.snapshot && sum != accounts*balance {
		s.t.Errorf("%s has succeeded with %d accounts of %s that sum to %d, want %d and %d", w.name, n, b.tag, sum, accounts, accounts*balance)
	}
	for _, entry := range v.Array()[2].Array() {
		log = append(log, entry.String())
	}
	return log
}

func TestCopies(t *testing.T) {
	eachSite(t, func(s *site) {
		ctx, stop := context.WithCancel(s.t.Context())
		var writing sync.WaitGroup
		defer writing.Wait()
		defer stop()
		banks := []*bank{{tag: onFirst}, {tag: onSecond}, {tag: moving}}
		for _, b := range banks {
			s.write("EVAL", openBank, "1", b.tag, fmt.Sprint(accounts), fmt.Sprint(balance))
			writing.Go(func() { b.run(ctx, s) })
		}
		for _, w := range s.ways() {
			for _, fault := range s.schedule(1) {
				for _, b := range banks {
					b.AwaitWrites(s.t, 5)
				}
				delay := time.Duration(s.rng.IntN(150)) * time.Millisecond
				err := s.copyAndCheck(w, banks, func() {
					<-time.After(testwait.Workload(delay))
					s.faults[fault]()
				})
				s.t.Logf("%s, %s after %v: %.300v", w.name, fault, delay, err)
			}
			// Without a fault it must succeed, once all nodes know of the last one.
			proctest.Eventually(s.t, func() error { return s.copyAndCheck(w, banks, func() {}) })
		}
	})
}
