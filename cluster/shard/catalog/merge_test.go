package catalog

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/testseed"
	"github.com/evald/evald/tests/testutil/testtier"
)

func (w *world) merge(o *Offer) {
	if o == nil {
		return
	}
	switch w.bug {
	case "offer ignored":
		w.source.history.add(o.Version)
		w.source.advance(max(o.Version.Number, w.nodes[0].live.version.Number), "")
		w.source.restart(w.nodes[0].live.version)
		return
	case "marks ignored":
		o = &Offer{o.Version, slices.DeleteFunc(slices.Clone(o.Rows), func(r Row) bool { return strings.HasPrefix(r.Name, markPrefix) })}
	}
	m := w.source.Merge(*o)
	if m.Done {
		w.merges++
	}
	w.overridden = append(w.overridden, m.Overridden...)
}

// putBack restarts shard 0 on an older copy.
func (w *world) putBack(old memory) {
	w.nodes[0].disk = old.clone()
	w.crash(0)
}

// edit makes changes such as "Uann=1 Ubob=", of which the second is a deletion.
func (w *world) edit(changes string) {
	for change := range strings.FieldsSeq(changes) {
		name, value, _ := strings.Cut(change, "=")
		w.change(Row{name, []byte(value), value == ""})
	}
	w.sync(0)
}

func (m *memory) contents() string {
	var list []string
	for _, name := range m.Names() {
		if !IsRecord(name) {
			list = append(list, name+"="+m.rows[name])
		}
	}
	return strings.Join(list, " ")
}

func (w *world) wantEverywhere(t *testing.T, want string) {
	t.Helper()
	if err := w.converge(); err != nil {
		t.Fatal(err)
	}
	if got := w.nodes[0].live.contents(); got != want {
		t.Errorf("catalog = %s, want %s", got, want)
	}
}

func TestOlderCopyOfShard0(t *testing.T) {
	for _, c := range []struct{ name, lost, own, want, overridden string }{
		{"no changes of its own", "Uann= Flib=2", "", "Flib=2 Ubob=1", ""},
		{"fewer", "Uann= Flib=2", "Ucy=1", "Flib=2 Ubob=1 Ucy=1", ""},
		{"as many", "Uann= Flib=2", "Ucy=1 Ubob=", "Flib=2 Ucy=1", ""},
		{"more", "Uann=", "Flib=2 Flib=3 Vlib=2 Ptimeout=1", "Flib=3 Ptimeout=1 Ubob=1 Vlib=2", ""},
		{"change of a deleted user", "Uann=", "Uann=2 Uann=3", "Flib=1 Ubob=1", "user ann"},
		{"change of a changed user", "Uann=2", "Uann=3", "Flib=1 Uann=2 Ubob=1", "user ann"},
		{"deletion of a changed user", "Uann=2", "Uann=", "Flib=1 Ubob=1", ""},
		{"equal changes", "Uann=2", "Uann=2", "Flib=1 Uann=2 Ubob=1", ""},
		{"libraries on both sides", "Flib=2", "Fother=1 Vother=1", "Flib=2 Uann=1 Ubob=1", "libraries"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld(1, 3, "")
			w.edit("Uann=1 Ubob=1 Flib=1")
			old := w.nodes[0].disk
			w.round(1)
			w.edit(c.lost)
			w.round(2) // shard 1 lags, and calls first
			w.putBack(old)
			w.edit(c.own)
			w.crash(0)
			before := w.nodes[0].live.version.Number
			w.wantEverywhere(t, c.want)
			if got := strings.Join(w.overridden, ","); got != c.overridden {
				t.Errorf("overridden = %q, want %q", got, c.overridden)
			}
			if !w.source.Superseded(before) || w.source.Superseded(w.nodes[0].live.version.Number) {
				t.Error("exactly the versions before the merge must be superseded")
			}
		})
	}
}

