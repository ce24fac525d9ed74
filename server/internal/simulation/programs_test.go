package simulation

// What the clients do. Each step has a connection when it begins.

import (
	"fmt"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/testwait"
)

type program struct {
	name     string
	step     func(c *client, fresh bool) // fresh: the connection is new
	portable bool                        // a planned failover must be invisible to it
	needs    string                      // another program that gives it something to see
}

var programs = []program{
	{name: "incrementer", step: increment, portable: true},
	{name: "reader", step: read, portable: true, needs: "incrementer"},
	{name: "prober", step: probe},
	{name: "idle", step: stayIdle, portable: true},
	{name: "pipeline", step: pushPipeline, portable: true},
	{name: "transfer", step: transfer},
	{name: "silent", step: pushSilently},
	{name: "half-closer", step: pushAndHalfClose},
	{name: "overlapper", step: pushAndReadOlder, portable: true},
	{name: "ids", step: takeID, portable: true},
	{name: "lock", step: takeLock, portable: true},
	{name: "retrier", step: pushWithCallID, portable: true},
	{name: "producer", step: produce, portable: true},
	{name: "consumer", step: consume, portable: true, needs: "producer"},
	{name: "announcer", step: announce, portable: true},
	{name: "subscriber", step: subscribe, portable: true, needs: "announcer"},
	{name: "waiter", step: waitLong, portable: true},
	{name: "session", step: useSession, portable: true},
	{name: "debugger", step: debugDryRun},
}

const (
	total = 1000 // of both accounts

	// library keeps a block of ids in Lua variables.
	library = `#!lua name=app
local id, last = 0, 0
redis.register_function('next_id', function()
  if id == last then last = redis.call('INCRBY', 'ids', 3) id = last - 3 end
  id = id + 1
  return id
end)
redis.register_function('push', function(keys, args) return redis.call('RPUSH', keys[1], args[1]) end)`
)

// setup makes the data with which every run begins.
var setup = [][]string{
	{"FUNCTION", "LOAD", library},
	{"MSET", "alice", fmt.Sprint(total), "bob", "0", "canary", "alive"},
	words("ACL SETUSER ann on >secret ~own:* +@all"),
}

func increment(c *client, _ bool) { c.increment("counter") }

func (c *client) increment(key string) bool {
	floor := c.floor(key)
	got := c.do([]string{"INCR", key})
	if c.outcome(got, 0, ":") != ran {
		return false
	}
	c.incremented(key, floor, number(got[0]))
	return true
}

func read(c *client, _ bool) { c.read("counter") }

func (c *client) read(key string) {
	floor := c.floor(key)
	if got := c.do([]string{"MGET", key, "alice", "bob"}); c.outcome(got, 0, "*") == ran {
		values := got[0].Elems
		if c.sawValue(key, floor, number(values[0])); number(values[1])+number(values[2]) != total {
			c.failf("%s sees half a transfer: %s", c.name, shown{got[0]})
		}
	}
}

// probe reads from every node right after a write, and does not wait for a node that is slow. So it finds a former leader that still
// answers. Each node's clients write a key of their own, because that leader would hold a read behind its own uncommitted write.
func probe(c *client, _ bool) {
	c.patience = 80 * time.Millisecond
	key := "probe:" + c.conn.remote.String()
	written := c.increment(key)
	for i := range machines {
		if c.close(); written && c.connectTo(i) {
			c.read(key)
		}
	}
	c.close()
}

// stayIdle writes nothing, and mostly waits in a blocking command or between two commands.
func stayIdle(c *client, _ bool) {
	timeout := pick(c.Rand, "0.02", "0.02", "0.02", "0.02", "0.3")
	if got := c.do([]string{"BLPOP", "nothing", timeout}); c.outcome(got, 0, "*") == ran && !got[0].Null {
		c.failf("%s has popped %s from an empty list", c.name, shown{got[0]})
	}
}

