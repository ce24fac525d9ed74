package console

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestPatterns compares the Patterns view and the structures' pages with the replies of the bundled functions.
func TestPatterns(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	for _, test := range []struct {
		name string
		run  func(*testing.T, *app)
	}{{"Boards", testBoards}, {"BoardActions", testBoardActions}, {"Locks", testLocks}, {"Release", testRelease}, {"Queues", testQueues},
		{"Limits", testLimits}, {"Sessions", testSessions}, {"Caches", testCaches}, {"Lookalikes", testLookalikes},
		{"Counts", testPatternCounts}, {"LargeKeyspace", testPatternsOfLargeKeyspace}, {"Permissions", testPatternPermissions}} {
		t.Run(test.name, func(t *testing.T) { test.run(t, newApp(t, browser, bin)) })
	}
	t.Run("Follower", func(t *testing.T) { testPatternsOnFollower(t, newTab(t, browser), bin) })
	t.Run("Shards", func(t *testing.T) { testPatternsOnShards(t, newTab(t, browser), bin) })
}

// eachBoard returns a board for every order, kind of ranks and rule for ties, by name.
func eachBoard(a *app) map[string]*client.Board {
	boards := map[string]*client.Board{}
	for _, ascending := range []bool{false, true} {
		for _, ranks := range []client.Ranks{client.Ordinal, client.Competition, client.Dense} {
			for _, first := range []bool{false, true} {
				name := fmt.Sprintf("asc=%v,%s,first=%v", ascending, ranks, first)
				boards[name] = client.NewBoard(a.c, "game", name, client.BoardOptions{Ascending: ascending, Ranks: ranks, FirstCome: first})
				for i, member := range []string{"mia", "zoe", "ann", "bob", "kim", "lea", "abe"} {
					a.check(boards[name].Submit(a.t.Context(), member, []float64{9, 9, 9, 7.5, 5, 5, 5}[i], client.Set, "of "+member))
				}
			}
		}
	}
	return boards
}

// showsBoard compares the open page with lb_page.
func (a *app) showsBoard(b *client.Board, offset int64) {
	a.t.Helper()
	rows, _, err := b.Page(a.t.Context(), offset, 50)
	a.check(err)
	var want []string
	for _, r := range rows {
		want = append(want, fmt.Sprintf("%d|%s|%v|%s", r.Rank, r.Member, r.Score, r.Meta))
	}
	a.cells("#structure", []int{0, 1, 2, 3}, want...)
}

func testBoards(t *testing.T, a *app) {
	boards := eachBoard(a)
	boards["odd:scores"] = client.NewBoard(a.c, "game", "odd:scores", client.BoardOptions{})
	a.check(boards["odd:scores"].Submit(t.Context(), "ann", 1, client.Set, ""))
	a.site.do(t, "FCALL lb_create 2 board:1 board:1:info asc", "FCALL lb_submit 2 board:1 board:1:info ann -inf",
		"FCALL lb_submit 2 board:1 board:1:info bob 3", "FCALL lb_create 2 lb:{empty} lb:{empty}:info")
	want := []string{"board:1|ann|-inf|2", "empty|–|–|0"}
	for name, b := range boards {
		top, total, err := b.Page(t.Context(), 0, 1)
		a.check(err)
		name = strings.Replace(":"+name, ":odd:scores", "(odd:scores)", 1)
		want = append(want, fmt.Sprintf("shop:game%s|%s|%v|%d", name, top[0].Member, top[0].Score, total))
	}
	delete(boards, "odd:scores")
	a.meanwhile(func(ctx context.Context, i int) error { // the ranks stay
		_, err := boards["asc=false,dense,first=true"].Submit(ctx, "bob", 7.5, client.Best, "")
		return err
	})
	a.open(a.url + "#/uses")
	a.card("boards", want...)
	for name, b := range boards {
		a.visit("shop:lb:{game}:" + name)
		a.showsBoard(b, 0)
	}
	for _, part := range []string{":info", ":scores"} {
		a.visit("shop:lb:{game}:asc=true,dense,first=true" + part)
		a.showsBoard(boards["asc=true,dense,first=true"], 0)
		a.sees("lowest first", "dense", "first come")
	}
}

