package sharding

// How goroutines that talk to other shards get work done by the loop of a leader.

import (
	"context"
	"errors"
	"slices"
)

var errNotLeading = errors.New("the shard's leader has changed")

// leaderTasks runs functions between the turns' commands, when no script is running or preempted.
type leaderTasks struct {
	loop Loop
	list []leaderTask
}

type leaderTask struct {
	term context.Context
	try  func() (done bool)
	done chan struct{}
}

// await has the loop call try in each turn until it returns true. It fails when term ends, which only the loop may cause.
// Any other goroutine may call it.
func (lt *leaderTasks) await(term context.Context, try func() (done bool)) error {
	task := leaderTask{term, try, make(chan struct{})}
	lt.loop.Post(func() { lt.list = append(lt.list, task) })
	select {
	case <-task.done:
		return nil
	case <-term.Done():
		return errNotLeading
	}
}

func (lt *leaderTasks) run() {
	list := lt.list
	lt.list = nil
	list = slices.DeleteFunc(list, func(task leaderTask) bool {
		if task.term.Err() != nil {
			return true
		}
		done := task.try()
		if done {
			close(task.done)
		}
		return done
	})
	lt.list = append(list, lt.list...)
}
