package server

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestHandover: no client of go-redis sees an error when the lead is handed over, whether it knows clusters or not, and no
// increment is lost or doubled.
func TestHandover(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	knows := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.nodes[1].options.Addr, c.nodes[2].options.Addr}})
	defer knows.Close()
	plain := redis.NewClient(&redis.Options{Addr: c.nodes[0].options.Addr})
	defer plain.Close()
	stop, clients := make(chan struct{}), sync.WaitGroup{}
	sent := map[redis.Cmdable]*int64{knows: new(int64), plain: new(int64)}
	for client, n := range sent {
		clients.Go(func() {
			key := "knows"
			if client == plain {
				key = "plain"
			}
			for {
				select {
				case <-stop:
					return
				default:
				}
				if err := client.Incr(ctx, key).Err(); err != nil {
					t.Errorf("%s, call %d: %v", key, *n, err)
					return
				}
				*n++
			}
		})
	}
	for _, to := range []int{1, 2, 1} {
		w := c.dial(to)
		for {
			if got := w.do("CLUSTER FAILOVER"); got == "OK" {
				break
			} else if got != "-ERR a leadership transfer is already in progress" {
				t.Fatal(got)
			}
		}
		w.untilContains(`role:master\r\n`, "INFO replication", 1)
	}
	close(stop)
	clients.Wait()
	w := c.dial(1)
	for client, n := range sent {
		key := "knows"
		if client == plain {
			key = "plain"
		}
		if got, err := knows.Get(ctx, key).Int64(); got != *n || err != nil {
			t.Errorf("%s: %d of %d increments, %v", key, got, *n, err)
		}
	}
	w.do("PING")
}

// TestHandoverWaitsForCommits: the lead is not given away before everything is committed, and meanwhile writes wait.
func TestHandoverWaitsForCommits(t *testing.T) {
	c := newFakeCluster(t, 2, nil)
	a, b, asks := c.dial(0), c.dial(0), c.dial(1)
	a.until("OK", "SET k 1")
	c.hold()
	c.waits(a, "SET k 2")
	asks.send("CLUSTER FAILOVER")
	for asked := false; !asked; {
		c.running(0).Do(func() { asked = c.running(0).member.handover != nil })
	}
	b.send("APPEND k 3")
	if got := c.dial(0).do("ROLE"); !strings.HasPrefix(got, `["master"`) {
		t.Errorf("the lead is gone: %s", got)
	}
	c.release()
	if got := a.read() + asks.read() + b.read(); got != "OKOK2" {
		t.Error(got)
	}
	if got := c.dial(1).do("ROLE"); !strings.HasPrefix(got, `["master"`) {
		t.Error(got)
	}
}

func TestFailoverToAJoiningNode(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	w := c.dial(1)
	c.change(func() { c.nodes[1].joins = true })
	if got := w.do("CLUSTER FAILOVER"); !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Error(got)
	}
}
