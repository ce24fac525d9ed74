package proctest

import (
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

var victim = flag.String("victim", "", "the executable of a server that the test starts, to be killed then: it passes this flag to itself")

// TestNoServerOutlivesItsTest kills a test that has started a server.
func TestNoServerOutlivesItsTest(t *testing.T) {
	testtier.Slow(t)
	if *victim != "" {
		fmt.Println("at", Start(t, *victim))
		select {}
	}
	cmd := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$", "-victim="+Build(t))
	cmd.Env = append(cmd.Environ(), "TMPDIR="+t.TempDir())
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var addr string
	if _, err := fmt.Fscanf(out, "at %s\n", &addr); err != nil || !strings.Contains(addr, ":") {
		t.Fatalf("the test started no server: %q, %v", addr, err)
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	for range testwait.Polls() {
		c, err := net.Dial("tcp", addr)
		if err != nil {
			return
		}
		c.Close()
	}
	t.Fatal("the server still runs without its test")
}
