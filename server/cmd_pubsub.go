package server

import (
	"github.com/evald/evald/command"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/internal/feature/disclose"
	"github.com/evald/evald/server/internal/help"
)

// commands declares the publish/subscribe commands.
func (h *hub) commands() []command.Spec {
	const sub = command.PubSub | command.NoScript | command.Loading | command.Stale | command.Subscribed
	const pub = command.PubSub | command.Loading | command.Stale | command.Fast | command.MayReplicate
	const info = command.PubSub | command.Loading | command.Stale
	shard := []command.KeySpec{{Use: command.NotKey, Index: 1, Step: 1}}
	shards := []command.KeySpec{{Use: command.NotKey, Index: 1, Last: -1, Step: 1}}
	return command.Family(command.GroupPubSub, []command.Spec{
		{Name: "subscribe", Arity: -2, Since: "2.0.0", Do: h.subscriber(channelSpace),
			Flags:      sub,
			Syntax:     "channel [channel ...]",
			Summary:    "Listens for messages published to channels.",
			Complexity: "O(N) where N is the number of channels to subscribe to."},
		{Name: "unsubscribe", Arity: -1, Since: "2.0.0", Do: h.unsubscriber(channelSpace),
			Flags:      sub,
			Syntax:     "[channel [channel ...]]",
			Summary:    "Stops listening to messages posted to channels.",
			Complexity: "O(N) where N is the number of channels to unsubscribe."},
		{Name: "psubscribe", Arity: -2, Since: "2.0.0", Do: h.subscriber(patternSpace),
			Flags:      sub,
			Syntax:     "pattern [pattern ...]",
			Summary:    "Listens for messages published to channels that match one or more patterns.",
			Complexity: "O(N) where N is the number of patterns to subscribe to."},
		{Name: "punsubscribe", Arity: -1, Since: "2.0.0", Do: h.unsubscriber(patternSpace),
			Flags:      sub,
			Syntax:     "[pattern [pattern ...]]",
			Summary:    "Stops listening to messages published to channels that match one or more patterns.",
			Complexity: "O(N) where N is the number of patterns to unsubscribe."},
		{Name: "ssubscribe", Arity: -2, Since: "7.0.0", Do: h.subscriber(shardSpace),
			Flags: sub, Keys: shards,
			Syntax:     "shardchannel [shardchannel ...]",
			Summary:    "Listens for messages published to shard channels.",
			Complexity: "O(N) where N is the number of shard channels to subscribe to."},
		{Name: "sunsubscribe", Arity: -1, Since: "7.0.0", Do: h.unsubscriber(shardSpace),
			Flags: sub, Keys: shards,
			Syntax:     "[shardchannel [shardchannel ...]]",
			Summary:    "Stops listening to messages posted to shard channels.",
			Complexity: "O(N) where N is the number of shard channels to unsubscribe."},
		{Name: "publish", Arity: 3, Since: "2.0.0", Do: h.publishCmd,
			Flags:   pub,
			Syntax:  "channel message",
			Summary: "Posts a message to a channel.",
			Complexity: "O(N+M) where N is the number of clients subscribed to the receiving channel and M " +
				"is the total number of subscribed patterns (by any client)."},
		{Name: "spublish", Arity: 3, Since: "7.0.0", Do: h.spublishCmd,
			Flags: pub, Keys: shard,
			Syntax:     "shardchannel message",
			Summary:    "Post a message to a shard channel",
			Complexity: "O(N) where N is the number of clients subscribed to the receiving shard channel."},
		{Name: "pubsub", Arity: -2, Since: "2.8.0",
			Summary:    "A container for Pub/Sub commands.",
			Complexity: "Depends on subcommand.",
			Sub: []command.Spec{
				{Name: "channels", Arity: -2, Since: "2.8.0", Do: h.channelsCmd(channelSpace),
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
				{Name: "numsub", Arity: -2, Since: "2.8.0", Do: h.numSub(channelSpace),
					Flags:      info,
					Syntax:     "[channel [channel ...]]",
					Summary:    "Returns a count of subscribers to channels.",
					Complexity: "O(N) for the NUMSUB subcommand, where N is the number of requested channels"},
				{Name: "shardchannels", Arity: -2, Since: "7.0.0", Do: h.channelsCmd(shardSpace),
					Flags:   info,
					Syntax:  "[pattern]",
					Summary: "Returns the active shard channels.",
					Complexity: "O(N) where N is the number of active shard channels, and assuming constant " +
						"time pattern matching (relatively short shard channels)."},
				{Name: "shardnumsub", Arity: -2, Since: "7.0.0", Do: h.numSub(shardSpace),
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
func (c *conn) confirm(kind string, name []byte, n int) {
	c.out.Writer().Push(3)
	c.out.Writer().BulkString(kind)
	if name == nil {
		c.out.Writer().Nil()
	} else {
		c.out.Writer().Bulk(name)
	}
	c.out.Writer().Int(int64(n))
}

func (h *hub) subscriber(i int) command.Handler {
	return func(x *command.Ctx) error {
		c := x.Client.(*conn)
		calls, err := h.live.admit(x, i)
		if err != nil {
			return err
		}
		for _, name := range x.Args[1:] {
			h.add(c, i, name)
			if len(calls) > 0 && h.live.owns(name) {
				h.live.subscribe(c, i, name, calls[0])
				calls = calls[1:]
			}
			c.confirm(h.space(i).subscribe, name, c.subscriptionCount(i))
		}
		return nil
	}
}

func (h *hub) unsubscriber(i int) command.Handler {
	return func(x *command.Ctx) error {
		c := x.Client.(*conn)
		kind := h.space(i).unsubscribe
		if len(x.Args) > 1 {
			for _, name := range x.Args[1:] {
				h.remove(c, i, string(name))
				c.confirm(kind, name, c.subscriptionCount(i))
			}
			return nil
		}
		names := sortedNames(c.subscribedNames(i))
		for _, name := range names {
			h.remove(c, i, name)
			c.confirm(kind, []byte(name), c.subscriptionCount(i))
		}
		if len(names) == 0 {
			c.confirm(kind, nil, c.subscriptionCount(i))
		}
		return nil
	}
}

func (h *hub) publishCmd(x *command.Ctx) error {
	if h.live.owns(x.Args[1]) && !x.KS.Replaying {
		return errLivePublish
	}
	x.Reply.Int(int64(h.publish(x.Args[1], x.Args[2])))
	h.forward("PUBLISH", x.Args[1], x.Args[2])
	return nil
}

func (h *hub) spublishCmd(x *command.Ctx) error {
	if h.live.owns(x.Args[1]) && !x.KS.Replaying {
		return errLivePublish
	}
	x.Reply.Int(int64(h.publishShard(x.Args[1], x.Args[2])))
	h.forward("SPUBLISH", x.Args[1], x.Args[2])
	return nil
}

func (h *hub) channelsCmd(i int) command.Handler {
	return func(x *command.Ctx) error {
		if len(x.Args) > 3 {
			return command.SubcommandSyntax(x)
		}
		mark, n := x.Reply.DeferArray(), 0
		for _, name := range sortedNames(h.space(i).all) {
			if h.live.owns([]byte(name)) && !disclose.Others(x) { // it has keys and arguments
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

func (h *hub) liveCmd(x *command.Ctx) error {
	c, ok := x.Client.(*conn)
	if !ok || h.live == nil {
		return command.SubcommandSyntax(x)
	}
	if !h.live.config.LiveQueries {
		return command.Error("ERR live queries are turned off by the parameter live-queries")
	}
	return h.live.List(x, c.User.Name)
}

func (h *hub) numPat(x *command.Ctx) error {
	x.Reply.Int(int64(len(h.patterns)))
	return nil
}

func (h *hub) numSub(i int) command.Handler {
	return func(x *command.Ctx) error {
		x.Reply.Array(2 * (len(x.Args) - 2)) // flat in RESP3 too, as in Redis
		for _, name := range x.Args[2:] {
			x.Reply.Bulk(name)
			x.Reply.Int(int64(len(h.space(i).all[string(name)])))
		}
		return nil
	}
}