func testBoardActions(t *testing.T, a *app) {
	const key = "shop:lb:{game}:all"
	ctx, b := t.Context(), client.NewBoard(a.c, "game", "all", client.BoardOptions{Ranks: client.Dense, FirstCome: true, Cap: 60})
	for i := range 59 {
		a.check(b.Submit(ctx, fmt.Sprint("p", i), float64(100-i), client.Set, ""))
	}
	add := func(member, score string) {
		a.click("Add member")
		a.tab.do(chromedp.WaitVisible("dialog[open]"))
		a.press(member + "\t" + score + "\r")
	}
	a.visit(key)
	a.sees("the highest score first") // the stored members, which have no actions of their own
	const raw = `[...document.querySelectorAll('main button')].filter(b => b.checkVisibility() && !b.closest('#structure'))
		.map(b => b.innerText)`
	if buttons := a.eval(raw); regexp.MustCompile("Add|Delete|Edit|Time to live").MatchString(buttons) {
		t.Errorf("the page of a board offers raw writes: %s", buttons)
	}
	add("late", "100")
	a.sees("late has the score 100")
	a.showsBoard(b, 0)
	if rows, _ := b.Top(ctx, 2); len(rows) != 2 || rows[1].Member != "late" || rows[1].Rank != 1 {
		t.Errorf("the first rows are %v, want late to share rank 1, after the one that came first", rows)
	}
	add("weak", "0")
	a.refuses("weak is not on the board")

	a.inRow("p9", "Set score")
	a.check(b.Submit(ctx, "p9", 91.25, client.Set, ""))
	a.confirm("Set")
	a.refuses("p9 now has the score 91.25; it had 91.")
	a.confirm("Set")
	a.sees("p9 has the score 91.")
	a.showsBoard(b, 0)

	a.inRow("p1", "Remove")
	a.check(b.Submit(ctx, "p1", 99.5, client.Set, ""))
	a.confirm("Remove")
	a.refuses("Nothing was removed: p1 now has the score 99.5; it had 99.")
	a.showsBoard(b, 0)
	a.inRow("p1", "Remove")
	a.confirm("Remove")
	a.sees("p1 is removed")
	if standing, err := b.Rank(ctx, "p2"); standing.Rank != 2 {
		t.Errorf("p2 has the rank %d (%v), want 2", standing.Rank, err)
	}
	a.showsBoard(b, 0)
	a.inRow("p2", "Remove")
	a.check(b.Remove(ctx, "p2"))
	a.confirm("Remove")
	a.refuses("Nothing was removed")
	a.sees("1 to 50 of 58")
	a.eval("[...document.querySelectorAll('#structure .pages button')].at(-1).click()")
	a.showsBoard(b, 50)

	a.click("Delete board")
	a.confirm("Delete board")
	a.sees("Deleted the board")
	a.client.Want("0", "DBSIZE")
}

// takeLocks takes a lock of every kind, and returns the rows that the Patterns view shows for them.
func takeLocks(p *tab, c *client.Client, name string) []string {
	ctx := p.t.Context()
	p.check(client.NewMutex(c, name, holding("m", 2)).TryLock(ctx))
	p.check(client.NewUnfencedMutex(c, name+"2", holding("u", 3)).TryLock(ctx))
	p.check(client.NewMultiMutex(c, name, []string{"a", "b"}, holding("many", 4)).TryLock(ctx))
	for range 2 {
		p.check(client.NewReentrantMutex(c, name, holding("re", 5)).Lock(ctx))
	}
	p.check(client.NewFairMutex(c, name, holding("7:f", 6)).Lock(ctx))
	p.check(client.NewRWMutex(c, name, holding("r1", 7)).TryRLock(ctx))
	p.check(client.NewRWMutex(c, name, holding("r2", 8)).TryRLock(ctx))
	p.check(client.NewRWMutex(c, name+"2", holding("w", 9)).TryLock(ctx))
	p.check(client.NewSemaphore(c, name, 9, holding("s1", 10)).TryAcquire(ctx, 1))
	p.check(client.NewSemaphore(c, name, 9, holding("s2", 11)).TryAcquire(ctx, 3))
	p.check(client.NewElection(c, name, "10.0.0.1:80", holding("n1", 12)).Campaign(ctx, nil))
	rows := []string{"|m|mutex|2", "2|u|mutex|3", ":a|many|mutex|4", ":b|many|mutex|4", "|re|reentrant, 2 holds|5", "|7:f|fair lock|6",
		"|r1|read lock|7", "|r2|read lock|8", "2|w|write lock|9", "|s1|semaphore, 1 permit|10", "|s2|semaphore, 3 permits|11",
		"|n1|leader|12"}
	for i, row := range rows {
		rows[i] = "shop:" + name + row + " h 00"
	}
	return rows
}

