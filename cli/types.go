package cli

// This file has `evald types`, which tells editors what functions can call.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/scripting/project"
	"github.com/evald/evald/scripting/types"
	"github.com/evald/evald/scripts"
)

// typesFolder is where the descriptions stand. Its name begins with a dot, so that they are no functions of the project.
const typesFolder = ".evald/types"

// editorFile has the settings of the Lua language server.
const editorFile = ".luarc.json"

const editorSettings = `{
  "$schema": "https://raw.githubusercontent.com/LuaLS/vscode-lua/master/setting/schema.json",
  "runtime.version": "Lua 5.1",
  "runtime.builtin": {"io": "disable", "os": "disable", "package": "disable", "debug": "disable"},
  "workspace.library": ["` + typesFolder + `"],
  "workspace.checkThirdParty": false
}
`

func (a *App) typesCommand() *cli.Command {
	return &cli.Command{
		Name:      "types",
		Usage:     "write editor type stubs for redis.call, cjson and a directory's libraries",
		ArgsUsage: "[DIR]",
		Description: "The stubs are for the Lua language server, which VS Code, Neovim and others use. Run the command again\n" +
			"when a library's exports, a module's types or the included files change.",
		Action: func(c *cli.Context) error {
			if c.NArg() > 1 {
				return errors.New("types takes one directory")
			}
			dir := "."
			if c.NArg() == 1 {
				dir = c.Args().First()
			}
			return a.writeTypes(dir)
		},
	}
}

func (a *App) writeTypes(dir string) error {
	p, err := a.readProject(dir)
	if err != nil {
		return err
	}
	folder := filepath.Join(dir, typesFolder)
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	if err := a.describe(p, folder); err != nil {
		return err
	}
	settings := filepath.Join(dir, editorFile)
	old, err := textfile.ReadFile(settings)
	switch {
	case errors.Is(err, os.ErrNotExist):
		err = os.WriteFile(settings, []byte(editorSettings), 0o644)
	case err == nil && !strings.Contains(string(old), typesFolder):
		fmt.Fprintf(a.Out, "%s already exists: add \"%s\" to its \"workspace.library\"\n", settings, typesFolder)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(a.Out, "%s written: open the directory in an editor with the Lua language server\n", folder)
	return err
}

// describe writes the descriptions into a folder.
func (a *App) describe(p *project.Project, folder string) error {
	var sources []string
	for _, f := range slices.Concat(p.Libraries, p.Scripts, p.Tests) {
		sources = append(sources, f.Source)
	}
	files := types.Files(a.Commands(), required(p.Libraries))
	files["includes.lua"] = types.Includes(sources)
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// required returns the libraries that redis.require finds: those of a folder, and the bundled ones that they do not hide.
func required(own []project.File) (list []types.Library) {
	for _, lib := range own {
		list = append(list, types.Library{Name: lib.Name, Source: lib.Source})
	}
	for _, lib := range scripts.Libraries() {
		if !slices.ContainsFunc(own, func(f project.File) bool { return f.Name == lib.Name }) {
			list = append(list, types.Library{Name: lib.Name, Source: outline(lib)})
		}
	}
	return list
}

// outline returns the source of a library that exports the functions of a bundled one, without their code.
func outline(lib scripts.Library) string {
	var b strings.Builder
	b.WriteString("local parts = {}\n")
	for _, f := range lib.Functions {
		fmt.Fprintf(&b, "-- %s\n-- @param keys string[] %s\n", f.Purpose, scripts.Usage(f.Keys))
		if len(f.Args) == 0 {
			fmt.Fprintf(&b, "function parts.%s(keys) end\n", f.Name)
			continue
		}
		fmt.Fprintf(&b, "-- @param args (string|number)[] %s\nfunction parts.%s(keys, args) end\n", scripts.Usage(f.Args), f.Name)
	}
	return b.String() + "redis.export(parts)\n"
}
