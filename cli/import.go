package cli

// This file has `evald import` of an RDB file. It checks the whole file, and then sends the keys to a server.

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/client/respclient"
)

func (a *App) importCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "copy an RDB file, an AOF directory, a restored directory, or the keys of a running server, to a running server",
		ArgsUsage: "[FILE.rdb | AOF-DIR | DATA-DIR]",
		Description: "Copies keys, TTLs and function libraries. Every value is verified before anything is written.\n" +
			"A running server is read with SCAN, so concurrent writes may be missed. Servers are HOST:PORT or\n" +
			"redis[s]://[user:password@]host[:port].",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Aliases: []string{"to"}, Usage: "the target server: " + addressForms, Value: defaultAddr},
			&cli.StringFlag{Name: "from", Usage: "the source server, with any credentials in its URL; append /N to import only database N"},
			&cli.IntFlag{Name: "db", Usage: "only database `N`, without function libraries", Value: allDatabases,
				DefaultText: "all"},
			&cli.BoolFlag{Name: "replace", Usage: "overwrite keys and libraries that exist"},
			&cli.BoolFlag{Name: "missing", Usage: "only the keys that the target lacks, without function libraries"},
			&cli.StringFlag{Name: "match", Usage: "only the keys that match a glob `PATTERN`, without function libraries"},
			&cli.BoolFlag{Name: "check", Usage: "only verify the file and its values; with --to, also against that server's limits and types"},
			&cli.BoolFlag{Name: "skip-unsupported", Usage: "leave out and name the keys and function libraries that the target cannot load"},
			&cli.BoolFlag{Name: "single-pass", Usage: "with --from, check each key as it is copied, instead of reading all keys first"},
			&cli.StringFlag{Name: "resume", Usage: "record progress in `FILE`, and resume from it if it exists"},
		}, accessFlags()...),
		Action: a.runImport,
	}
}

func (a *App) runImport(c *cli.Context) error {
	args, err := argsAndFlags(c)
	if err != nil {
		return err
	}
	o := importOptions{replace: c.Bool("replace"), db: c.Int("db"), resume: c.String("resume"),
		skipUnsupported: c.Bool("skip-unsupported"), missing: c.Bool("missing"), match: c.String("match")}
	live := c.IsSet("from")
	switch {
	case live && len(args) > 0 || !live && len(args) != 1:
		return errors.New("import: takes either one RDB file or --from")
	case live && c.Bool("check"):
		return errors.New("import: --check is for files")
	case !live && c.Bool("single-pass"):
		return errors.New("import: --single-pass is for --from")
	case !live && o.resume != "":
		return errors.New("import: --resume is for --from")
	case o.missing && o.replace:
		return errors.New("import: takes either --missing or --replace")
	case c.IsSet("match") && o.match == "":
		return errors.New("import: --match is empty")
	case c.IsSet("db") && o.db < 0:
		return fmt.Errorf("import: --db is %d, want at least 0", o.db)
	}
	addrs := []string{c.String("addr")}
	if live {
		addrs = append(addrs, c.String("from"))
	}
	servers, err := a.servers(c, addrs...)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	o.to, o.from = servers[0], servers[len(servers)-1]
	var bar *progress
	if isTerminal(a.Err) {
		a, bar = a.withProgress()
		defer bar.clear()
	}
	if live {
		err = a.importLive(c, o, bar)
	} else {
		err = a.importFile(c, args[0], o, bar)
	}
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	return nil
}

// importOptions say what to copy, and to which server.
type importOptions struct {
	to      endpoint
	from    endpoint // of a live copy
	replace bool
	db      int // the one database to copy, or allDatabases
	resume  string
	missing bool   // keys that exist stay as they are
	match   string // glob pattern of the keys to copy; "" for all

	skipUnsupported bool
}

// argsAndFlags returns the arguments. Unlike urfave it accepts flags after them.
func argsAndFlags(c *cli.Context) ([]string, error) {
	var args []string
	for rest := c.Args().Slice(); len(rest) > 0; {
		args = append(args, rest[0])
		late := flag.NewFlagSet("", flag.ContinueOnError)
		late.SetOutput(io.Discard)
		for _, f := range c.Command.Flags {
			if err := f.Apply(late); err != nil {
				return nil, err
			}
		}
		if err := late.Parse(rest[1:]); err != nil {
			return nil, err
		}
		var err error
		late.Visit(func(f *flag.Flag) { err = errors.Join(err, c.Set(f.Name, f.Value.String())) })
		if err != nil {
			return nil, err
		}
		rest = late.Args()
	}
	return args, nil
}

// rdbFile is an open RDB file with its progress.
type rdbFile struct {
	*os.File
	path   string // as the user gave it
	format RDBFormat
	bar    *progress

	indexes bool // see hadIndexes
}

