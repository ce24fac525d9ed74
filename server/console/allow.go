package console

import (
	"errors"
	"strings"

	"github.com/evald/evald/engine/command"
)

// allowlist says which commands a page may send. What the user may do is up to the server.
type allowlist struct{ table *command.Table }

// stateful commands change the connection, which other requests of the session use too, or its replies are no answers.
const stateful = " auth hello reset quit select multi exec discard watch unwatch monitor asking readonly readwrite sync psync " +
	"subscribe unsubscribe psubscribe punsubscribe ssubscribe sunsubscribe client|reply client|tracking client|caching " +
	"client|setname client|no-evict client|no-touch client|triggers script|debug "

// looking are the commands that read-only mode allows besides those that read keys. Of SCRIPT EXPLAIN nothing stays.
const looking = " acl|cat acl|getuser acl|list acl|log acl|users acl|whoami bigkeys client|info client|list cluster|info cluster|nodes " +
	"cluster|shards cluster|slots cluster|topology command command|count command|docs command|info command|list config|get function|list " +
	"function|stats function|versions hotkeys|get info lastsave latency|doctor latency|histogram latency|history latency|latest " +
	"pubsub|live script|errors script|record trigger|jobs trigger|list " +
	"memory|doctor memory|stats ping role script|exists script|explain script|list script|profile script|show script|stats slowlog|get slowlog|len time "

// changes reports whether a call of one of these changes something after all. A name in its place may be any word.
func changes(name string, args []string) bool {
	last := strings.ToLower(args[len(args)-1])
	switch name {
	case "acl|log", "script|stats", "script|errors":
		return last == "reset"
	case "script|profile", "script|record":
		return len(args) != 4 || last != "report" && last != "status"
	}
	return false
}

var errEmpty = errors.New("an empty command")

func (a allowlist) check(args []string, readOnly bool) error {
	if len(args) == 0 {
		return errEmpty
	}
	call := make([][]byte, 0, 2)
	for _, a := range args[:min(len(args), 2)] {
		call = append(call, []byte(a))
	}
	name := strings.ToLower(args[0])
	spec, err := a.table.Resolve(call)
	if err == nil {
		name = spec.FullName()
	}
	has := func(list, word string) bool { return strings.Contains(list, " "+strings.ToLower(word)+" ") }
	looks := err == nil && spec.Flags&command.ReadOnly != 0 || has(looking, name) && !changes(name, args)
	switch {
	case has(stateful, name):
		return errors.New("the console cannot send " + strings.ToUpper(name))
	case !readOnly || looks, name == "trigger|dead" && len(args) > 3 && strings.EqualFold(args[3], "list"):
		return nil
	}
	return errors.New("the console is read-only: it does not send " + strings.ToUpper(strings.ReplaceAll(name, "|", " ")))
}
