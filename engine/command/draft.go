package command

import "strconv"

// SmallOutput is the largest capacity that a client's output buffer keeps when everything has been sent.
const SmallOutput = 16 << 10

// A Draft is what the running command has written since BeginDraft. It stays valid until the command ends, because the server does not
// compact an output buffer before that.
type Draft struct {
	buf  *[]byte
	from int
}

// BeginDraft starts a Draft at the end of the output.
func BeginDraft(r Buffered) Draft {
	buf := r.Buffer()
	return Draft{buf, len(*buf)}
}

// Begun reports whether d is not the zero value, whose other methods must not be called.
func (d Draft) Begun() bool { return d.buf != nil }

// Bytes returns the content, until the next write.
func (d Draft) Bytes() []byte { return (*d.buf)[d.from:] }

// Append adds encoded output, regardless of the limit.
func (d Draft) Append(p []byte) { *d.buf = append(*d.buf, p...) }

// Bulk adds a string, which add copies like append. The command may be preempted meanwhile.
func (d Draft) Bulk(p []byte, add func(to, p []byte) []byte) {
	*d.buf = append(strconv.AppendInt(append(*d.buf, '$'), int64(len(p)), 10), "\r\n"...)
	*d.buf = append(add(*d.buf, p), "\r\n"...)
}

// TakeBack removes the content.
func (d Draft) TakeBack() { *d.buf = (*d.buf)[:d.from] }

// Fits reports whether n more bytes need no allocation.
func (d Draft) Fits(n int) bool { return len(*d.buf)+n <= cap(*d.buf) }

// Growth returns a capacity at which n more bytes fit, and how much of it is not for earlier output.
func (d Draft) Growth(n int) (capacity, own int) {
	capacity = max(cap(*d.buf)+cap(*d.buf)/4, len(*d.buf)+n)
	return capacity, capacity - d.from
}

// Grow replaces the memory with a copy of that capacity. The command may be preempted during the copy.
func (d Draft) Grow(capacity int, enlarge func(old []byte, capacity int) []byte) {
	*d.buf = enlarge(*d.buf, capacity)
}
