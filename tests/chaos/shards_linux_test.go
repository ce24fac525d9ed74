package chaos

// With -shards, every machine runs several shards, whose slots move and whose catalog changes all the time.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/tidwall/resp"

	"github.com/evald/evald/cli/rebalance"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/ledger"
	"github.com/evald/evald/tests/testutil/testseed"
)

const movesPerMinute = 10 // fewer prove too little

// probeLibrary replies its version. It fails if a call runs twice while its id must be kept, or if a slot's time falls.
// It keeps state in Lua, so that a later call cannot overtake a preempted one, which keeps its earlier time.
const probeLibrary = `#!lua name=probe
local calls = 0
redis.register_function('probe', function(keys)
  calls = calls + 1
  local t = redis.call('TIME')
  local now = t[1] * 1000 + math.floor(t[2] / 1000)
  local last, first = redis.call('SET', keys[1], now, 'GET'), redis.call('SET', keys[2], now, 'NX', 'GET', 'PX', 15000)
  if last and tonumber(last) > now then return redis.error_reply('BROKEN the time has fallen from ' .. last .. ' to ' .. now) end
  if first then return redis.error_reply('BROKEN a call id was applied twice') end
  return %d
end)`

type shardRun struct {
	*run
	cluster  *remote.Cluster
	deployed atomic.Int64 // the newest version of probeLibrary that got OK
	doubtful sync.Map     // the versions that did not: they may commit after their successors

	moves, aborted, deploys, repeats int
}

func (r *run) playShards(breakThings func(context.Context)) {
	s, books := &shardRun{run: r}, ledger.New(testseed.FirstOr(1))
	s.fill()
	r.world.last = time.Now()
	ctx, stop := r.workload()
	var work sync.WaitGroup
	defer work.Wait()
	defer stop()
	r.startClients(ctx, &work)
	for i, step := range []func(context.Context, *rand.Rand){s.move, s.deploy, s.probe, func(ctx context.Context, rng *rand.Rand) {
		for do := tagged(s.visitor(rng)); ctx.Err() == nil; rest(ctx, 10*time.Millisecond) {
			_ = books.Step(do) // the audit allows for a lost reply
		}
	}} {
		work.Go(func() {
			step(ctx, rand.New(rand.NewPCG(testseed.FirstOr(1), uint64(clients+i))))
			stop()
		})
	}
	breakThings(ctx)
	work.Wait()
	r.t.Logf("%d moves completed and %d not, %d catalog changes, %d repeated call ids, %d timers",
		s.moves, s.aborted, s.deploys, s.repeats, len(books.Timers))
	if r.t.Failed() {
		r.fail("an invariant is broken")
	}
	s.audit(books)
	if float64(s.moves) < movesPerMinute*(*minutes-r.cutOff.Minutes()) || s.deploys == 0 || s.repeats == 0 || len(books.Timers) == 0 {
		r.fail("too few moves, catalog changes, repeated calls or timers have completed")
	}
}

func dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

func (s *shardRun) fill() {
	do := s.visitor(s.rng)
	s.wait("the shards do not serve", func() (err error) {
		if s.cluster, err = remote.Open(s.t.Context(), s.nodes[0].addr, dial); err != nil {
			return err
		}
		_, err = do("FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(probeLibrary, 0))
		_, shelf := do("FUNCTION", "LOAD", "REPLACE", ledger.Shelf)
		library := strings.Replace(ledger.Library, "every = 20,", "every = 20, key = 'l:beat',", 1)
		return errors.Join(err, shelf, ledger.Install(tagged(do), library), s.ballast("OK", "SET", "x"))
	})
}

// ballast runs a command on each of the keys that nothing else touches.
func (s *shardRun) ballast(want, name string, args ...string) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 20*time.Second)
	defer cancel()
	conn, err := s.cluster.Connect(ctx, dial)
	if err != nil {
		return err
	}
	c := respclient.New(conn)
	for i := range s.ballastKeys {
		c.Send(append([]string{name, fmt.Sprint("ballast", i)}, args...)...)
	}
	_ = c.Flush() // Receive fails too
	for i := range s.ballastKeys {
		if v, err := c.Receive(); v.String() != want {
			return fmt.Errorf("%s ballast%d: %q, %v", name, i, v, err)
		}
	}
	return nil
}

// visitor returns a client that follows MOVED, and stays with the node that has answered.
func (s *shardRun) visitor(rng *rand.Rand) ledger.Do { return s.visitorOf(s.nodes[0].addr, rng) }

func (s *shardRun) visitorOf(addr string, rng *rand.Rand) ledger.Do {
	at := &node{addr: addr}
	return func(args ...string) (v resp.Value, err error) {
		for range 5 {
			if v, err = at.ask(args...); err == nil {
				break
			}
			to, ok := remote.ParseRedirect(at.addr, err.Error())
			if at.addr = to.Addr; !ok || to.Ask {
				at.addr = s.world.nodes[rng.IntN(len(s.world.nodes))]
				break
			}
		}
		return v, err
	}
}

