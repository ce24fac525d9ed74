package transfer

// This file has the first pass of an import, which finds the keys that the target cannot take.

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/trigger"
)

// keyCheck decides for each key of an import whether to send it, skip it or fail. It collects the unsupported keys, so that one
// error can list them all.
type keyCheck struct {
	Import
	value       func(RDBEntry) error // decodes a value locally
	parameters  map[string]string    // of the target
	target      *prober              // nil without a target
	libraries   importedLibraries
	now         int64     // unix ms
	unsupported *keySet   // the keys to leave out, by keyID
	refusals    []refusal // the same keys by reason, unless they may be skipped

	// See attributes.go.
	receiver
	medium      attribute.Medium // that both ends hold
	held        remote.Holdings  // by the source
	records     int              // that have been read
	undescribed bool             // a key has come without attributes
	plain       rdb.Writer
}

// refusal has the keys that are unsupported for one reason.
type refusal struct {
	why      string
	keys     int
	examples []string
}

func (r refusal) String() string {
	return fmt.Sprintf("%s (%s, such as %s)", r.why, count(r.keys, "key"), strings.Join(r.examples, ", "))
}

func keyID(db int, key []byte) []byte { return append(binary.AppendUvarint(nil, uint64(db)), key...) }

// newKeyCheck checks against a server's parameters, or against evald's defaults if they are nil.
func (o Import) newKeyCheck(parameters map[string]string) *keyCheck {
	k := &keyCheck{Import: o, libraries: importedLibraries{format: o.Format}, now: cmp.Or(o.Now, time.Now().UnixMilli()),
		receiver: receiver{takes: attribute.File}, medium: attribute.File, held: remote.Holdings{},
		parameters: parameters, unsupported: newKeySet(), value: func(e RDBEntry) error { return o.Format.CheckValue(e.Payload) }}
	if o.Format.NewCheck != nil {
		k.value = o.Format.NewCheck(parameters)
	}
	if parameters != nil {
		k.target = &prober{to: o.To, describe: o.Format.Describe, seen: map[valueEncoding]*probeResults{}}
	}
	return k
}

// limitsOf returns the parameters that concern an import. It returns none if the server does not show them.
func limitsOf(c *respclient.Client) map[string]string {
	parameters := map[string]string{}
	for _, pattern := range []string{"*max-*", "client-query-buffer-limit", "notify-keyspace-events"} {
		v, _ := c.Do("CONFIG", "GET", pattern) // a lost connection fails the next command too
		for name, value := range respclient.Fields(v) {
			parameters[name] = value.String()
		}
	}
	return parameters
}

func (o *Import) wants(db int, key []byte) bool {
	return (o.DB == AllDatabases || o.DB == db) && (o.Match == "" || glob.Match([]byte(o.Match), key))
}

func (o *Import) wantsLibraries() bool {
	return o.DB == AllDatabases && o.Match == "" && !o.Missing
}

func (k *keyCheck) expired(e RDBEntry) bool { return e.ExpireAt != 0 && e.ExpireAt <= k.now }

// key returns an error for a value that is corrupt or too large. It notes an unsupported one for verdict.
func (k *keyCheck) key(e RDBEntry) error {
	if e.Record {
		if !trigger.Exported(e.Key) {
			return nil
		}
		k.records++
		_, _, err := jobSlot(e)
		return err
	}
	if !k.wants(e.DB, e.Key) || k.expired(e) {
		return nil
	}
	if err := k.loadable(e); err != nil {
		return k.refused(e.DB, e.Key, err)
	}
	return nil
}

