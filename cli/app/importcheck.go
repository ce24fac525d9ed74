package app

// This file tells, before an import writes anything, whether the target will take a value, and the same for an export.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server"
	"github.com/evald/evald/server/config"
)

// newImportCheck implements transfer.RDBFormat.NewCheck.
func newImportCheck(parameters map[string]string) func(transfer.RDBEntry) error {
	return newValueCheck(parameters, server.Commands().Codecs(), true)
}

// newModuleCheck implements transfer.RDBFormat.NewModuleCheck.
func newModuleCheck(parameters map[string]string, libraries []byte, whole bool) (func(transfer.RDBEntry) error, error) {
	codecs, err := scripting.LibraryCodecs(libraries, server.Bundle)
	if err != nil {
		return nil, err
	}
	check := newValueCheck(parameters, codecs, whole)
	return func(e transfer.RDBEntry) error {
		if name, _, _ := rdb.ModuleType(e.Payload); codecs[name].Read == nil {
			return errors.ErrUnsupported
		}
		return check(e)
	}, nil
}

// newLayoutCheck implements transfer.RDBFormat.NewLayoutCheck.
func newLayoutCheck(libraries []byte) (func([]byte) error, error) {
	layouts, err := server.Layouts(libraries)
	if err != nil {
		return nil, err
	}
	return func(payload []byte) error {
		written, own := engine.WrittenAs(payload)
		layout, _ := rdb.AttributesOf(payload).Get(attribute.Layout)
		if !own || layout != nil && bytes.Equal(layout, layouts.Known()[written]) {
			return nil
		}
		v, err := engine.ModuleCodecs(nil).Load(payload)
		if err != nil { // the check of the value reports it
			return nil
		}
		if err := engine.CheckLayout(layouts, &v); err != nil {
			return errors.New(strings.TrimPrefix(err.Error(), "ERR "))
		}
		return nil
	}, nil
}

// sampleBytes is how much of a value is loaded to see that a module reads its format. Loading all would double the time of its import.
const sampleBytes = 1 << 20

// newValueCheck returns a function that decodes a value, and compares it with a server's limits. Without whole it stops after sampleBytes,
// unless the value is near max-unit-bytes.
func newValueCheck(parameters map[string]string, codecs engine.ModuleCodecs, whole bool) func(transfer.RDBEntry) error {
	ks := engine.New(engine.Options{Random: func() uint64 { return 0 }})
	ks.SetClock(time.Now().UnixMicro())
	ks.Codecs = codecs
	defaults := config.New(ks)
	for name, value := range parameters {
		if p := defaults.Find(name); p != nil && encoding.MatchString(name) {
			_ = p.Value.Set(value) // else the default is the best guess
		}
	}
	names := [...]string{"max-unit-bytes", "proto-max-bulk-len", "client-query-buffer-limit"}
	var limits [len(names)]int
	for i, name := range names {
		value := parameters[name]
		if parameters == nil {
			value = defaults.Find(name).Value.String()
		}
		limits[i], _ = strconv.Atoi(value) // 0: no limit, or the server does not tell
	}
	tooLarge := func(i int) error {
		if parameters == nil {
			return fmt.Errorf("it exceeds the default %s of %d; --to checks against a server's limits", names[i], limits[i])
		}
		return fmt.Errorf("it is too large: raise %s on the target, which is %d", names[i], limits[i])
	}
	return func(e transfer.RDBEntry) error {
		var v rdb.Value
		var err error
		sampled := !whole && len(e.Payload) > sampleBytes && (limits[0] == 0 || len(e.Payload) < limits[0]/8)
		if sampled {
			err = codecs.Sample(e.Payload, sampleBytes)
		} else {
			v, err = codecs.Load(e.Payload)
		}
		if err != nil {
			return err
		}
		const options = 64 // bounds the other arguments of RESTORE
		request := len(e.Key) + len(e.Payload) + options
		for i, size := range [...]int{request, len(e.Payload), request} {
			if limits[i] > 0 && size > limits[i] {
				return tooLarge(i)
			}
		}
		if limits[0] > 0 && !sampled && rowsBound(&v)+request > limits[0] && restoreExceeds(ks, e, v, limits[0]) {
			return tooLarge(0)
		}
		return nil
	}
}

