package search

// A limit on the writes that may overtake index work of unknown size. The estimates of pending.go extrapolate what an index has seen,
// and a backlog may be unlike that: a follower that catches up, or one script, can queue any number of far larger documents. So
// writes may add only a little data before the backlog must fit even in the worst case. The loop runs this file.

import "github.com/evald/evald/engine/datatype/jsondoc"

const (
	// worstExpansion is the bytes of index for one byte of a value that consists of short, unique words.
	worstExpansion = 32
	// Writes may add this share of maxmemory between two checks. Even if four indexes expand all of it, that is only an eighth.
	uncheckedShare = 1024
	// measuredKeys is how many queued keys of all indexes one check looks up, at most about.
	measuredKeys = 1024
)

// A backlog is the work of all indexes whose size is unknown: their queues, and builds without an estimate.
type backlog struct {
	data  int64 // the used memory without the indexes when a write first met the backlog, or when it last fitted; 0: no write has
	worst int64 // the result of worstCase; 0: it must be measured again
}

// overtaken reports whether writes have added too much data beside a backlog that may not fit. reserved is the need of builds.
// Writes that add nothing, as in a full cache, never wait for it.
func (cat *Catalog) overtaken(room Room, reserved int64) bool {
	b, data := &cat.backlog, cat.ks.UsedMemory()-cat.Memory()
	if b.data == 0 {
		b.data = data
	}
	if data-b.data <= room.Limit/uncheckedShare {
		return false
	}
	if b.worst == 0 {
		b.worst = cat.worstCase(data)
	}
	if b.worst > max(room.Limit-room.Used-reserved, room.Limit/queueShare) {
		return true
	}
	*b = backlog{data: data}
	return false
}

// worstCase returns the most bytes that the backlog can add to the indexes. data is the size of all keys.
func (cat *Catalog) worstCase(data int64) (bytes int64) {
	for _, ix := range cat.indexes {
		if cat.unestimated(ix) {
			bytes += data
		} else {
			bytes += cat.queuedBytes(ix, max(1, measuredKeys/len(cat.indexes)))
		}
	}
	return worstExpansion * bytes
}

func (cat *Catalog) unestimated(ix *index) bool {
	estimated, _ := cat.sampled(ix)
	return ix.building && !estimated
}

// queuedBytes extrapolates the size of the queued keys from at most n that are spread over the queue.
func (cat *Catalog) queuedBytes(ix *index, n int) (bytes int64) {
	stride := 1 + len(ix.queue)/n
	for i := 0; i < len(ix.queue); i += stride {
		cat.peeked = append(cat.peeked[:0], ix.queue[i]...)
		value := cat.ks.DB(0).Peek(cat.peeked, jsondoc.TypeName)
		bytes += int64(len(cat.peeked) + value.Size())
	}
	return bytes * int64(stride)
}
