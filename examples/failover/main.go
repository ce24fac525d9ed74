// A lock and a counter that live through the end of the leader: kill it, and see.
//
//	make cluster                                     # in another terminal: it says which process to kill
//	go run ./examples/failover -redis 127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"os/signal"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
)

func main() {
	servers := flag.String("redis", "127.0.0.1:7001,127.0.0.1:7002,127.0.0.1:7003", "addresses of the nodes")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := count(ctx, strings.Split(*servers, ","), func(line string) { log.Print(line) }); err != nil {
		log.Fatal(err)
	}
}

// count holds a lock and counts under it until ctx ends. Once a second it says how far it is, and what the longest wait was.
func count(ctx context.Context, nodes []string, say func(line string)) error {
	// A plain client that knows several nodes: any of them will do, because each passes it on to the leader.
	rdb := redis.NewClient(&redis.Options{Addr: nodes[0], MaxRetries: 20, Dialer: anyOf(nodes)})
	defer rdb.Close()
	c := client.New(rdb, client.Options{})
	if err := c.Ensure(ctx); err != nil {
		return err
	}
	m := client.NewMutex(c, "failover", client.LockOptions{TTL: 5 * time.Second})
	err := m.Do(ctx, func(ctx context.Context, l *client.Lock) error {
		say(fmt.Sprintf("lock acquired with fence %d", l.Fence()))
		longest, next := time.Duration(0), time.Now().Add(time.Second)
		for {
			start := time.Now()
			n, err := rdb.Incr(ctx, "failover:count").Result()
			if ctx.Err() != nil {
				return context.Cause(ctx)
			}
			if err != nil {
				return err
			}
			if longest = max(longest, time.Since(start)); time.Now().After(next) {
				say(fmt.Sprintf("%d; the longest wait was %v", n, longest.Round(time.Millisecond)))
				longest, next = 0, time.Now().Add(time.Second)
			}
		}
	})
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return nil
	}
	return err
}

// anyOf returns a dialer that connects to the first node that answers.
func anyOf(nodes []string) func(ctx context.Context, network, addr string) (net.Conn, error) {
	return func(ctx context.Context, network, _ string) (nc net.Conn, err error) {
		d := net.Dialer{Timeout: time.Second}
		for _, addr := range nodes {
			if nc, err = d.DialContext(ctx, network, addr); err == nil {
				return nc, nil
			}
		}
		return nil, err
	}
}
