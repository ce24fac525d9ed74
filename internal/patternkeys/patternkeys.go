// Package patternkeys declares the names that the client packages give the keys of each pattern. Function headers expand them, and
// the console recognizes keys by them. tests/generated and tests/console compare them with the clients.
package patternkeys

// A Set is the keys of one instance, in the order in which its functions take them. Each name is the instance's stem and a suffix.
// The stem is Base:{NAME}. A client's prefix may precede it, a store's name may follow Base, and a board's name follows the braces.
type Set struct {
	Base string `json:"base"`
	Keys []Key  `json:"keys"`
}

// Key is one key or channel of a Set.
type Key struct {
	Role   string `json:"role"`
	Suffix string `json:"suffix"`
	Type   string `json:"type"` // as in a function header
}

// Sets returns the keys of each pattern by its name.
func Sets() map[string]Set {
	stem := func(role, kind string) Key { return Key{role, "", kind} }
	part := func(role, kind string) Key { return Key{role, ":" + role, kind} }
	free := part("free", "channel")
	return map[string]Set{
		"queue": {"q", []Key{part("ready", "zset"), part("delayed", "zset"), part("leased", "zset"), part("body", "hash"),
			part("dead", "zset"), part("wake", "stream")}},
		"mutex":     {"lock", []Key{stem("lock", "string"), part("fence", "string"), free}},
		"reentrant": {"rlock", []Key{stem("lock", "hash"), free}},
		"fair":      {"fair", []Key{stem("lock", "string"), part("queue", "zset"), part("alive", "zset"), part("seq", "string"), free}},
		"rw":        {"rw", []Key{part("readers", "zset"), part("writer", "string"), part("waiting", "string"), free}},
		"semaphore": {"sem", []Key{stem("holders", "zset"), part("weights", "hash"), part("queue", "zset"), part("alive", "zset"),
			part("wants", "hash"), part("wake", "stream")}},
		"election": {"leader", []Key{stem("leader", "hash"), part("epoch", "string")}},
		"limit":    {"rl", []Key{stem("limit", "any"), part("holds", "zset"), part("costs", "hash")}},
		"board":    {"lb", []Key{stem("board", "zset"), part("info", "hash"), part("scores", "zset")}},
		"sessions": {"sess", []Key{part("idx", "zset")}},
		"cache":    {"cache", []Key{part("stats", "hash")}},
	}
}
