package transfer

// This file imports an RDB file. It checks the whole file, and then sends the keys to a server.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/compressed"
	"github.com/evald/evald/internal/wire/respclient"
)

// rdbFile is an open RDB file with its progress.
type rdbFile struct {
	*os.File
	path     string // as the user gave it
	format   RDBFormat
	progress func(step string, done, total int)

	warnings []string // about what the reader has left out
}

// each calls visit for every entry, from the start of the file. If the file is corrupt or incomplete, it returns an
// error that names the file.
func (f *rdbFile) each(ctx context.Context, step string, visit func(RDBEntry) error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	file := io.NewSectionReader(f, 0, info.Size())
	var content io.Reader = file // the RDB reader needs less memory if it knows the size
	if compressed.CheckFile(file) != nil {
		content = compressed.NewReader(file)
	}
	r := f.format.Read(content)
	for n := 0; ctx.Err() == nil; n++ {
		e, err := r.Next()
		if err == io.EOF {
			f.warnings = skippedBy(r).Warnings()
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		if err := visit(e); err != nil {
			return err
		}
		if n%1000 == 0 {
			read, _ := file.Seek(0, io.SeekCurrent) // it cannot fail
			f.progress(step, int(read>>20), int(info.Size()>>20))
		}
	}
	return errInterrupted
}

// LibrariesIn returns the function libraries of an RDB file, which precede its keys. It leaves errors to the import.
func (format RDBFormat) LibrariesIn(path string) (sources []string) {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	for r := format.Read(compressed.NewReader(file)); ; {
		e, err := r.Next()
		if err != nil || !e.Function {
			return sources
		}
		list, _ := format.ReadCode(e.Payload)
		sources = append(sources, list...)
	}
}

// check reads the file to its end and decodes the values that are to be imported.
func (f *rdbFile) check(ctx context.Context, k *keyCheck) (keys, libraries int, err error) {
	err = f.each(ctx, "check, MB", func(e RDBEntry) error {
		k.census(e)
		if e.Function {
			code, _ := rdb.DecodeFunctions(e.Payload)
			libraries += len(code)
			if err := f.format.CheckCode(e.Payload); err != nil {
				return fmt.Errorf("%s: %s: %w", f.path, subject{function: true}, err)
			}
			if !k.wantsLibraries() {
				return nil
			}
			return k.libraries.add(e.Payload)
		}
		if !e.Record {
			keys++
		}
		if err := k.key(k.forTarget(e)); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		return nil
	})
	return keys, libraries, errors.Join(err, k.verdict())
}

// File imports an RDB file, append-only files or a data directory. stores lists the stores of a data directory, and is nil for
// anything else. An error says how many keys were written.
func (o Import) File(ctx context.Context, path string, stores []string) error {
	fail := func(err error) error {
		if o.CheckOnly {
			return err
		}
		return nothingWritten(ctx, err)
	}
	var limits map[string]string
	var deployed Modules
	to := receiver{takes: attribute.File}
	var unreachable error // what is wrong with the file is reported first
	if o.To.Dial != nil {
		var conn *respclient.Client
		if conn, unreachable = o.To.Dial.Client(ctx, o.To.Addr); unreachable == nil {
			limits, deployed, to = limitsOf(conn), o.deployedOn(conn), receiverOf(conn)
			conn.Close() // the check may outlast the server's idle timeout
		}
	}
	k := o.newKeyCheck(limits)
	k.receiver, k.medium = to, to.takes
	if err := k.useModules(deployed); err != nil {
		return fail(err)
	}
	file, err := k.openRDB(ctx, path, stores)
	if err != nil {
		return fail(errors.Join(err, unreachable)) // it may have the module that the file needs
	}
	defer file.Close()
	f := &rdbFile{File: file, path: path, format: o.Format, progress: o.Progress}
	keys, libraries, err := f.check(ctx, k)
	if err := cmp.Or(err, unreachable); err != nil {
		return fail(err)
	}
	for _, text := range f.warnings {
		fmt.Fprintln(o.Err, "warning:", text)
	}
	if !o.ForReplay {
		nameLost(o.Err, k.held, k.medium, o.wantsLibraries())
	}
	if o.CheckOnly {
		_, err = fmt.Fprintf(o.Out, "%s is intact: %d keys, %d function libraries%s\n", path, keys, libraries, k.summary())
		return err
	}
	if events, known := limits["notify-keyspace-events"]; events != "" || !known {
		f.format.String = nil // subscribers get "restore" for every key
	}
	runtime.GC() // the second pass can then use the memory that has held the largest value
	return k.sendFile(ctx, f)
}

// sendFile sends what has passed the check.
func (k *keyCheck) sendFile(ctx context.Context, f *rdbFile) error {
	conn, err := k.To.Dial.Client(ctx, k.To.Addr)
	if err != nil {
		return nothingWritten(ctx, err)
	}
	defer conn.Close()
	if err := muteTriggers(conn); err != nil {
		return nothingWritten(ctx, err)
	}
	t := &target{c: conn, addr: k.To.Addr, replace: k.Replace, missing: k.Missing, stringOf: f.format.String}
	if k.Missing {
		t.stringOf = nil // one key that exists would refuse the batch
	}
	defer t.close()
	if err := t.routeToShards(ctx, k.To); err != nil {
		return nothingWritten(ctx, err)
	}
	if err := k.checkPermissions(t); err != nil {
		return nothingWritten(ctx, err)
	}
	recognized := t.countRecognized(ctx, k.To)
	if err := k.sendLibraries(t); err != nil {
		return t.stopped(ctx, err)
	}
	if k.libraries.skipped > 0 { // their types are missing too
		err := f.each(ctx, "check, MB", func(e RDBEntry) error {
			if e.Function || e.Payload[0] != rdbModuleType || k.skips(e) {
				return nil
			}
			return k.key(k.forTarget(e))
		})
		if err := errors.Join(err, k.verdict()); err != nil {
			return t.stopped(ctx, err)
		}
	}
	expired := 0
	err = f.each(ctx, "import, MB", func(e RDBEntry) error {
		switch e = k.forTarget(e); {
		case e.Function || e.Record || !k.wants(e.DB, e.Key) || k.skips(e):
			return nil
		case k.expired(e):
			expired++
			return nil
		case k.Adjust != nil:
			if err := k.Adjust(&e); err != nil {
				return fmt.Errorf("%s: %w", subject{key: string(e.Key), db: e.DB}, err)
			}
		}
		return t.key(e)
	})
	if err = t.finish(err); err == nil {
		err = k.sendJobs(t, func(visit func(RDBEntry) error) error { return f.each(ctx, "jobs, MB", visit) })
	}
	if err != nil {
		return t.stopped(ctx, err)
	}
	if !k.ForReplay {
		if k.undescribed || !k.sendsJobs() {
			warnOfIdleConsumers(k.Err, t.c)
		}
		remote.WarnOfUnowned(k.Err, t.c)
	}
	_, err = fmt.Fprintf(k.Out, "%d keys and %d function libraries written, %d expired keys skipped%s\n", t.keys,
		k.libraries.written, expired, t.summary()+recognized()+k.summary())
	return err
}

// nothingWritten adds to an error that nothing was written.
func nothingWritten(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		err = errInterrupted
	}
	return fmt.Errorf("%w; nothing was written", err)
}

// stopped adds to an error how many keys were written.
func (t *target) stopped(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		err = errInterrupted
	}
	return fmt.Errorf("%w; %s", err, t.written())
}
