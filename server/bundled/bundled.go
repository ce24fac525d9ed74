// Package bundled recognizes the keys that bundled functions protect from eviction, when these keys have no mark: in an older store, or
// after they have come from another server. Nothing records who wrote such a key, so its name and shape must tell.
//
// A key that is taken for a function's stays until it expires or is deleted. So the rules are narrow enough to leave a cache of keys such
// as user:id:{7} evictable.
package bundled

import (
	"bytes"
	"slices"

	"github.com/evald/evald/engine"
)

// A shape is a condition on a value and its expiry.
type shape uint8

const (
	text shape = 1 << iota
	integer
	hash
	zset

	lasting  // has no TTL
	expiring // has one

	anyType = text | integer | hash | zset
)

// A rule describes keys with names of the form [prefix:]kind:{tag}part, as the clients and the examples build them.
type rule struct {
	shape  shape
	parts  []string // nil: any
	fields []string // of a hash
	bare   bool     // only without a prefix, because the shape is too common
}

// rules returns the rules of a kind. Boards, budgets and idempotency keys are also recognized by their shape alone.
func rules() map[string][]rule {
	whole := []string{""}
	held := rule{shape: anyType | expiring} // what belongs to a lock expires with it
	holds := rule{shape: zset, parts: []string{":holds"}}
	counter := func(part string) rule { return rule{shape: integer | lasting, parts: []string{part}} }
	return map[string][]rule{
		"lock": {held, counter(":fence")}, "fair": {held, counter(":seq")}, "leader": {held, counter(":epoch")},
		"rlock": {held}, "rw": {held}, "sem": {held}, "latch": {held}, "barrier": {held},
		"fence": {counter("")}, "epoch": {counter("")}, "mark": {counter("")},

		"fenced":  {{shape: text | integer, parts: whole}},
		"q":       {{shape: zset, parts: []string{":ready", ":delayed", ":leased", ":dead"}}, {shape: hash, parts: []string{":body"}}},
		"wb":      {{shape: zset, parts: []string{":dirty"}}, {shape: hash, parts: whole, fields: []string{"seq"}}},
		"lb":      {{shape: zset}, {shape: hash, parts: []string{":meta", ":counts", ":stamps"}}}, // boards of 0.1.0 have no options
		"stock":   {counter(""), holds, {shape: hash, parts: []string{":qty"}}},
		"prepaid": {{shape: hash, parts: whole, fields: []string{"balance"}}, {shape: hash, parts: []string{":costs"}}, holds},
		"seq":     {counter("")},
		"id":      {{shape: hash, fields: []string{"t", "s"}}},
		"idem":    {{shape: hash, bare: true}},
		"once":    {{shape: integer | expiring, parts: whole}},
		"seen":    {{shape: zset | expiring, parts: whole}},
		"bloom":   {{shape: text | integer, parts: []string{":a", ":b"}}},
		"count":   {{shape: integer, bare: true}},
		"decay":   {{shape: hash, fields: []string{"v", "t"}}},
		"hot":     {{shape: zset | hash, bare: true}},
	}
}

// A Recognizer holds the rules and buffers. One goroutine owns it.
type Recognizer struct {
	rules       map[string][]rule
	name, field []byte
	scratch     [32]byte
}

// New returns a Recognizer.
func New() *Recognizer { return &Recognizer{rules: rules()} }

// MayProtectString reports whether Protect may protect a string of that name. It is safe for concurrent use.
func (r *Recognizer) MayProtectString(key []byte) bool {
	_, kind, _ := split(key)
	return r.rules[string(kind)] != nil
}

// Protect is engine.Keyspace.Recognizer. The keys of a board or budget arrive in any order, so each of them protects the others too.
func (r *Recognizer) Protect(p engine.Probe) {
	s := shapeOf(p)
	if s&anyType == 0 {
		return
	}
	if r.isNamed(p, s) || r.isBoardInfo(p) || r.has(p, "print", "state", "token") { // the last is of idem_begin
		p.Protect()
	}
	if s&(hash|zset) == 0 {
		return
	}
	key := p.Key()
	if !r.protectBoard(p, key) {
		if board, ok := cutSuffix(key, ":info", ":scores"); ok {
			r.protectBoard(p, board)
		}
	}
	budget, _ := cutSuffix(key, ":holds", ":costs")
	if r.part(p, budget, ":holds").Type() == engine.TypeZSet && r.part(p, budget, ":costs").Type() == engine.TypeHash {
		r.protectParts(p, budget, engine.TypeZSet, ":holds")
		r.protectParts(p, budget, engine.TypeHash, "", ":costs")
	}
}

