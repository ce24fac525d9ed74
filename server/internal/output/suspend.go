package output

// While a command is preempted, messages for its client must not land in the middle of its reply.

// Saved is the content of a suspended buffer. The zero value is empty.
type Saved struct {
	bytes      []byte
	limit      int
	overflowed bool
	positions
}

func (b *Buffer) swap(s *Saved) {
	now := Saved{b.w.Buf, b.w.Limit, b.w.Refused, b.positions}
	b.w.Buf, b.w.Limit, b.w.Refused, b.positions = s.bytes, s.limit, s.overflowed, s.positions
	*s = now
}

// Suspend moves the output to s, which must be empty. Until Resume, the buffer collects late output, with marks of its own, and nothing
// may be sent. It begins with that of the command's earlier suspensions, because all of it together must keep the client's limit.
func (b *Buffer) Suspend(s *Saved) {
	if b.late != nil {
		*s, b.late = *b.late, nil
	}
	b.swap(s)
}

// Resume takes the output back from s, and keeps the late output for AppendLate. The caller must repeat a Release that came meanwhile.
func (b *Buffer) Resume(s *Saved) {
	b.swap(s)
	if len(s.bytes) > 0 {
		b.late = new(*s)
	}
	*s = Saved{}
}

// HasLate reports whether AppendLate is due when the reply is complete.
func (b *Buffer) HasLate() bool { return b.late != nil }

// AppendLate adds the late output, with its holds for the turns after durable.
func (b *Buffer) AppendLate(durable uint64) {
	late, at := b.late, b.end()
	b.late = nil
	b.Append(late.bytes)
	for _, h := range late.holds {
		if h.turn > durable {
			b.Hold(Mark{at + h.from}, h.turn)
		}
	}
}
