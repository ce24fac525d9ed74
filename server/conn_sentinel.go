package server

// The connections of the Sentinel port, whose own commands are in server/internal/sentinel. It runs on the loop.
//
// The port needs no password, so it has its own command table and channels. No command there may reveal or affect keys, users or the
// clients of the other ports.

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/internal/pubsub"
	"github.com/evald/evald/server/internal/sentinel"
)

// sentinelOffset is the distance between a node's port for clients and its Sentinel port.
const sentinelOffset = 20000

// maxSentinelNames bounds the bytes of a client's channels, patterns and prefixes. It is enough for all channels of Redis Sentinel.
const maxSentinelNames = 16 << 10

// sentinelPort is the state of the port.
type sentinelPort struct {
	sentinel.Sentinel
	table  *command.Table
	hub    pubsub.Hub[*conn]
	pushes *outbox
	// tracked keeps the options of CLIENT TRACKING. It is told of no key, so it sends no invalidation.
	tracked tracker
}

// listenSentinel opens the port, on the same addresses as the port for clients. It speaks TLS if clients must.
// If it cannot be opened and sentinel-port is not configured, the server runs without it.
func (s *Server) listenSentinel() error {
	port := s.config.SentinelPort
	if port < 0 && s.config.AnyPort() != 0 {
		port = s.config.AnyPort() + sentinelOffset
	}
	if s.member.store == nil || port <= 0 || port > 65535 {
		return nil
	}
	err := s.listeners.OpenSentinel(port)
	switch {
	case err == nil:
	case s.config.SentinelPort < 0:
		s.opts.Log.Warn("cannot serve Sentinel clients", "error", err)
		return nil
	default:
		return err
	}
	t := &sentinelPort{pushes: &s.pushes,
		tracked: tracker{clients: &s.clients, bcast: map[*conn]struct{}{}},
		Sentinel: sentinel.Sentinel{Config: s.config, Clock: &s.clock, Group: (*sentinelGroup)(&s.member), Port: port,
			Version: reportedVersion(s.config), Failover: s.sentinelFailover, Address: remoteAddr}}
	t.table = command.NewTable(t.connectionCommands(s.connections.client(), s.connections.connection(), s.acl.Spec()), t.Commands(),
		onlySpecs(t.hub.Commands(), "subscribe", "unsubscribe", "psubscribe", "punsubscribe"))
	s.sentinel = t
	t.announce()
	return nil
}

// closeSentinel closes the port and its connections when other shards get slots: a Sentinel client can use only one primary.
func (s *Server) closeSentinel() {
	if s.sentinel == nil {
		return
	}
	s.opts.Log.Info("Closing the Sentinel port: several shards own slots")
	s.listeners.CloseSentinel()
	for _, c := range slices.Clone(s.clients.all) {
		if c.kind == sentinelClient {
			s.clients.close(c)
		}
	}
	s.sentinel = nil
}

// remoteAddr implements sentinel.Sentinel.Address.
func remoteAddr(c command.Client) netip.Addr {
	addr, _ := netip.AddrFromSlice(c.(*conn).remote)
	return addr.Unmap()
}

// sentinelGroup implements sentinel.Group.
type sentinelGroup member

func (g *sentinelGroup) View() *cluster.View   { return g.view }
func (g *sentinelGroup) Master() *cluster.Node { return (*member)(g).topology().Master() }
func (g *sentinelGroup) Votes() (alive, quorum int) {
	return (*member)(g).topology().Alive(), (*member)(g).topology().Quorum()
}
func (g *sentinelGroup) Offset(n *cluster.Node) uint64 { return (*member)(g).topology().Offset(n) }
func (g *sentinelGroup) FailoverTimeout() time.Duration {
	return transferTimeouts * (*member)(g).electionTimeout()
}

func (g *sentinelGroup) Priority(n *cluster.Node) int {
	if _, ok := g.store.(placedStore); ok {
		return n.Priority
	}
	return 100 // the default
}

// announce tells the port's subscribers how the group has changed. t may be nil.
func (t *sentinelPort) announce() {
	if t == nil {
		return
	}
	if events := t.Observe(); len(events) > 0 {
		t.pushes.immediately(func() {
			for _, e := range events {
				t.hub.Match(&pubsub.Message{Channel: []byte(e.Channel)}, func(c *conn, kind, pattern string, m *pubsub.Message) {
					for _, payload := range e.Payloads(t.EventNames(c)) {
						t.pushes.send(c, kind, pattern, &pubsub.Message{Channel: m.Channel, Payload: []byte(payload)})
					}
				})
			}
		})
	}
}

// sentinelFailover implements sentinel.Sentinel.Failover.
func (s *Server) sentinelFailover(x *command.Ctx, translate func([]byte) []byte) error {
	c, name := x.Client.(*conn), s.renames.current("cluster")
	switch {
	case name == "":
		return errNoFailover
	case s.env.Loading:
		return command.ErrLoading
	case s.busy.depth > 0:
		return s.busy.refusal
	case s.member.leads:
		return s.waits.later(x, func(done func([]byte, error)) {
			s.leadership.transfer(0, func(err error) {
				reply := "+OK\r\n"
				if err != nil {
					reply = "-" + errorText(err) + "\r\n"
				}
				done(translate([]byte(reply)), nil)
			})
		})
	case s.member.view.Syncing: // the user may have been removed
		return errClusterDown
	}
	defer func(was bool) { c.SeesRaft = was }(c.SeesRaft)
	c.SeesRaft = true // some modes refuse CLUSTER
	return s.peers.askLeaderThen(x, [][]byte{[]byte(name), []byte("FAILOVER")}, translate)
}

