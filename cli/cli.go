// Package cli is the command line: it turns flags into options, runs the commands and prints their results.
// Every failure is one line on standard error and exit code 1.
package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/version"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/lua"
)

// App is the environment of one invocation.
type App struct {
	In       io.Reader
	Out, Err io.Writer // during Run, they escape control characters
	Environ  []string  // as os.Environ
	// Serve runs a server until ctx ends.
	Serve func(ctx context.Context, o ServeOptions) error
	// IsParameter reports whether the server has a parameter of that name.
	IsParameter  func(name string) bool
	RedisVersion string // the version of Redis that the server is compatible with
	// Check verifies the store in a data directory that no server is using.
	Check func(dir string) (StoreReport, error)
	// CheckShards, if set, verifies that a data directory has all its shards, each in its place.
	CheckShards func(dir string) error
	// Recover makes the standalone data directory dir from the directory of a stopped cluster node.
	Recover func(from, dir string, skipLog bool) (Recovery, error)
	// RecoverShards, if set, plans and applies a recovery, for `evald restore` and `evald cluster recover`.
	RecoverShards func(context.Context, ShardRecovery) error
	RDB           transfer.RDBFormat
	// ReadConfig, if set, returns the parameters in a server's configuration file.
	ReadConfig func(file string) (map[string]string, error)
	// Commands returns every command that functions may call.
	Commands func() *command.Table
	// Codecs returns those of a server that has the libraries of a FUNCTION DUMP payload, which may be nil.
	Codecs func(libraries []byte) (engine.ModuleCodecs, error)
	// InspectModules loads the modules among some libraries, without a server.
	InspectModules func(sources []string) ([]*scripting.Inspected, error)
	// Bundle, if set, returns the bundled libraries, which a project's libraries may require.
	Bundle func() scripting.Bundle
	// Local starts a server in this process.
	Local func(o LocalOptions) (LocalServer, error)
	// LocalConsole, if set, serves the web console of a server from Local on a loopback port. Port 0 means any free one.
	LocalConsole func(s LocalServer, port int) (url string, stop func(), err error)

	warned *sync.Map // the warnings about settings that this Run has shown
	// data is standard output for JSON, code and the like. It is exact, unless it is a terminal.
	data io.Writer
}

// Run runs one command line, args[0] being the program's name, and returns the exit code.
func (a *App) Run(ctx context.Context, args []string) int {
	app := *a
	a, app.warned = &app, new(sync.Map)
	a.escapeOutput(false)
	var err error
	switch args = asRedisCLI(args); {
	case args[len(args)-1] == CompletionFlag:
		err = a.complete(args[1 : len(args)-1])
	case asRedis(args):
		err = a.runAsRedis(ctx, args)
	default:
		err = a.runCommand(ctx, args)
	}
	if err == nil {
		return 0
	}
	code := 1
	if exit := (exitCode{}); errors.As(err, &exit) {
		code, err = exit.code, exit.error
	}
	if err != nil {
		fmt.Fprintln(a.Err, "evald: "+reply.OneLine(err))
	}
	return code
}

// runCommand runs one of evald's own commands.
func (a *App) runCommand(ctx context.Context, args []string) error {
	if len(args) > 1 && args[1] == "help" { // evald help serve
		args = slices.Concat(args[:1], args[2:], []string{"--help"})
	}
	// urfave's own printing of errors and its exits are turned off: errors are printed here, once.
	app := &cli.App{
		Name:            "evald",
		Usage:           "a Redis-compatible server for running scripts",
		HideVersion:     true,
		HideHelpCommand: true,
		Reader:          a.In,
		Writer:          a.Out,
		ErrWriter:       io.Discard,
		ExitErrHandler:  func(*cli.Context, error) {},
		OnUsageError:    func(_ *cli.Context, err error, _ bool) error { return err },
		Action:          refuseUnknown,
		Commands:        a.commands(),
	}
	for _, c := range app.Commands {
		quiet(c)
	}
	return app.RunContext(ctx, flagsFirst(app.Commands, args))
}

// commands declares evald's own commands.
func (a *App) commands() []*cli.Command {
	return []*cli.Command{a.serveCommand(), a.promptCommand(), a.newCommand(), a.devCommand(), a.testCommand(), a.typesCommand(),
		a.generateCommand(), a.flattenCommand(), a.deployCommand(), a.profileCommand(), a.debugCommand(), a.replayCommand(),
		a.scriptsCommand(), a.clusterCommand(), a.backupCommand(), a.restoreCommand(), a.checkCommand(), a.importCommand(),
		a.exportCommand(), a.migrateCommand(), a.tzdataCommand(), a.recordCommand(), a.benchCommand(), a.verifyCommand(),
		a.completionCommand(), a.manualCommand(), a.versionCommand()}
}

// quiet makes a command and its subcommands return usage errors instead of printing help.
func quiet(c *cli.Command) {
	c.OnUsageError = func(_ *cli.Context, err error, _ bool) error { return err }
	c.HideHelpCommand = true
	for _, f := range c.Flags {
		if b, ok := f.(*cli.BoolFlag); ok {
			b.DisableDefaultText = true // it is always false
		}
	}
	for _, sub := range c.Subcommands {
		quiet(sub)
	}
	if c.Action == nil {
		c.Action = refuseUnknown
	}
}

// refuseUnknown is the action of a command that only groups others. It prints help, or names the command
// that does not exist.
func refuseUnknown(c *cli.Context) error {
	if !c.Args().Present() {
		return cli.ShowSubcommandHelp(c)
	}
	return fmt.Errorf("unknown command %q, see %s --help", c.Args().First(), strings.TrimSpace(c.Command.HelpName))
}

// noArgs refuses arguments of a command that takes none.
func noArgs(c *cli.Context) error {
	if c.Args().Present() {
		return fmt.Errorf("unexpected argument %q", c.Args().First())
	}
	return nil
}

func (a *App) versionCommand() *cli.Command {
	return &cli.Command{
		Name:  "version",
		Usage: "print the version",
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			return a.printVersion()
		},
	}
}

func (a *App) printVersion() error {
	text := fmt.Sprintf("evald %s %s %s/%s commit %s\n", version.Number, runtime.Version(), runtime.GOOS, runtime.GOARCH, version.Commit())
	if why := lua.CompilerObstacle(); why != "" {
		text += "Lua loops are interpreted instead of compiled: " + why + "\n"
	}
	_, err := io.WriteString(a.Out, text)
	return err
}

// defaultAddr is the address on which serve listens and to which the other commands connect.
const defaultAddr = "127.0.0.1:6379"

// errInterrupted replaces the context's own error, which would tell a user nothing.
var errInterrupted = errors.New("interrupted")