func TestSameCopyIsPutBackTwice(t *testing.T) {
	w := newWorld(1, 3, "")
	w.edit("Uann=1 Ubob=1 Flib=1")
	old := w.nodes[0].disk.clone()
	w.edit("Uann= Flib=2")
	w.wantEverywhere(t, "Flib=2 Ubob=1")
	w.putBack(old)
	w.wantEverywhere(t, "Flib=2 Ubob=1")
	w.putBack(old)
	w.edit("Uann=2 Ubob=2 Ucy=1")
	w.wantEverywhere(t, "Flib=2 Ubob=2 Ucy=1")
	if got := strings.Join(w.overridden, ","); got != "user ann" {
		t.Errorf("overridden = %q, want only user ann", got)
	}
}

// A leader of release 0.8.0 gives each version a stamp of its own, and writes no records.
func (w *world) editWithoutRecords(changes string) {
	for change := range strings.FieldsSeq(changes) {
		name, value, _ := strings.Cut(change, "=")
		disk := &w.nodes[0].disk
		disk.Put(Row{name, []byte(value), value == ""})
		disk.version = Version{disk.version.Number + 1, w.Uint64()}
	}
	w.crash(0)
}

func TestChangesWithoutRecords(t *testing.T) {
	w := newWorld(1, 3, "")
	w.edit("Uann=1 Ubob=1")
	w.round(1)
	w.editWithoutRecords("Ucy=1")
	old := w.nodes[0].disk.clone()
	w.wantEverywhere(t, "Uann=1 Ubob=1 Ucy=1")
	if w.merges != 0 {
		t.Errorf("%d merges although nothing was lost", w.merges)
	}

	w.editWithoutRecords("Uann= Ubob=2")
	w.round(1)
	w.putBack(old)
	w.edit("Uann=3 Ubob=3 Ubob=4 Ubob=5")
	w.wantEverywhere(t, "Ubob=2 Ucy=1")
	if want := []string{"user ann", "user bob"}; !slices.Equal(w.overridden, want) {
		t.Errorf("overridden = %q, want %q", w.overridden, want)
	}
}

func TestRevertedCatalogStays(t *testing.T) {
	w := newWorld(1, 2, "")
	w.edit("Uann=1")
	old := w.nodes[0].disk.clone()
	w.edit("Uann= Ubob=1")
	newer := w.nodes[0].disk.clone()
	w.round(1)
	old.version = Version{1000, 1} // as evald restore --catalog-from writes it
	w.putBack(old)
	w.wantEverywhere(t, "Uann=1")
	w.putBack(newer)
	w.wantEverywhere(t, "Uann=1")
}

func TestRecordsAreBounded(t *testing.T) {
	w := newWorld(0, 2, "")
	for i := range 2 * maxTerms {
		w.edit(fmt.Sprintf("U%d=1 U%[1]d=", i))
		w.crash(0)
		if i == 0 {
			w.round(1) // and then it lags
		}
	}
	w.wantEverywhere(t, "")
	if terms, rows := len(w.source.history.Ends), len(w.nodes[1].live.rows); terms > maxTerms || rows > w.markLimit+1 || w.merges != 0 {
		t.Errorf("%d terms, %d rows and %d merges", terms, rows, w.merges)
	}
}

