package diff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

// Decisions: may this user run this command, and if not, with which error? Every way to run a command is one to ask.

// way is a way to run a command, or to ask whether it may run.
type way struct {
	name  string
	asks  bool // does not run the command: every command will do
	whole bool // the whole reply is the answer; otherwise only the refusal for want of rights
	// wrap returns what is sent for a command of a user. The answer is the reply to the one at index.
	wrap  func(user string, args []string) [][]string
	index int
}

// dryRun asks as an administrator.
func dryRun() way {
	return way{name: "ACL DRYRUN", asks: true, whole: true, wrap: func(user string, args []string) [][]string {
		return [][]string{append([]string{"ACL", "DRYRUN", user}, args...)}
	}}
}

// direct sends the command itself.
func direct() way {
	return way{name: "direct", wrap: func(_ string, args []string) [][]string { return [][]string{args} }}
}

// ways are what a user can do himself.
func ways() []way {
	before := func(words ...string) func(string, []string) [][]string {
		return func(_ string, args []string) [][]string { return [][]string{append(slices.Clone(words), args...)} }
	}
	return []way{
		direct(),
		{name: "queued", asks: true, index: 1, wrap: func(_ string, args []string) [][]string { return [][]string{{"MULTI"}, args, {"DISCARD"}} }},
		{name: "transaction", index: 2, wrap: func(_ string, args []string) [][]string { return [][]string{{"MULTI"}, args, {"EXEC"}} }},
		{name: "acl_check_cmd", asks: true, whole: true, wrap: before("EVAL", "return redis.acl_check_cmd(unpack(ARGV))", "0")},
		{name: "script", wrap: before("EVAL", "return redis.pcall(unpack(ARGV))", "0")},
		{name: "script that fails", wrap: before("EVAL", "return redis.call(unpack(ARGV))", "0")},
		{name: "function", wrap: before("FCALL", "rights_call", "0")},
	}
}

// library has the function that calls the command in its arguments.
const library = "#!lua name=rights\nredis.register_function('rights_call', function(keys, args) return redis.pcall(unpack(args)) end)"

// equipment are the rules that let a user take every way.
func equipment(user string) []string {
	return []string{"ACL", "SETUSER", user, "on", "resetpass", ">equipped", "+eval", "+fcall", "+multi", "+exec", "+discard"}
}

// calls makes the calls that are decided.
type calls struct {
	*generator
	harmless []*command.Spec
	keywords map[string][]string // behind which a command has keys
}

// newCalls generates calls of specs, more of those whose keys are hard to find.
func newCalls(seed uint64, specs []*command.Spec) *calls {
	g := &calls{generator: &generator{values: newValues(rand.New(rand.NewPCG(seed, 14))), anything: true}, keywords: map[string][]string{}}
	for _, s := range specs {
		g.specs = append(g.specs, s)
		if s.Flags&command.MovableKeys != 0 {
			g.specs = append(g.specs, s, s, s, s)
		}
		for _, k := range s.Keys {
			if k.Keyword != "" {
				g.keywords[s.Name] = append(g.keywords[s.Name], k.Keyword)
			}
		}
	}
	g.keywords["sort"], g.keywords["migrate"] = []string{"STORE"}, []string{"KEYS", "AUTH", "AUTH2"}
	g.keywords["xreadgroup"] = []string{"STREAMS", "GROUP"}
	g.harmless = slices.DeleteFunc(slices.Clone(g.specs), func(s *command.Spec) bool { return !harmless(s) })
	return g
}

// next returns a call of one of the specs. Some calls have words where a search for keys may mistake them for an option.
func (g *calls) next(specs []*command.Spec) []string {
	args := g.command(specs)
	words := g.keywords[strings.ToLower(args[0])]
	if !g.one(3) || words == nil && !g.one(3) {
		return args
	}
	i := len(args)
	if g.one(2) {
		i = 1 + g.rng.IntN(len(args))
	}
	for range 1 + g.rng.IntN(2) {
		args = slices.Insert(args, i, g.pick(append(words, "GET", "BY", "")...), g.pick(g.all...))
	}
	if g.one(4) {
		args = slices.Delete(args, i+1, i+2)
	}
	return args
}

// harmless tells commands that may run for real: they neither end nor block a server or connection, and have one reply.
func harmless(s *command.Spec) bool {
	switch s.FullName() {
	case "migrate", "wait", "waitaof", "pfselftest", "pfdebug":
		return false
	case "publish", "spublish", "echo", "ping", "dbsize", "time", "lastsave", "role", "select", "acl|whoami", "acl|cat", "client|id", "client|getname", "config|get",
		"command|count", "script|exists", "function|list", "pubsub|channels", "pubsub|numsub", "eval", "eval_ro", "evalsha", "fcall", "fcall_ro", "acl|users":
		return true
	}
	switch s.Group {
	case command.GroupServer, command.GroupConnection, command.GroupCluster, command.GroupPubSub, command.GroupScripting, command.GroupTransactions:
		return false
	}
	return s.Flags&(command.Blocking|command.Admin) == 0
}

// immediate tells commands that run at once inside a transaction.
func immediate(args []string) bool {
	return slices.Contains([]string{"exec", "discard", "multi", "watch", "quit", "reset"}, strings.ToLower(args[0]))
}

// decision is one answer of both servers.
type decision struct {
	way        string
	user       string
	args       []string
	spec       *command.Spec // nil: no such command
	redis, own string
}

func (d *decision) String() string {
	return fmt.Sprintf("%s, %s: %s\nredis: %q\nevald: %q", d.user, d.way, reply.Line(d.args), d.redis, d.own)
}

// refusal returns the error by which a reply refuses for want of rights; "" is any other reply.
func refusal(v reply.Value) string {
	if v.Kind == '*' && len(v.Elems) == 1 { // of EXEC
		v = v.Elems[0]
	}
	if v.Kind != '-' {
		return ""
	}
	text := v.Text
	if i := strings.LastIndex(text, " script: "); i > 0 && strings.Contains(text[i:], ", on @") {
		text = text[:i] // without where it failed
	}
	for _, sign := range []string{"NOPERM", "NOAUTH", "ACL failure", "The user executing the script", "insufficient ACL permissions"} {
		if strings.Contains(text, sign) {
			return text
		}
	}
	return ""
}

// newer returns a refusal of 7.0 in the words of 7.2, which name the user and the command.
func newer(text, user string, spec *command.Spec) string {
	if spec == nil {
		return text
	}
	run := "User " + user + " has no permissions to run the '" + spec.FullName() + "' command"
	const script = "ERR ACL failure in script: "
	switch text {
	case "NOPERM this user has no permissions to run the '" + spec.FullName() + "' command":
		return "NOPERM " + run
	case "NOPERM this user has no permissions to access one of the keys used as arguments":
		return "NOPERM No permissions to access a key"
	case "NOPERM this user has no permissions to access one of the channels used as arguments":
		return "NOPERM No permissions to access a channel"
	case "ERR The user executing the script can't run this command or subcommand":
		return script + run
	case "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments":
		return script + "No permissions to access a key"
	case "ERR The user executing the script can't publish to the channel mentioned in the command":
		return script + "No permissions to access a channel"
	}
	if rest, ok := strings.CutPrefix(text, "This user has"); ok { // of ACL DRYRUN
		return "User " + user + " has" + rest
	}
	return text
}
