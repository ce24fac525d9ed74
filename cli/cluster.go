package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/respclient"
)

// This file has `evald cluster`, which shows and changes a cluster by the commands that any client may use.

func (a *App) clusterCommand() *cli.Command {
	flags := append([]cli.Flag{&cli.StringFlag{Name: "addr", Usage: "any node: " + addressForms, Value: defaultAddr}},
		accessFlags()...)
	// change declares a command that takes the address of a node.
	change := func(name, usage, description string, f func(ctx context.Context, e endpoint, node string) error) *cli.Command {
		return &cli.Command{Name: name, Usage: usage, Description: description, ArgsUsage: "HOST:PORT[@PEERPORT]", Flags: flags,
			Action: func(c *cli.Context) error {
				if c.NArg() != 1 {
					return fmt.Errorf("%s takes the address of one node, after the options", name)
				}
				node := bracketIPv6(c.Args().First())
				if _, _, err := net.SplitHostPort(node); err != nil {
					return fmt.Errorf("%s: %q is not HOST:PORT", name, node)
				}
				e, err := a.server(c, "addr")
				if err != nil {
					return err
				}
				if err := f(c.Context, e, node); err != nil {
					return fmt.Errorf("%s %s: %w", name, node, err)
				}
				awaitLeader(c.Context, e)
				return a.clusterStatus(c.Context, e, afterChange)
			}}
	}
	return &cli.Command{
		Name:  "cluster",
		Usage: "inspect or change a cluster",
		Subcommands: []*cli.Command{
			{Name: "status", Usage: "show the leader, the last election and each follower's lag; or every shard",
				Flags: append([]cli.Flag{&cli.BoolFlag{Name: "check",
					Usage: "exit with code 1 if writes stall or are refused, or unless every slot has one reachable owner, " +
						"all shards reach each other and all nodes belong to one cluster and are not loading"}}, flags...),
				Action: func(c *cli.Context) error {
					if err := noArgs(c); err != nil {
						return err
					}
					e, err := a.server(c, "addr")
					if err != nil {
						return err
					}
					if c.Bool("check") {
						return a.clusterStatus(c.Context, e, checkStatus)
					}
					return a.clusterStatus(c.Context, e, showStatus)
				}},
			change("add", "add a node to the cluster",
				"Start the node first: evald serve --cluster with the addresses of all nodes, including its own.", addNode),
			change("remove", "remove a node from the cluster", "Stop its process afterwards. To rejoin, it needs an empty data directory.", removeNode),
			change("failover", "transfer leadership to a node", "Writes pause during the transfer. None is lost.", failOver),
			a.canStopCommand(flags),
			a.recoverCommand(),
			a.rebalanceCommand(flags),
		},
	}
}

// A statusMode says how much clusterStatus does.
type statusMode int

const (
	afterChange statusMode = iota // a new node is still connecting, so the members are not asked whom they reach
	showStatus
	checkStatus // a missing leader or a node of another cluster is an error
)

// clusterStatus prints what the leader says of the cluster, or the node at e if there is no leader that answers.
func (a *App) clusterStatus(ctx context.Context, e endpoint, mode statusMode) error {
	if shards, err := e.shardsPromptly(ctx); err != nil {
		return err
	} else if shards != nil {
		return a.shardStatus(ctx, e, shards, mode == checkStatus)
	}
	info, err := clusterInfo(ctx, e)
	if err != nil {
		return err
	}
	first := e
	if leader := remote.ParseAddr(e.addr, info["leader"]); leader != "" && leader != e.addr {
		e.addr = clientAddress(ctx, e, leader)
		if at, err := clusterInfo(ctx, e); err == nil {
			info = at
		} else if info, err = clusterInfo(ctx, first); err != nil { // it may have lost the leader meanwhile
			return err
		}
	}
	if info["leader"] == "nobody" {
		fmt.Fprintln(a.Out, a.worded("no node leads")+": "+cmp.Or(info["leader_because"], e.addr+" has just started, and has heard of none"))
	} else {
		fmt.Fprintf(a.Out, "%s %s%s: %s\n", info["leader"], a.worded("leads"), leadsSince(info["leader_since"], time.Now()),
			info["leader_because"])
	}
	a.printNodes(a.Out, info)
	if mode == afterChange {
		return nil
	}
	unreachable, trouble := remote.Dial(first.openNode).CheckMembers(ctx, first.addr)
	for _, line := range unreachable {
		fmt.Fprintln(a.Out, line)
	}
	if mode != checkStatus {
		if trouble != nil && info["leader"] != "nobody" {
			fmt.Fprintln(a.Out, trouble)
		}
		return nil
	}
	if info["leader"] == "nobody" || info["master_link_status"] == "down" {
		return errors.New("the cluster has no leader")
	}
	return trouble
}

