package session

// What a client has asked to be told: Pub/Sub messages and invalidations of its cache.

// Subscriptions are the channels, patterns and shard channels of one client. A nil pointer has none.
type Subscriptions struct {
	Channels, Patterns, Shards map[string]struct{}
}

// NewSubscriptions returns empty sets.
func NewSubscriptions() *Subscriptions {
	return &Subscriptions{map[string]struct{}{}, map[string]struct{}{}, map[string]struct{}{}}
}

// Count returns the number of subscriptions of all three kinds.
func (u *Subscriptions) Count() int {
	if u == nil {
		return 0
	}
	return len(u.Channels) + len(u.Patterns) + len(u.Shards)
}

// Tracking has the options of CLIENT TRACKING ON.
type Tracking struct {
	Bcast, OptIn, OptOut, NoLoop bool
	Caching                      bool   // CLIENT CACHING was called for the next command
	Redirect                     uint64 // the ID of the client that gets the invalidations, or 0
	Broken                       bool   // that client has gone
	Prefixes                     []string
}
