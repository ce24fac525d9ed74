package sentinel

// The subcommands of SENTINEL for operators.

import (
	"bytes"
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/server/internal/help"
)

const (
	errNoSuchMaster command.Error = "ERR No such master with that name"
	errConfigSet    command.Error = "ERR SENTINEL CONFIG SET is not supported: use CONFIG SET on the port for clients"
	errConfigUsage  command.Error = "ERR Only SENTINEL CONFIG GET <param> [<param> <param> ...] is supported."
)

func (t *Sentinel) adminCommands() []command.Spec {
	return []command.Spec{
		{Name: "config", Arity: -4, Since: "6.2.0", Do: t.config,
			Summary: "Returns the parameters of Redis Sentinel."},
		{Name: "failover", Arity: -3, Since: "2.8.4", Do: t.failover, Flags: command.Admin,
			Summary: "Transfers leadership to another node."},
		help.Spec("sentinel", "6.2.0", strings.Split(helpText, "\n")...),
	}
}

const helpText = `CKQUORUM <master-name>
    Check that enough voters are alive to elect a leader.
CONFIG GET <pattern> [<pattern> ...]
    Return the Sentinel parameters that match.
FAILOVER <master-name> [COORDINATED]
    Transfer leadership to another node. It needs permission for CLUSTER FAILOVER.
GET-MASTER-ADDR-BY-NAME <master-name>
    Return the host and port of the leader. Also GET-PRIMARY-ADDR-BY-NAME.
MASTER <master-name>
    Show the state of the leader. Also PRIMARY.
MASTERS
    Show the state of the leader under each of its names. Also PRIMARIES.
MYID
    Return the ID of this node.
REPLICAS <master-name>
    Show the state of the followers.
SENTINELS <master-name>
    Show the other nodes as Sentinels.`

// config is SENTINEL CONFIG GET pattern [pattern ...]. Nodes are announced as --cluster names them, and need no login to watch each other.
func (t *Sentinel) config(x *command.Ctx) error {
	switch {
	case x.Is(2, "set"):
		return errConfigSet
	case !x.Is(2, "get"):
		return errConfigUsage
	}
	var found []any
	for _, p := range [][2]string{{"resolve-hostnames", "yes"}, {"announce-hostnames", "yes"}, {"announce-ip", ""}, {"announce-port", "0"},
		{"sentinel-user", ""}, {"sentinel-pass", ""}, {"loglevel", t.Config.Find("loglevel").Value.String()}} {
		if slices.ContainsFunc(x.Args[3:], func(pattern []byte) bool { return glob.MatchFold(pattern, []byte(p[0])) }) {
			found = append(found, p[0], p[1])
		}
	}
	fields(x.Reply, found...)
	return nil
}

// failover is SENTINEL FAILOVER name [COORDINATED]. Every transfer is coordinated with the leader.
func (t *Sentinel) failover(x *command.Ctx) error {
	if len(x.Args) > 4 || len(x.Args) == 4 && !x.Is(3, "coordinated") {
		return command.ErrSyntax
	}
	if name := string(x.Args[2]); !slices.Contains(t.withConfigured(), name) && !t.learned.has(name) { // it may be meant for another group
		return errNoSuchMaster
	}
	return t.Failover(x, func(reply []byte) []byte {
		switch {
		case bytes.Contains(reply, []byte("already in progress")):
			return []byte("-INPROG Failover already in progress\r\n")
		case bytes.Contains(reply, []byte("no other node is ready")):
			return []byte("-NOGOODSLAVE No suitable replica to promote\r\n")
		}
		return reply
	})
}
