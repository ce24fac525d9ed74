package dict

// Names of earlier releases.

// Clear removes all entries and releases the table.
//
// Deprecated: use New.
func (d *Dict) Clear() {
	*d = Dict{hashKey: d.hashKey, keyOff: d.keyOff, weak: d.weak, depth: 1, paused: d.paused}
}
