package transfer

// This file copies a running server. It saves its progress in a file, from which an interrupted copy resumes.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/base/files"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/tool/remote"
)

// A copyState is the progress of a live copy. Everything before Cursor is acknowledged. Keys that were written
// after the state was saved are written again.
type copyState struct {
	From      string `json:"from"`
	To        string `json:"to"`
	Only      int    `json:"only"` // the one database asked for, or AllDatabases
	Match     string `json:"match,omitempty"`
	Missing   bool   `json:"missing,omitempty"`
	RunID     string `json:"run_id"` // of the source: another run has other cursors
	Functions bool   `json:"functions"`
	DB        int    `json:"db"`
	Shard     int    `json:"shard,omitempty"` // of a Redis Cluster, within DB
	Cursor    string `json:"cursor"`
	Keys      int    `json:"keys"` // for the progress; a key that SCAN gives twice counts twice

	path string // "" if it is not kept
}

// savedEvery is the number of keys after which the state is saved.
const savedEvery = 10_000

// scanStart is the cursor that starts and ends a SCAN.
const scanStart = "0"

// loadCopyState returns the state that an earlier import has left in path, or the state of a new copy.
func loadCopyState(path string, s copyState) (_ copyState, resumed bool, err error) {
	s.path, s.Cursor = path, scanStart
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
	src, t, err := o.connectBoth(ctx, from, resumed)
	if err != nil {
		return nothingWritten(ctx, err)
	}
	defer src.close()
	defer t.close()
	if resumed && state.RunID != src.runID() {
		if src.slots != nil || src.stamp != "" { // keys of any database may have changed shards
			state.DB = 0
		}
		fmt.Fprintf(o.Err, "%s has restarted: rescanning database %d\n", from.Addr, state.DB)
		state.Shard, state.Cursor = 0, scanStart
	}
	state.RunID = src.runID()
	k := o.newKeyCheck(limitsOf(t.c))
	if !t.evald && !o.SkipUnsupported { // another server may have types that evald lacks, so only it is asked
		k.value = func(RDBEntry) error { return nil }
	}
	send := k.sending(t)
	if sendAny := send; o.Match != "" {
		send = func(e RDBEntry) error {
			if !o.wants(e.DB, e.Key) {
				return nil
			}
			return sendAny(e)
		}
	}
	state.Functions = state.Functions || !o.wantsLibraries()
	if !state.Functions {
		payload, err := src.functions(o.Format)
		if err == nil && payload != nil {
			err = k.libraries.add(payload)
		}
		if err != nil {
			return nothingWritten(ctx, err)
		}
	}
	if !resumed && !o.SinglePass {
		if err := k.dataset(src, t); err != nil {
			return nothingWritten(ctx, err)
		}
	}
	if err := t.routeToShards(ctx, o.To); err != nil {
		return nothingWritten(ctx, err)
	}
	if err := state.save(); err != nil { // from now on the target may hold keys
		return nothingWritten(ctx, err)
	}
	if err = k.libraries.send(t, o.SkipUnsupported, o.Err); err == nil {
		state.Functions = true
		err = copyAll(src, t, send, &state, o.Progress)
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
	warnOfIndexes(o.Err, src)
	warnOfIdleConsumers(o.Err, t.c)
	remote.WarnOfUnowned(o.Err, t.c)
	_, err = fmt.Fprintf(o.Out, "%d keys written%s\n", t.keys, t.summary()+k.summary())
	return err
}

// connectBoth connects to both servers. It refuses a target that holds keys unless they may be overwritten.
// SCAN may give a key twice, so every RESTORE of a live copy overwrites.
func (o Import) connectBoth(ctx context.Context, from Server, resumed bool) (_ *dataset, _ *target, err error) {
	out, err := o.To.Dial.Client(ctx, o.To.Addr)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			out.Close()
		}
	}()
	src, err := openDataset(ctx, from, false)
	if err != nil {
		return nil, nil, err
	}
	defer func() {
		if err != nil {
			src.close()
		}
	}()
	var info map[string]string
	admit := func(out *respclient.Client) (err error) {
		info, err = remote.ReadInfo(out, "server")
		switch {
		case err != nil:
			return fmt.Errorf("%s: %w", o.To.Addr, err)
		case info["run_id"] != "" && strings.Contains(src.runID(), info["run_id"]):
			return errors.New("--from and --to are the same server")
		}
		held, err := databases(out, o.DB)
		if err != nil {
			return fmt.Errorf("%s: %w", o.To.Addr, err)
		}
		if len(held) > 0 && !o.Replace && !o.Missing && !resumed {
			return fmt.Errorf("%s holds %d keys in database %d already (--replace overwrites those of the same name)",
				o.To.Addr, held[0].keys, held[0].number)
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
		return nil, nil, err
	}
	if err := muteTriggers(out); err != nil {
		return nil, nil, fmt.Errorf("%s: %w", o.To.Addr, err)
	}
	return src, &target{c: out, addr: o.To.Addr, replace: o.Replace || resumed, missing: o.Missing,
		evald: info["evald_version"] != ""}, nil
}

// copyAll copies the keys that are left according to the state. It saves the state from time to time.
func copyAll(src *dataset, t *target, send func(RDBEntry) error, state *copyState, progress func(string, int, int)) error {
	parts, total, err := src.parts(state.Only)
	if err != nil {
		return err
	}
	t.replace = true
	for _, p := range parts {
		if p.number < state.DB || p.number == state.DB && p.shard < state.Shard {
			continue
		}
		if p.number != state.DB || p.shard != state.Shard {
			state.DB, state.Shard, state.Cursor = p.number, p.shard, scanStart
		}
		show := func(done int) { progress("copy", min(done, total), total) }
		if err := copyDatabase(src.shards[p.shard], t, send, state, show); err != nil {
			return err
		}
	}
	if err := src.checkStable(); err != nil {
		state.DB, state.Shard, state.Keys = 0, 0, 0 // a resumed copy must read everything again
		return err
	}
	return nil
}

// copyDatabase copies the rest of the state's database.
func copyDatabase(src *source, t *target, send func(RDBEntry) error, state *copyState, show func(done int)) error {
	if err := src.selectDB(state.DB); err != nil {
		return err
	}
	for cursor, done := state.Cursor, state.Keys; ; {
		next, err := src.page(cursor, func(e RDBEntry) error { done++; return send(e) })
		if err != nil {
			if t.drain() == nil { // all keys before this page are acknowledged
				state.Cursor, state.Keys = cursor, done
			}
			return err
		}
		last := next == scanStart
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
}