// pushPipeline sometimes sends more than all buffers on the way back can take.
func pushPipeline(c *client, _ bool) {
	var commands [][]string
	padding := strings.Repeat("x", pick(c.Rand, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2000, 2000, 80_000))
	for range 1 + c.IntN(8) {
		id := c.newID()
		commands = append(commands, []string{"RPUSH", "ledger", id}, []string{"ECHO", id + padding})
	}
	got, previous := c.do(commands...), ""
	for i := 0; i < len(commands); i += 2 {
		id, e := commands[i][2], entry{outcome: c.outcome(got, i, ":"), follows: previous}
		if e.outcome == ran {
			e.position, previous = number(got[i]), id
		}
		c.record(c.ledger, id, e)
		if c.outcome(got, i+1, "$") == ran && got[i+1].Text != id+padding {
			c.failf("%s gets the reply %.40q to ECHO %s", c.name, got[i+1].Text, id)
		}
	}
}

func transfer(c *client, _ bool) {
	id, amount := c.newID(), fmt.Sprint(c.IntN(21)-10)
	commands := [][]string{words("MULTI"), {"DECRBY", "alice", amount}, {"INCRBY", "bob", amount}, {"RPUSH", "ledger", id}, words("EXEC")}
	if c.IntN(3) == 0 {
		commands = append([][]string{words("WATCH alice")}, commands...)
	}
	got, exec := c.do(commands...), len(commands)-1
	for i := range exec {
		if c.outcome(got, i, "+") == notRun {
			c.reach("refusal in a transaction")
		}
	}
	e := entry{outcome: c.outcome(got, exec, "*")}
	switch {
	case e.outcome == ran && got[exec].Null:
		e.outcome = notRun
	case e.outcome == ran && len(got[exec].Elems) != 3:
		c.failf("EXEC of %s = %s", c.name, shown{got[exec]})
	case e.outcome == ran:
		e.position = number(got[exec].Elems[2])
	case e.outcome == unknown && len(got) > 0:
		c.reach("end of a connection in a transaction")
	}
	c.record(c.ledger, id, e)
}

// pushSilently takes the next reply as the acknowledgement of a write without one.
func pushSilently(c *client, _ bool) {
	id := c.newID()
	c.record(c.ledger, id, entry{})
	c.trickles = false // else the write could be refused unseen, and the leader be back for the next command
	began := time.Now()
	c.send(words("CLIENT REPLY OFF"), []string{"RPUSH", "ledger", id}, words("CLIENT REPLY ON"))
	got := c.receive(1)
	if c.outcome(got, 0, "+") != ran || time.Since(began) > testwait.Virtual(time.Second) {
		c.close()
		return
	}
	c.record(c.ledger, id, entry{outcome: ran})
}

// pushAndHalfClose ends its input as `nc -N` does.
func pushAndHalfClose(c *client, _ bool) {
	defer c.close()
	var commands [][]string
	for range 1 + c.IntN(4) {
		commands = append(commands, []string{"RPUSH", "ledger", c.newID()})
	}
	c.send(commands...)
	c.conn.halfClose()
	got := c.receive(len(commands))
	for i, command := range commands {
		c.recordPush(command[2], got, i)
	}
	if len(got) == len(commands) {
		c.reach("replies after a half close")
		c.receive(1) // the server closes
	}
}

func (c *client) recordPush(id string, got []reply.Value, i int) {
	e := entry{outcome: c.outcome(got, i, ":")}
	if e.outcome == ran {
		e.position = number(got[i])
	}
	c.record(c.ledger, id, e)
}

// pushAndReadOlder follows a write with a read of one that is also pending, but older. A fault may let only that one commit.
func pushAndReadOlder(c *client, _ bool) {
	other := c.newClient(c.name+"'s peer", c.Uint64())
	defer other.close()
	other.connect()
	c.trickles = false
	for commit, n := time.Millisecond, 0; n < 8 && c.conn != nil && other.conn != nil; n++ {
		id := c.newID()
		other.send([]string{"SET", "older:" + c.name, id})
		sleep(about(c.Rand, commit/2))
		began := time.Now()
		c.recordPush(id, c.do([]string{"RPUSH", "ledger", id}, []string{"GET", "older:" + c.name}), 0)
		commit = min(time.Since(began), 50*time.Millisecond)
		other.receive(1)
	}
}

func takeID(c *client, _ bool) {
	if got := c.do(words("FCALL next_id 0")); c.outcome(got, 0, ":") == ran {
		c.gotUnique("ids", number(got[0]))
	}
}

