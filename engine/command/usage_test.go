package command_test

import (
	"testing"

	"github.com/evald/evald/engine/command"
)

// TestPercentile compares ranks with those of redis-server 7.0.15, which was given the same calls by DEBUG SLEEP.
func TestPercentile(t *testing.T) {
	const short, long = 1000, 1_000_000
	for _, c := range []struct {
		short, long int // calls
		percent     float64
		want        int64
	}{
		{1, 11, 0, short}, {1, 11, 10, short}, {1, 11, 12, short}, {1, 11, 13, long}, {1, 11, 50, long}, {1, 11, 100, long},
		{99, 1, 99, short}, {99, 1, 99.9, long}, {1, 0, 50, short}, {1, 0, 99.9, short}, {0, 0, 50, 0},
	} {
		var u command.Usage
		for range c.short {
			u.Add(short)
		}
		for range c.long {
			u.Add(long)
		}
		if got := u.Percentile(c.percent); got < c.want || got > c.want+c.want/4 { // the end of a bucket, which is a quarter wide
			t.Errorf("%d short and %d long calls: p%v is %d ns, want %d", c.short, c.long, c.percent, got, c.want)
		}
	}
}
