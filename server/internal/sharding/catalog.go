package sharding

// The named rows as the catalog that all shards share (cluster/shard/catalog).

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/evald/evald/cluster/shard/catalog"
	"github.com/evald/evald/engine/namedrow"
)

// The catalog's own rows. They sort first, so an update flushes the scripts before it adds any.
const (
	versionRow     = catalog.VersionRow
	scriptFlushRow = "Cflush"   // changes with every SCRIPT FLUSH
	defaultSeenRow = "Cdefault" // the default user when shard 0's leader began; a flag or file may have changed it
	defaultUserRow = string(namedrow.User) + "default"
)

// sharedCatalog implements catalog.State and catalog.Host, and engine.RowSource for its own rows.
type sharedCatalog struct {
	sh      *Shard
	rows    map[string][]byte
	version catalog.Version
	synced  catalog.Version
	source  *catalog.Source // nil unless this node leads shard 0
	merging bool
	service catalog.Service
}

func (sc *sharedCatalog) Row(name []byte) ([]byte, bool) {
	value, ok := sc.rows[string(name)]
	return value, ok
}

func (sc *sharedCatalog) LoadRow(name, value []byte) (err error) {
	sc.rows[string(name)] = slices.Clone(value)
	if string(name) == versionRow {
		_, err = fmt.Sscan(string(value), &sc.version.Number, &sc.version.Stamp)
	}
	return err
}

func (sc *sharedCatalog) SetRow(name, value []byte) { _ = sc.LoadRow(name, value) }

func (sc *sharedCatalog) DropRow(name []byte) {
	if delete(sc.rows, string(name)); string(name) == versionRow { // the first version was not committed
		sc.version = catalog.Version{}
	}
}

func (sc *sharedCatalog) store(name string, value []byte) {
	sc.rows[name] = value
	sc.sh.host.KS.TouchRow([]byte(name), nil)
}

// Version returns the version of this shard's catalog.
func (sc *sharedCatalog) Version() catalog.Version { return sc.version }

func (sc *sharedCatalog) SetVersion(v catalog.Version) {
	sc.version = v
	sc.store(versionRow, v.Encode())
	sc.service.Changed()
}

// RowNames implements namedrow.Lister.
func (sc *sharedCatalog) RowNames() []string { return slices.Collect(maps.Keys(sc.rows)) }

// Shares implements namedrow.Chooser.
func (sc *sharedCatalog) Shares(name string) bool {
	return name == scriptFlushRow || catalog.IsRecord(name)
}

// contains reports whether a named row belongs to the catalog.
func (sc *sharedCatalog) contains(name string) bool {
	sharing := namedrow.Of(name).Sharing
	return sharing != namedrow.PerShard && (sharing != namedrow.Partly || sc.sh.host.KS.Rows(name[0]).(namedrow.Chooser).Shares(name))
}

