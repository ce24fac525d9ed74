package cli

// This file has `evald scripts`, which lists and shows the pattern library, and loads it into any server.

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripts"
)

func (a *App) scriptsCommand() *cli.Command {
	return &cli.Command{
		Name:  "scripts",
		Usage: "list, show or load the pattern library and the recipes, or dump a server's scripts",
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return refuseUnknown(c)
			}
			if err := cli.ShowSubcommandHelp(c); err != nil {
				return err
			}
			fmt.Fprint(a.Out, "\nRecipes are short scripts on plain keys, to copy into an application:\n\n")
			return listScripts(a.Out, scripts.Recipes())
		},
		Subcommands: []*cli.Command{
			{
				Name:  "list",
				Usage: "print the name, keys, arguments and purpose of each function and recipe",
				Action: func(c *cli.Context) error {
					if err := noArgs(c); err != nil {
						return err
					}
					return listScripts(a.Out, append(all(), scripts.Recipes()...))
				},
			},
			{
				Name:      "show",
				Usage:     "print the source of a script, or of a function library by its name",
				ArgsUsage: "NAME",
				Action: func(c *cli.Context) error {
					if c.NArg() != 1 {
						return fmt.Errorf("scripts show takes one name")
					}
					source, err := sourceOf(c.Args().First())
					if err != nil {
						return err
					}
					_, err = io.WriteString(a.data, source)
					return err
				},
			},
			{
				Name:  "load",
				Usage: "load the scripts of all functions, or those named, with SCRIPT LOAD and print their SHA1",
				Description: "With --functions the libraries, or those named, are loaded with FUNCTION LOAD instead;\n" +
					"their functions are called with FCALL. A newer library on the server stays, unless --force is given.\n" +
					"Your own library of the same name always stays, and the bundled one is loaded as evald_NAME.",
				ArgsUsage: "[NAME...]",
				Flags: append([]cli.Flag{
					&cli.StringFlag{Name: "addr", Aliases: []string{"to"}, Usage: "the server: " + addressForms, Value: defaultAddr},
					&cli.BoolFlag{Name: "functions", Usage: "load function libraries"},
					&cli.BoolFlag{Name: "force", Usage: "with --functions, also replace a newer version"},
				}, accessFlags()...),
				Action: func(c *cli.Context) error {
					e, err := a.server(c, "addr")
					if err != nil {
						return err
					}
					if c.Bool("functions") {
						return loadLibraries(c, e, a.Out)
					}
					return loadScripts(c, e, a.Out)
				},
			},
			a.scriptsDumpCommand(),
		},
	}
}

// all returns every function, library by library.
func all() []scripts.Function {
	var list []scripts.Function
	for _, lib := range scripts.Libraries() {
		list = append(list, lib.Functions...)
	}
	return list
}

// fullName is the function's name with its library's before it.
func fullName(f scripts.Function) string { return f.Library + "/" + f.Name }

// find returns the functions of these names, or all functions if there are no names. A name may leave out
// the library, and then means a function before a recipe.
func find(names []string) ([]scripts.Function, error) {
	if len(names) == 0 {
		return all(), nil
	}
	var list []scripts.Function
	for _, name := range names {
		f, _, ok := scripts.LookupFunction(name[strings.LastIndexByte(name, '/')+1:])
		for _, recipe := range scripts.Recipes() {
			if name == fullName(recipe) || !ok && name == recipe.Name {
				f, ok = recipe, true
			}
		}
		if !ok || name != f.Name && name != fullName(f) {
			return nil, fmt.Errorf("no script %q, see evald scripts list", name)
		}
		list = append(list, f)
	}
	return list, nil
}

// sourceOf returns the source of the script, or else of the library, of that name.
func sourceOf(name string) (string, error) {
	found, err := find([]string{name})
	if err == nil {
		return found[0].Script, nil
	}
	for _, lib := range scripts.Libraries() {
		if lib.Name == name {
			return lib.Source, nil
		}
	}
	return "", err
}

func listScripts(w io.Writer, list []scripts.Function) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tKEYS\tARGV\tPURPOSE")
	for _, f := range list {
		purpose := f.Purpose
		if f.Deprecated != "" {
			purpose += " Deprecated: " + f.Deprecated
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", fullName(f), scripts.Usage(f.Keys), scripts.Usage(f.Args), purpose)
	}
	return t.Flush()
}

func loadScripts(c *cli.Context, e endpoint, w io.Writer) error {
	list, err := find(c.Args().Slice())
	if err != nil {
		return err
	}
	conn, err := e.dial(c.Context)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, f := range list {
		v, err := conn.Do("SCRIPT", "LOAD", f.Script)
		if err != nil {
			return fmt.Errorf("load %s: %w", fullName(f), err)
		}
		if v.String() != f.SHA1 {
			return fmt.Errorf("load %s: the server says SHA1 %s, the script has %s", fullName(f), v, f.SHA1)
		}
		fmt.Fprintf(w, "%s %s\n", f.SHA1, fullName(f))
	}
	return nil
}

func loadLibraries(c *cli.Context, e endpoint, w io.Writer) error {
	list := scripts.Libraries()
	if names := c.Args().Slice(); len(names) > 0 {
		list = nil
		for _, name := range names {
			i := slices.IndexFunc(scripts.Libraries(), func(lib scripts.Library) bool { return lib.Name == name })
			if i < 0 {
				return fmt.Errorf("no library %q", name)
			}
			list = append(list, scripts.Libraries()[i])
		}
	}
	conn, err := e.dial(c.Context)
	if err != nil {
		return err
	}
	defer conn.Close()
	for _, lib := range list {
		if !c.Bool("force") {
			have, err := loadedVersion(conn, lib)
			if err != nil {
				return fmt.Errorf("read the version of library %s (--force skips this): %w", lib.Name, err)
			}
			if scripts.CompareVersion(have) > 0 {
				fmt.Fprintf(w, "%s: kept version %s, which is newer than %s; --force replaces it\n", lib.Name, have, scripts.Version)
				continue
			}
		}
		if err := lib.Load(respclient.Libraries{Client: conn}, c.Bool("force")); err != nil {
			return fmt.Errorf("load library %s: %w", lib.Name, err)
		}
		fmt.Fprintf(w, "%s: %d functions\n", lib.Name, len(lib.Functions))
	}
	return nil
}

// loadedVersion returns the version of a bundled library on the server, or "" if it has none.
func loadedVersion(conn *respclient.Client, lib scripts.Library) (string, error) {
	v, err := conn.Do("FCALL_RO", lib.Name+"_version", "0")
	switch {
	case err == nil:
		return v.String(), nil
	case strings.Contains(err.Error(), "Function not found"), strings.Contains(err.Error(), "write flag"): // a user's function of that name
		return "", nil
	case !strings.Contains(err.Error(), "NOPERM"):
		return "", err
	}
	return lib.LoadedVersion(respclient.Libraries{Client: conn})
}