func testLocks(t *testing.T, a *app) {
	ctx := t.Context()
	a.check(client.NewRWMutex(a.c, "job", holding("expired", 1)).TryRLock(ctx))
	a.check(client.NewSemaphore(a.c, "job", 9, holding("expired", 1)).TryAcquire(ctx, 2))
	a.pass(time.Hour - time.Second)
	want := takeLocks(a.tab, a.c, "job")
	a.pass(time.Second) // the others hold on for a second less than an hour
	for i, row := range want {
		at := strings.LastIndexByte(row, '|') + 1
		hours, _ := strconv.Atoi(strings.TrimSuffix(row[at:], " h 00"))
		want[i] = fmt.Sprintf("%s%d h 59", row[:at], hours-1)
	}
	a.client.Want("3", "ZCARD shop:sem:{job}") // the expired holder is still stored
	a.meanwhile(func(ctx context.Context, _ int) error {
		client.NewMutex(a.c, "job", holding("rival", 1)).TryLock(ctx)
		return nil
	})
	a.open(a.url + "#/uses")
	a.card("locks", want...)

	for _, lock := range []struct {
		call string
		keys []string
	}{
		{"1 shop:rlock:{job} reentrant", []string{"rlock:{job}"}},
		{"1 shop:fair:{job} fair", []string{"fair:{job}", "fair:{job}:seq"}},
		{"2 shop:rw:{job}:readers shop:rw:{job}:writer rw", []string{"rw:{job}:readers"}},
		{"2 shop:rw:{job2}:readers shop:rw:{job2}:writer rw", []string{"rw:{job2}:writer"}},
		{"2 shop:sem:{job} shop:sem:{job}:weights semaphore", []string{"sem:{job}", "sem:{job}:weights"}},
		{"1 shop:leader:{job} leader", []string{"leader:{job}", "leader:{job}:epoch"}},
	} {
		var ids, details []string
		for holder := range slices.Chunk(a.fields("lock_holders " + lock.call)[1:], 5) {
			ids, details = append(ids, holder[0]), append(details, holder[3], holder[4])
		}
		for _, key := range lock.keys {
			a.visit("shop:" + key)
			a.cells("#structure", []int{0}, ids...)
			a.sees(details...)
		}
	}
	state := a.fields("lock_inspect 2 shop:lock:{job} shop:lock:{job}:fence")
	for _, key := range []string{"shop:lock:{job}", "shop:lock:{job}:fence"} {
		a.visit(key)
		a.cells("#structure", []int{0, 2}, state[1]+"|"+state[3])
	}
	for _, key := range a.client.Do("KEYS *").Elems {
		if got := a.lockedness(key.Text); got != "locked" && !strings.Contains(key.Text, ":latch:") {
			t.Errorf("%s is %s, want locked", key.Text, got)
		}
	}
}

