package pubsub

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/command/disclose"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/server/internal/help"
	"github.com/evald/evald/server/internal/live"
)

const errLivePublish command.Error = "ERR only the server publishes to the channel of a live query"

// Commands declares the publish/subscribe commands.
func (h *Hub[C]) Commands() []command.Spec {
	const sub = command.PubSub | command.NoScript | command.Loading | command.Stale | command.Subscribed
	const pub = command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate
	const info = command.PubSub | command.Loading | command.Stale
	shard := []command.KeySpec{{Use: command.NotKey, Index: 1, Step: 1}}
	shards := []command.KeySpec{{Use: command.NotKey, Index: 1, Last: -1, Step: 1}}
	return command.Family(command.GroupPubSub, []command.Spec{
		{Name: "subscribe", Arity: -2, Since: "2.0.0", Do: h.subscriber(Channels),
			Flags:      sub,
			Syntax:     "channel [channel ...]",
			Summary:    "Listens for messages published to channels.",
			Complexity: "O(N) where N is the number of channels to subscribe to."},
		{Name: "unsubscribe", Arity: -1, Since: "2.0.0", Do: h.unsubscriber(Channels),
			Flags:      sub,
			Syntax:     "[channel [channel ...]]",
			Summary:    "Stops listening to messages posted to channels.",
			Complexity: "O(N) where N is the number of channels to unsubscribe."},
		{Name: "psubscribe", Arity: -2, Since: "2.0.0", Do: h.subscriber(Patterns),
			Flags:      sub,
			Syntax:     "pattern [pattern ...]",
			Summary:    "Listens for messages published to channels that match one or more patterns.",
			Complexity: "O(N) where N is the number of patterns to subscribe to."},
		{Name: "punsubscribe", Arity: -1, Since: "2.0.0", Do: h.unsubscriber(Patterns),
			Flags:      sub,
			Syntax:     "[pattern [pattern ...]]",
			Summary:    "Stops listening to messages published to channels that match one or more patterns.",
			Complexity: "O(N) where N is the number of patterns to unsubscribe."},
		{Name: "ssubscribe", Arity: -2, Since: "7.0.0", Do: h.subscriber(Shards),
			Flags: sub, Keys: shards,
			Syntax:     "shardchannel [shardchannel ...]",
			Summary:    "Listens for messages published to shard channels.",
			Complexity: "O(N) where N is the number of shard channels to subscribe to."},
		{Name: "sunsubscribe", Arity: -1, Since: "7.0.0", Do: h.unsubscriber(Shards),
			Flags: sub, Keys: shards,
			Syntax:     "[shardchannel [shardchannel ...]]",
			Summary:    "Stops listening to messages posted to shard channels.",
			Complexity: "O(N) where N is the number of shard channels to unsubscribe."},
		{Name: "publish", Arity: 3, Since: "2.0.0", Do: h.publisher(false),
			Flags:   pub,
			Syntax:  "channel message",
			Summary: "Posts a message to a channel.",
			Complexity: "O(N+M) where N is the number of clients subscribed to the receiving channel and M " +
				"is the total number of subscribed patterns (by any client)."},
		{Name: "spublish", Arity: 3, Since: "7.0.0", Do: h.publisher(true),
			Flags: pub, Keys: shard,
			Syntax:     "shardchannel message",
			Summary:    "Post a message to a shard channel",
			Complexity: "O(N) where N is the number of clients subscribed to the receiving shard channel."},
		{Name: "pubsub", Arity: -2, Since: "2.8.0",
			Summary:    "A container for Pub/Sub commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "channels", Arity: -2, Since: "2.8.0", Do: h.channelsCmd(Channels),
					Flags:   info,
					Syntax:  "[pattern]",
					Summary: "Returns the active channels.",
					Complexity: "O(N) where N is the number of active channels, and assuming constant time " +
						"pattern matching (relatively short channels and patterns)"},
				{Name: "live", Arity: -2, Since: "extension", Do: h.liveCmd,
					Flags:      info,
					Syntax:     "[count]",
					Summary:    "Lists the live queries that have taken the most time, with their subscribers and cost.",
					Complexity: "O(N log N) where N is the number of live queries"},
				{Name: "numpat", Arity: 2, Since: "2.8.0", Do: h.numPat,
					Flags:      info,
					Summary:    "Returns a count of unique pattern subscriptions.",
					Complexity: "O(1)"},
				{Name: "numsub", Arity: -2, Since: "2.8.0", Do: h.numSub(Channels),
					Flags:      info,
					Syntax:     "[channel [channel ...]]",
					Summary:    "Returns a count of subscribers to channels.",
					Complexity: "O(N) for the NUMSUB subcommand, where N is the number of requested channels"},
				{Name: "shardchannels", Arity: -2, Since: "7.0.0", Do: h.channelsCmd(Shards),
					Flags:   info,
					Syntax:  "[pattern]",
					Summary: "Returns the active shard channels.",
					Complexity: "O(N) where N is the number of active shard channels, and assuming constant " +
						"time pattern matching (relatively short shard channels)."},
				{Name: "shardnumsub", Arity: -2, Since: "7.0.0", Do: h.numSub(Shards),
					Flags:   info,
					Syntax:  "[shardchannel [shardchannel ...]]",
					Summary: "Returns the count of subscribers of shard channels.",
					Complexity: "O(N) for the SHARDNUMSUB subcommand, where N is the number of requested " +
						"shard channels"},
				help.Spec("pubsub", "6.2.0",
					"CHANNELS [<pattern>]", "    Return the currently active channels matching a <pattern> (default: '*').",
					"NUMPAT", "    Return number of subscriptions to patterns.",
					"NUMSUB [<channel> ...]",
					"    Return the number of subscribers for the specified channels, excluding",
					"    pattern subscriptions(default: no channels).",
					"SHARDCHANNELS [<pattern>]",
					"    Return the currently active shard level channels matching a <pattern> (default: '*').",
					"SHARDNUMSUB [<shardchannel> ...]",
					"    Return the number of subscribers for the specified shard level channel(s)"),
			}},
	})
}

