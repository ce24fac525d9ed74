package output

// What the output waits for.

import "slices"

// A hold makes the output from a position on wait until a turn is durable.
type hold struct {
	from int64
	turn uint64
}

// boundary returns where the sendable output ends.
func (b *Buffer) boundary() int64 {
	if len(b.holds) > 0 {
		return b.holds[0].from
	}
	return b.end()
}

// holdsThrough returns how many holds begin at or before a position, which is usually near the end.
func (b *Buffer) holdsThrough(at int64) int {
	n := len(b.holds)
	for n > 0 && b.holds[n-1].from > at {
		n--
	}
	return n
}

// Hold makes the output after m wait for a turn that is not durable yet. The client depends on that turn even without such output, as
// when its command blocks.
func (b *Buffer) Hold(m Mark, turn uint64) {
	b.saw = max(b.saw, turn)
	at := b.clamp(m)
	i := b.holdsThrough(at)
	switch {
	case at == b.end(), i > 0 && b.holds[i-1].turn >= turn:
	case i == len(b.holds):
		b.holds = append(b.holds, hold{at, turn})
	default:
		j := i
		for j < len(b.holds) && b.holds[j].turn <= turn {
			j++
		}
		b.holds = slices.Replace(b.holds, i, j, hold{at, turn})
	}
}

// Release ends the holds for the turns up to durable, and reports whether there were any. It confirms nothing: a reply behind
// a hold can be newer than that commit.
func (b *Buffer) Release(durable uint64) bool {
	n := 0
	for n < len(b.holds) && b.holds[n].turn <= durable {
		n++
	}
	b.holds = b.holds[:copy(b.holds, b.holds[n:])]
	return n > 0
}

// delayed is added to the ticket of Delay, so that no turn releases its hold.
const delayed = 1 << 62

// Delay makes the output after m wait until Lift gets that ticket, or a later one. Only a Raft follower may use it, because its
// output waits for no turn.
func (b *Buffer) Delay(m Mark, ticket uint64) {
	saw := b.saw
	b.Hold(m, delayed+ticket)
	b.saw = saw
}

// Lift ends the delays up to a ticket.
func (b *Buffer) Lift(ticket uint64) {
	if len(b.holds) > 0 && b.holds[0].turn > delayed {
		b.Release(delayed + ticket)
	}
}

// Held reports whether any output waits for a turn or a ticket.
func (b *Buffer) Held() bool { return len(b.holds) > 0 }

// Awaited returns the turn that the last byte waits for, or 0.
func (b *Buffer) Awaited() uint64 {
	if n := len(b.holds); n > 0 && b.holds[n-1].turn < delayed {
		return b.holds[n-1].turn
	}
	return 0
}

// Saw returns the newest turn that the client has written to, or has read from before it was durable.
func (b *Buffer) Saw() uint64 { return b.saw }

// Mute takes back a reply that the client has turned off.
func (b *Buffer) Mute(m Mark) {
	b.TakeBack(m)
	b.muted = b.saw
}

// Muted returns Saw as of the last Mute. A later reply must wait for that turn, because it implies that the earlier commands have run.
func (b *Buffer) Muted() uint64 { return b.muted }

// Unconfirmed returns where the output begins that a Raft leader without a lease must hold for a commit.
func (b *Buffer) Unconfirmed() Mark { return Mark{max(b.sent, b.confirmed)} }

// Confirm records that all output is confirmed, or held until it is.
func (b *Buffer) Confirm() { b.confirmed = b.end() }