// testRelease lets each kind of lock change hands while its page is open, and then releases the new holder.
func testRelease(t *testing.T, a *app) {
	type take func(o client.LockOptions) (*client.Lock, error)
	ctx, c := t.Context(), a.c
	for key, take := range map[string]take{
		"lock:{a}": func(o client.LockOptions) (*client.Lock, error) { return client.NewMutex(c, "a", o).TryLock(ctx) },
		"lock:{g}:a": func(o client.LockOptions) (*client.Lock, error) {
			return client.NewMultiMutex(c, "g", []string{"a"}, o).TryLock(ctx)
		},
		"rlock:{a}": func(o client.LockOptions) (*client.Lock, error) {
			if o.Token == "new" {
				a.check(client.NewReentrantMutex(c, "a", o).Lock(ctx))
			}
			return client.NewReentrantMutex(c, "a", o).Lock(ctx)
		},
		"fair:{a}":       func(o client.LockOptions) (*client.Lock, error) { return client.NewFairMutex(c, "a", o).Lock(ctx) },
		"rw:{a}:readers": func(o client.LockOptions) (*client.Lock, error) { return client.NewRWMutex(c, "a", o).TryRLock(ctx) },
		"rw:{b}:writer":  func(o client.LockOptions) (*client.Lock, error) { return client.NewRWMutex(c, "b", o).TryLock(ctx) },
		"sem:{a}": func(o client.LockOptions) (*client.Lock, error) {
			return client.NewSemaphore(c, "a", 3, o).TryAcquire(ctx, 3)
		},
		"leader:{a}": func(o client.LockOptions) (*client.Lock, error) {
			return client.NewElection(c, "a", "", o).Campaign(ctx, nil)
		},
	} {
		old, err := take(holding("old", 1))
		a.check(err)
		a.visit("shop:" + key)
		a.inRow("old", "Release")
		a.check(old.Release(ctx))
		a.check(take(holding("new", 1)))
		a.confirm("Release")
		a.refuses("Nothing was released")
		a.cells("#structure", []int{0}, "new")
		a.inRow("new", "Release")
		a.confirm("Release")
		a.sees("new no longer holds")
		a.client.Want("0", "EXISTS", "shop:"+key)
		a.check(take(holding("next", 1))) // no permit has leaked
	}
}

// kill adds a job to an idle queue, and lets it fail for good.
func (a *app) kill(q *client.Queue, id, payload string) {
	a.t.Helper()
	a.check(q.Add(a.t.Context(), id, payload, client.JobOptions{MaxTries: 1}))
	jobs, err := q.Claim(a.t.Context(), 1, time.Hour)
	a.check(err)
	a.check(q.Nack(a.t.Context(), jobs[0], 0))
}

func testQueues(t *testing.T, a *app) {
	ctx, q, big := t.Context(), client.NewQueue(a.c, "mail"), client.NewQueue(a.c, "big")
	a.kill(q, "binary", "\x00\xff")
	a.kill(q, "bounced", "ann@example")
	a.kill(q, "taken", "")
	for id, delay := range map[string]time.Duration{"leased": 0, "due": time.Second, "due2": time.Second, "later": time.Hour} {
		a.check(q.Add(ctx, id, "x", client.JobOptions{Delay: delay}))
	}
	a.check(q.Claim(ctx, 1, time.Hour))
	died := a.now
	a.pass(time.Minute)
	a.open(a.url + "#/uses")
	a.client.Want("[2 1 1 3 0]", "FCALL_RO queue_inspect 5 "+strings.ReplaceAll(gala, "gala", "mail"))
	a.card("queues", "shop:mail|2|1|1|3")
	at := "|1|" + a.timeOf(died, true) + "|Retry"
	a.card("dead", `binary|shop:mail|"\x00\xff"`+at, "bounced|shop:mail|ann@example"+at, `taken|shop:mail|""`+at)
	a.inRow("bounced", "Retry")
	a.sees("bounced is queued")
	a.card("queues", "shop:mail|3|1|1|2")

	a.visit("shop:q:{mail}:delayed")
	a.cells("#structure", []int{0, 1}, `taken|""`, `binary|"\x00\xff"`)
	a.check(q.Retry(ctx, "taken", 1))
	a.inRow("taken", "Retry")
	a.refuses("Nothing was retried")
	a.click("Delete queue")
	a.check(q.Add(ctx, "unseen", "x", client.JobOptions{}))
	a.confirm("Delete queue")
	a.refuses("Nothing was deleted: the queue has grown")
	a.settled()
	a.click("Delete queue")
	a.confirm("Delete queue")
	a.sees("Deleted the queue")
	a.client.Want("0", "DBSIZE")

	// Together these payloads are more than the console takes in one reply.
	for i := range 105 {
		a.kill(big, fmt.Sprint("job", i), strings.Repeat("x", 100<<10))
	}
	a.open(a.url + "#/uses")
	a.sees("The newest 100 of 105 are shown", "job104\tshop:big\t"+strings.Repeat("x", 200)+" … (cut)")
	a.open(a.url + "#/keys/0/" + url.PathEscape("shop:q:{big}:dead") + "?row=100")
	a.cells("#structure", []int{0}, "job4", "job3", "job2", "job1", "job0")
}

