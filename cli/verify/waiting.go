package verify

// This file holds the blocking pops that wait. A call costs nothing for the pops of other clients and keys.

import (
	"container/list"
	"iter"
	"slices"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
)

// A waiter is a pop that has found nothing so far.
type waiter struct {
	*unit
	wanted string          // its command and keys
	number int             // an older pop has a lower one
	places []*list.Element // in the queue of each of its keys
}

// waiters are indexed by client and by key. The zero value has none.
type waiters struct {
	byClient map[string]*waiter // except on a Unix socket
	byKey    map[monitorlog.Key]*list.List
	added    int
	count    int
	sweepAt  int // the count at which those whose timeout has passed are removed
}

func (ws *waiters) add(u *unit, wanted string) {
	if ws.byKey == nil {
		ws.byClient, ws.byKey = map[string]*waiter{}, map[monitorlog.Key]*list.List{}
	}
	if ws.count >= ws.sweepAt {
		for key := range ws.byKey {
			for range ws.on([]monitorlog.Key{key}, u.calls[0].Micros) {
			}
		}
		ws.sweepAt = 2*ws.count + 100
	}
	if len(u.keys) == 0 { // nothing can wake it
		return
	}
	w := &waiter{unit: u, wanted: wanted, number: ws.added}
	ws.added++
	ws.count++
	if client := u.calls[0].Client; !strings.HasPrefix(client, "unix:") {
		ws.byClient[client] = w
	}
	for _, key := range u.keys {
		if ws.byKey[key] == nil {
			ws.byKey[key] = list.New()
		}
		w.places = append(w.places, ws.byKey[key].PushBack(w))
	}
}

func (ws *waiters) remove(w *waiter) {
	ws.count--
	delete(ws.byClient, w.calls[0].Client)
	for i, key := range w.keys {
		queue := ws.byKey[key]
		if queue.Remove(w.places[i]); queue.Len() == 0 {
			delete(ws.byKey, key)
		}
	}
}

// endOf removes the pop of a client that has sent another command.
func (ws *waiters) endOf(client string) {
	if w := ws.byClient[client]; w != nil {
		ws.remove(w)
	}
}

// awaited returns those of the keys that a pop waits for, each once.
func (ws *waiters) awaited(keys []monitorlog.Key) (found []monitorlog.Key) {
	seen := map[monitorlog.Key]bool{}
	for _, key := range keys {
		if ws.byKey[key] != nil && !seen[key] {
			found, seen[key] = append(found, key), true
		}
	}
	return found
}

// on yields the pops on any of the keys, the oldest first. It removes those whose timeout has passed.
func (ws *waiters) on(keys []monitorlog.Key, now int64) iter.Seq[*waiter] {
	return func(yield func(*waiter) bool) {
		var heads []*list.Element // what is left of each key's queue
		for _, key := range keys {
			if queue := ws.byKey[key]; queue != nil {
				heads = append(heads, queue.Front())
			}
		}
		at := func(e *list.Element) *waiter { return e.Value.(*waiter) }
		for len(heads) > 0 {
			w := at(slices.MinFunc(heads, func(a, b *list.Element) int { return at(a).number - at(b).number }))
			for i, e := range heads {
				if at(e) == w {
					heads[i] = e.Next()
				}
			}
			heads = slices.DeleteFunc(heads, func(e *list.Element) bool { return e == nil })
			if w.calls[0].WaitsUntil < now {
				ws.remove(w)
			} else if !yield(w) {
				return
			}
		}
	}
}