// protectBoard protects the keys of a board if its options are stored under board:info.
func (r *Recognizer) protectBoard(p engine.Probe, board []byte) (found bool) {
	info := r.part(p, board, ":info")
	if !r.isBoardInfo(info) {
		return false
	}
	info.Protect()
	r.protectParts(p, board, engine.TypeZSet, "", ":scores")
	return true
}

func (r *Recognizer) isBoardInfo(p engine.Probe) bool {
	return r.has(p, "ties", "order", "ranks", "cap", "expire_at")
}

func shapeOf(p engine.Probe) shape {
	s := lasting
	if p.Expires() {
		s = expiring
	}
	switch t := p.Type(); {
	case p.IsInteger():
		return s | integer
	case t == engine.TypeString:
		return s | text
	case t == engine.TypeHash:
		return s | hash
	case t == engine.TypeZSet:
		return s | zset
	}
	return s
}

// isNamed applies the rules. Without a prefix they are wider: 0.8.0 protected these names as such, and marked none of them, whichever
// function had written the key.
func (r *Recognizer) isNamed(p engine.Probe, s shape) bool {
	prefix, kind, part := split(p.Key())
	bare := len(prefix) == 0
	for _, rule := range r.rules[string(kind)] {
		switch {
		case bare && s&(integer|zset) != 0:
			return true
		case rule.shape&s&anyType == 0 || !r.has(p, rule.fields...):
		case bare:
			return true
		case !rule.bare && rule.shape&^anyType&^s == 0 && rule.hasPart(kind, part):
			return true
		}
	}
	return false
}

func (r *rule) hasPart(kind, part []byte) bool {
	if string(kind) == "lb" { // the board's own name continues behind the tag
		part = part[max(0, bytes.LastIndexByte(part, ':')):]
	}
	return r.parts == nil || slices.Contains(r.parts, string(part))
}

// part returns the key whose name is base and suffix.
func (r *Recognizer) part(p engine.Probe, base []byte, suffix string) engine.Probe {
	r.name = append(append(r.name[:0], base...), suffix...)
	return p.Other(r.name)
}

// protectParts protects those of the parts that have the type.
func (r *Recognizer) protectParts(p engine.Probe, base []byte, t engine.Type, suffixes ...string) {
	for _, suffix := range suffixes {
		if part := r.part(p, base, suffix); part.Type() == t {
			part.Protect()
		}
	}
}

// has reports whether a hash has all the fields.
func (r *Recognizer) has(p engine.Probe, fields ...string) bool {
	h := p.Hash()
	for _, field := range fields {
		r.field = append(r.field[:0], field...)
		if _, ok := h.Get(r.field, r.scratch[:]); !ok {
			return false
		}
	}
	return true
}

// cutSuffix removes the first of the suffixes that key has.
func cutSuffix(key []byte, suffixes ...string) (before []byte, found bool) {
	for _, suffix := range suffixes {
		if n := len(key) - len(suffix); n >= 0 && string(key[n:]) == suffix {
			return key[:n], true
		}
	}
	return key, false
}

// split parses a name of the form [prefix:]kind:{tag}part. It returns no kind for any other name. In the keys of a cache or a session
// store, that place has the store's name instead.
func split(key []byte) (prefix, kind, part []byte) {
	head, tail, _ := bytes.Cut(key, []byte(":{"))
	end := bytes.IndexByte(tail, '}')
	if end < 0 {
		return nil, nil, nil
	}
	prefix, kind = cutLastWord(head)
	if _, store := cutLastWord(prefix); string(store) == "cache" || string(store) == "sess" {
		return nil, nil, nil
	}
	return prefix, kind, tail[end+1:]
}

// cutLastWord splits a name at its last colon.
func cutLastWord(name []byte) (before, word []byte) {
	i := bytes.LastIndexByte(name, ':')
	return name[:max(0, i)], name[i+1:]
}
