package engine

// EventClass is a set of classes of keyspace events, one bit each. notify-keyspace-events selects them by
// letters.
type EventClass uint32

// The classes, with their letters in redis.conf.
const (
	EventKeyspace         EventClass = 1 << iota // K
	EventKeyevent                                // E
	EventGeneric                                 // g
	EventString                                  // $
	EventList                                    // l
	EventSet                                     // s
	EventHash                                    // h
	EventZSet                                    // z
	EventExpired                                 // x
	EventEvicted                                 // e
	EventStream                                  // t
	EventKeyMiss                                 // m
	EventModule                                  // d
	EventNew                                     // n
	EventOverwritten                             // o
	EventTypeChanged                             // c
	EventSubkeyspace                             // S
	EventSubkeyevent                             // T
	EventSubkeyspaceItem                         // I
	EventSubkeyspaceEvent                        // V

	subkeyChannels = EventSubkeyspace | EventSubkeyevent | EventSubkeyspaceItem | EventSubkeyspaceEvent

	// eventField marks an item of the event list that is a field of the next event. Undo and memory limits then cover fields too.
	eventField EventClass = 1 << 31
)

// An Event is one keyspace event of the running unit.
type Event struct {
	Class EventClass
	DB    int
	Name  string
	key   span
}

// Events collects the events of the running unit while any class is selected.
type Events struct {
	Selected EventClass
	list     []Event
	reported int     // during EachEvent: the position of the current event, plus 1
	fields   []Event // during EachEvent: the part of list with the fields of the current event
}

// Events returns the event settings, which CONFIG SET notify-keyspace-events changes.
func (ks *Keyspace) Events() *Events { return &ks.events }

// Notify adds an event to the running unit if its class is selected. A rollback drops it.
func (db *DB) Notify(class EventClass, name string, key []byte) {
	if db.ks.events.Selected&class != 0 {
		db.notify(class, name, key)
	}
}

func (db *DB) notify(class EventClass, name string, key []byte) {
	ev := &db.ks.events
	if db.id == hiddenID || db.ks.foreignKey(key) {
		return
	}
	ev.list = append(ev.list, Event{class, db.index, name, db.ks.save(key)})
}

// EachEvent calls f for the events of the running unit so far, oldest first, and clears them. The loop
// calls it just before the unit ends. key is valid only during the call.
func (ks *Keyspace) EachEvent(f func(e Event, key []byte)) {
	ev, first := &ks.events, 0
	for i, e := range ev.list {
		if e.Class != eventField {
			ev.fields, ev.reported, first = ev.list[first:i], i+1, i+1
			f(e, ks.span(e.key))
		}
	}
	ev.list, ev.fields, ev.reported = ev.list[:0], nil, 0
}

// EventPosition orders other things among the events of the running unit. During EachEvent it returns the position of the current event.
// Otherwise it returns a number that exceeds the positions of all events so far, and none of a later one.
func (ks *Keyspace) EventPosition() int {
	if ks.events.reported > 0 {
		return ks.events.reported - 1
	}
	return len(ks.events.list)
}

// EachEventField calls f for the hash fields of the event that EachEvent is reporting.
func (ks *Keyspace) EachEventField(f func(field []byte)) {
	for _, e := range ks.events.fields {
		f(ks.span(e.key))
	}
}

// NotifyField adds a field to the next event, which must be an EventHash of h.
func (h *Hash) NotifyField(field []byte) {
	if h.db.ks.events.Selected&subkeyChannels != 0 {
		h.notifyField(field)
	}
}

func (h *Hash) notifyField(field []byte) {
	ks := h.db.ks
	if ks.events.Selected&EventHash == 0 || h.db.id == hiddenID || ks.foreignKey(h.key) {
		return
	}
	ks.events.list = append(ks.events.list, Event{Class: eventField, key: ks.save(field)})
	if ks.events.Selected&EventSubkeyspaceItem != 0 {
		ks.Hold(len(h.key)) // each field gets a message that repeats the key
	}
}

// Replaced returns the type of a key whose whole value is about to be replaced, for NotifyReplaced.
// It returns "" if the key is absent or no selected event depends on it.
func (db *DB) Replaced(key []byte) string {
	if db.ks.events.Selected&(EventNew|EventOverwritten|EventTypeChanged) == 0 {
		return ""
	}
	return db.typeOrEmpty(key)
}

func (db *DB) typeOrEmpty(key []byte) string {
	if t := db.Type(key); t != TypeNone {
		return db.TypeName(key, t)
	}
	return ""
}

// NotifyReplaced sends "overwritten" and "type_changed" once key has its new value. old is the result of Replaced.
func (db *DB) NotifyReplaced(key []byte, old string) {
	if old != "" {
		db.notifyReplaced(key, old)
	}
}

func (db *DB) notifyReplaced(key []byte, old string) {
	ev := &db.ks.events
	if last := len(ev.list) - 1; last >= 0 && ev.list[last].Class == EventNew && string(db.ks.span(ev.list[last].key)) == string(key) {
		ev.list = ev.list[:last] // the value needed a new entry, but the key is not new
	}
	db.Notify(EventOverwritten, "overwritten", key)
	// Not find, which would remove a value whose expiry is in the past before its own event.
	if e := db.dict.Find(key); e != nil && db.TypeName(key, entryKind(e).Type()) != old {
		db.Notify(EventTypeChanged, "type_changed", key)
	}
}

// HasEvents reports whether the running unit has collected events.
func (ks *Keyspace) HasEvents() bool { return len(ks.events.list) > 0 }
