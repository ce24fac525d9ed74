package server

// Where live queries (server/internal/live) meet connections, users, roles and the loop.

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/live"
	"github.com/evald/evald/server/internal/output"
	"github.com/evald/evald/server/internal/pubsub"
)

const (
	errLiveSlot command.Error = "CROSSSLOT the channel of a live query must be in the slot of its keys: " +
		"write their hash tag after the prefix, as in __live__:{tag}[...]"
	textLiveMoved = "TRYAGAIN the slot of this live query has moved to another shard: subscribe there"
)

// liveQueries keeps the subscriptions of live channels. It implements pubsub.Live.
type liveQueries struct {
	live.Table

	config  *config.Table
	clock   *clock.Clock
	env     *command.Env
	clients *clients
	member  *member
	hub     *hub
}

// Owns reports whether name is a live channel.
func (l *liveQueries) Owns(name []byte) bool {
	return l.config.LiveQueries && live.IsChannel(name)
}

func (l *liveQueries) phase() phase {
	return phase{in: ordinary | nested, step: l.step, deadline: l.deadline}
}

func (l *liveQueries) step() {
	if m := l.member; !m.leads && l.Len() > 0 && !m.fresh(l.config.ReplicaMaxLag) {
		l.disconnectAll()
	}
	l.Step()
}

func (l *liveQueries) deadline() int64 {
	at := l.Deadline()
	if at == math.MaxInt64 {
		return never
	}
	if wait := at - l.env.Nanotime(); wait > 0 {
		return (l.clock.Now() + wait + 999_999) / 1e6
	}
	return atOnce
}

func (l *liveQueries) Calls(x *command.Ctx, space pubsub.Space) (calls []live.Call, err error) {
	for _, name := range x.Args[1:] {
		if space == pubsub.Patterns || !l.Owns(name) {
			continue
		}
		call, err := live.Parse(name)
		if err != nil {
			return nil, err
		}
		if space == pubsub.Shards && l.env.Split != nil && l.env.Split() && len(call.Keys) > 0 &&
			engine.Slot(call.Keys[0]) != engine.Slot(name) {
			return nil, errLiveSlot
		}
		calls = append(calls, call)
	}
	if calls == nil {
		return nil, nil
	}
	return calls, l.Admit(live.Scope{User: x.Client.(*conn).User.Name, DB: x.DB.Index()}, calls)
}

func (l *liveQueries) Add(c *conn, space pubsub.Space, name []byte, call live.Call) {
	if c.live == nil {
		c.live = &live.Subscriber{Conn: (*liveConn)(c)}
	}
	ch := live.Channel{Name: string(name), Sharded: space == pubsub.Shards}
	l.Subscribe(c.live, ch, live.Scope{User: c.User.Name, DB: c.DB.Index()}, call)
}

func (l *liveQueries) Remove(c *conn, space pubsub.Space, name string) {
	if c.live != nil && space != pubsub.Patterns {
		l.Unsubscribe(c.live, live.Channel{Name: name, Sharded: space == pubsub.Shards})
	}
}

func (l *liveQueries) Describe(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	if !ok {
		return command.SubcommandSyntax(x)
	}
	if !l.config.LiveQueries {
		return command.Error("ERR live queries are turned off by the parameter live-queries")
	}
	return l.List(x, c.User.Name)
}

// slotOf returns the slot of the keys that a SUBSCRIBE's live channels name, noSlot or crossSlot.
func (l *liveQueries) slotOf(channels [][]byte) int {
	slot := noSlot
	for _, name := range channels {
		if !l.Owns(name) {
			continue
		}
		call, _ := live.Parse(name) // Calls reports the error
		for _, key := range call.Keys {
			if slot != noSlot && slot != int(engine.Slot(key)) {
				return crossSlot
			}
			slot = int(engine.Slot(key))
		}
	}
	return slot
}

// subscribes reports whether a command subscribes to a live channel.
func (l *liveQueries) subscribes(x *command.Ctx) bool {
	return (x.Spec == l.hub.subscribe || x.Spec == l.hub.ssubscribe) && slices.ContainsFunc(x.Args[1:], l.Owns)
}

// userChanged lets the queries of c continue with its new permissions.
func (l *liveQueries) userChanged(c *conn) {
	for _, sub := range slices.Collect(maps.Values(c.live.Subscriptions)) {
		if q := sub.Query(); c.Anonymous {
			l.end(c, sub.Channel, command.ErrNoAuth.Error())
		} else if q.User != c.User.Name {
			l.Subscribe(c.live, sub.Channel, live.Scope{User: c.User.Name, DB: q.DB}, q.Call)
		}
	}
}

// slotsChanged ends the subscriptions whose keys or shard channel have left the shard. gone may be nil.
func (l *liveQueries) slotsChanged(gone func(key string) bool) {
	l.Changed(engine.OnEverything)
	for _, c := range slices.Clone(l.clients.all) {
		if gone == nil || c.live == nil {
			continue
		}
		for ch, sub := range c.live.Subscriptions {
			if ch.Sharded && gone(ch.Name) || slices.ContainsFunc(sub.Query().Keys, func(key []byte) bool { return gone(string(key)) }) {
				l.end(c, ch, textLiveMoved)
			}
		}
	}
}

// end tells the client why a subscription ends, and unsubscribes it.
func (l *liveQueries) end(c *conn, ch live.Channel, why string) {
	space := pubsub.Channels
	if ch.Sharded {
		space = pubsub.Shards
	}
	l.hub.Remove(c, space, ch.Name)
	if c == l.clients.running.client { // it has deleted its own user, and is closed after the reply
		return
	}
	(*liveConn)(c).Send(ch, live.ErrorMessage(why), 0)
	l.hub.ConfirmEnd(c, space, []byte(ch.Name))
}

