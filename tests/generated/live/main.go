//go:build ignore

// Live prints each update of a board, as live_test.go describes. Usage: live plain|cluster ADDRESS
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/generated/functions"
)

func main() {
	ctx := context.Background()
	var rdb redis.UniversalClient = redis.NewClient(&redis.Options{Addr: os.Args[2]})
	if os.Args[1] == "cluster" {
		rdb = redis.NewClusterClient(&redis.ClusterOptions{Addrs: os.Args[2:]})
	}
	typed, keys := functions.NewLeaderboard(rdb), functions.LbTopArgs{Board: "app:lb:{größe}:top", Info: "app:lb:{größe}:top:info"}
	bad := keys
	bad.Count = new(int64)
	for _, err := range typed.WatchLbTop(ctx, bad) {
		if errors.As(err, new(redis.Error)) {
			fmt.Println("go-error", err)
		}
	}
	go func() {
		for top, err := range typed.WatchLbTop(ctx, keys) {
			if err != nil {
				log.Fatal(err)
			}
			fmt.Println("go-generated", top.Rows[0].Score)
		}
	}()
	board := client.NewBoard(client.New(rdb, client.Options{Prefix: "app"}), "größe", "top", client.BoardOptions{})
	for rows, err := range board.Watch(ctx, 1) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("go", rows[0].Score)
	}
}
