package patterns

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

var semaphoreKeys = keys("sem:{m}", "sem:{m}:weights", "sem:{m}:queue", "sem:{m}:alive", "sem:{m}:wants", "sem:{m}:wake")

// semaphoreModel has the holders, and the waiters in their order. A waiter's lease is its heartbeat.
type semaphoreModel struct {
	*modeler
	max              int64
	holders, waiters []lease
}

func (s *semaphoreModel) expire(ms int64) {
	over := func(l lease) bool { return l.until <= ms }
	s.holders, s.waiters = slices.DeleteFunc(s.holders, over), slices.DeleteFunc(s.waiters, over)
}

func weightOf(leases []lease) (sum int64) {
	for _, l := range leases {
		sum += l.weight
	}
	return sum
}

// placeOf returns the index of an owner's lease, or len(leases).
func placeOf(leases []lease, owner string) int {
	if i := slices.IndexFunc(leases, func(l lease) bool { return l.owner == owner }); i >= 0 {
		return i
	}
	return len(leases)
}

func without(leases []lease, owner string) []lease {
	return slices.DeleteFunc(leases, func(l lease) bool { return l.owner == owner })
}

// acquire calls with the queue's keys or, as the clients of 0.7.0 do, without them. Such a call can overtake waiters.
func (s *semaphoreModel) acquire(id string, queue bool) {
	weight, ttl, heartbeat := pick(s.modeler, 0, 1, 1, 1, 2, 3, s.max, s.max+1), s.rng.Int64N(30)+1, int64(0)
	k, args := semaphoreKeys[:2], []any{id, s.max, weight, ttl}
	if queue {
		heartbeat = max(0, s.rng.Int64N(40)-8)
		k, args = semaphoreKeys[:5], append(args, heartbeat)
	}
	got, now := s.timed("sem_acquire", k, args...)
	ms, reply := now/1000, got.([]any)
	s.expire(ms)
	held, place := placeOf(s.holders, id), placeOf(s.waiters, id)
	granted := weightOf(s.holders)+weightOf(s.waiters[:place])+max(weight, 1) <= s.max
	if !queue {
		granted = weightOf(s.holders)+max(weight, 1) <= s.max
	}
	switch {
	case held < len(s.holders):
		if granted = true; weight > 0 {
			s.holders[held].until = max(s.holders[held].until, ms+ttl)
		}
	case weight == 0:
	case granted:
		if s.holders = append(s.holders, lease{id, ms + ttl, weight}); queue {
			s.waiters = without(s.waiters, id)
		}
	case heartbeat > 0 && weight <= s.max:
		s.waiters = slices.Replace(s.waiters, place, min(place+1, len(s.waiters)), lease{id, ms + heartbeat, weight})
		if retry := reply[2].(int64); retry < 1 || retry > (heartbeat+2)/3 {
			s.t.Fatalf("a waiter with a heartbeat of %d is told to wait for %d", heartbeat, retry)
		}
	}
	s.check(reply[:2], fmt.Sprintf("[%d %d]", map[bool]int{true: 1}[granted], weightOf(s.holders)), "acquire", args, s.holders, s.waiters)
}

// release also checks that exactly those waiters are woken whose turn has come.
func (s *semaphoreModel) release(id string) {
	s.rdb.Del(ctx, semaphoreKeys[5])
	got, now := s.timed("sem_release", semaphoreKeys, id)
	s.expire(now / 1000)
	held, waited := placeOf(s.holders, id) < len(s.holders), placeOf(s.waiters, id) < len(s.waiters)
	s.check(got, map[bool]string{true: "1", false: "-1"}[held], "release", id)
	s.holders, s.waiters = without(s.holders, id), without(s.waiters, id)
	var want, woken []string
	for i, w := range s.waiters {
		if weightOf(s.holders)+weightOf(s.waiters[:i+1]) <= s.max {
			want = append(want, w.owner)
		}
	}
	for _, entry := range s.rdb.XRange(ctx, semaphoreKeys[5], "-", "+").Val() {
		woken = strings.Fields(entry.Values["wake"].(string))
	}
	if (held || waited) && !slices.Equal(woken, want) {
		s.t.Fatalf("the release by %s woke %v, the model says %v of %v", id, woken, want, s.waiters)
	}
}

