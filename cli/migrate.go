package cli

// This file has `evald migrate`.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/migrate"
)

func (a *App) migrateCommand() *cli.Command {
	return &cli.Command{
		Name:  "migrate",
		Usage: "move a running Redis or Valkey to evald by replication, and back",
		Description: "Checks both servers, makes --to a replica of --from, waits until it has caught up and compares every key.\n" +
			"Replication continues after the command ends. Run it again to resume or to cut over.\n" +
			"A Redis Cluster needs a target with one shard per primary, and has no way back.\n" +
			"--user and REDISCLI_AUTH apply to --to; put the login of --from in its URL.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "from", Usage: "the old server: `HOST:PORT` or redis[s]://[user:password@]host[:port]", Required: true},
			&cli.StringFlag{Name: "to", Usage: "the new server, or any node of its cluster: `HOST:PORT` or a URL", Required: true},
			&cli.BoolFlag{Name: "check", Usage: "print the preflight report and change nothing"},
			&cli.BoolFlag{Name: "cutover", Usage: "then make --to the primary, and --from its replica"},
			&cli.BoolFlag{Name: "back", Usage: "undo a cutover, with all writes since: make --from the primary again"},
			&cli.BoolFlag{Name: "replace", Usage: "allow the full sync to delete the target's keys, and the libraries that Redis can hold"},
			&cli.StringSliceFlag{Name: "accept", Usage: "continue despite the `RISK` that the report names; may be repeated"},
			&cli.BoolFlag{Name: "force", Usage: "accept all risks"},
			&cli.BoolFlag{Name: "no-verify", Usage: "skip the comparison of all keys"},
			&cli.StringFlag{Name: "link-addr", Usage: "the `HOST:PORT` at which the target reaches the source, if that differs"},
			&cli.DurationFlag{Name: "max-pause", Value: time.Second, Usage: "how long writes may wait for the target to catch up"},
			&cli.DurationFlag{Name: "timeout", Value: 30 * time.Second, Usage: "give up if the link makes no progress for this long"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			err := a.migrate(c)
			if err == nil {
				return nil
			}
			if c.Context.Err() != nil {
				err = fmt.Errorf("%w; the servers continue, so run the command again to see their state", errInterrupted)
			}
			return fmt.Errorf("migrate: %w", err)
		},
	}
}

func (a *App) migrate(c *cli.Context) error {
	m := migrate.Migration{LinkAddr: bracketIPv6(c.String("link-addr")), Out: a.Out, CheckOnly: c.Bool("check"),
		Replace: c.Bool("replace"), Force: c.Bool("force"), NoVerify: c.Bool("no-verify"), Back: c.Bool("back"),
		Cutover: c.Bool("cutover") || c.Bool("back"), MaxPause: c.Duration("max-pause"), Timeout: c.Duration("timeout")}
	var err error
	if m.Accept, err = migrate.ParseRisks(c.StringSlice("accept")); err != nil {
		return fmt.Errorf("--accept: %w", err)
	}
	ends, err := a.servers(c, c.String("to"), c.String("from"))
	switch {
	case err != nil:
		return err
	case c.Bool("cutover") && c.Bool("back"):
		return errors.New("--cutover and --back exclude each other")
	case min(m.MaxPause, m.Timeout) < time.Millisecond:
		return errors.New("--max-pause and --timeout must be at least 1ms")
	case ends[0].db != allDatabases || ends[1].db != allDatabases:
		return errors.New("replication copies all databases: remove the database from the URL")
	}
	ctx, cancel := context.WithCancel(c.Context)
	defer cancel()
	var servers [2]*migrate.Server
	for i, e := range ends {
		conn, err := e.open(ctx)
		if err != nil {
			return err
		}
		context.AfterFunc(ctx, func() { conn.Close() })
		servers[i] = &migrate.Server{Addr: e.addr, Conn: conn, User: e.user, Password: e.password, TLS: e.tls, Dial: e.openNode}
	}
	m.To, m.From, m.Codecs, m.Inspect = servers[0], servers[1], a.Codecs, a.InspectModules
	if c.Bool("back") {
		m.To, m.From = m.From, m.To
	}
	return m.Run(ctx)
}