// Names returns the rows of the catalog. It leaves out the cached rows of other shards than shard 0.
func (sc *sharedCatalog) Names() (names []string) {
	for _, kind := range namedrow.Kinds() {
		if kind.Sharing != namedrow.PerShard && (kind.Sharing != namedrow.Cached || sc.source != nil) {
			names = append(names, sc.sh.host.KS.Rows(kind.Prefix).(namedrow.Lister).RowNames()...)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool {
		_, ok := sc.Get(name)
		return !ok || !sc.contains(name)
	})
}

// Get returns the default user even if a file defines it, so that a shard without that file is not open.
func (sc *sharedCatalog) Get(name string) ([]byte, bool) {
	if name != defaultUserRow {
		return sc.sh.host.KS.Rows(name[0]).Row([]byte(name))
	}
	rules, inFile := sc.sh.host.Shared.DefaultUser()
	if sc.source == nil && !inFile {
		return nil, false // it must be stored even if the flags of this start give the same
	}
	return []byte(rules), true
}

func (sc *sharedCatalog) Put(row catalog.Row) {
	name, rows := []byte(row.Name), sc.sh.host.KS.Rows(row.Name[0])
	sc.sh.host.KS.TouchRow(name, nil)
	if row.Deleted {
		rows.DropRow(name)
	} else {
		rows.SetRow(name, row.Value)
	}
	if row.Name == scriptFlushRow {
		sc.sh.host.Shared.FlushScripts()
	}
}

// begin starts this node's term as its shard's leader.
func (sc *sharedCatalog) begin(term context.Context) {
	h := &sc.sh.host
	h.KS.OnTouchRow = sc.touched
	if sc.service.Network.Self() == 0 {
		sc.source = catalog.NewSource(sc, h.Random)
	}
	h.Loop.Unit(sc.reconcile)
	sc.service.Start(term)
}

// reconcile stores what this node's configuration changes.
func (sc *sharedCatalog) reconcile() {
	shared := sc.sh.host.Shared
	shared.Reconcile(sc.source != nil)
	if rules, _ := shared.DefaultUser(); sc.source != nil && rules != string(sc.rows[defaultSeenRow]) {
		sc.store(defaultSeenRow, []byte(rules))
		sc.source.Changed(defaultUserRow)
	}
}

func (sc *sharedCatalog) end() { sc.source, sc.sh.host.KS.OnTouchRow = nil, nil }

func (sc *sharedCatalog) touched(name []byte) {
	switch {
	case !sc.contains(string(name)):
	case sc.source != nil:
		sc.source.Changed(string(name))
	case sc.sh.host.KS.Linked() && namedrow.Of(string(name)).Sharing != namedrow.Cached:
		// Its primary has changed this shard alone. Shard 0 does not know this version, and sends everything.
		// An update gets here too, but sets its version last.
		sc.SetVersion(catalog.Version{Number: sc.version.Number})
	}
}

// ScriptsFlushed tells the other shards of SCRIPT FLUSH.
func (sh *Shard) ScriptsFlushed() {
	if sc := &sh.catalog; sc.source != nil {
		sc.store(scriptFlushRow, sc.version.Encode())
	}
}

// durably runs f as a unit, and waits until the catalog's version is on disk, whatever appendfsync says.
func (sc *sharedCatalog) durably(term context.Context, f func() error) (version catalog.Version, err error) {
	h, ran, turn := &sc.sh.host, false, uint64(0)
	ended := sc.sh.tasks.await(term, func() bool {
		if !ran {
			ran, err = true, errors.New("internal error, see the server log")
			h.Loop.Unit(func() { err = f() })
			version, turn = sc.version, h.KS.SawNamed()
		}
		switch {
		case err != nil || !h.Store.Persistent() || version == sc.synced:
		case h.Store.Durable() < turn:
			h.Store.Commit() // an inline commit would not wake the loop
			return false
		case !h.Store.Synced(turn):
			return false
		default:
			sc.synced = version
		}
		return true
	})
	return version, cmp.Or(ended, err)
}

func (sc *sharedCatalog) Lead(term context.Context, f func(*catalog.Source)) error {
	_, err := sc.durably(term, func() error {
		f(sc.source)
		return nil
	})
	return err
}

func (sc *sharedCatalog) Follow(term context.Context, u *catalog.Update) (catalog.Version, error) {
	h := &sc.sh.host
	return sc.durably(term, func() error {
		if u.To == u.From {
			return nil
		}
		if err := h.Store.WriteError(); err != nil {
			return err
		}
		h.KS.RunAlone()
		if u.Reverts {
			h.Log.Error("Shard 0 has returned to an older state, and all shards follow: " +
				"repeat recent changes to users, libraries and parameters")
		}
		u.Apply(sc)
		h.Shared.Updated(u.Full)
		return nil
	})
}

func (sc *sharedCatalog) Offer(term context.Context) (catalog.Offer, error) {
	var rows []catalog.Row
	version, err := sc.durably(term, func() error {
		for _, row := range sc.dump() {
			rows = append(rows, catalog.Row{Name: string(row.Name), Value: row.Value})
		}
		return nil
	})
	return catalog.Offer{Version: version, Rows: rows}, err
}

func (sc *sharedCatalog) Merge(term context.Context, o catalog.Offer) (m catalog.Merge, err error) {
	h := &sc.sh.host
	_, err = sc.durably(term, func() error {
		if sc.sh.backup.holds() {
			return errors.New("a backup has paused writes")
		}
		if err := h.Store.WriteError(); err != nil {
			return err
		}
		if !slices.ContainsFunc(o.Rows, func(row catalog.Row) bool { return row.Name == defaultUserRow }) {
			rules, _ := sc.Get(defaultUserRow) // the other shard has it from a file. Deleting it would reset its password
			o.Rows = append(o.Rows, catalog.Row{Name: defaultUserRow, Value: rules})
		}
		h.KS.RunAlone()
		sc.merging = true
		defer func() { sc.merging = false }()
		m = sc.source.Merge(o)
		if m.Done {
			h.Shared.Updated(true)
			sc.reconcile()
		}
		return nil
	})
	if err != nil {
		return catalog.Merge{}, err
	}
	return m, nil
}

// CatchesUp reports whether the running unit brings shard 0 changes that it had lost. Its clients may have logged in with passwords
// that these revoke.
func (sh *Shard) CatchesUp() bool { return sh.catalog.merging }
