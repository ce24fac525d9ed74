package patterns

// Sessions and cache entries that the functions of 0.2.0 share with today's.

import (
	"fmt"
	"strings"
	"testing"

	"github.com/evald/evald/scripts"
)

// wantOld checks the beginning of a reply of 0.2.0.
func (c *caller) wantOld(prefix string, reply any) {
	c.t.Helper()
	if !strings.HasPrefix(text(reply), prefix) {
		c.t.Errorf("0.2.0 replies %s, want %s...", text(reply), prefix)
	}
}

func TestSessionsBesideRelease(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		old := c.release()
		old("sess_create", session("a"), "a", day, 2*day, 0, "oldest", "cart", "3")
		if got := c.call("sess_read", session("a"), 1, day/2, day); !matches("[1 43200000 43200000 * cart 3]", text(got)) {
			t.Errorf("got %s", text(got))
		}
		c.wantOld("[1 43200000 43200000 ", old("sess_get", session("a"), 1))
		c.call("sess_replace", append(session("b"), session("a")[0]), "b", day, day/2, 1, "reject", day, "cart", "4")
		c.wantOld("[0 0 0 0 _to -]", old("sess_get", session("a"), 1))
		c.wantOld("[-1 0]", old("sess_update", session("a"), -1, 0, 1, "x", "y", 0))
		c.call("sess_touch", session("b"), 2*day)
		c.wantOld("[1 1]", old("sess_rotate", keys(session("b")[0], session("c")[0], session("c")[1]), "b", "c", day))
		if got := old("sess_get", session("c"), 1); !matches("[1 * 172800000 * cart 4]", text(got)) {
			t.Errorf("0.2.0 replies %s", text(got))
		}
		c.want("[0 0 0 0 _to c]", "sess_read", session("b"), 1, day, day)
		c.want("1", "sess_retire", session("c"), day)
		c.wantOld("0", old("sess_count", session("c")[1:]))
	})
}

// With the same options, a session ends at the same moment whichever release uses it.
func TestSessionTimesBesideRelease(t *testing.T) {
	stopped(t, func(t *testing.T, c *caller) {
		old := c.release()
		old("sess_create", session("a"), "a", 1000, 3000, 0, "oldest")
		for i := 1; i <= 5; i++ {
			c.pass(500)
			left := 3000 - 500*i
			want := fmt.Sprintf("[1 %d 1000 %d]", min(1000, left), left)
			if i%2 == 0 {
				c.wantOld(want, old("sess_get", session("a"), 1))
			} else {
				c.want(want, "sess_read", session("a"), 1, 1000, 3000)
			}
		}
		old("sess_create", session("b"), "b", day, 2*day, 0, "oldest")
		c.pass(1000)
		c.want("nil", "sess_read", session("a"), 1, 1000, 3000)
		c.want("nil", "sess_read", session("b"), 1, 1000, 3000)
		c.wantOld("0", old("sess_count", session("b")[1:]))
	})
}

func TestCacheBesideRelease(t *testing.T) {
	each(t, func(t *testing.T, c *caller) {
		old, entry := c.release(), keys("c:{a}")
		old("cache_get_or_lease", entry, "a", day)
		c.call("cache_take_lease", entry, "setter", day)
		c.wantOld("[0 ", old("cache_fill", entry, "a", "outdated", day, 0, 0, 0))
		c.call("cache_fill", entry, "setter", "set", day, 0, 0, 0)
		c.wantOld("[hit set 0 ", old("cache_get_or_lease", entry, "a", day))
		old("cache_invalidate", entry, "hard", day)
		old("cache_get_or_lease", entry, "b", 1)
		c.want("1", "cache_renew", entry, "b", day)
		c.pass(2)
		c.wantOld("[wait ", old("cache_get_or_lease", entry, "c", day))
		old("cache_invalidate", entry, "hard", day)
		c.want("0", "cache_renew", entry, "b", day)

		c.call("cache_take_lease", entry, "setter", day)
		c.call("cache_fill", entry, "setter", "set", day, 0, 0, 0)
		c.call("cache_take_lease", entry, "d", day)
		c.wantOld("[wait nil ", old("cache_get_or_lease", entry, "e", day))
		old("cache_invalidate", entry, "hard", day)
		c.wantOld("[0 ", c.call("cache_fill", entry, "d", "late", day, 0, 0, 0))
	})
}

// On Redis 7.0 the clock runs during a script. Here the shorter timeout ends between the script's TIME and its other commands.
func TestSessionShortenedAtItsEnd(t *testing.T) {
	eachServer(t, func(t *testing.T, c *caller) {
		read, _, _ := scripts.LookupFunction("sess_read")
		for touch, want := range []string{"[1 1 1000 599001 name Ann]", "[1 1000 1000 599001 name Ann]"} {
			k := keys(fmt.Sprint("s:{u}:", touch), "s:{u}:idx")
			c.call("sess_create", k, touch, 60_000, 600_000, 0, "oldest", "name", "Ann")
			created, _ := c.rdb.HGet(ctx, k[0], "_c").Int64()
			seen := (created + 999) * 1000
			c.pass(1001)
			late := strings.ReplaceAll(read.Script, "redis.call('TIME')", fmt.Sprintf("{'%d', '%d'}", seen/1e6, seen%1e6))
			got, err := c.rdb.Eval(ctx, late, k, touch, 1000, 600_000).Result()
			if err != nil || text(got) != want {
				t.Errorf("touch %d: got %s, %v, want %s", touch, text(got), err, want)
			}
			if got := c.rdb.HExists(ctx, k[0], "name").Val(); got != (touch == 1) {
				t.Errorf("touch %d: the session exists: got %v, want %v", touch, got, !got)
			}
		}
	})
}