// A fair semaphore: a call is granted if, and only if, that delays no living waiter who came earlier.
func TestModelFairSemaphore(t *testing.T) {
	models(t, func(m *modeler) func() {
		s := &semaphoreModel{modeler: m, max: 5}
		return func() {
			m.sometimes(4, 6)
			switch id := fmt.Sprint("w", m.rng.IntN(8)); m.rng.IntN(10) {
			case 0, 1, 2:
				s.release(id)
			case 3:
				s.acquire(id, false)
			default:
				s.acquire(id, true)
			}
		}
	})
}

func TestDeadWaitersAreDropped(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		k := semaphoreKeys[:5]
		c.call("sem_acquire", k, "holder", 1, 1, 500)
		if _, err := c.rdb.Pipelined(ctx, func(pipe redis.Pipeliner) error {
			for i := range 2500 {
				pipe.FCall(ctx, "sem_acquire", k, i, 1, 1, day, 1000)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		c.call("sem_acquire", k, "living", 1, 1, day, day)
		c.pass(999)
		c.want("[0 0 1]", "sem_acquire", k, "living", 1, 1, day, day)
		c.pass(1)
		for _, want := range []string{"[0 0 *]", "[0 0 *]", "[0 0 *]", "[1 1 0]"} { // a call drops 1,000
			if got, commands := c.counted("sem_acquire", k, "living", 1, 1, day, day); !matches(want, text(got)) || commands > 50 {
				t.Fatalf("%s with %d commands, want %s", text(got), commands, want)
			}
		}
		if n := c.rdb.Exists(ctx, k[2:]...).Val() + c.rdb.HLen(ctx, k[1]).Val(); n != 2 {
			t.Errorf("%d keys of the queue and fields of the weights are left, want the holder's weight and the sum", n)
		}
	})
}

// The scripts of 0.7.0 ignore the waiters, but both count the same permits.
func TestSemaphoreBesideRelease(t *testing.T) {
	eachStoppedServer(t, func(_ *testing.T, c *caller) {
		old, k := c.releaseOf("0.7.0", "lock"), semaphoreKeys
		m := &modeler{caller: c}
		m.check(old("sem_acquire", k[:2], "old", 4, 2, 100), "[1 2 0]")
		c.want("[0 2 100]", "sem_acquire", k[:5], "new", 4, 3, day, 1000)
		m.check(old("sem_inspect", k[:2]), "[2 1 100]")
		m.check(old("sem_acquire", k[:2], "other", 4, 2, 50), "[1 4 0]")
		c.want("1", "sem_release", k, "other")
		c.pass(101) // the key of the holders expires, and that of the weights does not
		m.check(old("sem_acquire", k[:2], "old", 4, 1, day), "[1 1 0]")
		c.want("[0 1 899]", "sem_acquire", k[:5], "late", 4, 1, day)
		c.want("[1 4 0]", "sem_acquire", k[:5], "new", 4, 3, day, 1000)
		m.check(old("sem_release", k[:2], "new"), "1")
		c.want("[1 1 86400000]", "sem_inspect", k[:2])
	})
}

// A user without channels can release, as before there were waiters.
func TestSemaphoreNeedsNoChannel(t *testing.T) {
	eachServer(t, func(t *testing.T, c *caller) {
		if err := c.rdb.Do(ctx, "ACL", "SETUSER", "mute", "reset", "on", "nopass", "+@all", "~*", "resetchannels").Err(); err != nil {
			t.Fatal(err)
		}
		defer c.rdb.Do(ctx, "ACL", "DELUSER", "mute")
		rdb := redis.NewClient(&redis.Options{Addr: c.server.addr, Username: "mute", Password: "any", Protocol: 2})
		defer rdb.Close()
		mute := &caller{t: t, rdb: rdb, fn: true, server: c.server}
		mute.call("sem_acquire", semaphoreKeys[:5], "holder", 1, 1, day)
		mute.call("sem_acquire", semaphoreKeys[:5], "waiter", 1, 1, day, day)
		mute.want("1", "sem_release", semaphoreKeys, "holder")
	})
}
