package search

// Reading keys: the values to index, and the values to return.

import (
	"encoding/binary"
	"math"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/engine/geohash"
)

// A record is an opened hash or JSON document, valid until the key changes.
type record struct {
	engine.Peeked
	key      []byte
	document *document // that a query has opened
	snapshot *snapshot // or nil
	now      int64
	finder   jsondoc.Finder
	scratch  [32]byte
}

// open reports whether the key is live and has the index's type.
func (r *record) open(ix *index, key string) bool {
	r.key = append(r.key[:0], key...)
	var copied bool
	if r.Peeked, copied = r.snapshot.copyOf(key); !copied {
		r.Peeked = ix.ks.DB(0).Peek(r.key, jsondoc.TypeName)
	}
	r.now = ix.ks.Now()
	if ix.json {
		return r.Module.Exists()
	}
	return r.Hash.Exists()
}

// close drops the references to the keyspace's memory.
func (r *record) close() {
	*r = record{key: r.key, snapshot: r.snapshot, finder: jsondoc.Finder{KS: r.finder.KS}}
}

func (r *record) expired(field []byte) bool {
	if !r.Lapsed {
		return false
	}
	at, _ := r.Hash.Expire(field)
	return at != 0 && at < r.now
}

func (r *record) hashField(name string) (string, bool) {
	field := []byte(name)
	v, ok := r.Hash.Get(field, r.scratch[:0])
	return string(v), ok && !r.expired(field)
}

func (r *record) find(path *jsondoc.Path) []jsondoc.Value {
	found, err := r.finder.Find(jsondoc.Root(&r.Module), path)
	check(err)
	return found
}

// An extraction bounds the values that an index takes from one key, because paths and fields can repeat a value. Like the limit
// of a filter, it depends on no parameter, so that all nodes index the same keys.
type extraction struct{ bytes, limit int }

const (
	baseExtraction  = 16 << 20 // bytes
	extractionShare = 16       // more for each byte of the key's text
)

// add counts values. e is nil for a key that is in the index already.
func (e *extraction) add(r *record, values []string) {
	if e == nil {
		return
	}
	for _, s := range values {
		e.bytes += len(s) + valueSize/2
	}
	if e.bytes > baseExtraction && e.limit == 0 {
		e.limit = baseExtraction + extractionShare*r.textSize()
	}
	if e.limit > 0 && e.bytes > e.limit {
		fail("the schema selects more than %d MB plus %d times the size of the key", baseExtraction>>20, extractionShare)
	}
}

// textSize is the same on all nodes, unlike Size.
func (r *record) textSize() (n int) {
	if r.Module.Exists() {
		return len(jsondoc.Root(&r.Module).AppendJSON(nil))
	}
	r.Hash.Each(func(name, v []byte) bool {
		if !r.expired(name) {
			n += len(name) + len(v)
		}
		return true
	})
	return n
}

// values appends the values of a field: text as it is, and the rest in the form of terms.
func (r *record) values(dst []string, f *field, e *extraction) (_ []string, present bool) {
	if f.path == nil {
		s, ok := r.hashField(f.identifier)
		if ok {
			dst = append(dst, f.fromText(s))
			e.add(r, dst[len(dst)-1:])
		}
		return dst, ok
	}
	for _, v := range r.find(f.path) {
		present = present || v.Kind() != jsondoc.Null
		from := len(dst)
		if v.Kind() != jsondoc.Array || f.kind == vectorField {
			dst = f.appendJSON(dst, v)
		} else {
			f.sawArray = true
			for _, element := range v.Children() {
				dst = f.appendJSON(dst, element)
			}
		}
		e.add(r, dst[from:])
	}
	return dst, present
}

func (f *field) fromText(s string) string {
	switch f.kind {
	case numericField:
		n, ok := parseNumber(s)
		if !ok {
			fail("%.64q is not a number", s)
		}
		return numberTerm(n)
	case geoField:
		if parts := strings.FieldsFunc(s, isCoordinateSeparator); len(parts) == 2 {
			lon, lonOK := parseNumber(parts[0])
			lat, latOK := parseNumber(parts[1])
			if lonOK && latOK && geohash.Valid(lon, lat) {
				return bitsTerm(geohash.Encode(lon, lat))
			}
		}
		fail("%.64q is not a longitude and a latitude", s)
	case shapeField:
		_, box := parseShape(s)
		return box + s
	case vectorField:
		return f.vector.fromBlob(s)
	}
	return s
}

func (f *field) appendJSON(dst []string, v jsondoc.Value) []string {
	switch kind := v.Kind(); {
	case kind == jsondoc.Null:
		return dst
	case f.kind == numericField && v.IsNumber():
		return append(dst, numberTerm(v.Float()))
	case f.kind == tagField && kind < jsondoc.Array, kind == jsondoc.String && f.kind != numericField && f.kind != vectorField:
		return append(dst, f.fromText(string(v.Bytes())))
	case f.kind == vectorField && kind == jsondoc.Array && v.Len() == f.vector.dimensions:
		b := make([]byte, 0, 4*v.Len())
		for _, x := range v.Children() {
			if !x.IsNumber() {
				fail("a vector contains %s", x.Excerpt(64))
			}
			b = f.vector.append(b, x.Float())
		}
		return append(dst, string(b))
	}
	fail("%s does not fit this %s field", v.Excerpt(64), f.kind)
	return nil
}

func bitsTerm(bits uint64) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], bits)
	return string(b[:])
}

func termBits(s string) uint64 { return binary.BigEndian.Uint64([]byte(s)) }

// numberTerm returns bytes that sort like the numbers.
func numberTerm(f float64) string {
	if f < 0 {
		return bitsTerm(^math.Float64bits(f))
	}
	return bitsTerm(math.Float64bits(f) | 1<<63)
}

func termNumber(s string) float64 {
	bits := termBits(s)
	if bits>>63 == 0 {
		return math.Float64frombits(^bits)
	}
	return math.Float64frombits(bits &^ (1 << 63))
}
