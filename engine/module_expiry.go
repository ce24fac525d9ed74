package engine

// The expiry of an opened module value's key.

// Expire returns the expiry in unix ms, or 0 for none. The value must exist, and have a key.
func (m *ModuleValue) Expire() int64 { return entryExpire(m.v.e) }

// SetExpire sets the expiry in unix ms; 0 removes it. The value must exist and have a key, and remains valid. So a time that has passed
// counts as the present, unless a primary has chosen it.
func (m *ModuleValue) SetExpire(at int64) {
	db := m.v.db
	if at != 0 && !db.ks.Replaying {
		at = max(at, db.ks.now)
	}
	if m.o == nil {
		m.touchKey()
		m.v.e = db.setExpire(m.v.e, at)
		return
	}
	db.SetExpire(m.v.key, at) // feeds tell this from a change of the contents
	m.v.e = db.dict.Find(m.v.key)
}
