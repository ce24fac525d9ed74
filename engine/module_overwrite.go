package engine

// Overwrite is Set for a key of a map whose value has the same length as the new one. It changes a small value in place.
func (x ModuleMap) Overwrite(key, value []byte) {
	if x.m.o != nil {
		x.Set(key, value)
		return
	}
	x.m.touchKey()
	old, _ := x.Get(key)
	copy(old, value)
}
