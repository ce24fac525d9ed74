// The functions that list holders, sessions and dead jobs without writing.
package patterns

import (
	"fmt"
	"testing"
)

func (c *caller) wantNil(name string, keys []string, args ...any) {
	c.t.Helper()
	if v := c.call(name, keys, args...); v != nil {
		c.t.Errorf("%s %v %v = %s, want nil", name, keys, args, text(v))
	}
}

func TestLockHolders(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		sem, rw := []string{"{a}s", "{a}weights"}, []string{"{a}readers", "{a}writer", "{a}waiting"}
		for i, id := range []string{"gone", "first", "second"} {
			c.call("sem_acquire", sem, id, 9, i+1, 100*(i+1))
			c.call("rwlock_read", rw, id, 100*(i+1))
		}
		c.pass(100)
		c.want("[2 first 100 2 0  second 200 3 0 ]", "lock_holders", sem, "semaphore")
		c.want("[2 second 200 1 0 ]", "lock_holders", sem[:1], "semaphore", 1, 1)
		c.want("[2]", "lock_holders", sem, "semaphore", 2)
		c.want("[2 first 100 1 0 read]", "lock_holders", rw[:2], "rw", 0, 1)
		c.pass(200)
		c.want("[0]", "lock_holders", sem, "semaphore")

		c.call("rwlock_write", rw, "w", 500)
		c.call("rwlock_read", rw, "w", 100) // a downgrade
		c.want("[2 w 100 1 0 read w 500 1 0 write]", "lock_holders", rw[:2], "rw")
		c.want("[2 w 100 1 0 read]", "lock_holders", rw[:2], "rw", 0, 1)
		c.want("[2 w 500 1 0 write]", "lock_holders", rw[:2], "rw", 1, 1)
		c.want("[2]", "lock_holders", rw[:2], "rw", 2)
		c.wantError("BADARG", "lock_holders", rw[:1], "rw")

		fair, leader, reentrant := []string{"{a}f", "{a}queue", "{a}alive", "{a}seq"}, []string{"{a}l", "{a}epoch"}, []string{"{a}r"}
		c.want("[0]", "lock_holders", fair[:1], "fair")
		fence := c.ints("fairlock_acquire", fair, "1:x", 100, 0)[1]
		c.want(fmt.Sprintf("[1 1:x 100 1 %d ]", fence), "lock_holders", fair[:1], "fair")
		c.want("[1]", "lock_holders", fair[:1], "fair", 1)
		epoch := c.call("leader_campaign", leader, "n1", 100, "host").([]any)[1]
		c.want(fmt.Sprintf("[1 n1 100 1 %d host]", epoch), "lock_holders", leader[:1], "leader")
		c.call("rlock_acquire", reentrant, "o", 100)
		c.call("rlock_acquire", reentrant, "o", 100)
		c.want("[1 o 100 2 0 ]", "lock_holders", reentrant, "reentrant")

		c.rdb.Set(ctx, "string", "text", 0)
		c.rdb.HSet(ctx, "hash", "id", "7", "owner", "ann")
		c.rdb.Do(ctx, "ZADD", "zset", 1, "ann")
		for kind, key := range map[string]string{"fair": "string", "leader": "hash", "reentrant": "hash", "semaphore": "zset"} {
			c.wantNil("lock_holders", []string{key}, kind)
		}
	})
}

func TestSessionInspect(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		idx, now := []string{"{u}idx"}, c.now()/1000
		for i, sid := range []string{"gone", "a", "b"} {
			c.call("sess_create", []string{"{u}" + sid, idx[0]}, sid, 100*(i+1), day, 0, "oldest")
		}
		c.pass(100)
		a, b := fmt.Sprint("a ", now+200, " ", now), fmt.Sprint("b ", now+300, " ", now)
		c.unchanged("sess_inspect", func() {
			c.want("[2 "+b+" "+a+"]", "sess_inspect", idx)
			c.want("[2 "+b+"]", "sess_inspect", idx, 0, 1)
			c.want("[2 "+a+"]", "sess_inspect", idx, 1)
			c.want("[2]", "sess_inspect", idx, 2)
			c.want("[1 "+a+"]", "sess_inspect", append(idx, "{u}a"))
			c.want("[0]", "sess_inspect", append(idx, "{u}gone"))
		})
		c.want("["+b+" "+a+"]", "sess_list", idx, 10)
		c.rdb.Do(ctx, "ZADD", "other", now+day, "ann")
		c.wantNil("sess_inspect", []string{"other"})
	})
}

func TestDeadJobsWithCutPayloads(t *testing.T) {
	eachStoppedServer(t, func(t *testing.T, c *caller) {
		q := []string{"{q}ready", "{q}delayed", "{q}leased", "{q}body", "{q}dead"}
		c.call("queue_add", q, "job", 0, 0, 1, "payload")
		c.call("queue_lease", q, 1, day)
		c.call("queue_nack", q, "job", 1, 0)
		for bytes, want := range map[int]string{0: "payload", 3: "pay", 8: "payload"} {
			c.want(fmt.Sprintf("[job %s 1 %d]", want, c.now()/1000), "queue_dead", q, 0, 1, bytes)
		}
	})
}
