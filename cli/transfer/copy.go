package transfer

// This file copies a running server. A copy by SCAN can save its progress in a file, from which it resumes.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/internal/files"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/respclient"
)

// A copyState is the progress of a live copy. Everything before Cursor is acknowledged. Keys that were written
// after the state was saved are written again.
type copyState struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Only      int    `json:"only"` // the one database asked for, or AllDatabases
	Match     string `json:"match,omitempty"`
	Missing   bool   `json:"missing,omitempty"`
	RunID     string `json:"run_id"` // see dataset.id
	Functions bool   `json:"functions"`
	DB        int    `json:"db"`
	Shard     int    `json:"shard,omitempty"` // of a Redis Cluster, within DB
	Cursor    string `json:"cursor"`
	Keys      int    `json:"keys"` // for the progress; a key that SCAN gives twice counts twice

	path string // "" if it is not kept
}

// savedEvery is the number of keys after which the state is saved.
const savedEvery = 10_000

// loadCopyState returns the state that an earlier import has left in path, or the state of a new copy.
func loadCopyState(path string, s copyState) (_ copyState, resumed bool, err error) {
	s.path, s.Cursor = path, remote.ScanStart
	if path == "" {
		return s, false, nil
	}
	text, err := textfile.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return s, false, nil
	}
	if err != nil {
		return s, false, err
	}
	old := copyState{path: path}
	if err := json.Unmarshal(text, &old); err != nil || old.From == "" || old.Cursor == "" || old.DB < 0 {
		return s, false, fmt.Errorf("%s is not an import progress file", path)
	}
	if old.From != s.From || old.To != s.To || old.Only != s.Only || old.Match != s.Match || old.Missing != s.Missing {
		return s, false, fmt.Errorf("%s belongs to another import, from %s to %s", path, old.From, old.To)
	}
	return old, true, nil
}

// restart makes the copy read everything again.
func (s *copyState) restart() { s.DB, s.Shard, s.Cursor, s.Keys = 0, 0, remote.ScanStart, 0 }

// save writes the state to disk.
func (s *copyState) save() error {
	if s.path == "" {
		return nil
	}
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return files.Replace(s.path, func(f *os.File) error {
		_, err := f.Write(append(text, '\n'))
		return err
	})
}

