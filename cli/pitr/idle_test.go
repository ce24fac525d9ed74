package pitr

import (
	"errors"
	"testing"
	"time"

	"github.com/evald/evald/persistence/archive"
	"github.com/evald/evald/persistence/archive/host"
)

const second = 1_000_000

// stream has a checkpoint at from and its last report at through. All times are in seconds.
func stream(shard int, from, through, idleFor int64) *archive.Contents {
	return &archive.Contents{Stream: archive.Stream{Shard: shard, Created: from * second},
		Checkpoints: []archive.Checkpoint{{From: from * second}},
		Head:        &archive.Head{Through: through * second, IdleFor: time.Duration(idleFor) * time.Second}}
}

func history(id string, streams ...*archive.Contents) *History {
	h := &History{ID: id, shards: map[int][]*archive.Contents{}}
	for _, c := range streams {
		h.shards[c.Shard] = append(h.shards[c.Shard], c)
	}
	h.examine()
	return h
}

func TestChooseInIdleTime(t *testing.T) {
	server := func(id string, from, through, idleFor int64) *History {
		return history(id, stream(host.Unsharded, from, through, idleFor))
	}
	const now = 200 * second
	for name, c := range map[string]struct {
		histories []*History
		until     int64
		id        string
		instant   int64
		presumed  int
		err       error
	}{
		"idle":              {[]*History{server("a", 10, 100, 300)}, 150 * second, "a", 150 * second, 1, nil},
		"reported":          {[]*History{server("a", 10, 100, 300)}, 90 * second, "a", 90 * second, 0, nil},
		"newest":            {[]*History{server("a", 10, 100, 300)}, Newest, "a", 100 * second, 0, nil},
		"future":            {[]*History{server("a", 10, 100, 300)}, 202 * second, "", 0, 0, ErrRange},
		"overdue":           {[]*History{server("a", 10, 100, 30)}, 150 * second, "", 0, 0, ErrRange},
		"stopped":           {[]*History{server("a", 10, 100, 0)}, 150 * second, "", 0, 0, ErrRange},
		"another has it":    {[]*History{server("a", 10, 100, 300), server("b", 50, 160, 0)}, 150 * second, "b", 150 * second, 0, nil},
		"replaced":          {[]*History{server("a", 10, 100, 300), server("b", 110, 120, 300)}, 150 * second, "b", 150 * second, 1, nil},
		"successor ended":   {[]*History{server("a", 10, 100, 300), server("b", 110, 120, 0)}, 150 * second, "", 0, 0, ErrRange},
		"both idle":         {[]*History{server("a", 10, 130, 300), server("b", 50, 120, 300)}, 150 * second, "", 0, 0, ErrAmbiguous},
		"one shard is idle": {[]*History{history("a", stream(0, 10, 100, 300), stream(1, 10, 180, 0))}, Newest, "a", 180 * second, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			h, instant, err := Choose(c.histories, c.until, now)
			if !errors.Is(err, c.err) {
				t.Fatalf("error = %v, want %v", err, c.err)
			}
			if err == nil && (h.ID != c.id || instant != c.instant || len(h.Presumed(instant)) != c.presumed) {
				t.Errorf("chose %s at %d, presuming %v; want %s at %d, presuming %d",
					h.ID, instant, h.Presumed(instant), c.id, c.instant, c.presumed)
			}
		})
	}
}
