package dict

// This file keeps hashes that have been computed, so that a command hashes its key once.

import "unsafe"

// lookups is what the latest lookups have left for the next ones.
type lookups struct {
	// recent is the slot that was found last, because scripts call several commands on one key. Everything
	// that moves entries clears it.
	recent     *Entry
	recentHash uint64 // of its key
	recentNote uint64 // see Note
	missed     missedKey
	hints      *hints // nil until Prefetch
}

// Note returns a word in which the caller can keep what it has derived from the key that FindSlot has just found. The word is 0 until
// the caller sets it, and again once another key has been found.
func (d *Dict) Note() *uint64 { return &d.recentNote }

// missedKey is the last key that a lookup has not found. A write usually inserts it next.
type missedKey struct {
	hash uint64
	size int // 0: none
	key  [64]byte
}

func (m *missedKey) set(key []byte, hash uint64) {
	if len(key) <= len(m.key) {
		m.hash, m.size = hash, len(key)
		copy(m.key[:], key)
	}
}

// is reports whether m is key. Similar keys mostly differ at their ends.
func (m *missedKey) is(key []byte) bool {
	n := len(key)
	return n == m.size && n > 0 && m.key[n-1] == key[n-1] && string(m.key[:n]) == string(key)
}

// hints are the hashes that Prefetch has computed, by the addresses of their keys. Other bytes may be at an address by now. So a hint
// counts only if it leads to an entry with the key, and never shows that a key is absent.
type hints [1 << hintBits]hint

const hintBits = 6

type hint struct{ address, hash uint64 }

func (h *hints) place(key []byte) (*hint, uint64) {
	address := uint64(uintptr(unsafe.Pointer(unsafe.SliceData(key))))
	return &h[address*0x9e3779b97f4a7c15>>(64-hintBits)], address
}

func (h *hints) put(key []byte, hash uint64) {
	p, address := h.place(key)
	*p = hint{address, hash}
}

// take returns the hint for key, and drops it.
func (h *hints) take(key []byte) (hash uint64, ok bool) {
	p, address := h.place(key)
	if p.address != address {
		return 0, false
	}
	p.address = 0
	return p.hash, true
}
