package engine

import (
	"hash/maphash"

	"github.com/evald/evald/engine/dict"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/stream"
	"github.com/evald/evald/internal/siphash"
)

// Options are fixed for a keyspace's life.
type Options struct {
	Databases int           // number of databases, default 16, at most 255
	Random    func() uint64 // random source for RANDOMKEY, SPOP, eviction sampling ...
}

// Limits are the encoding thresholds, named after redis.conf's parameters. They may change at any time.
type Limits struct {
	HashMaxListpackEntries int
	HashMaxListpackValue   int
	SetMaxIntsetEntries    int
	SetMaxListpackEntries  int
	SetMaxListpackValue    int
	ZSetMaxListpackEntries int
	ZSetMaxListpackValue   int
	ListMaxListpackSize    int // as in redis.conf: a count, or -1..-5 for 4..64 KiB
	StreamNodeMaxBytes     int
	StreamNodeMaxEntries   int
	HLLSparseMaxBytes      int
	StreamIdmpDuration     int // seconds
	StreamIdmpMaxSize      int
}

// DefaultLimits are Redis 7's defaults.
func DefaultLimits() Limits {
	return Limits{
		HashMaxListpackEntries: 512, HashMaxListpackValue: 64,
		SetMaxIntsetEntries: 512, SetMaxListpackEntries: 128, SetMaxListpackValue: 64,
		ZSetMaxListpackEntries: 128, ZSetMaxListpackValue: 64,
		ListMaxListpackSize: -2, StreamNodeMaxBytes: 4096, StreamNodeMaxEntries: 100,
		HLLSparseMaxBytes: 3000, StreamIdmpDuration: 100, StreamIdmpMaxSize: 100,
	}
}

// Keyspace holds all databases, and the changes of the current turn and unit.
type Keyspace struct {
	// OnTouchRow, if set, follows each TouchRow. It may touch other rows.
	OnTouchRow func(name []byte)
	// OnChange, if set, is told what a unit has changed when it ends, and of named rows at once. It must not use the keyspace.
	OnChange func(Dependency)
	// Recognizer, if set, protects a key that may have lost its mark, or has never had one, if it can tell that a function needs it.
	Recognizer func(Probe)
	// HasBacklog, if set, reports whether entries of a stream wait for a consumer. Such a stream is not evicted.
	HasBacklog func(db int, key []byte, s *stream.Stream) bool

	Limits Limits
	Codecs ModuleCodecs
	// Layouts, if set, knows the layouts of the values of modules.
	Layouts ModuleLayouts

	dbs     []*DB    // by number
	stored  []*DB    // dbs and the hidden database
	byID    [256]*DB // by id
	queues  queueTable
	random  func() uint64
	keys    *hashKeys
	objects objectTable
	hashes  timeHeap[hashTimer] // big hashes with expiring fields
	now     int64               // unix ms, frozen during a unit
	nowUs   int64
	takenUs int64 // see takeInstant
	stamps  timestamps
	turn    turn
	unit    unit
	undo    []byte  // data that undoes the running unit's touches
	owned   []entry // blocks marked with flagOwned
	gate    gate
	events  Events
	access  AccessPolicy
	stats   Stats
	named   map[byte]RowSource
	rowBuf  rowBuffers
	patches patches
	scratch []byte // for edits of small collections
	walks   walks
	dumper  rdb.Writer
	pool    evictPool
	loose   bool // a database may need compaction

	scopes     uint64 // undo scopes drawn so far
	format     uint8  // of the store
	wantFormat uint8  // what the next commit raises format to

	observer Observer  // nil while there is no view
	prefixes prefixSet // of the keys that are never evicted

	prefixesRead prefixFilter // see depend.go

	// Preemption: see conflict.go.
	suspended   []*Suspended // a stack: the last one resumes first
	reads       []uint64     // key hashes that are yet to be added to the read set of the running unit
	checksReads bool         // the running unit has a read set, or a unit is suspended
	hashSeed    maphash.Seed
	effort      int // since the last call of OnRest

	// NoTouch keeps reads from updating access clocks (CLIENT NO-TOUCH). The loop sets it for each command.
	NoTouch bool
	// ActiveExpire removes expired keys when they are due. Without it they stay until a lookup meets them
	// (DEBUG SET-ACTIVE-EXPIRE).
	ActiveExpire bool
	// Meanwhile, if set, is the yield hook of a long rollback. The data is inconsistent then, so it must not use the keyspace.
	Meanwhile func()
	// OnRest, if set, is the yield hook: YieldPoint calls it every 10 to 50 us. It may suspend the running unit.
	OnRest func()
	// OnRestInTriggers, if set, is the yield hook after History.Open. It may panic to abandon a command, which is then rolled back.
	OnRestInTriggers func()
	// NextInstant, if set, is called before a unit would begin at an instant that another has taken. It should call BeginTurn
	// with a later time.
	NextInstant func()
	// Planted, if set, is called before a touch is recorded. It may panic: tests plant bugs with it.
	Planted func()
	// ExpirePaused hides expired keys instead of removing them, so that reads change nothing (CLIENT
	// PAUSE). Expired fields of hashes are still removed.
	ExpirePaused bool
	// Following is set while another node leads, whose rows an Applier brings. Expired keys and fields are hidden until that
	// node deletes them, and only the Applier changes keys. What else a unit changes concerns this node alone: it has no rows to store.
	Following bool
	// StoresTime lets ShowTime ask for a commit. It is set while turns can be made durable.
	StoresTime bool
	// MaxFormat, unless it is 0, is the newest store format that every member of the cluster reads.
	MaxFormat byte
	// ShardsFormat, unless it is 0, is the newest store format that every other shard reads. Slot moves and the catalog can take any
	// row there, so it limits writes even if this store has a newer format.
	ShardsFormat byte
	// MinChunked is the length from which a new collection is stored in chunks. Tests lower it.
	MinChunked int
	// MaxMedium is the size in bytes up to which a collection is stored as one block. Tests lower it.
	MaxMedium int
	// MinBulk is the number of elements from which a trim is stored as a range, and a unit prepares its rows. Tests lower it.
	MinBulk int
	// FeedsChanges is set while a Feed reads every unit.
	FeedsChanges bool
	// Replaying is set while the commands of a Redis primary run. They may arrive late, so nothing has expired for them.
	Replaying bool
	// ReplayedFrom is set with Replaying if the commands come from Redis or Valkey, and not from an evald.
	ReplayedFrom *rdb.Dialect
	// Watched is set while a History reads every unit. The due fields of a hash then expire together, and not while
	// expiry is paused.
	Watched bool

	link, storedLink     Link
	origin, storedOrigin string

	ownership, storedOwnership *Ownership
	shard                      *slotIndex // nil without ownership

	hashCounts hashCounts
	fieldCopy  []byte // a name or a value from an inline hash that is being changed
	repack     repackPass

	recognition recognition
}

