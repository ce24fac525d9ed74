package engine

// ScanModules is Scan for the values of a module's type, with their versions. It changes nothing and never yields.
func (db *DB) ScanModules(cursor uint64, typeName string, f func(key []byte, version int)) uint64 {
	return db.dict.Scan(cursor, func(e entry) {
		if entryKind(e).Type() != TypeModule || db.foreign(e) || db.over(e) {
			return
		}
		if m := db.moduleAt(entryKey(e), e); m.checkType(typeName) == nil {
			f(entryKey(e), m.Version())
		}
	})
}

// HasModuleValue reports whether a database has a value of the type with a version from first to last. It may visit every key.
func (ks *Keyspace) HasModuleValue(typeName string, first, last int) (found bool) {
	ks.ReadAll()
	note := func(_ []byte, version int) { found = found || first <= version && version <= last }
	for _, db := range ks.dbs {
		for cursor := db.ScanModules(0, typeName, note); cursor != 0 && !found; {
			cursor = db.ScanModules(cursor, typeName, note)
		}
	}
	return found
}
