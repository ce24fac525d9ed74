package dict

// This file grows and shrinks the table, one bucket at a time.

// split adds a bucket at the end and divides the bucket at the split point between itself and the new one.
func (d *Dict) split() {
	bit := d.mask + 1
	low := d.n - bit
	d.addBucket()
	b := d.bucket(low)
	old := *b
	*b = bucket{}
	d.putAll(old, d.page(low), func(e Entry) uint64 { return low | d.hashKey.Sum(d.Key(e))&bit })
	if d.n == 2*bit { // every chain was split. Keys that arrive in the order of a scan make long ones, which would slow Random for good
		d.depth, d.newDepth = max(d.newDepth, 1), 0
	}
}

// fold moves the entries of the last bucket to its partner, the bucket from which it was once split.
func (d *Dict) fold() {
	last := d.n - 1
	if last == d.mask {
		d.mask, d.newDepth = d.mask>>1, d.depth
	}
	b, low := d.bucket(last), last&d.mask
	old := *b
	*b = bucket{}
	d.putAll(old, d.page(last), func(Entry) uint64 { return low })
	d.dropBucket()
}

// addBucket appends an empty bucket. It may move the buckets of the first page.
func (d *Dict) addBucket() {
	last := len(d.pages) - 1
	switch {
	case last < 0:
		d.pages = append(d.pages, page{buckets: d.make(1)})
	case len(d.pages[last].buckets) == pageSize:
		d.pages = append(d.pages, page{buckets: d.make(pageSize)[:1]})
	default:
		p := d.pages[last].buckets
		if len(p) == cap(p) { // the only page of a small table grows gently
			p = d.moved(p, min(pageSize, cap(p)+cap(p)/4+1))
		}
		d.pages[last].buckets = p[:len(p)+1]
	}
	d.n++
	if d.n > 2*d.mask+1 {
		d.mask = d.n - 1
	}
}

// moved returns the buckets p in new memory, which has room for n.
func (d *Dict) moved(p []bucket, n int) []bucket {
	q := d.make(n)[:len(p)]
	copy(q, p)
	return q
}

// dropBucket removes the last bucket, which must be empty. The caller lowers the mask.
func (d *Dict) dropBucket() {
	d.n--
	last := len(d.pages) - 1
	p := d.pages[last].buckets
	p = p[:len(p)-1]
	switch {
	case len(p) == 0:
		d.pages[last] = page{}
		d.pages = d.pages[:last]
		return
	case last == 0 && len(p)*4 < cap(p):
		p = d.moved(p, len(p)*2)
	}
	d.pages[last].buckets = p
}