// each calls visit for every entry, from the start of the file. If the file is corrupt or incomplete, it returns an
// error that names the file.
func (f *rdbFile) each(ctx context.Context, step string, visit func(RDBEntry) error) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	r := f.format.Read(io.NewSectionReader(f, 0, info.Size()))
	for n := 0; ctx.Err() == nil; n++ {
		e, err := r.Next()
		if err == io.EOF {
			f.indexes = hadIndexes(r)
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		if err := visit(e); err != nil {
			return err
		}
		if f.bar != nil && n%1000 == 0 {
			f.bar.show(step, int(r.Offset()>>20), int(info.Size()>>20))
		}
	}
	return errInterrupted
}

// check reads the file to its end and decodes the values that are to be imported.
func (f *rdbFile) check(ctx context.Context, k *keyCheck) (keys, libraries int, err error) {
	err = f.each(ctx, "check, MB", func(e RDBEntry) error {
		if e.Function {
			libraries++
			if err := f.format.CheckCode(e.Payload); err != nil {
				return fmt.Errorf("%s: %s: %w", f.path, dispatch{function: true}, err)
			}
			if !k.wantsLibraries() {
				return nil
			}
			return k.libraries.add(e.Payload)
		}
		keys++
		if err := k.key(e); err != nil {
			return fmt.Errorf("%s: %w", f.path, err)
		}
		return nil
	})
	return keys, libraries, errors.Join(err, k.verdict())
}

// importFile reads the file twice. First it checks the file and every value in it, and then it sends them.
func (a *App) importFile(c *cli.Context, path string, o importOptions, bar *progress) error {
	fail := func(err error) error {
		if c.Bool("check") {
			return err
		}
		return nothingWritten(c, err)
	}
	var limits map[string]string
	var unreachable error // what is wrong with the file is reported first
	if !c.Bool("check") || c.IsSet("addr") {
		var conn *respclient.Client
		if conn, unreachable = o.to.dial(c.Context); unreachable == nil {
			limits = limitsOf(conn)
			conn.Close() // the check may outlast the server's idle timeout
		}
	}
	k := a.newKeyCheck(o, limits)
	file, err := a.openRDB(c.Context, path, k)
	if err != nil {
		return fail(err)
	}
	defer file.Close()
	f := &rdbFile{File: file, path: path, format: a.RDB, bar: bar}
	keys, libraries, err := f.check(c.Context, k)
	if err := cmp.Or(err, unreachable); err != nil {
		return fail(err)
	}
	if f.indexes {
		fmt.Fprintln(a.Err, indexesNotCopied)
	}
	if c.Bool("check") {
		_, err = fmt.Fprintf(a.Out, "%s is intact: %d keys, %d function libraries%s\n", path, keys, libraries, k.summary())
		return err
	}
	if events, known := limits["notify-keyspace-events"]; events != "" || !known {
		f.format.String = nil // subscribers get "restore" for every key
	}
	return a.sendFile(c, f, k)
}

// sendFile sends what has passed the check.
func (a *App) sendFile(c *cli.Context, f *rdbFile, k *keyCheck) error {
	conn, err := k.to.dial(c.Context)
	if err != nil {
		return nothingWritten(c, err)
	}
	defer conn.Close()
	if err := muteTriggers(conn); err != nil {
		return nothingWritten(c, err)
	}
	t := &target{c: conn, addr: k.to.addr, replace: k.replace, missing: k.missing, stringOf: f.format.String}
	if k.missing {
		t.stringOf = nil // one key that exists would refuse the batch
	}
	defer t.close()
	if err := t.spread(c.Context, k.to); err != nil {
		return nothingWritten(c, err)
	}
	if err := k.libraries.send(t, k.skipUnsupported, a.Err); err != nil {
		return t.stopped(c, err)
	}
	if k.libraries.skipped > 0 { // their types are missing too
		err := f.each(c.Context, "check, MB", func(e RDBEntry) error {
			if e.Function || e.Payload[0] != rdbModuleType || k.skips(e) {
				return nil
			}
			return k.key(e)
		})
		if err := errors.Join(err, k.verdict()); err != nil {
			return t.stopped(c, err)
		}
	}
	expired := 0
	err = f.each(c.Context, "import, MB", func(e RDBEntry) error {
		switch {
		case e.Function || !k.wants(e.DB, e.Key) || k.skips(e):
			return nil
		case k.expired(e):
			expired++
			return nil
		}
		return t.key(e)
	})
	if err := t.finish(err); err != nil {
		return t.stopped(c, err)
	}
	warnOfIdleConsumers(a.Err, t.c)
	warnOfUnowned(a.Err, t.c)
	_, err = fmt.Fprintf(a.Out, "%d keys and %d function libraries written, %d expired keys skipped%s\n", t.keys,
		k.libraries.written, expired, t.summary()+k.summary())
	return err
}

// nothingWritten adds to an error that nothing was written.
func nothingWritten(c *cli.Context, err error) error {
	if c.Context.Err() != nil {
		err = errInterrupted
	}
	return fmt.Errorf("%w; nothing was written", err)
}

// stopped adds to an error how far the copy has come.
func (t *target) stopped(c *cli.Context, err error) error {
	if c.Context.Err() != nil {
		err = errInterrupted
	}
	return fmt.Errorf("%w; %s", err, t.written())
}
