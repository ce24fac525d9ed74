// Package moduledump compares the dumps of a Lua module's type that two servers have made, for `evald verify` and `evald migrate`.
//
// Each dump passes through the type's load and save callbacks. That brings equal values into one order, and the letters of save's formats
// tell which items depend on the clock:
//
//	t, T   a time or a duration
//	e, E   the Unix time at which the items of the same write expire, or 0 for never
//	r, R   the time that remains until they do
//	n      a count that includes such items
//
// Capitals are seconds, and the others milliseconds. The items of one write with e or r are a record.
package moduledump

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/rdb"
)

const (
	timeLetters = "tTeErR"
	endOfWrite  = ' '
)

// A Value is a dump as its type saves it again. nil stands for a key that does not exist.
type Value struct {
	Saved []byte // a payload
	// Lossless says whether Saved has the same items as the dump, in any order. Another version may have other items, and is lossless.
	Lossless bool
	// Period is the time in ms from load to the deadline that it has set, unless the dump has an expiry. A repeating timer is such a value.
	Period int64

	letters []byte // one for each item of Saved, and endOfWrite after each write
	fields  *rdb.ModuleData
	now     int64 // when the server made the dump, in Unix ms
	drift   int64 // ms between load and save, by which the remaining times may have shrunk
	parts   *parts
}

// Read takes the payload of a key, and the server's time of the dump in Unix milliseconds.
func Read(codec engine.ModuleCodec, key string, payload []byte, now int64) (*Value, error) {
	noYield, began := func(int) {}, time.Now()
	before, err := rdb.DecodeLazily(payload, nil, noYield)
	if err != nil {
		return nil, err
	}
	value, err := codec.Read(before.Module.Reader(), nil, noYield)
	if err != nil {
		return nil, err
	}
	value.NameKey([]byte(key))
	v := &Value{now: now}
	out := rdb.Writer{NoCompression: true, OnFormat: func(format []byte) { v.letters = append(append(v.letters, format...), endOfWrite) }}
	if err := codec.Write(value, &out, noYield); err != nil {
		return nil, err
	}
	v.Saved, v.drift = out.EndModule(), time.Now().UnixMilli()-began.UnixMilli()
	after, err := rdb.DecodeLazily(v.Saved, nil, noYield)
	if err != nil {
		return nil, err
	}
	v.fields = after.Module
	if !bytes.ContainsAny(v.letters, "eErR") {
		v.Period = max(0, value.Deadline()-began.UnixMilli())
	}
	v.Lossless = before.Module.Version != after.Module.Version || v.keeps(before.Module)
	return v, nil
}

// Like is a shortcut for Read. It returns nil unless the payload has the items of v in the same order, and differs only in its times.
func (v *Value) Like(payload []byte, now int64) *Value {
	if !v.Timed() {
		return nil
	}
	other, err := rdb.DecodeLazily(payload, nil, func(int) {})
	if err != nil || other.Module == nil || other.Module.Name != v.fields.Name || other.Module.Version != v.fields.Version {
		return nil
	}
	in := other.Module.Reader()
	for letter, own := range v.items {
		if letter == endOfWrite {
			continue
		}
		f, ok := in.Next()
		if !ok || f.Tag != own.Tag || f.Float != own.Float || !bytes.Equal(f.String, own.String) ||
			f.Int != own.Int && strings.IndexByte(timeLetters, letter) < 0 {
			return nil
		}
	}
	if _, more := in.Next(); more {
		return nil
	}
	return &Value{Saved: payload, Lossless: true, Period: v.Period, letters: v.letters, fields: other.Module, now: now}
}

// Timed reports whether any item depends on the clock.
func (v *Value) Timed() bool { return v != nil && bytes.ContainsAny(v.letters, timeLetters+"n") }

// Relative reports whether the dump has a time that remains, which begins to run when a server loads it.
func (v *Value) Relative() bool { return bytes.ContainsAny(v.letters, "rR") }

// items yields the saved items with their letters, and endOfWrite without an item.
func (v *Value) items(yield func(byte, rdb.ModuleField) bool) {
	in := v.fields.Reader()
	for _, letter := range v.letters {
		var f rdb.ModuleField
		if letter != endOfWrite {
			in.Read(&f)
		}
		if !yield(letter, f) {
			return
		}
	}
}

func hashField(seed maphash.Seed, f rdb.ModuleField) uint64 {
	return maphash.Comparable(seed, [...]uint64{uint64(f.Tag), f.Int, math.Float64bits(f.Float), maphash.Bytes(seed, f.String)})
}

// sumFields is a hash of the fields that does not depend on their order.
func sumFields(seed maphash.Seed, d *rdb.ModuleData) (sum uint64) {
	in := d.Reader()
	for f, ok := in.Next(); ok; f, ok = in.Next() {
		sum += hashField(seed, f)
	}
	return sum
}

// keeps reports whether v has all items of a dump. A remaining time may have shrunk since load, and the dump may have the name that
// the key had before a RENAME.
func (v *Value) keeps(dump *rdb.ModuleData) bool {
	seed := maphash.MakeSeed()
	if sumFields(seed, dump) == sumFields(seed, v.fields) {
		return true
	} else if !bytes.ContainsAny(v.letters, "ktTrR") {
		return false
	}
	exact, names, slack := map[uint64]int{}, 0, int64(0)
	var times, others []int64
	for letter, f := range v.items {
		switch letter {
		case endOfWrite:
		case 'k':
			names++
		case 't', 'T', 'r', 'R':
			times, slack = append(times, int64(f.Int)), max(slack, v.drift/unitOf(letter)+1)
		default:
			exact[hashField(seed, f)]++
		}
	}
	in := dump.Reader()
	for f, ok := in.Next(); ok; f, ok = in.Next() {
		switch hash := hashField(seed, f); {
		case exact[hash] > 1:
			exact[hash]--
		case exact[hash] == 1:
			delete(exact, hash)
		case f.Tag == rdb.StringField:
			names--
		case f.Tag == rdb.IntField:
			others = append(others, int64(f.Int))
		default:
			return false
		}
	}
	slices.Sort(times)
	slices.Sort(others)
	return len(exact) == 0 && names == 0 && slices.EqualFunc(times, others, func(a, b int64) bool { return a-slack <= b && b <= a+slack })
}
