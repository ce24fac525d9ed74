package cli

// This file has `evald new`, which makes a folder of functions to begin with.

import (
	"errors"
	"fmt"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/scripting/project"
)

func (a *App) newCommand() *cli.Command {
	return &cli.Command{
		Name:      "new",
		Usage:     "create a project with a function, its tests and a README",
		ArgsUsage: "NAME",
		Flags:     []cli.Flag{&cli.BoolFlag{Name: "module", Usage: "start from a module: a data type with commands"}},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return errors.New("new takes one name, such as coupons")
			}
			dir := c.Args().First()
			create := project.Create
			if c.Bool("module") {
				create = project.CreateModule
			}
			files, err := create(dir)
			if err != nil {
				return err
			}
			for _, file := range files {
				fmt.Fprintln(a.Out, file)
			}
			_, err = fmt.Fprintf(a.Out, "\nNext: cd %s && evald test\n", dir)
			return err
		},
	}
}