// Stats are counters since start or the last CONFIG RESETSTAT.
type Stats struct {
	Hits, Misses        uint64
	Expired, Evicted    uint64
	ExpiredTimeCapCount uint64
	Dirty               uint64 // changes since start, for INFO's rdb_changes_since_last_save
	LazyFreed           uint64
	ExpiredFields       uint64
	RolledBack          uint64
}

// New returns an empty keyspace.
func New(o Options) *Keyspace {
	if o.Databases == 0 {
		o.Databases = 16
	}
	if o.Random == nil {
		panic("engine: Options.Random is required")
	}
	ks := &Keyspace{Limits: DefaultLimits(), random: o.Random, ActiveExpire: true, MinChunked: 128, MinBulk: defaultMinBulk,
		MaxMedium: maxMedium,
		named:     map[byte]RowSource{}}
	ks.keys = &hashKeys{siphash.RandomKey(), siphash.RandomKey()}
	ks.hashSeed = maphash.MakeSeed()
	ks.objects.next = 1
	ks.objects.protected = map[uint32]struct{}{}
	ks.makeDatabases(min(o.Databases, hiddenID))
	return ks
}

// Discard drops all data, so that a remaining reference to the keyspace or a database keeps little memory. Neither may be
// used afterwards.
func (ks *Keyspace) Discard() {
	for i := range ks.objects.slots.Len() {
		if o, ok := ks.objects.slots.At(i).v.(*moduleObject); ok {
			o.closeIndexes()
		}
	}
	for _, db := range ks.stored {
		*db = DB{}
	}
	*ks = Keyspace{}
}

// DB returns database i.
func (ks *Keyspace) DB(i int) *DB { return ks.dbs[i] }

// Databases returns how many databases there are.
func (ks *Keyspace) Databases() int { return len(ks.dbs) }

// Now returns the time of the turn, or of the running script, in unix ms.
func (ks *Keyspace) Now() int64 { return ks.now }

// NowMicros returns the same time in unix us.
func (ks *Keyspace) NowMicros() int64 { return ks.nowUs }

// Random returns 64 random bits.
func (ks *Keyspace) Random() uint64 { return ks.random() }

// Stats returns the counters, which the caller may reset.
func (ks *Keyspace) Stats() *Stats { return &ks.stats }

// UsedMemory returns the bytes of all entries, objects and views.
func (ks *Keyspace) UsedMemory() int64 {
	n := ks.objects.used + int64(ks.hashes.items.Len())*16
	if ks.observer != nil {
		n += ks.observer.Memory()
	}
	counted := ks.dbs
	if len(ks.queues.all) > 0 {
		counted = ks.stored
	}
	for _, db := range counted {
		n += db.used + db.pins.bytes + int64(db.dict.MemUsage()) + int64(db.timed()+db.timedHashes.items.Len())*16
	}
	return n
}

// DB is one database.
type DB struct {
	ks     *Keyspace
	index  int // its number for SELECT
	id     int // its number in rows: SWAPDB exchanges ids instead of rows
	dict   *dict.Dict
	blocks *blocks    // memory of the entries
	ttl    expiryHeap // keys by expiry
	used   int64      // bytes of the entries

	timedHashes timedHashes

	pins      pinSet
	protected tally // the entries that are never evicted
	slots     slotCounts
}

func newDB(ks *Keyspace, index int) *DB {
	return &DB{ks: ks, index: index, id: index, dict: ks.newDict(), blocks: &blocks{}}
}

func (ks *Keyspace) newDict() *dict.Dict {
	d := dict.NewWeak(keyOffset)
	d.SetHashKey(&ks.keys.tables)
	return d
}

// Index returns the database's number.
func (db *DB) Index() int { return db.index }

// Len returns the number of keys as DBSIZE counts them, with expired keys that are not removed yet.
func (db *DB) Len() int { return db.dict.Len() - int(db.slots.foreign.keys) }

// Expires returns the number of keys with an expiry.
func (db *DB) Expires() int { return db.ttl.items.Len() - int(db.slots.foreign.volatile) }

// Overhead returns the size of the tables without the entries: of the table of all keys, and of the heap of
// expiries.
func (db *DB) Overhead() (main, expires int64) {
	return int64(db.dict.MemUsage()), int64(db.ttl.items.Len()) * 16
}