// confirm writes the confirmation that a subscription has begun or ended. name is nil if there was none to end.
func confirm[C Client](c C, space Space, kind string, name []byte) {
	w, s := c.Output().Writer(), c.State()
	w.Push(3)
	w.BulkString(kind)
	if name == nil {
		w.Nil()
	} else {
		w.Bulk(name)
	}
	n := len(namesOf(s, Shards)) // shard channels are counted apart
	if space != Shards {
		n = s.Subs.Count() - n
	}
	w.Int(int64(n))
}

// ConfirmEnd tells c that a subscription has ended.
func (h *Hub[C]) ConfirmEnd(c C, space Space, name []byte) {
	confirm(c, space, words[space].unsubscribe, name)
}

func (h *Hub[C]) subscriber(space Space) command.Handler {
	return func(x *command.Ctx) (err error) {
		c := x.Client.(C)
		var calls []live.Call
		if h.Live != nil {
			if calls, err = h.Live.Calls(x, space); err != nil {
				return err
			}
		}
		for _, name := range x.Args[1:] {
			h.Add(c, space, name)
			if len(calls) > 0 && h.isLive(name) {
				h.Live.Add(c, space, name, calls[0])
				calls = calls[1:]
			}
			confirm(c, space, words[space].subscribe, name)
		}
		return nil
	}
}

func (h *Hub[C]) unsubscriber(space Space) command.Handler {
	return func(x *command.Ctx) error {
		c, names := x.Client.(C), x.Args[1:]
		if len(names) == 0 {
			names = nil
			for _, name := range sorted(namesOf(c.State(), space)) {
				names = append(names, []byte(name))
			}
		}
		for _, name := range names {
			h.Remove(c, space, string(name))
			h.ConfirmEnd(c, space, name)
		}
		if len(names) == 0 {
			h.ConfirmEnd(c, space, nil)
		}
		return nil
	}
}

func (h *Hub[C]) publisher(sharded bool) command.Handler {
	return func(x *command.Ctx) error {
		if h.isLive(x.Args[1]) && !x.KS.Replaying {
			return errLivePublish
		}
		h.message = Message{Sharded: sharded, Channel: x.Args[1], Payload: x.Args[2]}
		x.Reply.Int(int64(h.Publish(&h.message)))
		h.message = Message{}
		return nil
	}
}

func (h *Hub[C]) channelsCmd(space Space) command.Handler {
	return func(x *command.Ctx) error {
		if len(x.Args) > 3 {
			return command.SubcommandSyntax(x)
		}
		mark, n := x.Reply.DeferArray(), 0
		for _, name := range sorted(h.tables[space]) {
			if h.isLive([]byte(name)) && !disclose.Others(x) { // it has keys and arguments
				continue
			}
			if len(x.Args) == 2 || glob.Match(x.Args[2], []byte(name)) {
				x.Reply.BulkString(name)
				n++
			}
		}
		x.Reply.EndArray(mark, n)
		return nil
	}
}

func (h *Hub[C]) liveCmd(x *command.Ctx) error {
	if h.Live == nil {
		return command.SubcommandSyntax(x)
	}
	return h.Live.Describe(x)
}

func (h *Hub[C]) numPat(x *command.Ctx) error {
	x.Reply.Int(int64(h.Len(Patterns)))
	return nil
}

func (h *Hub[C]) numSub(space Space) command.Handler {
	return func(x *command.Ctx) error {
		x.Reply.Array(2 * (len(x.Args) - 2)) // flat in RESP3 too, as in Redis
		for _, name := range x.Args[2:] {
			x.Reply.Bulk(name)
			x.Reply.Int(int64(len(h.tables[space][string(name)])))
		}
		return nil
	}
}