// disconnectAll closes the connections of all subscribers, because this node's role has changed or its data may be old.
func (l *liveQueries) disconnectAll() {
	if l.Len() == 0 {
		return
	}
	for _, c := range slices.Clone(l.clients.all) {
		if c.live != nil && len(c.live.Subscriptions) > 0 {
			l.clients.close(c)
		}
	}
}

// liveConn implements live.Conn.
type liveConn conn

// liveBacklog is the unsent output from which a subscriber gets no further message.
const liveBacklog = 64 << 10

func (lc *liveConn) HasRoom() bool {
	c := (*conn)(lc)
	return c.flags&(wantWrite|closeAfter) == 0 && !c.executing() && c.unsent() < liveBacklog
}

func (lc *liveConn) Send(ch live.Channel, message []byte, turn uint64) {
	c, kind := (*conn)(lc), "message"
	if ch.Sharded {
		kind = "smessage"
	}
	w, from := c.out.Writer(), c.out.Mark()
	c.out.Limit(c.s.clients.outputRoom(c))
	w.Push(3)
	w.BulkString(kind)
	w.BulkString(ch.Name)
	w.Bulk(message)
	c.s.gate.hold(c, from, turn)
	c.s.clients.wrote(c)
	c.s.clients.limitOutput(c)
}

func (lc *liveConn) End(ch live.Channel, why string) {
	if c := (*conn)(lc); c.executing() { // a message would split its reply
		c.s.clients.close(c)
	} else {
		c.s.live.end(c, ch, why)
	}
}

// liveRunner implements live.Host. It calls functions as a client that is not among the clients.
type liveRunner struct {
	s      *Server
	client *conn
	spec   command.Spec // FCALL_RO within live-max-runtime
}

func (r *liveRunner) Now() int64 { return r.s.env.Nanotime() }

func (r *liveRunner) Run(q *live.Query, reads *engine.Reads) live.Result {
	s := r.s
	if r.client == nil {
		r.client = s.newConn()
		r.client.Name, r.client.Addr, r.client.laddr, r.client.kind = "live-query", "live:0", "live:0", queryClient
	}
	user := s.acl.Users[q.User]
	if user == nil || s.paused.until != 0 && s.paused.all || s.ending.stopped {
		return live.Result{Retry: true}
	}
	c, x := r.client, &s.ctx
	c.setUser(user, true)
	c.out.Limit(s.config.Live.Reply)
	defer r.emptyOutput()
	spec, err := s.table.Resolve(q.Args)
	if err != nil { // FCALL_RO is renamed
		return live.Result{Err: err}
	}
	c.DB, c.last, c.slot = s.ks.DB(q.DB), spec, noSlot
	x.DB, x.Client, x.Spec, x.Args, x.Reply, x.Mode = c.DB, c, spec, q.Args, c.out.Writer(), command.FromClient
	x.HasID = false
	if err := command.Check(x); err != nil {
		return live.Result{Err: err, Retry: err == errPark || err == command.ErrLoading}
	}
	away, panics := s.env.Away, s.defects.panics
	ok := r.call(x, reads)
	result := live.Result{Reply: c.out.Reply(output.Mark{}), Away: s.env.Away - away}
	switch m, limits := &s.member, (*live.Limits)(&s.config.Live); {
	case !ok && s.defects.panics != panics:
		result.Err = command.Error("ERR internal error: see the server's log")
	case !ok, s.ending.stopped, m.store != nil && m.leads && !(m.view.Elected && m.view.Term == m.term): // a conflict, or it was stopped
		result.Retry = true
	case c.out.Overflowed():
		result.Err = limits.ReplyTooLarge()
	case result.Reply[0] == '-' && (s.config.ScriptMaxRuntime == 0 || limits.Runtime < s.config.ScriptMaxRuntime):
		if rest, ok := strings.CutPrefix(string(result.Reply), "-ERR Script exceeded script-max-runtime"); ok {
			result.Reply = fmt.Appendf(nil, "-ERR Script exceeded live-max-runtime%s", rest)
		}
	}
	return result
}

// emptyOutput leaves nothing for the loop to send: a preemption may have listed the client among those with output.
func (r *liveRunner) emptyOutput() {
	r.client.out.Discard()
	r.client.out.Shrink(1 << 20)
	r.client.out.Writer().Refused = false
}

// call runs x as a unit of the loop. It returns false if that was rolled back.
func (r *liveRunner) call(x *command.Ctx, reads *engine.Reads) bool {
	s := r.s
	if r.spec.Do == nil {
		r.spec = *x.Spec
		*r.spec.Usage() = command.Usage{}
		r.spec.Do = func(x *command.Ctx) error { return s.scripts.CallWithin(x, int64(s.config.Live.Runtime)) }
	}
	outer := s.running.client
	s.running.client, s.running.replyAt = r.client, output.Mark{}
	s.running.told, s.running.preemptedAt, s.running.away = told{}, 0, 0
	defer func() { s.running.client = outer }()
	s.monitors.script(r.client, x.Spec, x.Args)
	x.Spec, s.env.Mark, s.ks.NoTouch = &r.spec, 0, false
	return s.ownUnit(func() {
		s.ks.RecordReads(reads)
		_ = command.Call(x) // the reply has the error
	})
}
