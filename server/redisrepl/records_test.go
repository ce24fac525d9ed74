package redisrepl

import (
	"bufio"
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/internal/wire/respclient"
)

func newKeyspace() *engine.Keyspace {
	return engine.New(engine.Options{Databases: 2, Random: rand.Uint64})
}

func allRecords(ks *engine.Keyspace) map[string]string {
	all := map[string]string{}
	for _, q := range ks.Queues() {
		for i := range q.Len() {
			all[fmt.Sprint(q.Class, q.DB, q.Name, q.At(i).Key)] = fmt.Sprint(q.At(i))
		}
	}
	return all
}

// Random units, partly rolled back, leave a replica with the primary's records. One that has not asked for them gets none.
func TestRecordsFollowTheStream(t *testing.T) {
	r, primary, replica, e := rand.New(rand.NewPCG(1, 1)), newKeyspace(), newKeyspace(), NewEncoder()
	feed := primary.NewFeed()
	for round := range 500 {
		primary.Begin(true)
		for range 1 + r.IntN(6) {
			save, q, key := primary.Savepoint(), primary.Queue("ti"[r.IntN(2)], r.IntN(2), "q"), []byte{byte(r.IntN(5))}
			if r.IntN(3) == 0 {
				q.Delete(key)
			} else {
				place := []engine.Place{0, engine.Stays, engine.With(key)}[r.IntN(3)]
				q.Put(engine.Record{Key: key, Value: bytes.Repeat([]byte{byte(round)}, r.IntN(4)), Time: 1 + r.Int64N(3), Place: place})
			}
			if r.IntN(5) == 0 {
				primary.RollbackTo(save)
			} else {
				primary.Release(save)
			}
		}
		feed.Read(0)
		e.Begin(feed)
		e.AddRecords(feed)
		stream := append(respclient.AppendCommand(nil, "PING"), e.Finish()...)
		primary.End()

		replica.Begin(true)
		for _, b := range []*Batch{{records: true}, {}} {
			for in := bufio.NewReader(bytes.NewReader(stream)); b.readUnit(in) == nil; {
			}
			for _, args := range b.commands {
				name, body, ok := Record(args)
				if !ok || !b.records || replica.SetRecord(name, body) != nil {
					t.Fatalf("round %d: %q", round, args)
				}
			}
		}
		replica.End()
		if want, got := allRecords(primary), allRecords(replica); !reflect.DeepEqual(got, want) {
			t.Fatalf("round %d: got %v, want %v", round, got, want)
		}
	}
}

func FuzzSetRecord(f *testing.F) {
	const name, time = "t\x00\x01qkey", "\x00\x00\x00\x00\x00\x00\x00\x01"
	for _, c := range [][2]string{{name, time + "\x00\x00v"}, {name, time + "\xff\xff"}, {name, time}, {"t\x00\x09q", ""}, {"t", ""},
		{name, "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"}} {
		f.Add([]byte(c[0]), []byte(c[1]))
	}
	f.Fuzz(func(t *testing.T, name, body []byte) {
		ks := newKeyspace()
		ks.Begin(true)
		err := ks.SetRecord(name, body)
		ks.End()
		if stored := len(allRecords(ks)) == 1; stored != (err == nil && len(body) > 0) {
			t.Fatalf("stored: %v, error: %v", stored, err)
		}
		for _, q := range ks.Queues() {
			if q.Len() > 0 && (q.At(0).Time <= 0 || q.At(0).Place > engine.Stays) {
				t.Fatalf("stored %v", q.At(0))
			}
		}
	})
}
