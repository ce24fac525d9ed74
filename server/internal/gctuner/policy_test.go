package gctuner

import (
	"cmp"
	"math"
	"testing"
)

func TestHeadroom(t *testing.T) {
	for name, tt := range map[string]struct {
		conditions       // in MB
		serving, loading int64
	}{
		"quiet":               {conditions{live: 6}, 4, 48},
		"busy":                {conditions{live: 6, demand: 500}, 48, 48},
		"large":               {conditions{live: 8000}, 1000, 2000},
		"cluster":             {conditions{live: 1000, clustered: true}, 512, 250},
		"near the cgroup":     {conditions{live: 704, container: 1000, clustered: true}, 46, 46},
		"at the cgroup":       {conditions{live: 960, container: 1000}, 30, 60},
		"small cache":         {conditions{live: 120, maxMemory: 100}, 8, 8},
		"small, busy cache":   {conditions{live: 120, maxMemory: 100, demand: 500}, 8, 8},
		"half full cache":     {conditions{live: 512, maxMemory: 1024}, 16, 512},
		"cache":               {conditions{live: 1088, maxMemory: 1024, scannable: 10, demand: 500}, 17, 68},
		"cache with pointers": {conditions{live: 1280, maxMemory: 1024, scannable: 200}, 50, 80},
		"cache of pointers":   {conditions{live: 1280, maxMemory: 1024, scannable: 1000}, 80, 80},
	} {
		c := conditions{tt.live << 20, tt.scannable << 20, tt.demand << 20, tt.maxMemory << 20, cmp.Or(tt.container<<20, math.MaxInt64),
			tt.clustered}
		if serving, loading := c.serving()>>20, c.loading()>>20; serving != tt.serving || loading != tt.loading {
			t.Errorf("%s: %d MB while serving and %d while loading, want %d and %d", name, serving, loading, tt.serving, tt.loading)
		}
	}
}

// Neither the policy, the rounding of GOGC nor Go's memory limit may take the headroom from a heap that outgrows maxmemory.
func TestALargerHeapKeepsItsHeadroom(t *testing.T) {
	for _, maxMemory := range []int64{0, 64 << 20, 1 << 30, 8 << 30, 100 << 30} {
		for _, pointers := range []int64{0, 10, 100} { // percent
			last := int64(0)
			for live := max(maxMemory/2, 4<<20); live < 400<<30; live += live / 50 {
				c := conditions{live: live, scannable: live / 100 * pointers, maxMemory: maxMemory, container: math.MaxInt64}
				room, overhead := c.serving(), live/4
				byPercent := live / 100 * int64(c.percent(room))
				byLimit := (c.memoryLimit(room, overhead)-overhead)/100*97 - live // as in Go's pacer
				if room < last || byPercent < room/4*3 || byLimit < room {
					t.Fatalf("%+v: headroom %d after %d; GOGC leaves %d, and the memory limit %d", c, room, last, byPercent, byLimit)
				}
				last = room
			}
		}
	}
}