func takeLock(c *client, _ bool) {
	const (
		acquire = "return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) and redis.call('INCR', KEYS[2]) or 0"
		release = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0"
	)
	owner, floor, sent, ttl := c.newID(), c.floor("fence"), time.Now(), pick(c.Rand, 200*time.Millisecond, 3*time.Second)
	got := c.do([]string{"EVAL", acquire, "2", "lock", "fence", owner, fmt.Sprint(ttl.Milliseconds())})
	if c.outcome(got, 0, ":") != ran || number(got[0]) == 0 {
		return
	}
	c.incremented("fence", floor, number(got[0]))
	c.holdLock(sent.Add(ttl * 9 / 10)) // docs/operate/time.md
	sleep(about(c.Rand, pick(c.Rand, ttl/100, ttl/2)))
	c.dropLock()
	c.outcome(c.do([]string{"EVAL", release, "1", "lock", owner}), 0, ":")
}

// pushWithCallID repeats a call through any node. Half of its ids belong to the client's session, and release the one before.
func pushWithCallID(c *client, _ bool) {
	id := c.newID()
	c.record(c.ledger, id, entry{})
	callID := id
	if c.callIDs++; c.callIDs%2 == 0 {
		callID = fmt.Sprintf("~session-of-client-%s.%d", c.name, c.callIDs)
	}
	for began, repeats := time.Now(), false; time.Since(began) < 3*time.Second; repeats = true {
		c.connect()
		if got := c.do([]string{"FCALL", "push@" + callID, "1", "ledger", id}); c.outcome(got, 0, ":") == ran {
			if c.record(c.ledger, id, entry{outcome: ran, position: number(got[0])}); repeats {
				c.reach("repeated call")
			}
			return
		}
		sleep(10 * time.Millisecond)
	}
}

func produce(c *client, _ bool) {
	id := c.newID()
	c.record(c.queue, id, entry{outcome: c.outcome(c.do([]string{"RPUSH", "queue", id}), 0, ":")})
	sleep(about(c.Rand, 200*time.Millisecond)) // so that consumers wait
}

func consume(c *client, _ bool) {
	got := c.do(words("BLPOP queue 2"))
	result := c.outcome(got, 0, "*")
	c.mu.Lock()
	defer c.mu.Unlock()
	if result == unknown {
		c.lostPops++
	} else if result == ran && !got[0].Null {
		c.consumed = append(c.consumed, got[0].Elems[1].Text)
	}
}

// waitLong checks the timeout of a blocked command, which a planned failover must not restart.
func waitLong(c *client, _ bool) {
	const timeout = 2 * time.Second
	began := time.Now()
	got := c.do(words("BLPOP nothing 2"))
	if took := time.Since(began); c.outcome(got, 0, "*") == ran && (took < timeout*9/10 || c.calm && took > testwait.Virtual(timeout*5/4)) {
		c.failf("BLPOP of %s with a timeout of %v took %v", c.name, timeout, took)
	}
}

// useSession sets up all state that can move, and checks that it is there for as long as the connection is.
func useSession(c *client, fresh bool) {
	if fresh {
		commands := [][]string{{"HELLO", "3", "AUTH", "ann", "secret", "SETNAME", c.name}, words("SELECT 3"), words("CLIENT NO-TOUCH ON")}
		got := c.do(commands...)
		for i := range commands {
			if c.outcome(got, i, "%+") != ran {
				c.close()
				return
			}
		}
	}
	got := c.do(words("DEL canary"), words("CLIENT INFO"), words("INCR own:n"))
	c.outcome(got, 2, ":")
	if c.outcome(got, 1, "=") == ran {
		for _, field := range []string{"name=" + c.name, "db=3", "user=ann", "resp=3", "flags=T"} {
			if !strings.Contains(got[1].Text, " "+field+" ") {
				c.failf("the session of %s lacks %s: %s", c.name, field, got[1].Text)
			}
		}
	}
	if c.outcome(got, 0, "-") == ran && !strings.HasPrefix(got[0].Text, "NOPERM") {
		c.failf("%s gets %s, want NOPERM", c.name, got[0].Text)
	}
}

// debugDryRun runs a deletion in the debugger, which must never keep it.
func debugDryRun(c *client, _ bool) {
	defer c.close()
	if c.outcome(c.do(words("GET canary")), 0, "$") != ran || c.outcome(c.do(words("SCRIPT DEBUG YES")), 0, "+") != ran {
		return
	}
	sleep(about(c.Rand, time.Second))
	c.outcome(c.do([]string{"EVAL", "return redis.call('DEL', 'canary')", "0"}), 0, "*-")
}
