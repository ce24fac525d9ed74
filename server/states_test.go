package server

import (
	"errors"
	"net"
	"path/filepath"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/corpus"
	"github.com/evald/evald/tests/testutil/testwait"
)

// TestStates compares the refusals of a server with a full disk (misconf) and of a replica (readonly) with those of a real Redis. evald has
// no replication and is never a replica; its refusals are there for the day it has.
//
// go test ./server -run States/misconf -record -against 127.0.0.1:6379 records anew, from a server of its own for each file: with
// appendonly yes, on a file system that has no more than a megabyte left, or any.
func TestStates(t *testing.T) {
	files, err := corpus.Glob("testdata/states")
	if err != nil || len(files) != 2 {
		t.Fatal("states: ", files, err)
	}
	for _, f := range files {
		t.Run(strings.TrimSuffix(filepath.Base(f.Path), ".txt"), func(t *testing.T) {
			f.Record(t, false, func(redis func() (net.Conn, error), _ bool) corpus.Target {
				r := remoteTarget(t, redis)
				return entering{r, func(state string) error { return enterState(r, state) }}
			})
			m := newMemoryStore()
			m.auto = true
			s := startServer(t, func(o *Options) { o.OpenStore = func(string, string) (Store, error) { return m, nil } })
			f.Test(t, entering{remoteTarget(t, pipes(s)), func(state string) error {
				if state == "misconf" {
					m.refuse.Store(true)
				} else {
					s.Do(func() { s.env.ReadOnlyReplica = true })
				}
				return nil
			}}, false)
		})
	}
}

// entering is a target that brings the server into a state when a file says so: "enter misconf".
type entering struct {
	*corpus.Remote
	enter func(state string) error
}

// Do implements corpus.Target.
func (e entering) Do(client string, args []string) ([]reply.Value, error) {
	if args[0] == "enter" {
		return []reply.Value{{Kind: '+', Text: "OK"}}, e.enter(args[1])
	}
	return e.Remote.Do(client, args)
}

// enterState brings a real Redis into a state.
func enterState(r *corpus.Remote, state string) error {
	if state == "readonly" {
		_, err := r.Do("c9", []string{"REPLICAOF", "127.0.0.1", "1"})
		return err
	}
	if _, err := r.Do("c9", []string{"SET", "filler", strings.Repeat("x", 4<<20)}); err != nil {
		return err
	}
	for range testwait.Polls() {
		if v, err := r.Do("c9", []string{"SET", "filler", "x"}); err != nil || strings.HasPrefix(v[0].Text, "MISCONF") {
			return err
		}
	}
	return errors.New("the disk is not full")
}