// tagged gives all keys of the ledger one hash tag.
func tagged(do ledger.Do) ledger.Do {
	prefix := regexp.MustCompile(`\bl:`)
	return func(args ...string) (resp.Value, error) {
		args = slices.Clone(args)
		if args[1] == "ledger_emit" {
			args = append(args[:2], "1", "l:stream")
		}
		for i := range args {
			args[i] = prefix.ReplaceAllString(args[i], "{l}:")
		}
		return do(args...)
	}
}

// move starts a random move whenever a shard has none, so moves also compete for shards.
func (s *shardRun) move(ctx context.Context, rng *rand.Rand) {
	type outcome struct{ name, state string }
	seen := map[outcome]bool{}
	for ; ctx.Err() == nil; rest(ctx, s.movePause) {
		brief, cancel := context.WithTimeout(ctx, time.Second)
		states, _ := s.cluster.Survey(brief)
		cancel()
		order := rng.Perm(len(states))
		from, to := states[order[0]], states[order[1]]
		for _, m := range from.Moves {
			if o := (outcome{m.Name, m.State}); m.From == from.Number && !m.Active() && !seen[o] {
				seen[o] = true
				if m.State == "success" {
					s.moves++
				} else {
					s.aborted++
					s.t.Logf("%6.2f s: %v", time.Since(s.start).Seconds(), m)
				}
			}
		}
		first := rng.IntN(slots.Count/1024) * 1024
		set := from.Slots.Without(slots.Of(slots.Range{First: first, Last: min(first+slots.Count/2, slots.Count) - 1}))
		if rng.IntN(2) == 0 {
			set = from.Slots.Without(set)
		}
		if from.Err != nil || len(to.Nodes) == 0 || set.Len() == 0 || slices.ContainsFunc(from.Moves, remote.Move.Active) {
			continue
		}
		s.moving.Lock()
		args := []string{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"}
		for _, r := range set.Without(s.pinned).Ranges() {
			args = append(args, strconv.Itoa(r.First), strconv.Itoa(r.Last))
		}
		_, _ = s.cluster.Do(ctx, from.Addr, append(args, "NODE", to.Nodes[0].Name())...) // the list has the outcome
		s.moving.Unlock()
	}
}

// pin waits for the moves in progress, and keeps the slot of key out of new ones until unpin is called.
func (r *run) pin(key string) (unpin func()) {
	r.moving.Lock()
	defer r.moving.Unlock()
	r.pinned.Add(int(engine.Slot([]byte(key))))
	for _, n := range slices.Concat(r.groups...) {
		r.wait("a move does not end on "+n.addr, func() error {
			info, err := n.info()
			return errors.Join(err, errorIf(info.Int("slot_moves_active") > 0))
		})
	}
	return func() {
		r.moving.Lock()
		defer r.moving.Unlock()
		r.pinned = slots.Set{}
	}
}

// deploy changes a library and a user through any node.
func (s *shardRun) deploy(ctx context.Context, rng *rand.Rand) {
	for version := int64(1); ctx.Err() == nil; version++ {
		do := (&node{addr: s.world.nodes[rng.IntN(len(s.world.nodes))]}).ask
		_, err := do("FUNCTION", "LOAD", "REPLACE", fmt.Sprintf(probeLibrary, version))
		if err == nil {
			s.deployed.Store(version)
			s.deploys++
		} else {
			s.doubtful.Store(version, true)
		}
		_, _ = do("ACL", "SETUSER", "changing", "reset", fmt.Sprint("~", version)) // settled compares the users
		rest(ctx, 300*time.Millisecond)
	}
}

// probe makes calls with ids, and repeats those of the last seconds, whose slots may have moved since.
func (s *shardRun) probe(ctx context.Context, rng *rand.Rand) {
	const tags, recent = 8, 100
	do := s.visitor(rng)
	call := func(id int) (version int64, ok bool) {
		key := fmt.Sprintf("{probe%d}", id%tags)
		v, err := do("FCALL", fmt.Sprint("probe@", id), "2", key, fmt.Sprint(key, id))
		if text := fmt.Sprint(err); strings.Contains(text, "BROKEN") || strings.Contains(text, "not found") {
			s.t.Errorf("%6.2f s: call %d: %v", time.Since(s.start).Seconds(), id, err)
		}
		return int64(v.Integer()), err == nil
	}
	for id := recent; ctx.Err() == nil && !s.t.Failed(); id++ {
		least := s.deployed.Load()
		version, ok := call(id)
		if _, late := s.doubtful.Load(version); ok && version < least && !late {
			s.t.Errorf("version %d of a library ran after version %d was confirmed", version, least)
		}
		if _, ok := call(id - rng.IntN(recent)); ok {
			s.repeats++
		}
		rest(ctx, 20*time.Millisecond)
	}
}

func (s *shardRun) audit(books *ledger.Ledger) {
	s.wait("slots no longer move", func() error {
		for _, goal := range []rebalance.Goal{rebalance.Even(0), rebalance.Even()} {
			job := rebalance.Job{Cluster: s.cluster, Goal: goal, Out: io.Discard, Force: true, Timeout: time.Minute}
			if err := job.Run(s.t.Context()); err != nil {
				return err
			}
		}
		return nil
	})
	s.wait("the shards do not settle", s.settled)
	do := s.visitor(s.rng)
	read := map[string]bool{}
	for _, past := range s.history { // every object has moved since its phase
		op := past.Input.(operation)
		if read[op.key] {
			continue
		}
		read[op.key], op.name, op.value = true, "get", "audit"
		if op.kind == lock {
			op.name = "acquire"
		}
		if op.kind == sketch {
			s.wait("a deadline did not fire exactly once, or vectors are wrong", func() error {
				v, err := do("SHELF.STATE", op.key+"s")
				if err == nil && v.String() != "idle" {
					return fmt.Errorf("the shelf %ss is %s", op.key, v)
				}
				return err
			})
		}
		began := s.now()
		s.wait("an object cannot be read", func() error {
			v, err := do(op.command()...)
			if err == nil {
				s.note(porcupine.Operation{Input: op, Call: began, Output: op.result(v), Return: s.now()}, false)
			}
			return err
		})
	}
	s.check()
	s.wait("a key is lost", func() error { return s.ballast("x", "GET") })
	s.wait("callbacks did not commit exactly once", func() error {
		_, err := do("TRIGGER", "PAUSE", "ledger_beat")
		return errors.Join(err, books.Audit(tagged(do)))
	})
	s.wait("the nodes differ at the end", func() error { return s.eachGroup(equal) })
}

// settled returns an error unless each slot has one owner that all processes know, and all have one catalog and no hidden key.
func (s *shardRun) settled() error {
	states, err := s.cluster.Survey(s.t.Context())
	var owners [slots.Count]int
	for _, state := range states {
		stats, failed := s.cluster.Do(s.t.Context(), state.Addr, "CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", "16383")
		err = errors.Join(err, failed)
		for _, row := range stats.Array() {
			owners[row.Array()[0].Integer()]++
		}
	}
	if slot := slices.IndexFunc(owners[:], func(n int) bool { return n != 1 }); slot >= 0 {
		return errors.Join(err, fmt.Errorf("slot %d has %d owners", slot, owners[slot]))
	}
	views := map[string]string{}
	for _, n := range slices.Concat(s.groups...) {
		info, _ := n.ask("INFO")
		for _, field := range []string{"slot_hidden_keys", "slot_moves_active", "slot_moves_in_doubt"} {
			if !strings.Contains(info.String(), field+":0\r") {
				return fmt.Errorf("%s is not 0 on %s", field, n.addr)
			}
		}
		users, _ := n.ask("ACL", "LIST")
		topology, _ := n.ask("CLUSTER", "TOPOLOGY")
		shared := regexp.MustCompile(`catalog_version:\d+|"Slots":"[^"]*"`).FindAllString(info.String()+topology.String(), -1)
		views[fmt.Sprint(shared, users)] = n.addr
	}
	if len(views) != 1 {
		return fmt.Errorf("catalogs or slot maps differ: %v", views)
	}
	return errors.Join(err, s.eachGroup(whole))
}

// addShardFaults adds the faults of single processes, which prefer leaders.
func (r *run) addShardFaults(faults map[string]fault) {
	signal := func(machine *node, first, then syscall.Signal) (func(), error) {
		group := r.groups[r.rng.IntN(len(r.groups))]
		n := group[machine.index]
		if i := slices.IndexFunc(group, func(n *node) bool { leads, _ := n.leads(); return leads }); i >= 0 {
			n = group[i]
		}
		info, _ := n.ask("INFO", "server")
		_, text, _ := strings.Cut(info.String(), "process_id:")
		var pid int
		if _, err := fmt.Sscan(text, &pid); err != nil {
			return func() {}, fmt.Errorf("read the process id of %s: %w", n.addr, err)
		}
		err := syscall.Kill(pid, first)
		return func() { _ = syscall.Kill(pid, then) }, err
	}
	faults["kill a leader"] = func(n *node) (func(), error) { return signal(n, syscall.SIGKILL, 0) } // its supervisor restarts it
	faults["pause a leader"] = func(n *node) (func(), error) { return signal(n, syscall.SIGSTOP, syscall.SIGCONT) }
	for _, name := range []string{"set the clock", "hand over"} {
		fault := faults[name]
		faults[name] = func(n *node) (func(), error) { return fault(r.groups[r.rng.IntN(len(r.groups))][n.index]) }
	}
}