// worded puts a state into Raft's terms for a person. A script gets the words that it has been written to match.
func (a *App) worded(state string) string {
	if !isTerminal(a.Out) {
		return state
	}
	return standardTerms(state)
}

func standardTerms(state string) string {
	return strings.NewReplacer("no node leads", "no leader", "leads", "leader", "follows, and has everything", "follower, up to date",
		"loads its data", "loading", "follows without a vote", "non-voting replica", "follows, and is", "follower,", "follows, and lacks",
		"follower, behind by", "follows", "follower", "is silent for", "unreachable for",
		"copies the data, and has no vote yet", "learner, catching up").Replace(state)
}

func (a *App) printNodes(w io.Writer, info map[string]string) {
	for i := 0; info[fmt.Sprint("node", i)] != ""; i++ {
		addr, state, _ := strings.Cut(info[fmt.Sprint("node", i)], " ")
		fmt.Fprintf(w, "  %-24s %s\n", addr, a.worded(state))
	}
	ms, _ := strconv.ParseInt(info["clock_offset_ms"], 10, 64)
	switch offset := time.Duration(ms) * time.Millisecond; {
	case offset <= -time.Second:
		fmt.Fprintf(w, "  server time is %v behind the leader's wall clock\n", -offset)
	case offset >= time.Second:
		fmt.Fprintf(w, "  server time is %v ahead of the leader's wall clock\n", offset)
	}
}

// awaitLeader waits until the node at e knows who leads, 3 seconds at most.
func awaitLeader(ctx context.Context, e endpoint) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		if info, err := clusterInfo(ctx, e); err == nil && info["leader"] != "nobody" {
			return
		}
		ctxtime.Sleep(ctx, 20*time.Millisecond)
	}
}

// leadsSince says since when a node leads, in local time, "" if that is unknown.
func leadsSince(text string, now time.Time) string {
	since, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return ""
	}
	return fmt.Sprintf(" since %s (%s)", since.Local().Format(time.DateTime), max(0, now.Sub(since)).Round(time.Second))
}

var errNoCluster = errors.New("the server is not a node of a cluster")

// infoTimeout keeps a frozen node from blocking a health check.
const infoTimeout = 5 * time.Second