const (
	errSentinelPause command.Error = "ERR CLIENT PAUSE is not supported on the Sentinel port"
	errNoFailover    command.Error = "ERR rename-command has disabled CLUSTER, and with it SENTINEL FAILOVER"
	errSentinelNames command.Error = "ERR too many channels, patterns or prefixes for the Sentinel port"
	errNoMasterYet   command.Error = "IDONTKNOW this node has not heard of a leader yet: ask another Sentinel"
)

// connectionCommands selects from the server's commands those that Redis's Sentinel answers too.
func (t *sentinelPort) connectionCommands(client, connection []command.Spec, acl command.Spec) []command.Spec {
	client = onlySpecs(client, "client")
	client[0].Sub = onlySpecs(client[0].Sub, "caching", "getname", "getredir", "help", "id", "info", "kill", "list", "no-evict",
		"pause", "reply", "setinfo", "setname", "tracking", "trackinginfo", "unblock", "unpause")
	for i := range client[0].Sub {
		switch sub := &client[0].Sub[i]; sub.Name {
		case "tracking":
			sub.Do = t.tracked.clientTracking
		case "pause":
			sub.Do = func(*command.Ctx) error { return errSentinelPause }
		case "unpause": // no client of this port is ever paused
			sub.Do = func(x *command.Ctx) error { x.Reply.Status("OK"); return nil }
		}
	}
	acl.Sub = onlySpecs(acl.Sub, "cat", "genpass", "help", "whoami")
	return slices.Concat(client, command.Family(command.GroupServer, []command.Spec{acl}), command.Docs(),
		onlySpecs(connection, "auth", "hello", "ping", "quit"))
}

func onlySpecs(family []command.Spec, names ...string) []command.Spec {
	return slices.DeleteFunc(family, func(c command.Spec) bool { return !slices.Contains(names, c.Name) })
}

// call runs a command that has come to the port.
func (t *sentinelPort) call(x *command.Ctx, c *conn, args [][]byte) {
	spec, err := t.table.Resolve(args)
	if err == nil {
		err = command.CheckArity(spec, args)
	}
	if err == nil {
		c.last = spec
		x.DB, x.Client, x.Spec, x.Args, x.Reply, x.Mode = c.DB, c, spec, args, c.out.Writer(), command.FromClient
		err = t.permit(x, c)
	}
	if err == nil {
		err = t.admitNames(x, c)
	}
	if err != nil {
		c.out.Writer().Error(err.Error())
		return
	}
	all := x.Env.Table
	x.Env.Table = t.table // which COMMAND and ACL CAT describe
	defer func() { x.Env.Table = all }()
	command.Call(x) // it touches no key
	c.forgetCaching(spec)
	c.Anonymous = false
}

// admitNames precedes a command. It bounds what the server remembers for the client, and notes the start of a subscription.
func (t *sentinelPort) admitNames(x *command.Ctx, c *conn) error {
	name := x.Spec.FullName()
	subscribes := name == "subscribe" || name == "psubscribe"
	if !subscribes && (name != "client|tracking" || !x.Is(2, "on")) {
		return nil
	}
	size := c.usage.names
	for _, arg := range x.Args[1:] {
		size += nameSize(len(arg))
	}
	if size > maxSentinelNames {
		return errSentinelNames
	}
	if subscribes && c.Subs.Count() == 0 {
		t.Subscribe(c)
	}
	return nil
}

// permit applies the user's permissions to CLIENT, COMMAND, ACL and SENTINEL FAILOVER. A client that has not logged in may run those that
// concern only its own connection, as on a Sentinel without a password. What finding the leader takes is open to every client.
func (t *sentinelPort) permit(x *command.Ctx, c *conn) error {
	spec, name := x.Spec, x.Spec.FullName()
	switch name {
	case "sentinel|failover":
		name = "cluster|failover"
	case "sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters", "sentinel|replicas", "sentinel|slaves",
		"sentinel|get-primary-addr-by-name", "sentinel|primary", "sentinel|primaries":
		if c.s.member.mayMislead(c) {
			return errNoMasterYet
		}
	case "client|getname", "client|id", "client|setinfo", "client|setname":
		return nil
	}
	if family, _, _ := strings.Cut(name, "|"); family != "client" && family != "command" && family != "acl" && family != "cluster" {
		return nil
	}
	if loggedIn := !c.in.Unauthenticated || c.User.Open(); !loggedIn {
		if spec.Flags&command.Admin != 0 {
			return command.ErrNoAuth
		}
		return nil
	}
	x.Spec = x.Env.Table.FindDeclared([]byte(name)) // ACL rules refer to the server's table
	err := c.Allowed(x)
	x.Spec = spec
	return err
}

// sees reports whether c's CLIENT commands may show or affect other, which may be nil.
func (c *conn) sees(other *conn) bool {
	return other != nil && (c.kind != sentinelClient || other.kind == sentinelClient)
}
