package calendar

// Time zone databases: the built-in one, and those that an operator loads.
//
// A packed database is a gzip-compressed tar file. Its first entry, +VERSION, holds the name of the IANA release. Each further entry
// is a zone: a TZif file (RFC 9636), or a hard link to an earlier one. Stores keep this form, so it is part of the store format.

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	_ "embed" // for builtinData
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// builtinData is IANA's time zone database, which is in the public domain. `make tzdata` refreshes it.
//
//go:embed tzdata.tar.gz
var builtinData []byte

const (
	versionEntry = "+VERSION"
	maxUnpacked  = 8 << 20 // bytes of the tar file; IANA's data takes about 1.3 MB
)

// versionPattern matches the name of an IANA release, such as 2026f. The release after 2026z would be 2026za.
const versionPattern = `\d{4}[a-z]{1,4}`

// A Database is one release of the time zone rules. It never changes, and any goroutine may use it.
type Database struct {
	version string
	packed  []byte
	zones   func() (zoneTable, error) // unpacks at the first call
}

// A zoneTable has the zones by name.
type zoneTable map[string]zoneFile

type zoneFile struct {
	data  []byte
	parse func() (*time.Location, error) // parses data at its first call
}

var builtin = sync.OnceValue(func() *Database {
	db, err := Open(builtinData)
	if err != nil {
		panic(err)
	}
	return db
})

// Builtin returns the database that is part of the binary.
func Builtin() *Database { return builtin() }

// Open reads the version of a packed database, and keeps packed. The zones are read on first use, or by Check.
func Open(packed []byte) (*Database, error) {
	_, version, err := readVersion(packed)
	if err != nil {
		return nil, err
	}
	return &Database{version, packed, sync.OnceValues(func() (zoneTable, error) { return unpack(packed) })}, nil
}

// readVersion returns the version, and a reader of the tar file that is positioned after it.
func readVersion(packed []byte) (rest io.Reader, version string, err error) {
	unzipped, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, "", errors.New("not a gzip file")
	}
	rest = io.LimitReader(unzipped, maxUnpacked)
	var first [1024]byte // a header block and a data block
	if _, err := io.ReadFull(rest, first[:]); err != nil {
		return nil, "", fmt.Errorf("reading the version: %w", err)
	}
	entry := tar.NewReader(bytes.NewReader(first[:]))
	if h, err := entry.Next(); err != nil || h.Name != versionEntry {
		return nil, "", errors.New("the first entry is not " + versionEntry)
	}
	text, err := io.ReadAll(entry)
	if err != nil || !regexp.MustCompile(`^`+versionPattern+`$`).Match(text) {
		return nil, "", fmt.Errorf("the version %.20q is not one such as 2026f", text)
	}
	return rest, string(text), nil
}

func unpack(packed []byte) (zoneTable, error) {
	rest, _, err := readVersion(packed)
	if err != nil {
		return nil, err
	}
	zones, entries := zoneTable{}, tar.NewReader(rest)
	for {
		h, err := entries.Next()
		if err == io.EOF {
			_, err = io.CopyN(io.Discard, rest, maxUnpacked) // gzip verifies its checksum at the end
			if err == io.EOF && rest.(*io.LimitedReader).N > 0 {
				return zones, nil
			}
		}
		if err != nil {
			return nil, fmt.Errorf("the data is corrupt or too large: %w", err)
		}
		data := zones[h.Linkname].data
		if h.Typeflag == tar.TypeReg && h.Size <= maxUnpacked {
			data = make([]byte, h.Size)
			if _, err := io.ReadFull(entries, data); err != nil {
				return nil, fmt.Errorf("reading zone %.60q: %w", h.Name, err)
			}
		}
		parse := sync.OnceValues(func() (*time.Location, error) { return time.LoadLocationFromTZData(h.Name, data) })
		zones[h.Name] = zoneFile{data, parse}
		if !bytes.HasSuffix(data, []byte("\n")) { // package time accepts a file that lacks its last line, the rule for future years
			return nil, fmt.Errorf("zone %.60q is not a complete TZif file", h.Name)
		}
	}
}

// Check reads every zone, and returns an error unless all are valid.
func (db *Database) Check() error {
	zones, err := db.zones()
	if err != nil {
		return err
	}
	validFooter := footerPattern()
	for _, name := range db.Names() {
		zone, err := zones[name].parse()
		if err != nil {
			return fmt.Errorf("zone %.60q: %w", name, err)
		}
		if err := checkTZif(zones[name].data, zone, validFooter); err != nil {
			return fmt.Errorf("zone %.60q %w", name, err)
		}
		const year2040 = 2_208_988_800_000
		for t, changes := int64(0), 0; t < year2040; changes++ {
			var offset int64
			if offset, t = Offset(t, zone); max(offset, -offset) >= maxOffset || changes > 1000 {
				return fmt.Errorf("zone %.60q has impossible rules", name)
			}
		}
	}
	return nil
}

// Version returns the name of the IANA release, such as 2026f.
func (db *Database) Version() string { return db.version }

// Packed returns what Open was given. The caller must not change it.
func (db *Database) Packed() []byte { return db.packed }

// OlderThan reports whether db is an earlier release than other.
func (db *Database) OlderThan(other *Database) bool { return cmp.Less(db.version, other.version) }

// Names returns the names of all zones, sorted.
func (db *Database) Names() []string {
	zones, _ := db.zones()
	return slices.Sorted(maps.Keys(zones))
}

// Zone returns the zone with an IANA name, such as Europe/Berlin.
func (db *Database) Zone(name string) (*time.Location, error) {
	if name == "UTC" {
		return time.UTC, nil
	}
	if zones, _ := db.zones(); zones[name].parse != nil {
		return zones[name].parse()
	}
	return nil, fmt.Errorf("unknown time zone %.60q: use a name such as Europe/Berlin, or add a new zone with evald tzdata load", name)
}

// Active holds the database that one server uses. A zero or nil Active holds the built-in one. Any goroutine may use it.
type Active struct{ loaded atomic.Pointer[Database] }

// Database returns the current database.
func (a *Active) Database() *Database {
	if a != nil {
		if db := a.loaded.Load(); db != nil {
			return db
		}
	}
	return Builtin()
}

// Set replaces the database. nil stands for the built-in one.
func (a *Active) Set(db *Database) { a.loaded.Store(db) }
