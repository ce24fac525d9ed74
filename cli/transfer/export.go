package transfer

// This file writes the keys of a running server to an RDB file that Redis loads.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/maphash"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/files"
)

// Run writes the keys and libraries of a server to the file at path, which appears only once it is complete. It fails if it
// could have missed a key.
func (o Export) Run(ctx context.Context, from Server, path string) error {
	newWriter := o.Format.Write
	if o.For == "valkey" {
		newWriter = o.Format.WriteValkey
	}
	if _, err := os.Stat(path); err == nil && !o.Replace {
		return fmt.Errorf("%s already exists (--replace overwrites)", path)
	}
	src, err := openDataset(ctx, from, o.Partial)
	if errors.As(err, new(shardsUnavailable)) && !o.Partial {
		return fmt.Errorf("%w (--partial leaves out the shards that are down)", err)
	}
	if err != nil {
		return err
	}
	defer src.close()
	x := exporter{Export: o, src: src}
	warnOfIndexes(o.Err, src)
	held := src.holdings()
	err = files.Replace(path, func(f *os.File) error {
		if !o.Scan {
			if err := src.takeSnapshots(ctx, filepath.Dir(path), o.Output); err != nil {
				return err
			}
		}
		if x.medium = src.medium(); o.For != "" {
			x.medium = attribute.Redis
		}
		nameLost(o.Err, held, x.medium, from.DB == AllDatabases)
		src.warnOfModuleData(o.Err)
		return x.write(ctx, newWriter(f), from.DB)
	})
	if err != nil {
		return err
	}
	src.warnOfModuleData(o.Err)
	if x.moduleKey != nil && o.For != "" {
		fmt.Fprintf(o.Err, "warning: the file has values of modules, such as %s; only a server with these modules loads it\n", x.moduleKey)
	}
	if x.skipped > 0 {
		fmt.Fprintf(o.Err, "left out %s that only evald can load\n", count(x.skipped, "key"))
	}
	if x.arrays > 0 {
		fmt.Fprintf(o.Err, "left out %s, which Valkey cannot load\n", count(x.arrays, "array"))
	}
	for _, library := range x.unloadable {
		if o.For == "" {
			fmt.Fprintf(o.Err, "warning: Redis will not start on this file (use --for redis): library %s\n", library)
		} else {
			fmt.Fprintf(o.Err, "left out library %s\n", library)
		}
	}
	if n := src.missing.Len(); n > 0 {
		fmt.Fprintf(o.Err, "PARTIAL export, which lacks the keys of %d slots [%v]\n", n, src.missing)
	}
	_, err = fmt.Fprintf(o.Out, "%s: %d keys, RDB version %d%s\n", path, x.keys, x.version, src.method())
	return err
}

// rdbModuleType starts the payload of a module's value.
const rdbModuleType = 7

// rdbArrayType starts the payload of an array, which Valkey lacks.
const rdbArrayType = 28

// exporter writes one file.
type exporter struct {
	Export
	src      *dataset
	medium   attribute.Medium
	plain    rdb.Writer // removes attributes
	oneDB    bool       // the file has one database, and no libraries
	unlisted bool       // the source may have modules whose code it does not show
	keys     int
	version  int                        // of the file
	check    func(payload []byte) error // nil unless the source is evald

	skipped    int      // keys that only evald can load
	arrays     int      // left out for Valkey
	unloadable []string // libraries, with the reason
	moduleKey  *subject // one of the keys that hold a module's value
}

// functions writes the libraries, and prepares the check of the values, for which their RDB callbacks are needed.
// Without --for it writes all, since the file may be meant for evald. A file of one database has none.
func (x *exporter) functions(w RDBWriter) error {
	payload, err := x.src.functions(x.Format)
	if err != nil && !(x.oneDB && remote.Refused(err)) {
		return err
	}
	if x.src.shards[0].evald && x.Format.NewLoadCheck != nil {
		libraries := payload
		sources := remote.LoadedSources(x.src.shards[0].c.Do)
		if x.unlisted = len(sources) == 0; !x.unlisted {
			libraries = x.Format.DumpCode(sources)
		}
		if x.check, err = x.Format.NewLoadCheck(libraries); err != nil {
			return fmt.Errorf("the file could not be loaded: %w", err)
		}
	}
	if payload == nil || x.oneDB {
		return nil
	}
	if x.Format.PortableCode != nil {
		portable, unloadable, err := x.Format.PortableCode(payload, x.For == "valkey")
		if err != nil {
			return err
		}
		x.unloadable = unloadable
		if x.For != "" {
			payload = portable
		}
	}
	return w.Functions(payload)
}

