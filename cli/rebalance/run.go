package rebalance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// Cluster is what a Job needs of a remote.Cluster.
type Cluster interface {
	Survey(ctx context.Context) ([]remote.State, error)
	Do(ctx context.Context, addr string, args ...string) (resp.Value, error)
}

// A Job moves slots until a goal is reached.
type Job struct {
	Cluster Cluster
	Goal    Goal
	Out     io.Writer
	DryRun  bool
	Force   bool          // split a server whose clients seem to need all keys in one place
	Timeout time.Duration // without progress

	states     []remote.State
	progressed time.Time // when data was last copied, or slots arrived
}

const (
	maxAttempts = 10             // waves in a row that do not get closer to the goal
	recently    = 24 * time.Hour // for calls across slots
)

var errUnsettled = errors.New("some slots are between two shards")

// Run returns nil only if it has seen the goal reached with no move in flight, or after a dry run.
func (j *Job) Run(ctx context.Context) error {
	j.progressed = time.Now()
	plan, err := j.prepare(ctx)
	if err != nil {
		return fmt.Errorf("%w; nothing was moved", err)
	}
	if len(plan) == 0 {
		fmt.Fprintln(j.Out, "nothing to move")
		return nil
	}
	fmt.Fprintf(j.Out, "plan: %s in %d move(s)\n", sum(plan).size(), len(plan))
	if j.DryRun {
		for _, m := range plan {
			fmt.Fprintf(j.Out, "  %v (%v)\n", m, m.Slots)
		}
		fmt.Fprintln(j.Out, "dry run: nothing was moved")
		return nil
	}
	if err := j.execute(ctx, plan); err != nil {
		return fmt.Errorf("incomplete: %w. Moves in flight end by themselves; run the command again to continue", err)
	}
	fmt.Fprintf(j.Out, "done: moved %d slots\n", sum(plan).Slots.Len())
	return nil
}

func (j *Job) prepare(ctx context.Context) ([]*Move, error) {
	if _, err := j.Cluster.Survey(ctx); err != nil {
		return nil, err
	}
	plan, err := j.replan(ctx)
	if err != nil {
		return nil, err
	}
	for i := range j.states {
		err = errors.Join(err, j.check(ctx, &j.states[i], plan), j.checkReplicas(&j.states[i], plan))
	}
	return plan, err
}

// check returns the reason why a shard cannot do its part of a plan.
func (j *Job) check(ctx context.Context, s *remote.State, plan []*Move) error {
	involved, incoming, info := false, int64(0), s.Info
	for _, m := range plan {
		involved = involved || m.From == s.Number || m.To == s.Number
		if m.To == s.Number {
			incoming += m.Bytes
		}
	}
	free := cmp.Or(info.Int("maxmemory"), info.Int("total_system_memory"), 1<<62) - info.Int("used_memory")
	switch {
	case !involved:
	case incoming > max(0, free):
		return fmt.Errorf("shard %d lacks memory: it would get %s and has %s free (raise maxmemory, or add shards)",
			s.Number, byteSize(incoming), byteSize(free))
	case info["link_primary"] != "":
		return fmt.Errorf("shard %d is a replica of %s: finish the migration first", s.Number, info["link_primary"])
	case j.Force || info.Int("shard_slots") < slots.Count:
	default:
		return errors.Join(checkSplit(info), j.checkRules(ctx, s))
	}
	return nil
}

// checkSplit and checkRules name everything that a first split would break, because one --force accepts it all.
func checkSplit(info reply.Info) (err error) {
	age := time.UnixMicro(info.Int("server_time_usec")).Sub(time.Unix(info.Int("cross_slot_last_time"), 0))
	if info.Int("cross_slot_last_time") > 0 && age < recently {
		calls := fmt.Sprintf("%s calls and %s callbacks", info["cross_slot_calls"], info["cross_slot_callbacks"])
		if info.Int("cross_slot_calls")+info.Int("cross_slot_callbacks") == 0 {
			calls = "calls before the last restart or failover"
		}
		err = fmt.Errorf("%s have used keys of several slots, the last %v ago, and would fail on shards: "+
			"give their keys one hash tag, and then run CONFIG RESETSTAT on the leader (--force continues)", calls, age.Round(time.Second))
	}
	if n := info.Int("search_untagged_indexes"); n > 0 {
		err = errors.Join(err,
			fmt.Errorf("%d search index(es) have no hash tag in their prefix, and would stop working (--force continues)", n))
	}
	return err
}