// newLoadCheck implements transfer.RDBFormat.NewLoadCheck.
func newLoadCheck(libraries []byte) (func([]byte) error, error) {
	codecs, err := server.Codecs(libraries)
	return func(payload []byte) error {
		v, err := codecs.Load(payload)
		if err == nil && engine.OnlyEvaldReads(payload) { // where DUMP would fail, a snapshot falls back to evald's own format
			name := v.Loaded.(*engine.ModuleValue).Type().Name
			if _, hasCallbacks := codecs[name]; hasCallbacks {
				return fmt.Errorf("the save callback of %s failed (DUMP shows why)", name)
			}
		}
		return err
	}, err
}

// readCode implements transfer.RDBFormat.ReadCode.
func readCode(payload []byte) (sources []string, err error) {
	list, err := rdb.DecodeFunctions(payload)
	for _, source := range list {
		sources = append(sources, string(source))
	}
	return sources, err
}

// describeValue implements transfer.RDBFormat.Describe.
func describeValue(payload []byte) string {
	v, err := rdb.DecodePacked(payload)
	var unsupported rdb.UnsupportedError
	switch {
	case errors.As(err, &unsupported):
		return unsupported.What
	case err != nil:
		return "this type"
	case engine.OnlyEvaldReads(payload):
		return "a value of a Lua module"
	case v.Kind == rdb.Module && v.Module.Name == "array":
		return "an array, which needs Redis 8.8 or evald 0.4"
	case v.Kind == rdb.Module:
		names := map[string]string{"TSDB-TYPE": "a time series", "ReJSON-RL": "a JSON document", "MBbloom--": "a Bloom filter",
			"MBbloomCF": "a cuckoo filter", "CMSk-TYPE": "a count-min sketch", "TopK-TYPE": "a top-k list", "TDIS-TYPE": "a t-digest",
			"vectorset": "a vector set", "reroaring": "a Roaring bitmap", "roaring64": "a Roaring bitmap"}
		return fmt.Sprintf("%s (module type %s, encoding %d)", cmp.Or(names[v.Module.Name], "a value"), v.Module.Name, v.Module.Version)
	}
	what := [...]string{rdb.String: "a string", rdb.List: "a list", rdb.Set: "a set", rdb.ZSet: "a sorted set", rdb.Hash: "a hash",
		rdb.Stream: "a stream"}[v.Kind]
	switch {
	case slices.ContainsFunc(v.Fields, func(f rdb.Field) bool { return f.ExpireAt != 0 }):
		what += " with field TTLs"
	case v.Kind == rdb.Stream && v.Stream.Idempotent():
		what += " with idempotent producers"
	case v.Kind == rdb.Stream && v.Stream.HasReleased():
		what += " with entries released by XNACK"
	}
	return fmt.Sprintf("%s (RDB version %d)", what, rdb.PayloadVersion(payload))
}

// rowsBound returns more bytes than the rows of v take. It spares most values the trial of restoreExceeds.
func rowsBound(v *rdb.Value) int {
	const perRow = 64
	size := 2 * (len(v.String) + perRow)
	switch v.Kind {
	case rdb.String:
	case rdb.List, rdb.Set:
		v.EachItem(func(item []byte) { size += len(item) + perRow })
	case rdb.ZSet:
		for _, m := range v.Members {
			size += len(m.Name) + perRow
		}
	case rdb.Hash:
		for _, f := range v.Fields {
			size += len(f.Name) + len(f.Value) + perRow
		}
	default:
		return 1 << 62
	}
	return size
}

// restoreExceeds restores a value into the empty ks, measures it as the server would, and rolls it back.
func restoreExceeds(ks *engine.Keyspace, e transfer.RDBEntry, v rdb.Value, limit int) bool {
	db := ks.DB(0)
	ks.Begin(true)
	save := ks.Savepoint()
	db.Restore(e.Key, v)
	if e.ExpireAt != 0 && db.Has(e.Key) {
		db.SetExpire(e.Key, e.ExpireAt)
	}
	exceeds := ks.UnitExceeds(limit)
	ks.RollbackTo(save)
	ks.End()
	ks.Committed(ks.EncodeTurn(nil))
	return exceeds
}