// clusterInfo returns the lines of INFO server and INFO replication by their names.
func clusterInfo(ctx context.Context, e endpoint) (_ map[string]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	defer func() {
		if err != nil && ctx.Err() == context.DeadlineExceeded {
			err = fmt.Errorf("%s did not answer within %v", e.addr, infoTimeout)
		}
	}()
	c, err := e.dial(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	info, err := remote.ReadInfo(c, "server", "replication")
	if err != nil {
		return nil, err
	}
	if info["leader"] == "" {
		return nil, fmt.Errorf("%s: %w", e.addr, errNoCluster)
	}
	return info, nil
}

func addNode(ctx context.Context, e endpoint, node string) error {
	addr, peerPort, hasPeer := strings.Cut(node, "@")
	host, port, _ := net.SplitHostPort(addr)
	if hasPeer {
		return do(ctx, e, "CLUSTER", "MEET", host, port, peerPort)
	}
	return do(ctx, e, "CLUSTER", "MEET", host, port)
}

func removeNode(ctx context.Context, e endpoint, node string) error {
	c, err := e.dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	id, _, err := findNode(c, node)
	if err == nil {
		_, err = c.Do("CLUSTER", "FORGET", id)
	}
	return err
}

// findNode returns the id of a node, and its address for clients like c.
func findNode(c *respclient.Client, node string) (id, addr string, err error) {
	nodes, err := remote.ReadNodes(c, "")
	if err != nil {
		return "", "", err
	}
	node, _, _ = strings.Cut(node, "@")
	host, text, _ := net.SplitHostPort(node)
	port, _ := strconv.Atoi(text)
	at := func(n remote.Node) bool { return n.Host == host && n.Port == port }
	if !slices.ContainsFunc(nodes, at) {
		port += tlsOffset(c, nodes)
	}
	i := slices.IndexFunc(nodes, at)
	if i < 0 {
		return "", "", errors.New("the cluster has no such node")
	}
	return nodes[i].ID, net.JoinHostPort(host, strconv.Itoa(port)), nil
}

// tlsOffset returns how far the ports in CLUSTER NODES are from those that name the nodes: a client with TLS is shown the TLS ports.
// It returns 0 if the server does not say.
func tlsOffset(c *respclient.Client, nodes []remote.Node) int {
	info, _ := remote.ReadInfo(c, "server")
	port, err := strconv.Atoi(info["tcp_port"])
	i := slices.IndexFunc(nodes, func(n remote.Node) bool { return n.Myself })
	if err != nil || i < 0 {
		return 0
	}
	return nodes[i].Port - port
}

// clientAddress returns the address at which a client like e reaches a node, or node itself if the server at e does not say.
func clientAddress(ctx context.Context, e endpoint, node string) string {
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	c, err := e.dial(ctx)
	if err != nil {
		return node
	}
	defer c.Close()
	_, addr, _ := findNode(c, node)
	return cmp.Or(addr, node)
}

// failOver asks the node itself, as clients of Redis do.
func failOver(parent context.Context, e endpoint, node string) error {
	limit := 15 * time.Second
	ctx, cancel := context.WithTimeout(parent, limit)
	defer cancel()
	node, _, _ = strings.Cut(node, "@")
	if c, err := e.dial(ctx); err == nil { // the request itself needs only the target
		if _, addr, err := findNode(c, node); err == nil {
			node = addr
		} else if !remote.Refused(err) && !sameCluster(ctx, c, e, node) {
			return err
		}
	}
	e.addr = node
	info, _ := clusterInfo(ctx, e)
	if info["role"] == "master" {
		return nil // the command would make the leader step down
	}
	// The leader gives up after 10 election timeouts, and a follower waits 20 for its answer.
	if ms, _ := strconv.Atoi(info["election_timeout_ms"]); 30*time.Duration(ms)*time.Millisecond > limit {
		limit = 30 * time.Duration(ms) * time.Millisecond
		ctx, cancel = context.WithTimeout(parent, limit)
		defer cancel()
	}
	err := do(ctx, e, "CLUSTER", "FAILOVER")
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return fmt.Errorf("no reply within %v, outcome unknown: check evald cluster status", limit)
	}
	return err
}

// sameCluster reports whether node, which may be another name for a member's address, is in the cluster of c.
func sameCluster(ctx context.Context, c *respclient.Client, e endpoint, node string) bool {
	e.addr = node
	other, err := e.dial(ctx)
	if err != nil {
		return false
	}
	id, err := other.Do("CLUSTER", "MYID")
	members, _ := remote.ReadNodes(c, "")
	return err == nil && slices.ContainsFunc(members, func(n remote.Node) bool { return n.ID == id.String() })
}

// do runs a command on the server at e.
func do(ctx context.Context, e endpoint, command ...string) error {
	_, err := e.do(ctx, command...)
	return err
}
