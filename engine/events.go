package engine

// EventClass is a set of classes of keyspace events, one bit each. notify-keyspace-events selects them by
// letters.
type EventClass uint32

// The classes, with their letters in redis.conf.
const (
	EventKeyspace EventClass = 1 << iota // K
	EventKeyevent                        // E
	EventGeneric                         // g
	EventString                          // $
	EventList                            // l
	EventSet                             // s
	EventHash                            // h
	EventZSet                            // z
	EventExpired                         // x
	EventEvicted                         // e
	EventStream                          // t
	EventKeyMiss                         // m
	EventModule                          // d
	EventNew                             // n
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
	for _, e := range ks.events.list {
		f(e, ks.span(e.key))
	}
	ks.events.list = ks.events.list[:0]
}

// HasEvents reports whether the running unit has collected events.
func (ks *Keyspace) HasEvents() bool { return len(ks.events.list) > 0 }
