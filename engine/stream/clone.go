package stream

import "bytes"

// Clone returns a copy of the stream and its groups. It calls progress with the bytes of each part that it copies.
func (s *Stream) Clone(progress func(bytes int)) *Stream {
	c := &Stream{nodes: make([]node, len(s.nodes)), length: s.length, first: s.first}
	for i, n := range s.nodes {
		progress(len(n.lp))
		c.nodes[i] = node{first: n.first, lp: bytes.Clone(n.lp)}
		c.bytes += cap(c.nodes[i].lp)
	}
	rest := Stream{meta: s.meta, groups: s.groups, idmp: s.idmp}
	rest.EachRow(func(key, row []byte) bool {
		progress(len(row))
		if err := c.Put(key, row, Limits{}); err != nil {
			panic("stream: copy of a row: " + err.Error())
		}
		return true
	})
	return c
}

// EstimateRows estimates the bytes of the entries' row values from the first entry of each node. They may far exceed
// the nodes, which store repeated field names once.
func (s *Stream) EstimateRows() (size int) {
	var row []byte
	for i := range s.nodes {
		if it := s.Range(s.nodes[i].first, MaxID, false); it.Next() {
			row = it.AppendPairs(row[:0])
			size += len(row) * s.nodes[i].live()
		}
	}
	return size
}
