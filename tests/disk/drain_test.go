package disk

// Scripts with the flag allow-oom, which may write to the reserve of a full disk.

import (
	"fmt"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
)

func TestQueueDrainsOnAFullDisk(t *testing.T) {
	t.Parallel()
	s, jobs := serve(t, build(t), []int{32 * mb}), 0
	s.untilFull(func() bool {
		id, payload := nth("job:", jobs)
		add := strings.Fields("FCALL queue_add 5 q:{q}:ready q:{q}:delayed q:{q}:leased q:{q}:body q:{q}:dead " + id + " 0 0 2")
		if s.do(append(add, payload)...).err != nil {
			return false
		}
		jobs++
		return true
	})
	if jobs == 0 {
		t.Fatal("no job was added")
	}
	rdb := redis.NewClient(&redis.Options{Addr: s.nodes[0].Addr})
	defer rdb.Close()
	q := client.NewQueue(client.New(rdb, client.Options{}), "q")
	for jobs > 0 { // each job fails once
		leased, err := q.Claim(t.Context(), 10, recoveryTime)
		if err != nil || len(leased) == 0 {
			t.Fatalf("with %d jobs left, Claim returns none: %v", jobs, err)
		}
		for _, j := range leased {
			if err = q.Extend(t.Context(), j, recoveryTime); err == nil && j.Try == 1 {
				_, err = q.Nack(t.Context(), j, 0)
			} else if err == nil {
				err = q.Ack(t.Context(), j)
				jobs--
			}
			if err != nil {
				t.Fatalf("%s, try %d: %v", j.ID, j.Try, err)
			}
		}
	}
	s.write("after:", 2*mb)
	s.restart(syscall.SIGKILL, 0)
	s.want("0", "EXISTS", "q:{q}:ready", "q:{q}:leased", "q:{q}:dead")
}

func TestScriptsLeaveRoomForDeletions(t *testing.T) {
	t.Parallel()
	s := serve(t, build(t), []int{32 * mb})
	const free = mb + mb/2 // the ballast, and what fillFromOutside leaves
	keys, added := s.fillFromOutside(), 0
	for ; ; added++ {
		proctest.LeaveFree(t, s.dirs[0], free) // a compaction that ran while the disk was filled returns its space later
		r := s.do("EVAL", "#!lua flags=allow-oom\n"+onlyAdd, "1", fmt.Sprint("more:", added), noise()[added*1000:][:1000])
		if r.refused() && added > 0 {
			break
		} else if r.err != nil {
			t.Fatalf("write %d: %v", added, r.err)
		}
	}
	if added*1000 > free*2/5 {
		t.Fatalf("scripts added %d bytes, want about a third of the %d that were free", added*1000, free)
	}
	s.want(strconv.Itoa(len(keys)), append([]string{"DEL"}, keys...)...)
	s.write("after:", 2*mb)
}
