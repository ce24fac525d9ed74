// Package backup takes a consistent backup of all shards, and verifies that one is whole.
//
// All leaders pause writes. Only then does each take a checkpoint and resume. So there is an instant at which every shard
// was in the state that its checkpoint has.
package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/evald/evald/cluster/shard"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/tcpconn"
)

// Service is the name under which a leader calls Serve.
const Service = "backup"

const (
	pauseTime  = 2 * time.Second
	settleTime = 3 * time.Second
)

// PauseTime returns how long a leader waits for Checkpoint after Pause.
func PauseTime(n shard.Network) time.Duration { return shard.Timeout(n, pauseTime) }

// A Step is what a leader is asked to do. All but Pause fail unless the pause has lasted.
type Step int

// The steps, in order.
const (
	Pause Step = iota
	Report
	Checkpoint // and resume
	Resume
)

// A Request is one step of one backup.
type Request struct {
	Step Step
	ID   string
	Dir  string
}

// State is a shard after a step.
type State struct {
	Cluster   string
	Shards    int // that it knows of
	Slots     slots.Set
	Unsettled bool  // a move is in doubt, or it has no catalog yet
	WaitsFor  []int // the shards that can settle it
	Error     string
}

// Shard is a leader. Any goroutine may call it.
type Shard interface {
	Do(term context.Context, r Request) (State, error)
}

// Serve takes part in one backup. Writes resume at once if the coordinator goes away.
func Serve(term context.Context, c net.Conn, s Shard) {
	defer c.Close()
	var r Request
	for in := json.NewDecoder(tcpconn.WithProgress(c, settleTime+3*pauseTime)); in.Decode(&r) == nil; {
		state, err := s.Do(term, r)
		if err == nil && r.Step == Checkpoint {
			err = writeFile(r.Dir, partFile, []byte(r.ID))
		}
		if err != nil {
			state.Error = err.Error()
		}
		if json.NewEncoder(c).Encode(state) != nil {
			break
		}
	}
	_, _ = s.Do(term, Request{Step: Resume, ID: r.ID}) // fails if there is nothing to resume
}

type coordinator struct {
	id, dir string
	pause   time.Duration
	known   int   // shard numbers in use
	numbers []int // of the shards that were not removed
	absent  []int // of those that a partial backup leaves out
	conns   []net.Conn
	states  []State
}

// Take has every leader write its part below the absolute path dir on its own machine, and then writes the manifest here.
// With partial, it leaves out the shards that have no reachable leader.
func Take(ctx context.Context, network shard.Network, dir string, partial bool) (*Manifest, error) {
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		return nil, fmt.Errorf("%s is not empty", dir)
	}
	shards := network.Topology().Shards
	co := &coordinator{id: rand.Text(), dir: dir, pause: PauseTime(network), known: len(shards), numbers: []int{0}}
	for i := 1; i < len(shards); i++ {
		if !shards[i].Removed {
			co.numbers = append(co.numbers, i)
		}
	}
	co.conns, co.states = make([]net.Conn, len(co.numbers)), make([]State, len(co.numbers))
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	dialing, cancel := context.WithTimeout(ctx, co.pause)
	defer cancel()
	err := co.each(func(i int) (err error) {
		if co.conns[i], err = network.Dial(dialing, co.numbers[i], 0, Service); err == nil {
			c := co.conns[i]
			context.AfterFunc(ctx, func() { c.Close() })
		}
		return err
	})
	if err != nil && !partial {
		return nil, fmt.Errorf("the backup failed: %w (evald backup --partial leaves out the shards that are down)", err)
	}
	if co.dropAbsent(); len(co.conns) > 0 {
		err = co.run()
	}
	if err != nil {
		return nil, fmt.Errorf("the backup failed: %w", err)
	}
	m := &Manifest{Format: 1, ID: co.id, Cluster: co.states[0].Cluster, Time: time.Now().UTC()}
	if co.absent != nil {
		m.Format, m.Missing = partialFormat, &Missing{Shards: co.absent, Slots: slots.All()}
	}
	for i, state := range co.states {
		host, _, _ := net.SplitHostPort(co.conns[i].RemoteAddr().String())
		m.Shards = append(m.Shards, Part{Number: co.numbers[i], Host: host, Path: Dir(dir, i), Slots: state.Slots})
		if m.Missing != nil {
			m.Missing.Slots = m.Missing.Slots.Without(state.Slots)
		}
	}
	text, _ := json.MarshalIndent(m, "", "  ") // plain data
	return m, writeFile(dir, ManifestFile, text)
}

func (co *coordinator) dropAbsent() {
	for i := len(co.conns) - 1; i >= 0; i-- {
		if co.conns[i] == nil {
			co.absent = slices.Insert(co.absent, 0, co.numbers[i])
			co.numbers, co.conns, co.states = slices.Delete(co.numbers, i, i+1), slices.Delete(co.conns, i, i+1), co.states[1:]
		}
	}
}

// run pauses again until it finds no handover of slots in flight, except with an absent shard. None begins during a pause.
func (co *coordinator) run() error {
	for end := time.Now().Add(settleTime + co.pause - pauseTime); ; time.Sleep(20 * time.Millisecond) {
		for _, step := range []Step{Pause, Report} {
			if err := co.ask(step, co.pause); err != nil {
				return err
			}
		}
		unsettled := co.settled()
		if unsettled == nil {
			return cmp.Or(co.ask(Checkpoint, 0), co.settled()) // without hard links it copies the store
		}
		if err := co.ask(Resume, co.pause); err != nil || time.Now().After(end) {
			return cmp.Or(err, unsettled)
		}
	}
}

func (co *coordinator) settled() error {
	var owned []slots.Set
	for i, state := range co.states {
		stuck := state.WaitsFor != nil && !slices.ContainsFunc(state.WaitsFor, func(n int) bool { return !slices.Contains(co.absent, n) })
		if state.Unsettled && !stuck || state.Shards > co.known {
			return fmt.Errorf("shard %d is waiting for a move or a join", co.numbers[i])
		}
		owned = append(owned, state.Slots)
	}
	if co.absent != nil {
		rest := slots.All()
		for _, set := range owned {
			rest = rest.Without(set)
		}
		owned = append(owned, rest)
	}
	return partition(owned)
}

func partition(owned []slots.Set) error {
	all, sum := slots.Set{}, 0
	for _, set := range owned {
		all, sum = all.With(set), sum+set.Len()
	}
	if sum != slots.Count || all.Len() != slots.Count {
		return errors.New("not every slot has exactly one owner")
	}
	return nil
}

// ask has no time limit if limit is 0. A shard that goes silent or loses its leader still ends it.
func (co *coordinator) ask(step Step, limit time.Duration) error {
	return co.each(func(i int) error {
		c, state := co.conns[i], &co.states[i]
		if c.SetDeadline(time.Time{}); limit != 0 {
			c.SetDeadline(time.Now().Add(limit))
		}
		*state = State{}
		if err := json.NewEncoder(c).Encode(Request{step, co.id, Dir(co.dir, i)}); err != nil {
			return err
		}
		if err := json.NewDecoder(c).Decode(state); err != nil || state.Error == "" {
			return err
		}
		return errors.New(state.Error)
	})
}

// each runs f for all shards at once, and returns the first error.
func (co *coordinator) each(f func(i int) error) error {
	var wg sync.WaitGroup
	errs := make([]error, len(co.conns))
	for i := range errs {
		wg.Go(func() {
			if err := f(i); err != nil {
				errs[i] = fmt.Errorf("shard %d: %w", co.numbers[i], err)
			}
		})
	}
	wg.Wait()
	return cmp.Or(errs...)
}
