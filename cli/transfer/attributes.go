package transfer

// This file has what an import or export does about the attributes of keys and libraries: it passes on those that both ends hold, and names
// the others before it writes. Package attribute declares them.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/engine/slots"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/trigger"
)

// A receiver is what the target of an import can take.
type receiver struct {
	takes    attribute.Medium
	oldEvald bool
}

// receiverOf asks a server. One that refuses INFO counts as a current evald: any other then refuses the attributes of libraries, and
// ignores those of keys.
func receiverOf(c *respclient.Client) receiver {
	if info, err := remote.ReadInfo(c, "server"); err == nil && !remote.KeepsAttributes(info) {
		return receiver{attribute.Redis, info["evald_version"] != ""}
	}
	return receiver{takes: attribute.File}
}

// medium returns the most that the dataset gives, once it has its snapshots.
func (d *dataset) medium() attribute.Medium {
	switch {
	case !d.shards[0].attributes:
		return attribute.Redis
	case d.scanned():
		return attribute.Payload
	}
	return attribute.File
}

// holdings asks all servers. It precedes the snapshots, which the connections may not outlast.
func (d *dataset) holdings() remote.Holdings {
	held := remote.Holdings{}
	for _, s := range d.shards {
		if s.evald {
			held.Ask(s.c.Do)
		}
	}
	return held
}

// nameLost warns of what a copy leaves behind. One that is not whole has neither libraries nor jobs.
func nameLost(w io.Writer, held remote.Holdings, medium attribute.Medium, whole bool) {
	if !whole {
		held = held.Without(attribute.Owners, attribute.Versions, attribute.ScriptNames, attribute.TimeZones)
		medium = min(medium, attribute.Payload)
	}
	for _, text := range held.Lost(medium) {
		fmt.Fprintln(w, "warning: not copied:", text)
	}
}

// census notes the attributes of a file's entry. Layouts are not worth a warning: a server that lacks them has none to compare.
func (k *keyCheck) census(e RDBEntry) {
	switch {
	case e.Record:
		if trigger.Exported(e.Key) {
			k.held.Add(attribute.Jobs, 1)
		}
	case e.Function:
		l, _ := rdb.DecodeLibraries(e.Payload) // CheckCode reports an error
		versions := map[string]int{}
		for _, row := range l.Rows {
			id := attribute.ID(row.Name[0])
			name, _, _ := strings.Cut(string(row.Name[1:]), "/")
			if id == attribute.Versions {
				versions[name]++
			}
			if id != attribute.Versions || versions[name] == 2 {
				k.held.Add(id, 0, name)
			}
		}
	case k.wants(e.DB, e.Key) && !k.expired(e):
		a := rdb.AttributesOf(e.Payload)
		k.undescribed = k.undescribed || a == nil
		for id := range a.All() {
			if id != attribute.Layout {
				k.held.Add(id, 1)
			}
		}
	}
}

// forTarget removes the attributes of a key if the target would ignore them. The result is valid until the next call.
func (k *keyCheck) forTarget(e RDBEntry) RDBEntry {
	if k.medium == attribute.Redis && !e.Function && !e.Record {
		e.Payload = k.plain.WithAttributes(e.Payload, nil)
	}
	return e
}

// sendsJobs reports whether the import brings the jobs and dead letters of its source. On a test server they would disturb a replay.
func (k *keyCheck) sendsJobs() bool {
	return k.medium.Holds(attribute.Jobs) && k.wantsLibraries() && !k.ForReplay
}

// checkPermissions fails before the first write if the user could not keep the imported triggers from firing, or could not send the jobs.
func (k *keyCheck) checkPermissions(t *target) error {
	denied := func(args ...string) error {
		var refusal respclient.Error
		if _, err := t.c.Do(args...); errors.As(err, &refusal) && strings.HasPrefix(string(refusal), "NOPERM") {
			return err
		}
		return nil
	}
	if k.wantsLibraries() && k.held[attribute.Owners].Names != nil {
		if err := denied("CLIENT", "TRIGGERS", "OFF"); err != nil {
			return fmt.Errorf("the source has triggers, which an import must switch off on %s: %w", t.addr, err)
		}
	}
	if k.sendsJobs() && k.held[attribute.Jobs].Count > 0 {
		if err := denied("TRIGGER", "RESTORE", "", "", ""); err != nil { // no job has that name
			return fmt.Errorf("the source has waiting jobs or dead letters, which %s must accept: %w", t.addr, err)
		}
	}
	return nil
}

// sendJobs follows the keys, so that no job runs on a part of them. each visits the entries of the source again.
func (k *keyCheck) sendJobs(t *target, each func(visit func(RDBEntry) error) error) error {
	if !k.sendsJobs() || k.records == 0 {
		return nil
	}
	return t.finish(each(func(e RDBEntry) error {
		if !e.Record || !trigger.Exported(e.Key) {
			return nil
		}
		return t.job(e)
	}))
}

// jobSlot returns the body of a record, and the slot whose shard takes it.
func jobSlot(e RDBEntry) (body []byte, slot int, err error) {
	v, _ := rdb.DecodeString(e.Payload)
	slot, ok := engine.RecordSlot(e.Key, v.String)
	if !ok {
		return nil, 0, fmt.Errorf("the job or dead letter %.80q is corrupt", e.Key)
	}
	return v.String, slot, nil
}

// job sends one record.
func (t *target) job(e RDBEntry) error {
	body, slot, err := jobSlot(e)
	if err != nil {
		return err
	}
	if t.slotKeys == nil {
		t.slotKeys = keysBySlot()
	}
	t.c.Send("TRIGGER", "RESTORE", t.slotKeys[slot], string(e.Key), string(body))
	t.waiting = append(t.waiting, subject{job: true})
	return t.pace()
}

// keysBySlot returns a name for each slot.
func keysBySlot() []string {
	keys := make([]string, slots.Count)
	for n, missing := 0, slots.Count; missing > 0; n++ {
		if key := strconv.Itoa(n); keys[engine.Slot([]byte(key))] == "" {
			keys[engine.Slot([]byte(key))] = key
			missing--
		}
	}
	return keys
}

// records calls visit for the hidden records of the snapshots.
func (d *dataset) records(ctx context.Context, format RDBFormat, visit func(RDBEntry) error) error {
	return d.each(ctx, format, rdb.RecordsDB, func(int, int) {}, func(_ part, e RDBEntry) error { return visit(e) })
}
