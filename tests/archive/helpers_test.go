// Package archive tests continuous archiving and point-in-time restore on real processes.
package archive

import (
	"context"
	"flag"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/persistence/archive/host"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

// TestMain runs more tests at once than there are cores, because they mostly wait for the archive's next second.
func TestMain(m *testing.M) {
	flag.Set("test.parallel", "4") // the command line is parsed later, and wins
	m.Run()
	os.RemoveAll(built.dir)
}

var built struct {
	sync.Mutex
	dir string
}

// build builds evald once for all tests.
func build(t *testing.T) string {
	built.Lock()
	defer built.Unlock()
	if built.dir == "" {
		bin := proctest.Build(t)
		dir, err := os.MkdirTemp("", "evald-archive-test")
		if err != nil || os.Link(bin, dir+"/evald") != nil {
			return bin
		}
		built.dir = dir
	}
	return built.dir + "/evald"
}

func serve(t *testing.T, bin, dir string, settings ...string) *proctest.Process {
	t.Helper()
	args := []string{"--dir", dir}
	for _, s := range settings {
		args = append(args, "--set", s)
	}
	return proctest.StartNode(t, bin, args...).Process
}

func shutDown(p *proctest.Process) {
	proctest.Do(p.Addr, "SHUTDOWN")
	<-p.Done
}

// call follows MOVED, and returns who has answered.
func call(addr string, args ...string) (v resp.Value, from string, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), testwait.Timeout)
	defer cancel()
	for range 5 {
		var c *respclient.Client
		if c, err = respclient.Dial(ctx, addr); err != nil {
			break
		}
		stop := context.AfterFunc(ctx, func() { c.Close() })
		v, err = c.Do(args...)
		stop()
		c.Close()
		if err == nil || !strings.HasPrefix(err.Error(), "MOVED ") {
			break
		}
		addr = strings.Fields(err.Error())[2]
	}
	return v, addr, err
}

// want runs a command, whose reply or error must match.
func want(t *testing.T, addr, pattern string, args ...string) {
	t.Helper()
	v, _, err := call(addr, args...)
	got := v.String()
	if err != nil {
		got = err.Error()
	}
	if !regexp.MustCompile(pattern).MatchString(got) {
		t.Fatalf("%.100q: got %q, want %s", args, got, pattern)
	}
}

func info(addr string) reply.Info {
	text, _ := proctest.Do(addr, "INFO", "persistence")
	return reply.ParseInfo(text)
}

func serverTime(t *testing.T, addr string) (now int64) {
	t.Helper()
	proctest.Eventually(t, func() error {
		v, _, err := call(addr, "TIME")
		if err == nil {
			now = int64(v.Array()[0].Integer())*1e6 + int64(v.Array()[1].Integer())
		}
		return err
	})
	return now
}

// archived waits until the present instant is restorable, and returns it.
func archived(t *testing.T, addr string) string {
	t.Helper()
	return archivedBy(t, func() string { return addr })
}

// archivedBy is archived for a group, whose leader may change.
func archivedBy(t *testing.T, leader func() string) string {
	t.Helper()
	proctest.Await(t, "a checkpoint", func() bool { return info(leader()).Int("archive_last_checkpoint_time") > 0 })
	now := serverTime(t, leader())
	proctest.Await(t, "the archive", func() bool {
		addr := leader()
		later, i := serverTime(t, addr), info(addr)
		lag := int64(i.Int("archive_lag_ms"))
		return i["archive_active"] == "1" && i.Int("archive_last_checkpoint_time") > 0 && lag > 0 && later-1000*(lag+1) > now
	})
	return host.FormatTime(now)
}