// Copy imports the keys and libraries of a running server. An error says how many keys were written.
func (o Import) Copy(ctx context.Context, from Server) error {
	if from.DB != AllDatabases {
		if o.DB != AllDatabases && o.DB != from.DB {
			return fmt.Errorf("--from names database %d, --db %d", from.DB, o.DB)
		}
		o.DB = from.DB
	}
	state, resumed, err := loadCopyState(o.Resume, copyState{From: from.Addr, To: o.To.Addr, Only: o.DB, Match: o.Match, Missing: o.Missing})
	if err != nil {
		return err
	}
	src, err := openDataset(ctx, from, false)
	if err != nil {
		return nothingWritten(ctx, err)
	}
	defer src.close()
	t, err := o.connectTarget(ctx, src, resumed)
	if err != nil {
		return nothingWritten(ctx, err)
	}
	if resumed && state.RunID != src.id() { // even a database that was finished may lack keys
		fmt.Fprintf(o.Err, "%s has restarted, changed its leader or moved slots: scanning all keys again\n", from.Addr)
		state.restart()
	}
	state.RunID = src.id()
	k := o.newKeyCheck(limitsOf(t.c))
	if !t.evald && !o.SkipUnsupported { // another server may have types that evald lacks, so only it is asked
		k.value = func(RDBEntry) error { return nil }
	}
	k.receiver = receiverOf(t.c)
	err = k.useModules(o.deployedOn(t.c))
	t.close() // reading the source may outlast the target's idle timeout
	if err != nil {
		return nothingWritten(ctx, err)
	}
	warnOfIndexes(o.Err, src) // and the source's
	k.held = src.holdings()
	state.Functions = state.Functions || !o.wantsLibraries()
	if err := k.prepare(ctx, src, !state.Functions, !resumed && !o.SinglePass); err != nil {
		return nothingWritten(ctx, err)
	}
	src.warnOfModuleData(o.Err)
	if t, err = o.connectTarget(ctx, src, resumed); err != nil {
		return nothingWritten(ctx, err)
	}
	defer t.close()
	if err := t.routeToShards(ctx, o.To); err != nil {
		return nothingWritten(ctx, err)
	}
	if err := k.checkPermissions(t); err != nil {
		return nothingWritten(ctx, err)
	}
	if err := state.save(); err != nil { // from now on the target may hold keys
		return nothingWritten(ctx, err)
	}
	recognized := t.countRecognized(ctx, o.To)
	if err = k.sendLibraries(t); err == nil {
		state.Functions = true
		err = k.copyAll(ctx, src, t, &state)
	}
	if err != nil {
		err = t.stopped(ctx, errors.Join(err, state.save()))
		if o.Resume != "" {
			err = fmt.Errorf("%w; run the same command again to resume", err)
		}
		return err
	}
	if o.Resume != "" {
		if err := os.Remove(o.Resume); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	src.warnOfModuleData(o.Err) // without a first pass
	if !k.sendsJobs() {
		warnOfIdleConsumers(o.Err, t.c)
	}
	remote.WarnOfUnowned(o.Err, t.c)
	libraries := ""
	if n := k.libraries.written; n > 0 {
		libraries = fmt.Sprintf(", and %d function libraries", n)
	}
	_, err = fmt.Fprintf(o.Out, "%d keys written%s\n", t.keys, libraries+t.summary()+recognized()+k.summary()+src.method())
	return err
}

// prepare takes the snapshots, and reads what is needed before the first write.
func (k *keyCheck) prepare(ctx context.Context, src *dataset, libraries, check bool) error {
	if !k.Scan && k.Resume == "" {
		src.ownForm = k.takes != attribute.Redis
		if err := src.takeSnapshots(ctx, k.Format.TempDir, k.Output); err != nil {
			return err
		}
	}
	k.medium = min(k.takes, src.medium())
	nameLost(k.Err, k.held, k.medium, k.wantsLibraries())
	if libraries {
		payload, err := src.functions(k.Format)
		if err == nil && payload != nil {
			err = k.libraries.add(payload)
		}
		if err != nil {
			return err
		}
	}
	if !check {
		return nil
	}
	return k.dataset(ctx, src)
}

// connectTarget refuses a target that holds keys unless they may be overwritten.
func (o Import) connectTarget(ctx context.Context, src *dataset, resumed bool) (_ *target, err error) {
	out, err := o.To.Dial.Client(ctx, o.To.Addr)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			out.Close()
		}
	}()
	var info map[string]string
	admit := func(out *respclient.Client) (err error) {
		info, err = remote.ReadInfo(out, "server")
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", o.To.Addr, err)
		case src.includes(info["run_id"]):
			return errors.New("--from and --to are the same server")
		}
		keyspace, err := remote.ReadInfo(out, "keyspace")
		if err != nil {
			return fmt.Errorf("%s: %w", o.To.Addr, err)
		}
		for _, held := range databasesIn(keyspace) {
			if held.in(o.DB) && !o.Replace && !o.Missing && !resumed {
				return fmt.Errorf("%s holds %d keys in database %d already (--replace overwrites those of the same name)",
					o.To.Addr, held.keys, held.number)
			}
		}
		return nil
	}
	shards, err := remote.Discover(out, o.To.Dial)
	if shards != nil {
		err = shards.Each(ctx, admit)
	} else if err == nil {
		err = admit(out)
	}
	if err != nil {
		return nil, err
	}
	if err := muteTriggers(out); err != nil {
		return nil, fmt.Errorf("%s: %w", o.To.Addr, err)
	}
	return &target{c: out, addr: o.To.Addr, replace: o.Replace || resumed, missing: o.Missing,
		evald: info["evald_version"] != ""}, nil
}

// copyAll copies the keys that are left according to the state, which a copy by SCAN saves from time to time.
func (k *keyCheck) copyAll(ctx context.Context, src *dataset, t *target, state *copyState) error {
	t.replace = true // SCAN may give a key twice
	send := k.sending(t)
	if !src.scanned() {
		progress := func(done, total int) { k.Progress("copy", done, total) }
		if err := t.finish(src.each(ctx, k.Format, k.DB, progress, func(_ part, e RDBEntry) error { return send(e) })); err != nil {
			return err
		}
		return k.sendJobs(t, func(visit func(RDBEntry) error) error { return src.records(ctx, k.Format, visit) })
	}
	parts, total := src.parts(state.Only)
	for _, p := range parts {
		if p.number < state.DB || p.number == state.DB && p.shard < state.Shard {
			continue
		}
		if p.number != state.DB || p.shard != state.Shard {
			state.DB, state.Shard, state.Cursor = p.number, p.shard, remote.ScanStart
		}
		show := func(done int) { k.Progress("copy", min(done, total), total) }
		if err := copyDatabase(src.shards[p.shard], t, send, state, show); err != nil {
			return err
		}
	}
	if err := src.checkStable(); err != nil {
		state.restart()
		return err
	}
	return nil
}

// copyDatabase copies the rest of the state's database.
func copyDatabase(src *source, t *target, send func(RDBEntry) error, state *copyState, show func(done int)) error {
	if err := src.selectDB(state.DB); err != nil {
		return err
	}
	cursor, done := state.Cursor, state.Keys
	for next, err := range src.pages(cursor, func(e RDBEntry) error { done++; return send(e) }) {
		if err != nil {
			if t.drain() == nil { // all keys before this page are acknowledged
				state.Cursor, state.Keys = cursor, done
			}
			return err
		}
		last := next == remote.ScanStart
		if last || done-state.Keys >= savedEvery {
			if err := t.drain(); err != nil {
				return err
			}
			state.Cursor, state.Keys = next, done
			if last {
				state.Shard++
			}
			if err := state.save(); err != nil || last {
				return err
			}
		}
		cursor = next
		show(done)
	}
	return nil
}
