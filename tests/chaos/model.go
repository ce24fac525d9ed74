package chaos

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/anishathalye/porcupine"
)

// The clients work on objects of seven kinds. Each object has a key, or a few keys with one hash tag, and its history must be linearizable.
type kind int

const (
	register kind = iota // SET, GET, and a compare-and-set script
	counter              // INCR, GET
	list                 // RPUSH, LRANGE
	lock                 // the library's lock with a fence: acquire, release
	pair                 // two keys that a script changes together, and another reads together
	document             // a list at the end of a large JSON array
	sketch               // a counter in a count-min sketch, a Bloom filter and a t-digest, which must agree
	kinds
)

// An operation is what a client asked of an object.
type operation struct {
	kind   kind
	phase  int    // in which its object is used
	name   string // set, get, getdel, cas, incr, push, acquire, release, move, lease
	key    string
	value  string // to write
	expect string // cas: the value that must be there; lease: the TTL in ms
}

func (op operation) String() string {
	return strings.TrimSpace(fmt.Sprintf("%s %s %s %s", op.name, op.key, op.value, op.expect))
}

// unknown is the result of an operation whose reply never came: it may have happened, even later.
const unknown = "?"

// objects is the sequential specification of all kinds. The state of an object is a string, "" before its first write.
func objects() porcupine.Model {
	return porcupine.Model{
		Partition: func(history []porcupine.Operation) [][]porcupine.Operation {
			byKey := map[string][]porcupine.Operation{}
			for _, op := range history {
				key := op.Input.(operation).key
				byKey[key] = append(byKey[key], op)
			}
			var parts [][]porcupine.Operation
			for _, part := range byKey {
				parts = append(parts, part)
			}
			return parts
		},
		Init: func() any { return "" },
		Step: func(state, input, output any) (bool, any) {
			got := output.(string)
			result, next := input.(operation).apply(state.(string), got)
			return got == unknown || got == result, next
		},
		DescribeOperation: func(input, output any) string { return fmt.Sprintf("%s -> %s", input, output) },
		DescribeState:     func(state any) string { return fmt.Sprintf("%q", state) },
	}
}

// apply returns what the operation replies to an object in this state, and the state after it. got is the actual reply.
func (op operation) apply(state, got string) (result, next string) {
	switch op.name {
	case "get":
		return state, state
	case "getdel":
		return state, ""
	case "set":
		return "OK", op.value
	case "cas":
		if state != op.expect {
			return "0", state
		}
		return "1", op.value
	case "incr":
		n, _ := strconv.Atoi(state)
		next = strconv.Itoa(n + 1)
		return next, next
	case "push":
		next = strings.TrimPrefix(state+" "+op.value, " ")
		return strconv.Itoa(len(strings.Fields(next))), next
	case "move":
		return "OK", op.value + " " + op.value
	}
	return op.applyLock(state, got)
}

// applyLock is apply for a lock. Its state is the fence, and the token of the owner if it has one. A new owner may get any higher
// fence, so that is taken from the reply, got. Without a reply it is the lowest possible one.
func (op operation) applyLock(state, got string) (result, next string) {
	count, owner, _ := strings.Cut(state, " ")
	fence, _ := strconv.Atoi(count)
	issued, _ := strconv.Atoi(strings.TrimPrefix(got, "1 "))
	switch {
	case op.name == "acquire" && owner == "":
		fence = max(fence+1, issued)
		return fmt.Sprint("1 ", fence), fmt.Sprint(fence, " ", op.value)
	case op.name == "acquire" && owner == op.value: // taken by an attempt whose reply never came
		fence = max(fence, issued)
		return fmt.Sprint("1 ", fence), fmt.Sprint(fence, " ", owner)
	case op.name == "acquire":
		return "0 0", state
	case owner == op.value:
		return "1", count
	case owner == "":
		return "-1", state
	}
	return "0", state
}