// write writes the whole file, or one database without the function libraries.
func (x *exporter) write(ctx context.Context, w RDBWriter, only int) error {
	w.Aux("redis-ver", x.src.shards[0].version)
	w.Aux("redis-bits", "64")
	w.Aux("ctime", strconv.FormatInt(time.Now().Unix(), 10))
	w.Aux("aof-base", "0")
	if x.src.missing.Len() > 0 {
		w.Aux("evald-missing-slots", x.src.missing.String())
	}
	x.oneDB = only != AllDatabases
	if err := x.functions(w); err != nil {
		return err
	}
	var current *part
	var seen *keySet
	progress := func(done, total int) { x.Progress("export", done, total) }
	err := x.src.each(ctx, x.Format, only, progress, func(p part, e RDBEntry) error {
		if e.Record {
			if current = nil; !x.medium.Holds(attribute.Jobs) {
				return nil
			}
			w.SelectRecords()
			return w.Key(e.Key, 0, e.Payload)
		}
		if current == nil || p != *current {
			w.SelectDB(p.number, uint64(p.keys), uint64(p.expiring))
			current, seen = &part{p.database, p.shard}, newKeySet()
		}
		if x.src.scanned() && !seen.add(e.Key) { // SCAN may give a key twice, but Redis refuses a file that has it twice
			return nil
		}
		return x.entry(w, e)
	})
	if err != nil {
		return err
	}
	x.src.noteSkipped(w)
	x.version, err = w.Close()
	return err
}

// entry writes a key, unless it is left out.
func (x *exporter) entry(w RDBWriter, e RDBEntry) error {
	if x.medium == attribute.Redis {
		e.Payload = x.plain.WithAttributes(e.Payload, nil)
	}
	if err := x.loadable(e); err != nil {
		return fmt.Errorf("%s: %w", subject{key: string(e.Key), db: e.DB}, err)
	}
	if bytes.HasPrefix(e.Payload, []byte{rdbModuleType}) {
		key := subject{key: string(e.Key), db: e.DB}
		if x.For != "" && x.Format.OnlyEvaldReads != nil && x.Format.OnlyEvaldReads(e.Payload) {
			return x.leaveOut(key)
		}
		x.moduleKey = &key
	}
	if x.SkipUnsupported && x.For == "valkey" && bytes.HasPrefix(e.Payload, []byte{rdbArrayType}) {
		x.arrays++
		return nil
	}
	payload, err := x.forAnyVersion(e)
	if payload == nil {
		return err
	}
	x.keys++
	if err := w.Key(e.Key, e.ExpireAt, payload); err != nil {
		return fmt.Errorf("%s: %w", subject{key: string(e.Key), db: e.DB}, err)
	}
	return nil
}

// loadable fails if evald could not load a key again. The user who exports one database may be denied the libraries,
// so a type that is unknown then passes.
func (x *exporter) loadable(e RDBEntry) error {
	if x.check != nil {
		if err := x.check(e.Payload); err != nil && !((x.oneDB || x.unlisted) && errors.Is(err, errors.ErrUnsupported)) {
			return fmt.Errorf("the file could not be loaded, so repair or delete this key: %w", err)
		}
	}
	return nil
}

// leaveOut handles a key that the server named by --for cannot load.
func (x *exporter) leaveOut(key subject) error {
	if !x.SkipUnsupported {
		return fmt.Errorf("%s: only evald loads a module type without rdb callbacks (--skip-unsupported leaves such keys out)", key)
	}
	x.skipped++
	return nil
}

// keySet remembers keys by 128 bits of hash with random seeds. In practice no two keys have the same hash.
type keySet struct {
	seeds [2]maphash.Seed
	seen  map[[2]uint64]struct{}
}

func newKeySet() *keySet {
	return &keySet{[2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}, map[[2]uint64]struct{}{}}
}

// add reports whether the key is new.
func (s *keySet) add(key []byte) bool {
	n := len(s.seen)
	s.seen[s.hash(key)] = struct{}{}
	return len(s.seen) > n
}

func (s *keySet) has(key []byte) bool {
	_, ok := s.seen[s.hash(key)]
	return ok
}

func (s *keySet) hash(key []byte) [2]uint64 {
	return [2]uint64{maphash.Bytes(s.seeds[0], key), maphash.Bytes(s.seeds[1], key)}
}
