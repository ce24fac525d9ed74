package cli

// This file has the flags of `evald import` and `evald export`. Package transfer does the work.

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/internal/textfile"
)

func (a *App) importCommand() *cli.Command {
	return &cli.Command{
		Name:      "import",
		Usage:     "copy an RDB file, an AOF directory, a restored directory, or the keys of a running server, to a running server",
		ArgsUsage: "[FILE.rdb | AOF-DIR | DATA-DIR]",
		Description: "Copies keys, TTLs and function libraries. Every value is verified before anything is written.\n" +
			"A running server is copied from its snapshot, which needs room in TMPDIR, or by SCAN if it refuses one.\n" +
			"Servers are HOST:PORT or redis[s]://[user:password@]host[:port].",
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
			&cli.StringSliceFlag{Name: "module", Usage: "the Lua `FILE` of a module that the data needs and the target lacks; " +
				"it is deployed before the keys. May be repeated"},
			&cli.BoolFlag{Name: "single-pass", Usage: "with --from, check each key as it is copied, instead of reading all keys first"},
			scanFlag(),
			&cli.StringFlag{Name: "resume", Usage: "copy as with --scan, record progress in `FILE`, and resume from it if it exists"},
		}, accessFlags()...),
		Action: a.runImport,
	}
}

func scanFlag() cli.Flag {
	return &cli.BoolFlag{Name: "scan", Usage: "read the server by SCAN instead of from a snapshot; concurrent writes may be missed"}
}

func (a *App) runImport(c *cli.Context) error {
	args, err := argsAndFlags(c)
	if err != nil {
		return err
	}
	o := transfer.Import{Format: a.RDB, DB: c.Int("db"), Match: c.String("match"), Replace: c.Bool("replace"), Missing: c.Bool("missing"),
		SkipUnsupported: c.Bool("skip-unsupported"), CheckOnly: c.Bool("check"), SinglePass: c.Bool("single-pass"), Resume: c.String("resume"),
		Scan: c.Bool("scan")}
	live := c.IsSet("from")
	switch {
	case live && len(args) > 0 || !live && len(args) != 1:
		return errors.New("import: takes either one RDB file or --from")
	case live && o.CheckOnly:
		return errors.New("import: --check is for files")
	case !live && o.SinglePass:
		return errors.New("import: --single-pass is for --from")
	case !live && o.Scan:
		return errors.New("import: --scan is for --from")
	case !live && o.Resume != "":
		return errors.New("import: --resume is for --from")
	case o.Missing && o.Replace:
		return errors.New("import: takes either --missing or --replace")
	case c.IsSet("match") && o.Match == "":
		return errors.New("import: --match is empty")
	case c.IsSet("db") && o.DB < 0:
		return fmt.Errorf("import: --db is %d, want at least 0", o.DB)
	}
	for _, file := range c.StringSlice("module") {
		source, err := textfile.ReadFile(file)
		if err != nil {
			return fmt.Errorf("import: --module: %w", err)
		}
		o.Modules = append(o.Modules, string(source))
	}
	addrs := []string{c.String("addr")}
	if live {
		addrs = append(addrs, c.String("from"))
	}
	servers, err := a.servers(c, addrs...)
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	if !o.CheckOnly || c.IsSet("addr") {
		o.To = servers[0].transferServer()
	}
	output, erase := a.transferOutput()
	defer erase()
	o.Output = output
	if live {
		err = o.Copy(c.Context, servers[1].transferServer())
	} else {
		err = o.File(c.Context, args[0], storesOf(args[0]))
	}
	if err != nil {
		return fmt.Errorf("import: %w", err)
	}
	return nil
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
		late.Visit(func(f *flag.Flag) {
			values := []string{f.Value.String()}
			if list, ok := f.Value.(*cli.StringSlice); ok {
				values = list.Value()
			}
			for _, value := range values {
				err = errors.Join(err, c.Set(f.Name, value))
			}
		})
		if err != nil {
			return nil, err
		}
		rest = late.Args()
	}
	return args, nil
}

func (a *App) exportCommand() *cli.Command {
	return &cli.Command{
		Name:  "export",
		Usage: "write the keys of a running server to an RDB file, which Redis or Valkey loads as its dump.rdb",
		Description: "The file has the lowest RDB version that holds the data, see docs/operate/import.md.\n" +
			"The export is a snapshot of each server. If one refuses that, the export says so and uses SCAN.\n" +
			"All shards of evald or of a Redis Cluster are read; the export fails if slots move meanwhile.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms + "; append /N to export only database N", Value: defaultAddr},
			&cli.StringFlag{Name: "rdb", Usage: "the `FILE` to write; a trailing {time} expands to a timestamp",
				Required: true},
			&cli.StringFlag{Name: "for", Usage: "the `SERVER` that will load it, redis or valkey; leaves out the libraries that it cannot load"},
			&cli.BoolFlag{Name: "skip-unsupported", Usage: "with --for: leave out the keys that only evald can load"},
			&cli.BoolFlag{Name: "replace", Usage: "overwrite the file"},
			&cli.BoolFlag{Name: "partial", Usage: "leave out the shards that are down, and name their slots"},
			scanFlag(),
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			err := a.export(c, expandTime(c.String("rdb"), time.Now()))
			if c.Context.Err() != nil {
				err = errInterrupted
			}
			if err != nil {
				return fmt.Errorf("export: %w", err)
			}
			return nil
		},
	}
}

func (a *App) export(c *cli.Context, path string) error {
	x := transfer.Export{Format: a.RDB, For: strings.ToLower(c.String("for")), Replace: c.Bool("replace"), Partial: c.Bool("partial"),
		SkipUnsupported: c.Bool("skip-unsupported"), Scan: c.Bool("scan")}
	if c.IsSet("for") && x.For != "redis" && (x.For != "valkey" || a.RDB.WriteValkey == nil) {
		return fmt.Errorf("--for is %q, want redis or valkey", x.For)
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	output, erase := a.transferOutput()
	defer erase()
	x.Output = output
	return x.Run(c.Context, e.transferServer(), path)
}

// transferOutput shows progress only on a terminal. erase removes the progress bar.
func (a *App) transferOutput() (_ transfer.Output, erase func()) {
	if !isTerminal(a.Err) {
		return transfer.Output{Out: a.Out, Err: a.Err, Progress: func(string, int, int) {}}, func() {}
	}
	a, bar := a.withProgress()
	return transfer.Output{Out: a.Out, Err: a.Err, Progress: bar.show}, bar.clear
}

func (e endpoint) transferServer() transfer.Server {
	return transfer.Server{Addr: e.addr, DB: e.db, Dial: e.openNode}
}
