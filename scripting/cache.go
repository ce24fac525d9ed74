package scripting

// The cache of compiled EVAL scripts.

import (
	"container/list"
	"crypto/sha1"
	"encoding/hex"

	"github.com/evald/evald/scripting/lua"
)

// evalCacheSize is how many scripts of EVAL the cache keeps, as in Redis 7.4. Scripts of SCRIPT LOAD are
// never evicted.
const evalCacheSize = 500

// script is a compiled EVAL script.
type script struct {
	sha    string // 40 hexadecimal digits, lower case
	source string
	limits scriptLimits
	proto  *lua.Proto
	lru    *list.Element // nil for a script of SCRIPT LOAD, which is never evicted
	sender string        // the user whose EVAL has added it
	weight int64         // its share of cache.evictable

	identity *identity // nil until it is needed
	stats    stats
	profile  *profile // nil: off
}

// cache holds the compiled scripts by SHA1.
type cache struct {
	bySHA     map[string]*script
	latest    [256]*script // of bySHA, the one that was last found with each slotOf; it saves hashing the name
	recent    *list.List   // of *script, most recent first
	evicted   uint64
	bytes     int64
	longest   int              // source that it has ever had
	evictable int64            // bytes of the sources and the code in recent
	aside     map[string]error // why a stored script does not compile any more, by SHA1
}

func newCache() *cache {
	return &cache{bySHA: map[string]*script{}, recent: list.New(), aside: map[string]error{}}
}

// get finds a script by its SHA1 in lower case, and marks it as used. It does not allocate.
func (c *cache) get(sha []byte) *script {
	if len(sha) != 2*sha1.Size {
		return nil
	}
	slot := &c.latest[slotOf(sha)]
	s := *slot
	if s == nil || s.sha != string(sha) {
		if s = c.bySHA[string(sha)]; s == nil {
			return nil
		}
		*slot = s
	}
	if s.lru != nil {
		c.recent.MoveToFront(s.lru)
	}
	return s
}

// slotOf returns a script's index in cache.latest. A SHA1 needs no further hashing.
func slotOf[T string | []byte](sha T) uint8 { return sha[0]*23 + sha[1] }

// add puts a new script into the cache for good.
func (c *cache) add(s *script) {
	c.put(s)
	delete(c.aside, s.sha)
}

func (c *cache) put(s *script) {
	c.bySHA[s.sha], s.lru = s, nil // it may come from a flushed cache
	c.latest[slotOf(s.sha)] = nil
	c.bytes += s.size()
	c.longest = max(c.longest, len(s.source))
}

// addEvictable puts a new script of EVAL into the cache. It pushes out the least recently used ones if there are too many, or if they
// take more than maxBytes.
func (c *cache) addEvictable(s *script, maxBytes int64) {
	c.put(s)
	s.lru, s.weight = c.recent.PushFront(s), s.size()
	if s.proto != nil {
		s.weight += int64(s.proto.Size())
	}
	c.evictable += s.weight
	for c.recent.Len() > evalCacheSize || c.recent.Len() > 1 && c.evictable > maxBytes {
		c.remove(c.recent.Back().Value.(*script))
		c.evicted++
	}
}

func (c *cache) remove(s *script) {
	delete(c.bySHA, s.sha)
	c.latest[slotOf(s.sha)] = nil
	c.bytes -= s.size()
	if s.lru != nil {
		c.recent.Remove(s.lru)
		c.evictable -= s.weight
	}
}

// pin keeps a script of EVAL for good, as SCRIPT LOAD does. It reports whether the script could be evicted
// before.
func (c *cache) pin(s *script) bool {
	if s.lru == nil {
		return false
	}
	c.recent.Remove(s.lru)
	c.evictable -= s.weight
	s.lru = nil
	return true
}

func (s *script) size() int64 { return int64(len(s.source)) + 200 }

// shaOf writes the hexadecimal SHA1 of a source into dst.
func shaOf(dst *[2 * sha1.Size]byte, src []byte) {
	sum := sha1.Sum(src)
	hex.Encode(dst[:], sum[:])
}