func testLimits(t *testing.T, a *app) {
	const day = 24 * time.Hour
	ctx, api := t.Context(), client.NewNamedLimiter(a.c, "a:pi")
	var rules, want []string
	row := func(name, key, rule string) {
		state := a.fields("rl_peek 1 " + key + " " + rule)
		want = append(want, fmt.Sprintf("%s|%s of %s", name, state[2], state[1]))
	}
	for rule, limit := range map[string]client.Limit{
		"fixed 10 86400000": client.FixedWindow{Limit: 10, Window: day}, "sliding_log 11 86400000": client.SlidingLog{Limit: 11,
			Window: day},
		"sliding_counter 12 86400000": client.SlidingCounter{Limit: 12, Window: day},
		"token_bucket 13 1 86400000":  client.TokenBucket{Capacity: 13, Refill: 1, Interval: day},
		"gcra 13 1 86400000":          client.GCRA{Burst: 14, Count: 1, Period: day},
	} {
		a.check(api.AllowOnce(ctx, "ann", limit, 3, "order"))
		algorithm, _, _ := strings.Cut(rule, " ")
		rules = append(rules, "a:pi "+rule)
		row("shop:a%3Api:"+algorithm+":ann", "shop:rl:a%3Api:"+algorithm+":{ann}", rule)
	}
	fixed := client.FixedWindow{Limit: 5, Window: day}
	a.check(api.AllowAll(ctx, "ann", client.Named{Name: "daily", Limit: fixed, Cost: 5}))
	row("shop:a%3Api:fixed:ann:daily", "shop:rl:a%3Api:fixed:{ann}:daily", "fixed 5 86400000")
	a.check(client.NewNamedLimiter(a.c, client.Unnamed).AllowN(ctx, "bob", fixed, 4))
	row("shop:bob", "shop:rl:{bob}", "fixed 5 86400000")
	a.meanwhile(func(ctx context.Context, _ int) error {
		_, err := client.NewNamedLimiter(a.c, "other").Allow(ctx, "eve", fixed)
		return err
	})
	want, rules = append(want, "shop:other:fixed:eve|–"), append(rules, "a:pi:daily fixed 5 86400000", "fixed 5 86400000")
	a.open(a.url + "#/uses?limits-sort=name&rule=" + url.QueryEscape(strings.Join(rules, ";")))
	slices.SortFunc(want, func(x, y string) int { return strings.Compare(strings.Split(x, "|")[0], strings.Split(y, "|")[0]) })
	a.cells("#limits", []int{0, 1}, want...)

	a.click("shop:a%3Api:gcra:ann")
	a.sees("Rate limit", "11 of 14", "3 d 0 h")
	a.click("Reset")
	a.confirm("Reset")
	a.sees("The limit is reset")
	a.client.Want("0", "EXISTS shop:rl:a%3Api:gcra:{ann}")
	a.visit("shop:rl:a%3Api:fixed:{ann}")
	a.click("Reset")
	a.check(api.Reset(ctx, "ann"))
	a.confirm("Reset")
	a.refuses("Nothing was reset")
	a.open(a.url + "#/uses?rule=other+fixed+0+1")
	a.refuses("rl_peek was refused: BADARG")
}

