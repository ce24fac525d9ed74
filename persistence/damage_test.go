package persistence

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/persistence/wal"
	"github.com/evald/evald/tests/testutil/crashfs"
	"github.com/evald/evald/tests/testutil/enginetest"
	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

// Damage: flipped bits, cut and zeroed files. It must be found, or not matter; never may a store give another state without a word.

// storeToDamage makes a store with tables and a log, and returns the states that it went through.
func storeToDamage(t *testing.T) (*crashfs.FS, [][32]byte, Options) {
	fs := crashfs.New()
	o := testOptions(t, fs)
	o.MemTableSize = 64 << 10
	s, ks := mustOpen(t, o), enginetest.New(1)
	w := enginetest.NewWorkload(ks, 1)
	states := [][32]byte{ks.Digest()}
	for i := range 600 {
		w.Turn()
		if seq := commitTurn(s, ks); i%4 == 0 { // a record of the log for few turns
			waitDurable(s, min(seq, s.last))
		}
		states = append(states, ks.Digest())
		if i == 200 || i == 400 {
			if err := s.settle(); err != nil {
				t.Fatal(err)
			}
		}
	}
	// The WAL must end with commits that no table has, wherever the workload has left it: a restart with larger files does that.
	// They must fill most of their file, or random damage may hit only flushed records. How many of those remain depends on timing.
	mustClose(t, s)
	o.LogBytes, o.MemTableSize = 1<<20, 1<<20
	s = mustOpen(t, o)
	for i := range 100 {
		ks.Begin(false)
		ks.DB(0).SetString([]byte{'w', byte(i)}, bytes.Repeat([]byte{'v'}, 4000), engine.NoTTL)
		ks.End()
		waitDurable(s, commitTurn(s, ks))
		states = append(states, ks.Digest())
	}
	clone := fs.CrashClone(vfs.CrashCloneCfg{}) // as a power failure leaves it: with a log to replay
	mustClose(t, s)
	return clone, states, o
}

// walTail marks corruption that destroys the newest record of a WAL file.
const walTail = " (WAL tail)"

// newestRecord returns the record with the highest number in a WAL file. Older ones follow it if the file was recycled.
func newestRecord(file []byte) (newest []byte) {
	for i := range max(0, len(file)-24) {
		r := file[i:]
		if bytes.HasPrefix(r, []byte("\xe7\xa1\xd1\x0e")) && (newest == nil || bytes.Compare(r[16:24], newest[16:24]) > 0) {
			newest = r[:min(len(r), int(wal.Size(int(binary.BigEndian.Uint32(r[4:])))))]
		}
	}
	return newest
}

// damage changes one file of the store and says what it did. ok is false if there was nothing to change.
func damage(t *testing.T, fs *crashfs.FS, rng *rand.Rand) (what, file string, ok bool) {
	names, err := fs.List("d/store")
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(names)
	kinds := slices.CompactFunc(slices.Clone(names), func(a, b string) bool { return kind(a) == kind(b) })
	chosen := kind(kinds[rng.IntN(len(kinds))]) // first the kind, because most files are tables
	names = slices.DeleteFunc(names, func(name string) bool { return kind(name) != chosen })
	name := names[rng.IntN(len(names))]
	path := fs.PathJoin("d/store", name)
	f, err := fs.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	data, err := io.ReadAll(f)
	f.Close()
	if err != nil || len(data) == 0 {
		return "", name, false
	}
	used := len(bytes.TrimRight(data, "\x00")) // the log's files are larger than what is in them
	at := rng.IntN(max(1, used))
	intact := bytes.Clone(data)
	switch rng.IntN(3) {
	case 0:
		data[at] ^= 1 << rng.IntN(8)
		what = fmt.Sprintf("bit of byte %d of %d flipped", at, len(data))
	case 1:
		what = fmt.Sprintf("cut from %d to %d bytes", len(data), at)
		data = data[:at]
	case 2:
		end := min(len(data), at+512)
		what = fmt.Sprintf("bytes %d to %d of %d zeroed", at, end, len(data))
		clear(data[at:end])
	}
	if kind(name) == "wal" && !bytes.Contains(data, newestRecord(intact)) {
		what += walTail
	}
	g, err := fs.Create(path, vfs.WriteCategoryUnspecified)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := g.Write(data); err != nil {
		t.Fatal(err)
	}
	if err := g.Sync(); err != nil {
		t.Fatal(err)
	}
	g.Close()
	return name + ": " + what, name, true
}