func (j *Job) execute(ctx context.Context, plan []*Move) error {
	total := sum(plan).Slots.Len()
	j.progressed = time.Now()
	for least, failures := total, 0; len(plan) > 0; {
		moves := wave(plan)
		var cause, err error
		for _, m := range moves {
			fmt.Fprintf(j.Out, "[%3d%%] %v\n", 100*(total-least)/total, m)
			cause = cmp.Or(cause, j.start(ctx, m))
		}
		if denied(cause) {
			return cause
		}
		// Whatever the replies were, only the shards know what has happened.
		if plan, err = j.replan(ctx); err != nil {
			return err
		}
		if left := sum(plan).Slots.Len(); left < least {
			least, failures, j.progressed = left, 0, time.Now()
			continue
		}
		cause = cmp.Or(cause, j.failure(moves))
		failures++
		if failures == maxAttempts || errors.Is(cause, errCancelled) {
			return cause
		}
		if time.Since(j.progressed) > j.Timeout {
			return fmt.Errorf("no progress for %v: %w", j.Timeout, cause)
		}
		fmt.Fprintf(j.Out, "retrying: %v\n", cause)
		ctxtime.Sleep(ctx, min(100*time.Millisecond<<failures, j.Timeout/maxAttempts))
		if plan, err = j.replan(ctx); err != nil {
			return err
		}
	}
	return nil
}

var errCancelled = errors.New("an operator has cancelled the move")

// failure explains why a wave has achieved nothing.
func (j *Job) failure(moves []*Move) error {
	for _, m := range moves {
		switch history := j.state(m.From).Moves; {
		case len(history) == 0:
		case history[0].State == "cancelled":
			return errCancelled
		case history[0].State == "failed":
			return errors.New(history[0].String())
		}
	}
	return errors.New("a leader has changed, or another rebalance has a different goal")
}

func denied(err error) bool {
	var refusal respclient.Error
	return errors.As(err, &refusal) && strings.HasPrefix(string(refusal), "NOPERM")
}

func (j *Job) state(number int) *remote.State {
	if i := slices.IndexFunc(j.states, func(s remote.State) bool { return s.Number == number }); i >= 0 {
		return &j.states[i]
	}
	return new(remote.State) // it has been removed meanwhile
}

func (j *Job) start(ctx context.Context, m *Move) error {
	args := []string{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"}
	for _, r := range m.Slots.Ranges() {
		args = append(args, strconv.Itoa(r.First), strconv.Itoa(r.Last))
	}
	target := cluster.Node{ID: j.state(m.To).Leader}
	_, err := j.Cluster.Do(ctx, j.state(m.From).Addr, append(args, "NODE", target.Name())...)
	return err
}

// replan waits until every shard has a leader and no move is in flight, and returns the moves that are left.
func (j *Job) replan(ctx context.Context) ([]*Move, error) {
	began := time.Now()
	shown := began
	for copied := map[string]int{}; ; ctxtime.Sleep(ctx, min(5*time.Millisecond+time.Since(began)/10, time.Second/2)) {
		l, active, err := j.observe(ctx)
		for _, m := range active { // a new attempt or another message is no progress
			if m.Bytes > copied[m.Name] {
				j.progressed, copied[m.Name] = time.Now(), m.Bytes
			}
		}
		switch {
		case ctx.Err() != nil:
			return nil, errors.New("interrupted")
		case err == nil:
			want, err := j.Goal(l)
			if err != nil {
				return nil, err
			}
			return Plan(l, want), nil
		case denied(err):
			return nil, err
		case time.Since(j.progressed) > j.Timeout:
			return nil, fmt.Errorf("no progress for %v: %w", j.Timeout, err)
		case time.Since(shown) >= 2*time.Second:
			shown = time.Now()
			fmt.Fprintf(j.Out, "       %s\n", strings.ReplaceAll(err.Error(), "\n", "\n       "))
		}
	}
}

// observe returns the layout, or an error that says what to wait for.
func (j *Job) observe(ctx context.Context) (l *Layout, active []remote.Move, err error) {
	j.states, err = j.Cluster.Survey(ctx)
	for i := range j.states {
		for _, m := range j.states[i].Moves {
			if m.Active() && m.From == j.states[i].Number {
				active, err = append(active, m), errors.Join(err, errors.New(m.String()))
			}
		}
	}
	if err == nil {
		l, err = j.readLayout(ctx)
	}
	return l, active, err
}

func (j *Job) readLayout(ctx context.Context) (*Layout, error) {
	l, seen := new(Layout), new(slots.Set)
	for i := range j.states {
		s := &j.states[i]
		l.Shards = append(l.Shards, s.Number)
		stats, err := j.Cluster.Do(ctx, s.Addr, "CLUSTER", "SLOT-STATS", "SLOTSRANGE", "0", strconv.Itoa(slots.Count-1))
		if err != nil {
			return nil, fmt.Errorf("shard %d: %w", s.Number, err)
		}
		for _, e := range stats.Array() {
			row := e.Array()
			if len(row) != 2 || len(row[1].Array()) < 4 || uint(row[0].Integer()) >= slots.Count {
				return nil, fmt.Errorf("shard %d: malformed reply to CLUSTER SLOT-STATS", s.Number)
			}
			slot, f := row[0].Integer(), row[1].Array() // key-count n memory-bytes n
			if seen.Has(slot) || !s.Slots.Has(slot) {
				return nil, errUnsettled
			}
			seen.Add(slot)
			l.Owner[slot], l.Keys[slot], l.Bytes[slot] = s.Number, int64(f[1].Integer()), int64(f[3].Integer())
		}
	}
	if seen.Len() < slots.Count {
		return nil, errUnsettled
	}
	return l, nil
}