func testSessions(t *testing.T, a *app) {
	ctx := t.Context()
	store := func(idle time.Duration) *client.Sessions {
		return client.NewSessions(a.c, client.SessionOptions{Name: "web", Idle: idle})
	}
	var live []*client.Session
	for hours := range 5 {
		s, _, err := store(time.Duration(hours)*time.Hour+time.Second).Create(ctx, "ann", map[string]string{"name": "Ann"})
		a.check(err)
		live = append(live, s)
	}
	a.check(client.NewSessions(a.c, client.SessionOptions{Prefix: "login", Idle: time.Hour}).Create(ctx, "ann", nil))
	began := a.now
	a.pass(time.Minute) // the first expires, and stays in the index
	tag, _, _ := strings.Cut(live[1].Token, ".")
	stem := "shop:sess:web:{" + tag + "}:"
	a.open(a.url + "#/uses")
	devices, total, err := store(0).Inspect(ctx, "ann", 0, 50)
	a.check(err)
	a.card("sessions", fmt.Sprintf("shop:web:%s|%s|%d", tag, a.timeOf(devices[0].Expires, false), total),
		"shop:login:"+tag+"|"+a.timeOf(began.Add(time.Hour), false)+"|1")
	var want []string
	for _, d := range devices {
		want = append(want, d.ID+"|"+a.timeOf(d.Created, true)+"|"+a.timeOf(d.Expires, true))
	}
	a.visit(stem + "idx")
	a.cells("#structure", []int{0, 1, 2}, want...)
	a.client.Want("5", "ZCARD", stem+"idx")

	a.inRow(live[1].ID, "Revoke")
	a.check(store(time.Hour).Rotate(ctx, live[1]))
	a.confirm("Revoke")
	a.refuses("Nothing was revoked")
	a.visit(stem + live[2].ID)
	a.cells("#structure", []int{0}, live[2].ID)
	a.inRow(live[2].ID, "Revoke")
	a.confirm("Revoke")
	a.sees("The session is revoked")
	if _, err := store(0).Peek(ctx, live[2].Token); err != client.ErrNotFound {
		t.Errorf("reading the revoked session: %v, want ErrNotFound", err)
	}
	a.visit(stem + "idx")
	a.click("Revoke all")
	a.confirm("Revoke all")
	a.sees("Revoked 3 sessions")
}

func testCaches(t *testing.T, a *app) {
	ctx := t.Context()
	load := func(context.Context) (string, error) { return "tea", nil }
	var want []string
	for name, o := range map[string]client.CacheOptions{"shop:pages:eu": {Name: "pages"}, "shop:eu": {Name: client.Unnamed},
		"shop:own:eu": {Prefix: "own"}} {
		o.Group, o.Sample, o.Timeout = "eu", 1, testwait.Timeout
		cache := client.NewCache[string](a.c, o)
		for range 4 {
			a.check(cache.Get(ctx, "7", load))
		}
		n, err := cache.Stats(ctx)
		a.check(err)
		want = append(want, fmt.Sprintf("%s|%d %%|%d", name, 100*n.Hit/(n.Hit+n.Miss), n.Hit+n.Miss))
	}
	a.open(a.url + "#/uses")
	a.card("caches", want...)
	a.click("shop:pages:eu")
	a.sees("Fresh\n3", "Missed\n1")
	a.visit("shop:cache:pages:{eu}:one:7")
	a.click("Invalidate")
	a.confirm("Invalidate")
	a.sees("The entry is invalidated")
	a.client.Want("[nil 0 1 ...]", "FCALL_RO cache_get_xfetch 1 shop:cache:pages:{eu}:one:7 0")
}