// reopen returns the digest of the damaged store, or the error that told of the damage.
func reopen(o Options) ([32]byte, error) {
	type result struct {
		digest [32]byte
		err    error
	}
	end := make(chan result, 10)
	o.Fatal = func(line string) {
		end <- result{err: errors.New(line)}
		select {}
	}
	go func() {
		var r result
		s, err := Open(o)
		if r.err = err; err == nil {
			ks := enginetest.New(1)
			if r.err = s.Load(ks, nil); r.err == nil {
				r.digest = ks.Digest()
			}
			s.Close()
		}
		end <- r
	}()
	r := <-end
	return r.digest, r.err
}

// TestDamageIsFoundOrHarmless allows one exception: a WAL that has lost its tail looks like a write torn by a power
// failure. The store then opens in an earlier committed state.
func TestDamageIsFoundOrHarmless(t *testing.T) {
	testtier.Slow(t)
	intact, states, o := storeToDamage(t)
	last := states[len(states)-1]
	found, harmless, older := map[string]int{}, map[string]int{}, map[string]int{}
	for seed := range testseed.Range(uint64(400)) {
		fs := intact.CrashClone(vfs.CrashCloneCfg{})
		rng := rand.New(rand.NewPCG(seed, 21))
		what, file, ok := damage(t, fs, rng)
		if !ok {
			continue
		}
		o.FS = fs
		digest, err := reopen(o)
		switch {
		case err != nil:
			found[kind(file)]++
			if strings.Contains(err.Error(), "\n") {
				t.Errorf("%s: more than one line: %q", what, err)
			}
		case digest == last:
			harmless[kind(file)]++
		default:
			known := false
			for _, s := range states {
				known = known || s == digest
			}
			if !known {
				t.Errorf("%s: opened without a word, with a state that was never there", what)
			}
			if !strings.HasSuffix(what, walTail) {
				t.Errorf("%s: opened in an older state", what)
			}
			older[kind(file)]++
		}
	}
	t.Logf("found %v, harmless %v, an older state %v", found, harmless, older)
	if testseed.AtLeast(400) && (found["sst"] == 0 || found["wal"] == 0 || found["MANIFEST"] == 0) { // fewer may miss a kind of file
		t.Error("no damage was found in tables, log or manifest")
	}
}

// kind is a file's name without its number.
func kind(file string) string {
	if i := strings.LastIndexByte(file, '.'); i >= 0 && file[0] != 'm' && file[0] != 'w' {
		return file[i+1:]
	}
	return strings.TrimRight(file, "0123456789.-")
}

func TestCheckFindsWhatIsDamaged(t *testing.T) {
	intact, _, o := storeToDamage(t)
	o.FS = intact.CrashClone(vfs.CrashCloneCfg{})
	ks := enginetest.New(1)
	r, err := Check(o, ks)
	if err != nil || len(r.Faults) > 0 || r.Tables == 0 || r.Rows < r.Keys || r.Keys == 0 {
		t.Fatalf("an intact store: %+v, %v", r, err)
	}
	// Every table: some may be files that the store no longer uses.
	names, _ := o.FS.List("d/store")
	for _, name := range names {
		if !strings.HasSuffix(name, ".sst") {
			continue
		}
		f, err := o.FS.OpenReadWrite("d/store/"+name, vfs.WriteCategoryUnspecified)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := f.WriteAt([]byte{0xff, 0xff, 0xff, 0xff}, 20); err != nil {
			t.Fatal(err)
		}
		f.Close()
	}
	if r, err := Check(o, enginetest.New(1)); err != nil || len(r.Faults) == 0 {
		t.Errorf("damaged tables: %+v, %v", r, err)
	}
}

func TestCheckpointIsAStore(t *testing.T) {
	for _, p := range []Policy{Always, EverySec} {
		o := testOptions(t, vfs.NewMem())
		o.Policy = p
		s, ks := mustOpen(t, o), enginetest.New(1)
		w := enginetest.NewWorkload(ks, 3)
		for range 100 {
			w.Turn()
			commitTurn(s, ks)
		}
		want := ks.Digest()
		if err := s.Checkpoint("backup"); err != nil {
			t.Fatal(err)
		}
		if err := s.Checkpoint("backup"); err == nil {
			t.Error("a checkpoint over another was made")
		}
		for range 50 {
			w.Turn()
			commitTurn(s, ks)
		}
		mustClose(t, s)
		o.Dir = "backup"
		s = mustOpen(t, o)
		if again := mustLoad(t, s); again.Digest() != want {
			t.Error("the checkpoint has another state")
		}
		mustClose(t, s)
	}
}