// loadable returns why the target could not load a value. A module type that this program lacks may come with a library, or exist on
// the target.
func (k *keyCheck) loadable(e RDBEntry) error {
	isModule := len(e.Payload) > 0 && e.Payload[0] == rdbModuleType
	if isModule {
		if err := k.checkLayout(e); err != nil {
			return err
		}
		if err := k.checkDeclared(e); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	switch err := k.value(e); {
	case err == nil && k.target != nil:
		return k.target.check(e)
	case !isModule || !errors.Is(err, errors.ErrUnsupported):
		return err
	case k.target != nil && k.target.probe(e) == nil:
		return nil
	default:
		return fmt.Errorf("%w without a module that has rdb callbacks for it, on the target or in --module", err)
	}
}

func (k *keyCheck) refused(db int, key []byte, why error) error {
	const mostReasons, mostExamples = 20, 3
	what := subject{key: string(key), db: db}
	switch {
	case !errors.Is(why, errors.ErrUnsupported):
		return fmt.Errorf("%s: %w", what, why)
	case !k.wants(db, key) || !k.unsupported.add(keyID(db, key)):
		return nil
	case k.SkipUnsupported:
		fmt.Fprintf(k.Err, "skipping %s: %s\n", what, reply.OneLine(why))
		return nil
	}
	reason := why.Error()
	i := slices.IndexFunc(k.refusals, func(r refusal) bool { return r.why == reason })
	switch {
	case i < 0 && len(k.refusals) == mostReasons:
		return nil
	case i < 0:
		i, k.refusals = len(k.refusals), append(k.refusals, refusal{why: reason})
	}
	r := &k.refusals[i]
	r.keys++
	if len(r.examples) < mostExamples {
		r.examples = append(r.examples, what.String())
	}
	return nil
}

// verdict returns an error if there are unsupported keys that may not be skipped.
func (k *keyCheck) verdict() error {
	if k.target != nil {
		k.target.close()
	}
	if len(k.refusals) == 0 {
		return nil
	}
	var reasons strings.Builder
	for _, r := range k.refusals {
		fmt.Fprintf(&reasons, "%s; ", r)
	}
	return fmt.Errorf("%suse a target that has these types, convert the keys, or leave them out with --skip-unsupported (%d in all)",
		&reasons, len(k.unsupported.seen))
}

func (k *keyCheck) skips(e RDBEntry) bool {
	return len(k.unsupported.seen) > 0 && k.unsupported.has(keyID(e.DB, e.Key))
}

// summary ends the line that reports an import.
func (k *keyCheck) summary() (text string) {
	if n := len(k.unsupported.seen); n > 0 {
		text = fmt.Sprintf(", %d unsupported keys skipped", n)
	}
	if n := k.libraries.skipped; n > 0 {
		text += fmt.Sprintf(", %d unsupported function libraries skipped", n)
	}
	return text
}

// dataset checks every key of a running server.
func (k *keyCheck) dataset(ctx context.Context, src *dataset) error {
	progress := func(done, total int) { k.Progress("check", done, total) }
	if err := src.each(ctx, k.Format, k.DB, progress, func(_ part, e RDBEntry) error { return k.key(k.forTarget(e)) }); err != nil {
		return err
	}
	return k.verdict()
}

// sending returns a function that checks a live key again, since it may have changed, and sends it.
func (k *keyCheck) sending(t *target) func(RDBEntry) error {
	return func(e RDBEntry) error {
		if !k.wants(e.DB, e.Key) {
			return nil
		}
		e = k.forTarget(e)
		if err := errors.Join(k.key(e), k.verdict()); err != nil || k.skips(e) || e.Record {
			return err
		}
		return t.key(e)
	}
}

// openRDB opens an RDB file, or converts append-only files or a data directory to a temporary one.
func (k *keyCheck) openRDB(ctx context.Context, path string, stores []string) (*os.File, error) {
	info, err := os.Stat(path)
	switch ext := filepath.Ext(strings.TrimSuffix(path, ".gz")); {
	case err == nil && !info.IsDir() && !info.Mode().IsRegular():
		return nil, fmt.Errorf("%s is not a regular file: it must be read twice", path)
	case err != nil || k.Format.ConvertAOF == nil || !info.IsDir() && ext != ".aof" && ext != ".manifest":
		return os.Open(path)
	}
	f, err := tempFile(k.Format.TempDir)
	if err != nil {
		return nil, err
	}
	if stores != nil && k.Format.ConvertStores != nil {
		err = k.convertStores(ctx, stores, f)
	} else {
		err = k.Format.ConvertAOF(ctx, path, f, Modules{k.libraries.future(), k.libraries.deployed.Parameters}, k.refused)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// convertStores writes the keys of a data directory as an RDB file.
func (k *keyCheck) convertStores(ctx context.Context, stores []string, f *os.File) error {
	if k.wantsLibraries() {
		return errors.New("only keys can be imported from a data directory: add --missing, --match or --db")
	}
	if err := k.Format.ConvertStores(ctx, stores, f); err != nil || k.Format.CountJobs == nil {
		return err
	}
	jobs, err := k.Format.CountJobs(stores)
	if jobs > 0 {
		fmt.Fprintf(k.Err, "warning: waiting timer jobs are not copied, and %s has %d. To list them, serve a copy of it and use "+
			"TRIGGER JOBS\n", stores[0], jobs)
	}
	return err
}
