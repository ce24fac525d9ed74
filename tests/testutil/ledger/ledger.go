// Package ledger is a seeded workload for triggers and jobs, with an audit that each took effect exactly once.
package ledger

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Library is the source of the callbacks.
//
//go:embed ledger.lua
var Library string

// Do runs a command.
type Do func(args ...string) (resp.Value, error)

// A Ledger is one client. It outlives connections and servers.
type Ledger struct {
	Timers  []string // ids of those that were acknowledged
	entries int      // acknowledged
	rng     *rand.Rand
	steps   int
}

// New returns a client.
func New(seed uint64) *Ledger { return &Ledger{rng: rand.New(rand.NewPCG(seed, 40))} }

// Install loads Library, or a variant of it, with an owner who has few permissions.
func Install(do Do, library string) error {
	for _, args := range [][]string{
		{"ACL", "SETUSER", "ledger", "+@all", "~l:*"},
		{"FUNCTION", "LOAD", "REPLACE", library},
		{"TRIGGER", "OWNER", "ledger", "ledger"},
	} {
		if _, err := do(args...); err != nil {
			return err
		}
	}
	return nil
}

func items() []string { return strings.Fields("l:item:a l:item:b l:item:c l:item:d l:item:e") }

func check() []string { return append([]string{"FCALL", "ledger_check", "5"}, items()...) }

func (l *Ledger) pick(list ...string) string { return list[l.rng.IntN(len(list))] }

// Step runs a random command. It returns only errors of the connection: the server records faults for Audit.
func (l *Ledger) Step(do Do) error {
	l.steps++
	id, item, state := strconv.Itoa(l.steps), l.pick(items()...), l.pick("x", "y", "z", "bad")
	slot, fate := "l:slot:"+strconv.Itoa(l.rng.IntN(100)), l.pick("", "", "", "undone", "doomed")
	if l.steps > 100_000 { // the audit reads all dead letters at once
		fate = ""
	}
	arm := []string{"FCALL", "ledger_arm", "1", slot, id, l.pick("0", "3", "50", "500", "100000000"), fate}
	choices := [][]string{arm, arm, {"FCALL", "ledger_emit", "0"}, arm[:4], check(),
		{"HSET", item, "state", state}, {"HSET", item, "state", state, "pad", strings.Repeat("p", 100+l.steps%2*4500)}, // medium or large
		{"DEL", item}, {"RENAME", item, l.pick(items()...)}, {"PEXPIRE", item, l.pick("1", "5", "100000")},
		{"HPEXPIRE", item, "2", "FIELDS", "1", "state"},
		{"EVAL", "redis.call('HSET', KEYS[1], 'state', ARGV[1]) redis.call('DEL', KEYS[2]) " +
			l.pick("", "error('kept')", "redis.rollback()"), "2", item, l.pick(items()...), state},
	}
	i := l.rng.IntN(len(choices))
	switch _, err := do(choices[i]...); {
	case errors.As(err, new(respclient.Error)):
	case err != nil:
		return err
	case i < 2:
		l.Timers = append(l.Timers, id)
	case i == 2:
		l.entries++
	}
	return nil
}

// Work runs steps on one connection, with a pause after each, until the connection fails or ctx ends.
func (l *Ledger) Work(ctx context.Context, addr string, pause time.Duration) {
	c, err := respclient.Dial(ctx, addr)
	if err != nil {
		return
	}
	defer c.Close()
	for ctx.Err() == nil && l.Step(c.Do) == nil {
		ctxtime.Sleep(ctx, testwait.Workload(pause))
	}
}

// Audit checks the books while no step runs.
func (l *Ledger) Audit(do Do) (err error) {
	ask := func(args ...string) resp.Value {
		v, failed := do(args...)
		err = errors.Join(err, failed)
		return v
	}
	for err == nil && ask("TRIGGER", "RUN", "ledger_sum", "l:stream").Integer() == 1 {
	}
	ask(check()...)
	faults := ask(check()...).Array()
	emitted, applied := ask("GET", "l:emitted").Integer(), ask("GET", "l:applied").Integer()
	outcomes := timerOutcomes(ask)
	switch {
	case err != nil:
		return err
	case len(faults) > 0:
		return fmt.Errorf("faults: %v; dead letters of the index: %v", faults, ask("TRIGGER", "DEAD", "ledger_index", "LIST"))
	case emitted < l.entries || applied != emitted:
		return fmt.Errorf("stream entries: %d acknowledged, %d stored, %d applied", l.entries, emitted, applied)
	}
	for _, id := range l.Timers {
		outcomes[id] += 0
	}
	for id, n := range outcomes {
		if n != 1 {
			return fmt.Errorf("timer %s has %d outcomes", id, n)
		}
	}
	return nil
}

// timerOutcomes counts for each timer how often it is waiting, dead, or was replaced, cancelled or applied.
func timerOutcomes(ask func(...string) resp.Value) map[string]int {
	ask("TRIGGER", "PAUSE", "ledger_tick")
	defer ask("TRIGGER", "RESUME", "ledger_tick")
	idOf := func(v resp.Value) string { return respclient.Fields(v)["args"].Array()[0].String() }
	outcomes := map[string]int{}
	for cursor := "00"; cursor != "0"; {
		page := ask("TRIGGER", "JOBS", "ledger_tick", cursor).Array()
		if len(page) != 2 {
			break
		}
		cursor = page[0].String()
		for _, job := range page[1].Array() {
			outcomes[idOf(job)] = 1 // a scan may repeat it
		}
	}
	for _, letter := range ask("TRIGGER", "DEAD", "ledger_tick", "LIST").Array() {
		outcomes[idOf(letter)]++
	}
	for id, n := range respclient.Fields(ask("HGETALL", "l:outcomes")) {
		outcomes[id] += n.Integer()
	}
	return outcomes
}
