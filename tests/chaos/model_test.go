package chaos

import (
	"math"
	"testing"

	"github.com/anishathalye/porcupine"
)

// TestModel holds that the model takes what may happen, and refuses what must not: a lost write, a stale read, half a script, a lock that two
// clients hold.
func TestModel(t *testing.T) {
	type done struct {
		name, value, expect, result string
		from, to                    int64
	}
	const never = math.MaxInt64
	for name, c := range map[string]struct {
		kind kind
		ops  []done
		ok   bool
	}{
		"a read sees the write before it":      {register, []done{{"set", "a", "", "OK", 1, 2}, {"get", "", "", "a", 3, 4}}, true},
		"a write is lost":                      {register, []done{{"set", "a", "", "OK", 1, 2}, {"get", "", "", "", 3, 4}}, false},
		"a write without a reply may be lost":  {register, []done{{"set", "a", "", unknown, 1, never}, {"get", "", "", "", 3, 4}}, true},
		"and may come late":                    {register, []done{{"set", "a", "", unknown, 1, never}, {"get", "", "", "", 3, 4}, {"get", "", "", "a", 5, 6}}, true},
		"but it does not go away again":        {register, []done{{"set", "a", "", unknown, 1, never}, {"get", "", "", "a", 3, 4}, {"get", "", "", "", 5, 6}}, false},
		"compare and set compares":             {register, []done{{"set", "a", "", "OK", 1, 2}, {"cas", "b", "x", "1", 3, 4}}, false},
		"a counter gives no number twice":      {counter, []done{{"incr", "", "", "1", 1, 4}, {"incr", "", "", "1", 2, 3}}, false},
		"a list keeps its order":               {list, []done{{"push", "a", "", "1", 1, 2}, {"push", "b", "", "2", 3, 4}, {"get", "", "", "b a", 5, 6}}, false},
		"a script is seen whole":               {pair, []done{{"move", "a", "", "OK", 1, 4}, {"get", "", "", "a", 2, 3}}, false},
		"a lock has one owner":                 {lock, []done{{"acquire", "a", "", "1 1", 1, 2}, {"acquire", "b", "", "1 2", 3, 4}}, false},
		"a fence rises":                        {lock, []done{{"acquire", "a", "", "1 1", 1, 2}, {"release", "a", "", "1", 3, 4}, {"acquire", "b", "", "1 1", 5, 6}}, false},
		"also after a jump":                    {lock, []done{{"acquire", "a", "", "1 9", 1, 2}, {"release", "a", "", "1", 3, 4}, {"acquire", "b", "", "1 8", 5, 6}}, false},
		"a released lock can be taken":         {lock, []done{{"acquire", "a", "", "1 1", 1, 2}, {"release", "a", "", "1", 3, 4}, {"acquire", "b", "", "1 7", 5, 6}}, true},
		"a lock stays with an owner who waits": {lock, []done{{"acquire", "a", "", unknown, 1, never}, {"acquire", "b", "", "0 0", 3, 4}}, true},
	} {
		var history []porcupine.Operation
		for i, d := range c.ops {
			op := operation{kind: c.kind, name: d.name, key: "k", value: d.value, expect: d.expect}
			history = append(history, porcupine.Operation{ClientId: i, Input: op, Output: d.result, Call: d.from, Return: d.to})
		}
		if ok := porcupine.CheckOperations(objects(), history); ok != c.ok {
			t.Errorf("%s: linearizable is %v", name, ok)
		}
	}
}
