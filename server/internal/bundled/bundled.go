// Package bundled recognizes the keys of bundled functions that cannot be rebuilt, so that eviction keeps them.
//
// The functions protect what they write, and maxmemory-protect lists the names that clients give by default. That leaves the keys under
// a client's prefix or another name that no function has protected yet: those of earlier releases, those that came by RESTORE or an
// RDB file, and a stock count that the application has SET. A key must have both the name and the shape, because a cache of
// keys such as user:id:{7} has to stay evictable. Bounded counters and hot items look too much like cached ones, so only their
// default names are covered.
package bundled

import (
	"bytes"

	"github.com/evald/evald/engine"
)

// maxNumber is the length of the longest integer.
const maxNumber = 20

// A Recognizer holds buffers. The event loop owns it.
type Recognizer struct {
	name    []byte
	scratch [32]byte
}

// Irreplaceable reports whether a key belongs to a bundled function that cannot rebuild it.
func (r *Recognizer) Irreplaceable(v engine.Victim) bool {
	switch key := v.Key(); v.Type() {
	case engine.TypeString:
		switch kind, part := split(key); string(kind) {
		case "stock", "seq":
			return len(part) == 0 && v.Size() <= maxNumber && !v.Expires()
		case "once":
			return len(part) == 0 && v.Size() <= maxNumber
		case "fenced":
			return len(part) == 0
		case "bloom":
			return oneOf(part, ":a", ":b")
		}
	case engine.TypeZSet:
		board, dense := bytes.CutSuffix(key, []byte(":scores"))
		return isNamedZSet(key) || r.isBoard(v, key) || dense && r.isBoard(v, board)
	case engine.TypeHash:
		h := v.Hash(key)
		return r.isNamedHash(key, &h) || r.has(&h, "print", "state", "token") || r.isBoardInfo(&h) // the second is of idem_begin
	}
	return false
}

func isNamedZSet(key []byte) bool {
	switch kind, part := split(key); string(kind) {
	case "q":
		return oneOf(part, ":ready", ":delayed", ":leased", ":dead")
	case "lb":
		return true
	case "wb":
		return oneOf(part, ":dirty")
	case "stock", "prepaid":
		return oneOf(part, ":holds")
	case "seen":
		return len(part) == 0
	}
	return false
}

func (r *Recognizer) isNamedHash(key []byte, h *engine.Hash) bool {
	switch kind, part := split(key); string(kind) {
	case "q":
		return oneOf(part, ":body")
	case "lb": // the parts of a board of the first release
		return oneOf(part[max(0, bytes.LastIndexByte(part, ':')):], ":meta", ":counts", ":stamps")
	case "wb":
		return len(part) == 0 && r.has(h, "seq")
	case "stock":
		return oneOf(part, ":qty")
	case "prepaid":
		return oneOf(part, ":costs") || len(part) == 0 && r.has(h, "balance")
	case "id":
		return r.has(h, "t", "s")
	case "decay":
		return r.has(h, "v", "t")
	}
	return false
}

// isBoard reports whether the options of a board are stored under key:info.
func (r *Recognizer) isBoard(v engine.Victim, key []byte) bool {
	r.name = append(append(r.name[:0], key...), ":info"...)
	info := v.Hash(r.name)
	return r.isBoardInfo(&info)
}

func (r *Recognizer) isBoardInfo(h *engine.Hash) bool {
	return r.has(h, "ties", "order", "ranks", "cap", "expire_at")
}

// has reports whether a hash has all the fields.
func (r *Recognizer) has(h *engine.Hash, fields ...string) bool {
	for _, field := range fields {
		r.name = append(r.name[:0], field...)
		if _, ok := h.Get(r.name, r.scratch[:]); !ok {
			return false
		}
	}
	return true
}

// split parses a name of the form [prefix:]kind:{tag}part, as clients build it. It returns no kind for any other name. In the keys
// of a cache or a session store, that place has the store's name instead.
func split(key []byte) (kind, part []byte) {
	head, tail, _ := bytes.Cut(key, []byte(":{"))
	end := bytes.IndexByte(tail, '}')
	if end < 0 {
		return nil, nil
	}
	head, kind = cutLastWord(head)
	if _, store := cutLastWord(head); oneOf(store, "cache", "sess") {
		return nil, nil
	}
	return kind, tail[end+1:]
}

// cutLastWord splits a name at its last colon.
func cutLastWord(name []byte) (before, word []byte) {
	i := bytes.LastIndexByte(name, ':')
	return name[:max(0, i)], name[i+1:]
}

func oneOf(word []byte, list ...string) bool {
	for _, s := range list {
		if string(word) == s {
			return true
		}
	}
	return false
}