func TestRequestReadsAsVersion(t *testing.T) {
	var wire bytes.Buffer
	var v Version
	var q request
	out, in := gob.NewEncoder(&wire), gob.NewDecoder(&wire)
	for _, err := range []error{out.Encode(request{Number: 1, Stamp: 2}), in.Decode(&v), out.Encode(Version{3, 4}), in.Decode(&q)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	if v != (Version{1, 2}) || q != (request{Number: 3, Stamp: 4}) {
		t.Errorf("decoded %v and %v", v, q)
	}
}

// A write changes or deletes a user. The value of a user lists the writes that have made it, so it shows on what each was based.
type write struct {
	id      int
	name    string
	deletes bool
	number  uint64
}

// A lossyWorld also puts older copies of shard 0 back.
type lossyWorld struct {
	*world
	copies      []memory
	writes      int
	unconfirmed []write
	confirmed   map[string]write // the newest of each user
	lastDelete  map[string]int
	openDeletes map[string]int // those without an OK, which a copy of shard 0 may bring back at any time
}

func (w *lossyWorld) step() {
	source := w.source
	switch dice := w.IntN(100); {
	case dice < 2:
		w.copies = append(w.copies, w.nodes[0].disk.clone())
	case dice < 3 && len(w.copies) > 0:
		w.putBack(w.copies[w.IntN(len(w.copies))])
	case dice < 8:
		w.writes++
		next := write{id: w.writes, name: fmt.Sprint("U", w.IntN(6)), deletes: w.IntN(4) == 0}
		w.change(Row{next.name, fmt.Append(nil, w.nodes[0].live.rows[next.name], " ", next.id), next.deletes})
		next.number = w.nodes[0].live.version.Number
		w.unconfirmed = append(w.unconfirmed, next)
		if next.deletes {
			w.lastDelete[next.name] = next.id
			w.openDeletes[next.name]++
		}
	default:
		w.exchange()
	}
	if w.source != source {
		w.unconfirmed = nil
	}
	for len(w.unconfirmed) > 0 && w.source.Lagging(len(w.nodes), w.unconfirmed[0].number) == nil {
		if first := w.unconfirmed[0]; !w.source.Superseded(first.number) || w.bug == "superseded change confirmed" {
			w.confirmed[first.name] = first
			if first.deletes {
				w.openDeletes[first.name]--
			}
		}
		w.unconfirmed = w.unconfirmed[1:]
	}
}

// check verifies that a shard has every confirmed write, or a write that was based on it, or that a deletion has removed it.
func (w *lossyWorld) check(shard int) error {
	for _, name := range slices.Sorted(maps.Keys(w.confirmed)) {
		last, value := w.confirmed[name], w.nodes[shard].live.rows[name]
		ids := strings.Fields(value)
		isLater := true
		if len(ids) > 0 {
			first, _ := strconv.Atoi(ids[0])
			isLater = first > last.id
		}
		deleted := isLater && (w.lastDelete[name] >= last.id || w.openDeletes[name] > 0)
		if !deleted && !slices.Contains(ids, strconv.Itoa(last.id)) {
			return fmt.Errorf("shard %d has %s = %q after the OK for %+v", shard, name, value, last)
		}
	}
	return nil
}

func simulateLoss(bug string) error {
	merges := 0
	for seed := range testseed.Range(200) {
		w := &lossyWorld{world: newWorld(seed, 2+seed/2%3, bug), confirmed: map[string]write{}, lastDelete: map[string]int{},
			openDeletes: map[string]int{}}
		for range 1000 {
			w.step()
			for shard := 1; shard < len(w.nodes); shard++ {
				if err := w.check(shard); err != nil {
					return fmt.Errorf("seed %d: %w", seed, err)
				}
			}
		}
		err := w.converge()
		if err == nil {
			err = w.check(0)
		}
		if err != nil {
			return fmt.Errorf("seed %d: %w", seed, err)
		}
		merges += w.merges
	}
	if merges == 0 && bug == "" && testseed.AtLeast(200) {
		return errors.New("no seed has merged a catalog")
	}
	return nil
}

func TestSimulateOlderCopies(t *testing.T) {
	testtier.Slow(t)
	if err := simulateLoss(""); err != nil {
		t.Fatal(err)
	}
}

func TestSimulateOlderCopiesWithPlantedBugs(t *testing.T) {
	for _, bug := range []string{"offer ignored", "marks ignored", "superseded change confirmed"} {
		if simulateLoss(bug) == nil && testseed.AtLeast(200) {
			t.Errorf("not caught: %s", bug)
		}
	}
}
