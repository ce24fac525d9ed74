package client

// This file builds keys, and keeps those of one instance in one slot whatever its name. The TypeScript and Python clients follow
// the same rules.
//
// A server ignores the hash tag {}, which an empty name gives, and also a name that begins with "}" or a prefix with "{}". The keys of
// such an instance, as lock:{} and lock:{}:fence, then fall into different slots. One server does not mind, so there they keep their
// names, which earlier releases use too. Among shards the instance's anchor, lock:{}, keeps its name, because calls with that key
// alone have always worked. The other keys get a tag of the anchor's slot before their first brace: lock:~{N}{}:fence.
// Balances get that tag everywhere, since no earlier release has them.

import (
	"context"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	slotCount = 16384
	// topologyTTL is how long it is remembered whether the server has shards. A cluster can get its second shard at any time.
	topologyTTL = time.Second
)

var (
	// loneKeyRE matches "function key" if the key has no companions, and so keeps its name.
	loneKeyRE   = regexp.MustCompile(`^((idem|seq|id|dedup|counter|fence|fenced)_\w+ |once |(rl_leaky|rl_concurrency|sem_release) rl:)`)
	shardedRE   = regexp.MustCompile(`cluster_was_split:1|cluster_size:([2-9]|\d\d)`)
	tagEndRE    = regexp.MustCompile(`\}[:(]`)
	algorithmRE = regexp.MustCompile(`^(rl:[^:{]*):\w+:\{`)
)

// tagged returns a key whose cluster slot follows from the id.
func tagged(prefix, id string, parts ...string) string {
	key := prefix + ":{" + id + "}"
	for _, p := range parts {
		key += ":" + p
	}
	return key
}

// anchor returns the key in whose slot a key of that function belongs. Neither has the client's prefix.
func anchor(function, key string) string {
	if resource, ok := strings.CutPrefix(key, "fenced:{"); ok {
		return "fence:{" + resource
	}
	end := tagEndRE.FindStringIndex(key)
	switch {
	case end == nil || loneKeyRE.MatchString(function+" "+key):
		return key
	case strings.HasPrefix(key, "stock:{"): // the application sets the count by its plain name
		return key[:strings.LastIndexByte(key, '}')+1]
	case function == "rl_multi": // its limits can have different algorithms
		return algorithmRE.ReplaceAllString(key[:end[0]+1], "$1:gcra:{")
	}
	return key[:end[0]+1]
}

// locate returns the name on the server of a key or channel that the function uses.
func (c *Client) locate(ctx context.Context, function, key string) (string, error) {
	name := c.prefixed(key)
	brace := strings.IndexByte(name, '{')
	if brace < 0 || brace >= len(name)-len(key) && !strings.HasPrefix(name[brace:], "{}") {
		return name, nil
	}
	home := c.prefixed(anchor(function, key))
	if slotOf(name) == slotOf(home) {
		return name, nil
	}
	if !strings.HasPrefix(function, "balance_") {
		if sharded, err := c.isSharded(ctx); !sharded {
			return name, err
		}
	}
	return name[:brace] + "~{" + strconv.Itoa(c.slots.tag(slotOf(home))) + "}" + name[brace:], nil
}

// isSharded reports whether several shards own slots, or have done so. Neither the kind of driver nor CROSSSLOT tells: all clients of
// one Raft group must use the same keys, and only some of them get that error.
func (c *Client) isSharded(ctx context.Context) (bool, error) {
	if known := c.slots.topology.Load(); known != nil && time.Since(known.at) < topologyTTL {
		return known.sharded, nil
	}
	info, err := c.rdb.ClusterInfo(ctx).Result()
	if !isAnswer(err) { // a server without a cluster refuses the command
		return false, err
	}
	sharded := shardedRE.MatchString(info)
	c.slots.topology.Store(&topology{sharded, time.Now()})
	return sharded, nil
}

// slots is what a client needs for keys without a usable hash tag. It is safe for concurrent use.
type slots struct {
	topology atomic.Pointer[topology]
	once     sync.Once
	tags     *[slotCount]int32
}

type topology struct {
	sharded bool
	at      time.Time
}

// tag returns the least positive number whose digits hash to the slot.
func (s *slots) tag(slot uint16) int {
	s.once.Do(func() {
		s.tags = new([slotCount]int32)
		for n, missing := 1, slotCount; missing > 0; n++ {
			if tag := &s.tags[slotOf(strconv.Itoa(n))]; *tag == 0 {
				*tag = int32(n)
				missing--
			}
		}
	})
	return int(s.tags[slot])
}

// slotOf returns a key's slot as Redis Cluster defines it: the CRC16 of its hash tag, or else of the whole key.
func slotOf(key string) uint16 {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, closed := strings.Cut(rest, "}"); closed && tag != "" {
		key = tag
	}
	var crc uint16
	for i := range len(key) {
		crc ^= uint16(key[i]) << 8
		for range 8 {
			crc = crc<<1 ^ 0x1021*(crc>>15)
		}
	}
	return crc % slotCount
}