// testLookalikes has an application's own keys, whose names are like those of the patterns.
func testLookalikes(t *testing.T, a *app) {
	later := strconv.FormatInt(a.now.Add(time.Hour).UnixMilli(), 10)
	a.site.do(t, "SET lock:foo me EX 99", "SET lock:{door} open", "HSET lock:{safe} code 7", "SET lock:{x}:fence wood",
		"SET fair:{book} Rome",
		"ZADD leaderboard:1 5 ann", "ZADD lb:{plain} 5 ann", "ZADD user:1 5 ann", "HSET user:1:info order 7 ranks many",
		"ZADD user:1:scores 5 ann", "HSET site:stats hit 5", "HSET page:{1}:stats hit 5", "HSET page:{2}:stats hit 5 views 9",
		"EXPIRE page:{2}:stats 99", "HSET cache:{1}:stats views 9", "HSET cache:{2} name tea", "HSET leader:{team} name ann",
		"HSET rlock:{a} owner ann", "ZADD sem:{1} 5 ann", "ZADD q:{faq}:ready 1 why", "SET q:{faq}:body text", "SET rl:{7} forever",
		"ZADD book:{1}:idx "+later+" page", "HSET book:{1}:page words 7")
	a.open(a.url + "#/uses")
	a.sees("All 23 keys were scanned")
	for _, id := range []string{"queues", "locks", "limits", "boards", "sessions", "caches"} {
		a.card(id)
	}
	for _, key := range a.client.Do("KEYS *").Elems {
		if got := a.lockedness(key.Text); got != "ordinary" {
			t.Errorf("%s is %s, want ordinary", key.Text, got)
		}
	}
	if got := a.client.Try("SCRIPT ERRORS"); got != "[]" || a.eval("document.querySelectorAll('.note').length") != "0" {
		t.Errorf("looking has left the errors %s, and the page shows %s", got, a.text())
	}
}

func testPatternCounts(t *testing.T, a *app) {
	var want []string
	take := func(from, to int) {
		for i := from; i < to; i++ {
			a.check(client.NewUnfencedMutex(a.c, fmt.Sprint(i), holding("w", 1)).TryLock(t.Context()))
			want = append(want, fmt.Sprintf("shop:%d|w|mutex|1 h 00", i))
		}
	}
	take(0, 260)
	a.open(a.url + "#/uses")
	a.sees("All 260 keys were scanned.")
	a.card("locks", want...)
	take(260, 262)
	a.client.Do("DEL shop:lock:{0}")
	a.card("locks", want[1:]...) // by the view's own timer
	a.sees("All 261 keys were scanned.")

	take(262, 1001)
	a.refreshPatterns()
	a.sees("All 1,000 keys were scanned.", "1000, the first 500 shown")
	if strings.Contains(a.text(), "There are more") {
		t.Error("the view claims to have left out locks")
	}
	take(1001, 1002)
	a.refreshPatterns()
	a.sees("There are more than the 1,000")
}

// testPatternsOfLargeKeyspace checks that only the first scan, and one that the user asks for, run at full speed.
func testPatternsOfLargeKeyspace(t *testing.T, a *app) {
	a.client.Do("EVAL", "for i = 1, 40000 do redis.call('SET', 'user:' .. i, i) end", "0")
	a.open(a.url + "#/uses")
	a.sees("All 40,000 keys were scanned")
	a.check(client.NewUnfencedMutex(a.c, "new", holding("w", 1)).TryLock(t.Context()))
	a.refreshPatterns()
	a.sees("The next scan is at")
	testwait.For(t, "a whole scan after the lock was taken", func() bool { // the one that is running may have begun earlier
		a.eval("document.querySelector('[role=status] + button:not([hidden])')?.click()")
		return strings.Contains(a.text(), "All 40,001 keys were scanned")
	})
	a.card("locks", "shop:new|w|mutex|1 h 00")
}

