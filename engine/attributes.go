package engine

// The attributes of a key on their way to another server, and from one. Package attribute declares them.

import (
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
)

// ModuleLayouts knows which fields and tables the bytes of modules' values stand for. The engine passes layouts on, but does not read them.
type ModuleLayouts interface {
	// Known returns the layouts that values can have here.
	Known() rdb.Layouts
	// Check returns an error reply if this server would misread a value that was written in a layout. That is nil if it is unknown.
	Check(m *ModuleValue, layout []byte) error
	// Remember stores a layout that has passed Check, as part of the running unit. Later deployments must then fit it.
	Remember(t rdb.TypeVersion, layout []byte)
}

func (ks *Keyspace) layouts() rdb.Layouts {
	if ks.Layouts == nil {
		return nil
	}
	return ks.Layouts.Known()
}

func (m *ModuleValue) typeVersion() rdb.TypeVersion {
	return rdb.TypeVersion{Name: string(m.header().name()), Version: m.Version()}
}

// attributes returns those of e, except attribute.ModuleParts. If it has none, complete chooses between an empty list and nil, for which
// the receiver would guess.
func (db *DB) attributes(e entry, layouts rdb.Layouts, complete bool) (a rdb.Attributes) {
	if db.marked(e) {
		a = a.With(attribute.Protection, nil)
	}
	if len(layouts) > 0 && entryKind(e).Type() == TypeModule {
		m := db.moduleAt(nil, e)
		if layout := layouts[m.typeVersion()]; layout != nil {
			a = a.With(attribute.Layout, layout)
		}
	}
	if a == nil && complete {
		return rdb.NoAttributes()
	}
	return a
}

// CheckLayout must succeed before a value from ModuleCodecs.Decode is restored. The error is a reply.
func (ks *Keyspace) CheckLayout(v *rdb.Value) error {
	if ks.Layouts == nil {
		return nil
	}
	return CheckLayout(ks.Layouts, v)
}

// CheckLayout is Keyspace.CheckLayout for a server with those layouts.
func CheckLayout(layouts ModuleLayouts, v *rdb.Value) error {
	m, ok := v.Loaded.(*ModuleValue)
	if !ok {
		return nil
	}
	layout, _ := v.Attributes.Get(attribute.Layout)
	return layouts.Check(m, layout)
}

// TakeAttributes follows Restore. Without attributes, it shows the key to the Recognizer. It can raise Conflict.
func (db *DB) TakeAttributes(key []byte, v *rdb.Value) {
	if v.Attributes == nil {
		db.Recognize(key)
	}
	for id, value := range v.Attributes.All() {
		switch {
		case id == attribute.Protection:
			db.SetProtection(key, true)
		case id == attribute.Layout && v.Loaded != nil && db.ks.Layouts != nil:
			db.ks.Layouts.Remember(v.Written, value)
		}
	}
}

// SetProtection marks or unmarks a key, if it exists, as another server has. It can raise Conflict.
func (db *DB) SetProtection(key []byte, protected bool) {
	if e := db.dict.Find(key); e != nil && db.marked(e) != protected {
		db.changeMark(e, protected)
	}
}

// EachProtection visits the keys whose mark against eviction may differ in a copy that has applied the feed's other changes. A key may
// repeat.
func (f *Feed) EachProtection(visit func(db int, key []byte, protected bool)) {
	for i := range f.Keys {
		if c := &f.Keys[i]; c.e != nil && (c.db.marked(c.e) || c.made && c.Existed) {
			visit(c.DB, c.Key, c.db.marked(c.e))
		}
	}
	for _, t := range f.marks {
		db, key := f.ks.byID[t.db], f.ks.span(t.name)
		if e := db.dict.Find(key); e != nil && !db.foreign(e) {
			visit(db.index, key, db.marked(e))
		}
	}
}
