package sharding

// Commands that read the keys of all shards. Each shard's leader replies its part together with the slots that it owned at that
// moment. The parts are used only if they cover every slot exactly once, so a move in between cannot lose or double a key.

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/evald/evald/cluster/shard/forward"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server/internal/route"
)

const (
	errPartsMoved command.Error = "TRYAGAIN slots moved while this command read all shards"

	scatterRetry = 20 * time.Millisecond
)

// placeOnAllShards is place for command.OnAllShards.
func (sh *Shard) placeOnAllShards(c Client, x *command.Ctx) error {
	switch group := sh.host.Group; {
	case x.Env.Loading:
		return command.ErrLoading
	case x.Mode != command.FromClient: // the handler refuses it if there are several shards
	case c.Forwarded() && !group.Leads():
		return command.Error(forward.Misdirected)
	case c.Forwarded() && sh.moving(search.AllSlots):
		return route.ErrPark
	case c.Forwarded() || !sh.Distributed():
	case !group.Leads() && group.View().Syncing: // its users may be out of date, and the other shards trust it
		return route.ErrPark
	default:
		return route.ErrForward
	}
	return nil
}

// PartHeader returns what precedes the reply of this shard's part.
func (sh *Shard) PartHeader() []byte {
	var owned slots.Set
	if own := sh.host.KS.Ownership(); own != nil {
		owned = own.Slots
	}
	text, _ := owned.MarshalText()
	return fmt.Appendf(nil, "*2\r\n$%d\r\n%s\r\n", len(text), text)
}

// Gather returns the parts of all shards that own slots, in the order of their numbers. Any goroutine may call it.
func (sh *Shard) Gather(handshake string, encoded []byte) ([]reply.Value, error) {
	search := sh.leaderSearch()
	for attempt, end := 1, time.Now().Add(search); ; attempt++ {
		owners := sh.network.Topology().Owner
		slices.Sort(owners[:])
		numbers := slices.Compact(owners[:])
		answers, errs := make([][]byte, len(numbers)), make([]error, len(numbers))
		var calls sync.WaitGroup
		for i, number := range numbers {
			calls.Go(func() {
				answers[i], errs[i] = sh.forwarder.Do(sh.life, forward.Call{Handshake: handshake, Command: encoded, ReadOnly: true,
					Search: search, Timeout: queryTime, Shard: func() int { return int(number) }})
			})
		}
		calls.Wait()
		for _, err := range errs {
			if err != nil {
				return nil, command.Error(err.Error())
			}
		}
		if parts, err := checkParts(answers); err != errPartsMoved || attempt > 1 && time.Now().After(end) {
			return parts, err
		}
		time.Sleep(scatterRetry)
	}
}

// checkParts decodes the answers of the shards. The error of any part is that of the command.
func checkParts(answers [][]byte) (parts []reply.Value, _ error) {
	var covered slots.Set
	sum := 0
	for _, answer := range answers {
		list, err := reply.Parse(answer)
		if err != nil {
			return nil, fmt.Errorf("the reply of a shard is unreadable: %w", err)
		}
		var owned slots.Set
		switch v := list[0]; {
		case v.Kind == '-':
			return nil, command.Error(v.Text)
		case len(v.Elems) != 2 || v.Elems[0].Text != "" && owned.UnmarshalText([]byte(v.Elems[0].Text)) != nil:
			return nil, command.Error("TRYAGAIN a shard has another version of this command")
		case v.Elems[1].Kind == '-':
			return nil, command.Error(v.Elems[1].Text)
		default:
			parts, covered, sum = append(parts, v.Elems[1]), covered.With(owned), sum+owned.Len()
		}
	}
	if sum != slots.Count || covered.Len() != slots.Count {
		return nil, errPartsMoved
	}
	return parts, nil
}