func testPatternPermissions(t *testing.T, a *app) {
	want := takeLocks(a.tab, a.c, "job")
	a.check(client.NewSessions(a.c, client.SessionOptions{Name: "web"}).Create(t.Context(), "ann", nil))
	a.kill(client.NewQueue(a.c, "mail"), "bounced", "ann@example")
	a.site.do(t, "ZADD plain 1 a", "HSET plain:info a b", "ACL SETUSER admin on nopass ~* &* +@all", "AUTH admin any",
		"ACL SETUSER default resetkeys resetchannels %R~* -@all +@read +fcall_ro +time")
	a.open(a.url + "#/uses")
	a.card("locks", want...)
	a.sees("shop:web:", "ann@example")
	a.visit("shop:sem:{job}")
	a.cells("#structure", []int{0}, "s1", "s2")
	a.settled()
	if strings.Contains(a.text(), "Release") {
		t.Error("a user who may only read is offered Release")
	}

	a.site.do(t, "ACL SETUSER default -fcall_ro")
	a.open(a.url + "#/uses")
	a.refuses("queue_inspect was refused: NOPERM")
	if lock, plain := a.lockedness("shop:sem:{job}"), a.lockedness("plain"); lock != "locked" || plain != "ordinary" {
		t.Errorf("without FCALL_RO a semaphore is %s and a sorted set %s, want locked and ordinary", lock, plain)
	}

	a.site.do(t, "ACL SETUSER default ~* +@all") // but no channels
	a.visit("shop:lock:{job}")
	a.inRow("m", "Release")
	a.confirm("Release")
	a.sees("m no longer holds")
}

// withoutTimes drops the last cell of each row, for a server whose clock runs.
func withoutTimes(rows []string) (list []string) {
	for _, row := range rows {
		list = append(list, row[:strings.LastIndexByte(row, '|')])
	}
	return list
}

func testPatternsOnFollower(t *testing.T, p *tab, bin string) {
	c, ports := proctest.NewCluster(t, bin, 3), []string{proctest.FreePort(t), proctest.FreePort(t), proctest.FreePort(t)}
	for i, port := range ports {
		c.Start(t, i, "--set", "http-port="+port)
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	app := newClient(t, redis.NewClient(&redis.Options{Addr: c.Addrs[leader]}))
	want := takeLocks(p, app, "job")
	p.check(client.NewSessions(app, client.SessionOptions{Name: "web"}).Create(t.Context(), "ann", nil))
	p.open("http://127.0.0.1:" + ports[(leader+1)%3] + "/console/#/uses")
	p.sees("shop:web:")
	for _, row := range withoutTimes(want) {
		p.sees(strings.ReplaceAll(row, "|", "\t"))
	}
}

// testPatternsOnShards has locks whose names give a hash tag, and locks with the empty name, whose other keys are named differently.
func testPatternsOnShards(t *testing.T, p *tab, bin string) {
	port := proctest.FreePorts(t, 2)
	s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "http-port="+port)
	app := newClient(t, redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{s.Addr(0, 0)}}))
	want := withoutTimes(append(takeLocks(p, app, "job"), takeLocks(p, app, "")...))
	for i := range 8 { // named like boards, but in different slots
		p.check(app.Redis().ZAdd(t.Context(), fmt.Sprint("user:", i), redis.Z{Member: "a"}).Err())
		p.check(app.Redis().HSet(t.Context(), fmt.Sprint("user:", i, ":info"), "order", "asc").Err())
	}
	var got []string
	p.open("http://127.0.0.1:" + port + "/console/#/uses")
	for shard := range 2 {
		p.sees(fmt.Sprint("Shard ", 1-shard), "keys were scanned")
		got = append(got, withoutTimes(strings.Split(p.eval(`[...document.querySelectorAll('#locks tbody tr')]
			.map(tr => [...tr.cells].map(td => td.textContent).join('|')).join('\n')`), "\n"))...)
		if notes := p.eval("[...document.querySelectorAll('.note')].map(e => e.textContent)"); notes != "" {
			t.Errorf("shard %d: %s", shard, notes)
		}
		next := p.eval(`document.querySelector('#shards a').href.split('#')[0]`)
		if link := p.eval(`document.querySelector('#locks a[href$="sem%%3A%%7B%%7D"]')?.href ?? ''`); link != "" {
			p.open(link)
			p.inRow("s2", "Release")
			p.confirm("Release")
			p.sees("s2 no longer holds")
		}
		p.open(next + "#/uses")
	}
	if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("the shards show %q, want %q", got, want)
	}
	if n, err := client.NewSemaphore(app, "", 9, client.LockOptions{}).InUse(t.Context()); n != 1 {
		t.Errorf("%d permits are in use (%v), want 1", n, err)
	}
}
