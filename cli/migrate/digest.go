package migrate

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/hll"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
)

// latestFieldExpiry is in the year 4199. evald shortens the later times that Valkey allows.
const latestFieldExpiry = 1<<46 - 1

// Digest hashes the content of a DUMP payload, whatever its encoding.
func Digest(codecs engine.ModuleCodecs, payload []byte) (string, error) {
	return digest(codecs, payload, 0, 0)
}

// digest hashes the content of a DUMP payload, whatever its encoding. It is empty for a key that is absent or has expired.
func digest(codecs engine.ModuleCodecs, payload []byte, expireAt, now int64) (string, error) {
	expired := func(at int64) bool { return at > 0 && at <= now }
	if len(payload) == 0 || expired(expireAt) {
		return "", nil
	}
	v, err := rdb.Decode(payload)
	if err != nil {
		return "", err
	}
	h := hasher{sha256.New()}
	h.add(nil, v.Kind, expireAt)
	switch v.Kind {
	case rdb.String:
		h.string(v.String)
	case rdb.List, rdb.Set:
		if v.Kind == rdb.Set {
			slices.SortFunc(v.Items, bytes.Compare)
		}
		for _, item := range v.Items {
			h.add(item)
		}
	case rdb.ZSet:
		slices.SortFunc(v.Members, func(a, b rdb.Member) int { return bytes.Compare(a.Name, b.Name) })
		for _, m := range v.Members {
			if m.Score == 0 {
				m.Score = 0 // some encodings drop the sign of -0
			}
			h.add(m.Name, m.Score)
		}
	case rdb.Hash:
		live := slices.DeleteFunc(v.Fields, func(f rdb.Field) bool { return expired(f.ExpireAt) })
		if len(live) == 0 {
			return "", nil
		}
		slices.SortFunc(live, func(a, b rdb.Field) int { return bytes.Compare(a.Name, b.Name) })
		for _, f := range live {
			h.add(f.Name)
			h.add(f.Value, min(f.ExpireAt, latestFieldExpiry))
		}
	case rdb.Stream:
		h.stream(v.Stream)
	case rdb.Module:
		data := *v.Module
		if codec := codecs[data.Name]; codec.Load != nil && codec.Save != nil { // implementations serialize differently
			value, err := codec.Load(data)
			if err == nil {
				data, err = codec.Save(value)
			}
			if err != nil {
				return "", err
			}
		}
		switch f := data.Fields; { // no replica has the same estimates: decay is random, and queries compress a t-digest
		case data.Name == "TopK-TYPE" && len(f) > 4:
			data.Fields = f[:4] // k, width, depth, decay
		case data.Name == "TDIS-TYPE" && len(f) > 7:
			data.Fields = append(f[:3:3], f[7]) // compression, minimum, maximum, observations
		case data.Name == "ReJSON-RL" && len(f) == 1: // implementations order members differently after a deletion
			if sorted, err := jsontext.AppendFormat(nil, f[0].String, jsontext.ReorderRawObjects(true)); err == nil {
				f[0].String = sorted
			}
		}
		h.add(new(rdb.Writer).Module(data))
	default:
		h.add(payload)
	}
	return string(h.Sum(nil)), nil
}

type hasher struct{ hash.Hash }

func (h hasher) add(text []byte, attributes ...any) {
	fmt.Fprintln(h, len(text), attributes)
	h.Write(text)
}

// string takes a HyperLogLog by its registers: each server chooses the encoding and caches the count on its own.
func (h hasher) string(s []byte) {
	if hll.Valid(s) {
		if u := new(hll.Union); u.Add(s) == nil {
			h.add(u.Registers(), "hll")
			return
		}
	}
	h.add(s)
}

// stream leaves out what Redis does not reliably replicate: delivery times and counts, entries-read and idle consumers.
func (h hasher) stream(s *stream.Stream) {
	h.add(nil, s.Meta())
	for it := s.Range(stream.ID{}, stream.MaxID, false); it.Next(); {
		h.add(it.AppendPairs(nil), it.ID())
	}
	for _, g := range s.Groups() {
		h.add([]byte(g.Name), "group", g.LastID)
		var from stream.ID
		for range g.PendingCount() {
			p, _ := g.NextPending(from)
			h.add([]byte(p.Owner()), p.ID)
			from, _ = p.ID.Next()
		}
	}
}
