// Package redistest starts a real redis-server for a test, or skips the test with the reason when there is none.
package redistest

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Start runs a redis-server without persistence until the test ends and returns its address.
// Extra arguments are passed on ("--appendonly", "yes"). Without a redis-server on PATH the test is skipped.
func Start(tb testing.TB, args ...string) string {
	tb.Helper()
	return StartServer(tb, "redis-server", args...)
}

// StartServer is Start for a server that takes the same arguments, such as valkey-server.
func StartServer(tb testing.TB, name string, args ...string) string {
	tb.Helper()
	bin, err := exec.LookPath(name)
	if err != nil {
		tb.Skipf("needs %s on PATH to compare with: %v", name, err)
	}
	// The port is free when chosen, not when bound: try again if another process was faster.
	for range 5 {
		if addr := start(tb, bin, args); addr != "" {
			return addr
		}
	}
	tb.Fatal(name + " did not start on any of 5 free ports")
	return ""
}

// start runs one server on a free port and waits for its PONG; "" means it exited first.
func start(tb testing.TB, bin string, args []string) string {
	tb.Helper()
	port := proctest.FreePort(tb)
	addr := "127.0.0.1:" + port
	dir := tb.TempDir()
	var file []string // the configuration file must come first
	if len(args) > 0 && strings.HasSuffix(args[0], ".conf") {
		file, args = args[:1], args[1:]
	}
	cmd := proctest.Command(bin, slices.Concat(file, []string{"--port", port, "--bind", "127.0.0.1", "--dir", dir,
		"--save", "", "--logfile", filepath.Join(dir, "redis.log")}, args)...)
	if err := cmd.Start(); err != nil {
		tb.Fatalf("start redis-server: %v", err)
	}
	exited := make(chan struct{})
	go func() { cmd.Wait(); close(exited) }()
	stop := func() { cmd.Process.Kill(); <-exited }

	for range testwait.Polls() {
		if answers(addr) {
			tb.Cleanup(stop)
			return addr
		}
		select {
		case <-exited:
			return ""
		default:
		}
	}
	stop()
	log, _ := os.ReadFile(filepath.Join(dir, "redis.log"))
	tb.Fatalf("redis-server on %s does not answer; its log:\n%s", addr, log)
	return ""
}

// answers reports whether the server at addr is ready. A refusal for want of a right is an answer, too.
func answers(addr string) bool {
	c, err := respclient.Dial(context.Background(), addr)
	if err != nil {
		return false
	}
	defer c.Close()
	_, err = c.Do("PING")
	var refused respclient.Error
	return err == nil || errors.As(err, &refused) && (strings.HasPrefix(string(refused), "NOAUTH") ||
		strings.HasPrefix(string(refused), "NOPERM"))
}
