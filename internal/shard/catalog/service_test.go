package catalog

import (
	"context"
	"encoding/gob"
	"net"
	"slices"
	"testing"

	"github.com/evald/evald/internal/shard"
)

// firstShard is shard 0 of four, of which the last was removed. Its catalog is empty.
type firstShard struct {
	shard.Network
	Host
	State
	source *Source
}

func (f *firstShard) Topology() *shard.Topology {
	return &shard.Topology{Shards: []shard.Shard{{}, {}, {}, {Removed: true}}}
}
func (f *firstShard) Lead(_ context.Context, do func(*Source)) error { do(f.source); return nil }
func (f *firstShard) Version() Version                               { return Version{Number: 5} }
func (f *firstShard) Names() []string                                { return nil }

func TestOlderShards(t *testing.T) {
	f := new(firstShard)
	f.source = NewSource(f, nil)
	s := &Service{Network: f, Host: f}
	for _, step := range []struct {
		from    int
		request any
		older   []int
	}{
		{1, Request{Number: 1, Format: 8}, []int{2}},
		{2, Version{Number: 1}, []int{2}}, // as 0.3.0 sends it
		{2, Request{Number: 1, Format: 8}, nil},
		{1, Request{Number: 1, Format: 7}, []int{1}},
	} {
		near, far := net.Pipe()
		go s.serve(t.Context(), step.from, far)
		var u Update
		if err := gob.NewEncoder(near).Encode(step.request); err != nil || gob.NewDecoder(near).Decode(&u) != nil || u.From.Number != 1 {
			t.Fatalf("%+v: update %+v, error %v", step.request, u, err)
		}
		near.Close()
		if got := s.Older(f.source, 8); !slices.Equal(got, step.older) {
			t.Errorf("after %+v from shard %d: older shards %v, want %v", step.request, step.from, got, step.older)
		}
	}
}
