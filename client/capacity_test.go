package client

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
)

// A full server stalls for longer than one inquiry lasts, and a second caller asks just before that inquiry ends.
func TestFullServerIsFoundAfterAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		resumes := time.Now().Add(capacityTimeout * 3 / 2)
		rdb := redis.NewClient(&redis.Options{Addr: "127.0.0.1:1", Dialer: func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			time.AfterFunc(time.Until(resumes), func() { io.WriteString(far, "-"+maxClientsText) })
			return near, nil
		}})
		defer rdb.Close()
		var c capacity
		go c.isFull(t.Context(), rdb)
		time.Sleep(capacityTimeout - time.Millisecond)
		if !c.isFull(t.Context(), rdb) {
			t.Error("got a server with room, want a full one")
		}
	})
}
