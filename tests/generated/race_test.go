package generated

// This file lets clients of three languages want the same lock and the same limits at once.

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
)

// raceWorkers is how many each language has. A worker takes the lock ten times, and ten units of each limit of 50.
const raceWorkers = 8

func TestRace(t *testing.T) {
	ts, python := buildTS(t), pythons(t, "redis")[0]
	path := "PYTHONPATH=" + filepath.Join(buildPython(t, python), "src")
	script, err := os.ReadFile("race.mjs")
	if err != nil {
		t.Fatal(err)
	}
	inPackage := filepath.Join(ts, "race.mjs") // where Node finds the packages
	if err := os.WriteFile(inPackage, script, 0o600); err != nil {
		t.Fatal(err)
	}
	defer os.Remove(inPackage)
	for name, start := range servers() {
		t.Run(name, func(t *testing.T) {
			rdb := redis.NewClient(&redis.Options{Addr: start(t)})
			defer rdb.Close()
			const first = 8_000_000_000_000_000 // ahead of the clock, so that fences count
			rdb.Set(t.Context(), "lock:{race}:fence", first, 0)
			env := []string{"REDIS_URL=redis://" + rdb.Options().Addr, "WORKERS=" + strconv.Itoa(raceWorkers), path}
			var processes sync.WaitGroup
			processes.Go(func() { command(t, ts, env, "node", inPackage) })
			processes.Go(func() { command(t, ".", env, python, "race.py") })
			for range 2 {
				if err := rdb.BLPop(t.Context(), time.Minute, "ready").Err(); err != nil {
					t.Fatal(err)
				}
			}
			rdb.RPush(t.Context(), "start", 1, 2)
			raceInGo(t, rdb)
			processes.Wait()

			const sections = 3 * raceWorkers * 10
			if n, _ := rdb.Get(t.Context(), "count").Int(); n != sections {
				t.Errorf("%d of %d sections counted: two were inside at once", n, sections)
			}
			fences := rdb.LRange(t.Context(), "fences", 0, -1).Val()
			for i, fence := range fences {
				if fence != strconv.Itoa(first+i+1) {
					t.Errorf("fence %s came as number %d", fence, i+1)
					break
				}
			}
			for limit := range raceLimits() {
				if n, _ := rdb.Get(t.Context(), "admitted:"+limit).Int(); n != 50 {
					t.Errorf("the limit %s of 50 admitted %d", limit, n)
				}
			}
		})
	}
}

func raceLimits() map[string]client.Limit {
	return map[string]client.Limit{
		"gcra":   client.GCRA{Count: 1, Period: time.Hour, Burst: 50},
		"fixed":  client.FixedWindow{Limit: 50, Window: time.Hour},
		"log":    client.SlidingLog{Limit: 50, Window: time.Hour},
		"bucket": client.TokenBucket{Capacity: 50, Refill: 1, Interval: time.Hour},
	}
}

// raceInGo does what race.mjs and race.py do.
func raceInGo(t *testing.T, rdb *redis.Client) {
	c, ctx := client.New(rdb, client.Options{}), t.Context()
	together := func(work func()) {
		var group sync.WaitGroup
		for range raceWorkers {
			group.Go(work)
		}
		group.Wait()
	}
	for name, limit := range raceLimits() {
		together(func() {
			for range 10 {
				res, err := client.NewNamedLimiter(c, "race").Allow(ctx, name, limit)
				if err != nil {
					t.Error(err)
				} else if res.Allowed {
					rdb.Incr(ctx, "admitted:"+name)
				}
			}
		})
	}
	together(func() {
		for range 10 {
			err := client.NewMutex(c, "race", client.LockOptions{}).Do(ctx, func(ctx context.Context, l *client.Lock) error {
				count, _ := rdb.Get(ctx, "count").Int()
				rdb.RPush(ctx, "fences", l.Fence())
				return rdb.Set(ctx, "count", count+1, 0).Err()
			})
			if err != nil {
				t.Error(err)
			}
		}
	})
}
