package cli

// This file has `evald tzdata`, which gives a running server newer time zone rules.

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/calendar"
)

const systemZoneinfo = "/usr/share/zoneinfo"

func (a *App) tzdataCommand() *cli.Command {
	return &cli.Command{
		Name:  "tzdata",
		Usage: "update a server's time zone rules",
		Subcommands: []*cli.Command{{
			Name:      "load",
			Usage:     "load the rules of a zoneinfo directory, by default " + systemZoneinfo + ", into all nodes and shards",
			ArgsUsage: "[DIR]",
			Flags: append([]cli.Flag{
				&cli.StringFlag{Name: "addr", Value: "127.0.0.1:6379", Usage: "any node, as " + addressForms},
			}, accessFlags()...),
			Action: a.loadTZData,
		}},
	}
}

func (a *App) loadTZData(c *cli.Context) error {
	if c.NArg() > 1 {
		return errors.New("tzdata load takes one directory")
	}
	server, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	dir := cmp.Or(c.Args().First(), systemZoneinfo)
	db, err := calendar.Pack(os.DirFS(dir))
	if err != nil {
		return fmt.Errorf("%s: %w", dir, err)
	}
	_, err = server.do(c.Context, "TZDATA", "LOAD", string(db.Packed()))
	if err != nil && strings.Contains(err.Error(), "unknown command") { // that reply quotes the binary data
		return fmt.Errorf("%s: the server has no command TZDATA: it is not evald, or the command is renamed", server.addr)
	} else if err != nil {
		return fmt.Errorf("%s: %w", server.addr, err)
	}
	fmt.Fprintf(a.Out, "loaded time zone data %s with %d zones\n", db.Version(), len(db.Names()))
	return nil
}
