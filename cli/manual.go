package cli

// This file prints the manual page, which is made from the commands' own help.

import (
	"io"

	"github.com/urfave/cli/v2"
)

func (a *App) manualCommand() *cli.Command {
	return &cli.Command{
		Name:  "manual",
		Usage: "print the man page",
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			page, err := c.App.ToManWithSection(1)
			if err != nil {
				return err
			}
			_, err = io.WriteString(a.data, page)
			return err
		},
	}
}
