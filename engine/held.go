package engine

import "unsafe"

// This file counts the memory that a running unit adds to the process. The memory limits of scripts and
// transactions are compared with this number.

// Hold adds n bytes to the memory that the running unit holds. It is for messages and the reply, which lie
// outside the keyspace. RollbackTo gives back the bytes held since the savepoint.
func (ks *Keyspace) Hold(n int) { ks.unit.held += n }

// Held returns the bytes that the running unit has added to the process: new values, undo data, touches,
// and the bytes given to Hold. Only units under undo count replaced and removed values.
func (ks *Keyspace) Held() int {
	u, t := &ks.unit, &ks.turn
	names := len(t.arena) - u.arena + (t.touches.Len()-u.first)*int(unsafe.Sizeof(touch{})) +
		(len(ks.events.list)-u.events)*eventBytes +
		len(ks.owned)*int(unsafe.Sizeof(entry(nil)))
	// The undo data is gone when the rows are encoded, so only the larger of the two counts. The rows count
	// twice: they are copied on their way to the disk.
	if u.suspension != nil {
		names += len(u.suspension.sets.keys) * setKeyBytes
	}
	return u.held + int(ks.objects.used-u.objects) + growing(names) + max(growing(len(ks.undo)), 2*u.bytes)
}

// exemptRemoval takes the touch that removes a key from before the unit out of Held. The data set bounds the number of
// such touches, and a memory limit must not keep a script from freeing memory.
func (ks *Keyspace) exemptRemoval(key []byte) {
	ks.unit.held -= growing(int(unsafe.Sizeof(touch{})) + len(key))
}

// HeldExactly is Held after an exact count of the rows, which takes as long as encoding them. The running
// estimate counts a row each time it is written.
func (ks *Keyspace) HeldExactly() int {
	ks.UnitExceeds(len(ks.undo))
	return ks.Held()
}

// TurnMemory returns the size of the buffers for touches and undo, which are used again in every turn.
func (ks *Keyspace) TurnMemory() int {
	return cap(ks.undo) + cap(ks.turn.arena) + ks.turn.touches.Cap()*int(unsafe.Sizeof(touch{}))
}

// growing returns the bytes that a buffer of n bytes counts for. While a buffer grows, there are two.
func growing(n int) int { return n + n/2 }

// eventBytes is the memory that an event takes until subscribers have received it as two messages.
const eventBytes = 6 * int(unsafe.Sizeof(Event{}))
