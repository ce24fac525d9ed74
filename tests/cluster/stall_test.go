package cluster

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestStalledDisk freezes the file system of the leader for 4 seconds while 50 clients write, and measures the longest time
// without an acknowledged write.
func TestStalledDisk(t *testing.T) {
	measure.Only(t, "cluster")
	c := proctest.NewCluster(t, proctest.Build(t), 3, proctest.DefaultTimeouts)
	dir := c.Dir(0)
	mount := fmt.Sprintf("truncate -s 600M %[1]s && mkfs.ext4 -q %[1]s && mkdir -p %[2]s && mount -o loop %[1]s %[2]s && rmdir %[2]s/lost+found",
		filepath.Join(t.TempDir(), "disk"), dir)
	if out, err := exec.Command("sh", "-c", mount).CombinedOutput(); err != nil {
		t.Skipf("needs the rights to mount a file system: %s", out)
	}
	t.Cleanup(func() { _ = exec.Command("umount", "-l", dir).Run() })
	for i := range c.Addrs {
		c.Start(t, i)
	}
	c.AwaitWhole(t)
	if c.Leader(t) != 0 {
		t.Fatal("the first node has founded the cluster, and does not lead")
	}

	var busy sync.WaitGroup
	defer busy.Wait()
	under, end := context.WithCancel(t.Context())
	defer end()
	for i := range clients {
		busy.Go(func() { keepWriting(under, c.Addrs, i) })
	}

	// One command freezes and thaws, so that the disk is not left frozen if this process dies.
	freeze := exec.Command("sh", "-c", fmt.Sprintf("fsfreeze -f %[1]s && sleep 4; fsfreeze -u %[1]s", dir))
	if err := freeze.Start(); err != nil {
		t.Fatal(err)
	}
	thawed := make(chan error, 1)
	go func() { thawed <- freeze.Wait() }()
	longest, last := time.Duration(0), time.Now()
	for frozen := true; frozen; {
		ctx, cancel := context.WithTimeout(t.Context(), testwait.Timeout)
		for _, addr := range c.Addrs {
			go writeUntil(ctx, addr, cancel)
		}
		<-ctx.Done()
		cancel()
		longest, last = max(longest, time.Since(last)), time.Now()
		select {
		case err := <-thawed:
			if frozen = false; err != nil {
				t.Fatalf("fsfreeze: %v", err)
			}
		default:
		}
	}
	t.Logf("the leader's disk stood still for 4 s. Longest time without an acknowledged write: %v", longest.Round(time.Millisecond))
	if c.Leader(t) == 0 {
		t.Error("the node whose disk stood still leads again")
	}
}

// keepWriting is a client that writes without a pause until ctx ends. When it loses its connection it goes to the next node.
func keepWriting(ctx context.Context, addrs []string, client int) {
	for next := client; ctx.Err() == nil; next++ {
		c, err := respclient.Dial(ctx, addrs[next%len(addrs)])
		if err != nil {
			continue
		}
		release := context.AfterFunc(ctx, func() { c.Close() })
		for err == nil {
			_, err = c.Do("SET", "client"+strconv.Itoa(client), "v")
		}
		release()
		c.Close()
	}
}
