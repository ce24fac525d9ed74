package prompt

// This file has the reports that go on until the user ends them: --stat and --latency.

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/evald/evald/internal/bytesize"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/termtext"
)

// stat prints a line with the server's load each second.
func (c *client) stat(ctx context.Context) error {
	interval := c.Interval
	if interval == 0 {
		interval = time.Second
	}
	var before int64
	for n := 0; n < c.Repeat || c.Repeat <= 0; n++ {
		info, keys, err := c.totals(ctx)
		if err != nil {
			return err
		}
		number := func(name string) int64 {
			n, _ := strconv.ParseInt(info[name], 10, 64)
			return n
		}
		if n%20 == 0 {
			fmt.Fprint(c.Out, "------- data ------ --------------------- load -------------------- - child -\n"+
				"keys       mem      clients blocked requests            connections          \n")
		}
		requests := number("total_commands_processed")
		if n == 0 {
			before = requests
		}
		child := ""
		switch {
		case info["rdb_bgsave_in_progress"] == "1":
			child = "SAVE"
		case info["aof_rewrite_in_progress"] == "1":
			child = "AOF"
		}
		fmt.Fprintf(c.Out, "%-11d%-9s%-8s%-8s%-20s%-12s%s\n", keys, bytesize.Human(number("used_memory")), info["connected_clients"],
			info["blocked_clients"], fmt.Sprintf("%d (+%d)", requests, requests-before), info["total_connections_received"], child)
		before = requests
		if !ctxtime.Sleep(ctx, interval) {
			return nil
		}
	}
	return nil
}

// latency measures how long PING takes, a hundred times a second. At a terminal it goes on until the user ends it; elsewhere
// it prints one line after a second. With history there is a new line every 15 seconds.
func (c *client) latency(ctx context.Context, history bool) error {
	person := c.OutTerminal && c.Form == FormAuto
	limit := c.Interval
	switch {
	case limit == 0 && history:
		limit = 15 * time.Second
	case limit == 0:
		limit = time.Second
	}
	for {
		least, most, sum, count := time.Duration(math.MaxInt64), time.Duration(0), time.Duration(0), 0
		for begun := time.Now(); ; {
			sent := time.Now()
			if _, err := c.do("PING"); err != nil {
				return err
			}
			took := time.Since(sent)
			least, most, sum, count = min(least, took), max(most, took), sum+took, count+1
			if person {
				fmt.Fprintf(c.Out, "%smin: %.2f, max: %.2f, avg: %.3f ms (%d samples)", termtext.ClearLine(),
					ms(least), ms(most), ms(sum)/float64(count), count)
			}
			ended := !ctxtime.Sleep(ctx, 10*time.Millisecond)
			if passed := time.Since(begun); ended || passed >= limit && (history || !person) {
				if !person {
					c.latencyLine(least, most, sum, count)
				} else if history {
					fmt.Fprintf(c.Out, " -- %.2f seconds range", passed.Seconds())
				}
				if person {
					fmt.Fprintln(c.Out)
				}
				if ended || !history {
					return nil
				}
				break
			}
		}
	}
}

// latencyLine prints whole milliseconds, as redis-cli does for scripts.
func (c *client) latencyLine(least, most, sum time.Duration, count int) {
	format := "%d %d %.2f %d\n"
	if c.Form == FormCSV {
		format = "%d,%d,%.2f,%d\n"
	}
	fmt.Fprintf(c.Out, format, least.Milliseconds(), most.Milliseconds(), ms(sum)/float64(count), count)
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }
