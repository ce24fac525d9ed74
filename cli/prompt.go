package cli

// This file has the options of `evald cli`, which are those of redis-cli.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/evald/evald/cli/line"
	"github.com/evald/evald/cli/prompt"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/wire/reply"
)

func (a *App) promptCommand() *cli.Command {
	return &cli.Command{
		Name:      "cli",
		Usage:     "send commands from the arguments, an interactive prompt or standard input",
		ArgsUsage: "[COMMAND [ARG...]]",
		Description: "Options, output and exit codes follow redis-cli. Options come before the command.\n" +
			"At the prompt, type help for help and press Tab to complete.",
		HideHelp: true, // its -h would stand in the way of the host's
		Flags:    slices.Concat(serverOptions(), accessFlags(), commandOptions(), reportOptions(), refusedOptions()),
		Action:   a.runPrompt,
	}
}

// serverOptions say which server is meant, and how to log in.
func serverOptions() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "addr", Aliases: []string{"u"}, Usage: "the server: " + addressForms, Value: defaultAddr},
		&cli.StringFlag{Name: "h", Usage: "the server's `HOST`"},
		&cli.StringFlag{Name: "p", Usage: "the server's `PORT`"},
		&cli.StringFlag{Name: "s", Usage: "the `PATH` of the server's Unix socket"},
		&cli.StringFlag{Name: "a", Aliases: []string{"pass"}, Usage: "log in with `PASSWORD`; REDISCLI_AUTH keeps it out of the shell's history"},
		&cli.BoolFlag{Name: "askpass", Usage: "ask for the password"},
		&cli.BoolFlag{Name: "no-auth-warning", Usage: "accepted for compatibility; the password of -a is hidden from ps"},
		&cli.IntFlag{Name: "n", Usage: "use database `N`"},
		&cli.BoolFlag{Name: "2", Usage: "use RESP2 (default, except with --json)"},
		&cli.BoolFlag{Name: "3", Usage: "use RESP3: replies have maps, sets and doubles"},
		&cli.BoolFlag{Name: "c", Usage: "follow a cluster's redirections to other nodes"},
	}
}

// commandOptions are about the command and its replies.
func commandOptions() []cli.Flag {
	return []cli.Flag{
		&cli.IntFlag{Name: "r", Usage: "send the command `N` times, -1 forever"},
		&cli.Float64Flag{Name: "i", Usage: "wait `SECONDS` between repetitions or reports"},
		&cli.BoolFlag{Name: "x", Usage: "take the last argument from standard input"},
		&cli.StringFlag{Name: "X", Usage: "replace the argument `TAG` with standard input"},
		&cli.BoolFlag{Name: "quoted-input", Usage: `interpret escapes in the arguments: '"\x00"'`},
		&cli.StringFlag{Name: "eval", Usage: "run the script in `FILE`; the arguments are its keys, a comma, and its arguments"},
		&cli.StringFlag{Name: "key-prefix", Usage: "put `PREFIX` and a colon before the keys of FCALL FUNCTION NAME=VALUE..."},
		&cli.BoolFlag{Name: "ldb", Usage: "debug the script of --eval: it stops at its first line"},
		&cli.BoolFlag{Name: "ldb-sync-mode", Usage: "like --ldb, but block other clients and keep the script's writes"},
		&cli.BoolFlag{Name: "e", Usage: "exit with code 1 on an error reply"},
		&cli.BoolFlag{Name: "raw", Usage: "print raw replies (default unless standard output is a terminal)"},
		&cli.BoolFlag{Name: "no-raw", Usage: "print replies with their types (default on a terminal)"},
		&cli.BoolFlag{Name: "csv", Usage: "print replies as CSV"},
		&cli.BoolFlag{Name: "json", Usage: "print replies as JSON"},
		&cli.BoolFlag{Name: "quoted-json", Usage: "print replies as JSON in ASCII, with other bytes as \\xHH"},
		&cli.StringFlag{Name: "d", Usage: "print `TEXT` between the elements of a raw reply", Value: "\n", DefaultText: "a new line"},
		&cli.StringFlag{Name: "D", Usage: "print `TEXT` after each raw reply", Value: "\n", DefaultText: "a new line"},
		&cli.StringFlag{Name: "show-pushes", Usage: "`yes` or no: print RESP3 push messages (default on a terminal)"},
		&cli.BoolFlag{Name: "help", Usage: "show this help"},
		&cli.BoolFlag{Name: "version", Aliases: []string{"v"}, Usage: "print the version"},
	}
}

// reportOptions run something else than a command.
func reportOptions() []cli.Flag {
	return []cli.Flag{
		&cli.BoolFlag{Name: "scan", Usage: "list the keys"},
		&cli.BoolFlag{Name: "bigkeys", Usage: "find the keys with the most elements"},
		&cli.BoolFlag{Name: "memkeys", Usage: "find the keys that use the most memory"},
		&cli.StringFlag{Name: "memkeys-samples", Usage: "sample `N` elements of each key, 0 for all"},
		&cli.BoolFlag{Name: "hotkeys", Usage: "find the most accessed keys (requires an LFU maxmemory-policy)"},
		&cli.StringFlag{Name: "pattern", Usage: "visit only the keys that match `PATTERN`"},
		&cli.StringFlag{Name: "quoted-pattern", Usage: "like --pattern, with escapes: '\"\\x00*\"'"},
		&cli.BoolFlag{Name: "watch", Usage: "print a function's reply whenever it changes: --watch FUNCTION NUMKEYS [KEY...] [ARG...]"},
		&cli.BoolFlag{Name: "stat", Usage: "print the server's load each second"},
		&cli.BoolFlag{Name: "latency", Usage: "measure the server's latency"},
		&cli.BoolFlag{Name: "latency-history", Usage: "like --latency, with a new line every 15 seconds"},
		&cli.BoolFlag{Name: "pipe", Usage: "send raw RESP from standard input and count the replies"},
		&cli.IntFlag{Name: "pipe-timeout", Usage: "wait `SECONDS` for the last reply of --pipe, 0 for no timeout", Value: 30},
	}
}

// instead says for the options of redis-cli that are not here what does the same.
func instead() map[string]string {
	return map[string]string{
		"cluster":           "use evald cluster, see evald cluster --help",
		"replica":           "use MONITOR to see commands, and evald export to copy the data",
		"slave":             "use MONITOR to see commands, and evald export to copy the data",
		"rdb":               "use evald export",
		"functions-rdb":     "use FUNCTION DUMP, or evald export for everything",
		"lru-test":          "use evald bench",
		"latency-dist":      "use --latency, or the histograms of LATENCY HISTOGRAM",
		"intrinsic-latency": "use a system tool such as cyclictest",
		"cacertdir":         "put the certificates into one file, for --cacert",
		"tls-ciphers":       "the server chooses the ciphers",
		"tls-ciphersuites":  "the server chooses the ciphers",
		"verbose":           "there is no verbose output",
	}
}

func refusedOptions() []cli.Flag {
	var list []cli.Flag
	for name := range instead() {
		list = append(list, &cli.BoolFlag{Name: name, Hidden: true})
	}
	return list
}

// runPrompt runs `evald cli`.
func (a *App) runPrompt(c *cli.Context) error {
	switch {
	case c.Bool("help"):
		return cli.ShowSubcommandHelp(c)
	case c.Bool("version"):
		_, err := fmt.Fprintf(a.Out, "redis-cli %s\n", a.RedisVersion)
		return err
	}
	for name, text := range instead() {
		if c.IsSet(name) {
			return fmt.Errorf("--%s is not supported: %s", name, text)
		}
	}
	o, err := a.promptOptions(c)
	if err != nil {
		return err
	}
	ctx := c.Context
	if o.Terminal != nil && (len(o.Args) == 0 || o.Debug != nil) && o.Report == "" {
		// Ctrl-C ends a command, and not the prompt.
		interrupt := make(chan os.Signal, 1)
		signal.Notify(interrupt, os.Interrupt)
		defer signal.Stop(interrupt)
		o.Terminal.Interrupt = interrupt
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(context.WithoutCancel(ctx), syscall.SIGTERM, syscall.SIGHUP)
		defer stop()
	}
	// Reads from the terminal and from the server do not end when the program is told to. So they run in a goroutine.
	done := make(chan error, 1)
	go func() { done <- prompt.Run(ctx, o) }()
	select {
	case err = <-done:
		if errors.Is(err, prompt.ErrFailed) {
			err = exitCode{code: 1}
		}
	case <-ctx.Done():
		if o.Report != "" { // it prints what it has found up to now
			select {
			case err = <-done:
				return err
			case <-time.After(time.Second):
			}
		}
		if o.Terminal != nil {
			o.Terminal.Restore()
		}
		return exitCode{code: 128 + int(syscall.SIGINT)} // as a shell counts it
	}
	return err
}

// promptOptions reads the command line.
func (a *App) promptOptions(c *cli.Context) (prompt.Options, error) {
	o := prompt.Options{In: a.In, Out: termtext.Unwrap(a.Out), Err: a.Err, OutTerminal: isTerminal(a.Out), NoColour: !bool(a.colour()),
		Between: c.String("d"), After: c.String("D"), Repeat: c.Int("r"), Interval: time.Duration(c.Float64("i") * float64(time.Second)),
		Follow: c.Bool("c"), Fail: c.Bool("e"), History: historyFile(a.Environ), Args: c.Args().Slice()}
	switch {
	case c.Bool("quoted-json"):
		o.Form = prompt.FormQuotedJSON
	case c.Bool("json"):
		o.Form = prompt.FormJSON
	case c.Bool("csv"):
		o.Form = prompt.FormCSV
	case c.Bool("no-raw"):
		o.Form = prompt.FormTyped
	case c.Bool("raw"):
		o.Form = prompt.FormRaw
	}
	if c.IsSet("show-pushes") {
		show := strings.HasPrefix(strings.ToLower(c.String("show-pushes")), "y")
		o.Pushes = &show
	}
	in, isFile := a.In.(*os.File)
	// A dumb terminal, such as that of an editor, edits lines itself.
	if isFile && isTerminal(a.In) && o.OutTerminal && variable(a.Environ, "TERM") != "dumb" {
		t, err := terminal(int(in.Fd()))
		if err != nil {
			return o, err
		}
		o.Terminal = &prompt.Terminal{Terminal: t}
	}
	if err := reportFlags(c, &o); err != nil {
		return o, err
	}
	var err error
	if o.Server, err = a.promptServer(c); err != nil {
		return o, err
	}
	o.Server.RESP3 = c.Bool("3") || (c.Bool("json") || c.Bool("quoted-json")) && !c.Bool("2")
	if c.Bool("ldb") || c.Bool("ldb-sync-mode") {
		if c.String("eval") == "" {
			return o, errors.New("--ldb debugs the script of --eval FILE")
		}
		o.Debug = &prompt.Debug{
			Sync: c.Bool("ldb-sync-mode"),
			Load: func() ([]string, error) { return a.evalFile(c.String("eval"), c.Args().Slice()) },
		}
		return o, nil
	}
	o.Args, err = a.promptArguments(c, o.Args)
	return o, err
}

// reportFlags reads which report is wanted, and of which keys.
func reportFlags(c *cli.Context, o *prompt.Options) error {
	for _, name := range []string{"scan", "bigkeys", "memkeys", "hotkeys", "stat", "latency", "latency-history", "pipe", "watch"} {
		if c.Bool(name) {
			o.Report = name
		}
	}
	o.Pattern, o.Samples, o.Patience = c.String("pattern"), c.String("memkeys-samples"), time.Duration(c.Int("pipe-timeout"))*time.Second
	o.KeyPrefix = c.String("key-prefix")
	if quoted := c.String("quoted-pattern"); quoted != "" {
		words, err := reply.Words(quoted)
		if err != nil || len(words) != 1 {
			return errors.New("--quoted-pattern is not one quoted word")
		}
		o.Pattern = words[0]
	}
	return nil
}

// terminal returns the terminal that a file is, which is in its own mode now.
func terminal(file int) (line.Terminal, error) {
	before, err := term.GetState(file)
	if err != nil {
		return line.Terminal{}, fmt.Errorf("read the terminal's mode: %w", err)
	}
	return line.Terminal{
		Raw: func() error {
			_, err := term.MakeRaw(file)
			return err
		},
		Restore: func() { term.Restore(file, before) },
		Width: func() int {
			columns, _, err := term.GetSize(file)
			if err != nil || columns == 0 {
				return 80
			}
			return columns
		},
	}, nil
}

// promptServer returns the server that the options name.
func (a *App) promptServer(c *cli.Context) (prompt.Server, error) {
	if c.IsSet("h") || c.IsSet("p") || c.IsSet("s") {
		if c.IsSet("addr") {
			return prompt.Server{}, errors.New("--addr cannot be combined with -h, -p or -s")
		}
		host, port, _ := net.SplitHostPort(defaultAddr)
		if c.IsSet("h") {
			host = c.String("h")
		}
		if c.IsSet("p") {
			port = c.String("p")
		}
		addr := net.JoinHostPort(host, port)
		if c.IsSet("s") {
			if addr = c.String("s"); !strings.Contains(addr, "/") {
				addr = "unix:" + addr
			}
		}
		if err := c.Set("addr", addr); err != nil {
			return prompt.Server{}, err
		}
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return prompt.Server{}, err
	}
	if c.IsSet("a") {
		e.password = c.String("a")
	}
	if c.Bool("askpass") {
		in, ok := a.In.(*os.File)
		if !ok || !isTerminal(in) {
			return prompt.Server{}, errors.New("--askpass needs a terminal: use the variable REDISCLI_AUTH")
		}
		fmt.Fprint(a.Err, "Please input password: ")
		password, err := term.ReadPassword(int(in.Fd()))
		fmt.Fprintln(a.Err)
		if err != nil {
			return prompt.Server{}, fmt.Errorf("read the password: %w", err)
		}
		e.password = string(password)
	}
	s := prompt.Server{Addr: e.addr, User: e.user, Password: e.password, DB: max(0, e.db)}
	if c.IsSet("n") {
		s.DB = c.Int("n")
	}
	s.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		node := e // several goroutines dial
		node.addr = addr
		return node.connect(ctx)
	}
	return s, nil
}

// promptArguments returns the command with what files and standard input add to it.
func (a *App) promptArguments(c *cli.Context, args []string) ([]string, error) {
	if c.Bool("quoted-input") {
		for i, arg := range args {
			words, err := reply.Words(arg)
			if err != nil || len(words) != 1 {
				return nil, fmt.Errorf("argument %q is not one quoted word", arg)
			}
			args[i] = words[0]
		}
	}
	if file := c.String("eval"); file != "" {
		var err error
		if args, err = a.evalFile(file, args); err != nil {
			return nil, err
		}
	}
	tag := c.String("X")
	if !c.Bool("x") && tag == "" {
		return args, nil
	}
	if len(args) == 0 {
		return nil, errors.New("-x and -X need a command")
	}
	text, err := io.ReadAll(a.In)
	if err != nil {
		return nil, fmt.Errorf("read standard input: %w", err)
	}
	if tag == "" {
		return append(args, string(text)), nil
	}
	i := slices.Index(args, tag)
	if i < 0 {
		return nil, fmt.Errorf("no argument matches the -X tag %q", tag)
	}
	args[i] = string(text)
	return args, nil
}

// evalFile returns the command that runs the script in a file. A comma stands between the keys and the other arguments.
func (a *App) evalFile(file string, args []string) ([]string, error) {
	script, err := a.readSource(file)
	if err != nil {
		return nil, fmt.Errorf("--eval: %w", err)
	}
	keys, rest, err := splitCall(scriptHeader(file, script), args)
	if err != nil {
		return nil, fmt.Errorf("--eval: %w", err)
	}
	return slices.Concat([]string{"EVAL", script, strconv.Itoa(len(keys))}, keys, rest), nil
}

// historyFile returns where the history of the prompt is, by redis-cli's variable or in the home directory.
func historyFile(environ []string) string {
	if file := variable(environ, "REDISCLI_HISTFILE"); file != "" {
		return file
	}
	if home := variable(environ, "HOME"); home != "" {
		return filepath.Join(home, ".evald_history")
	}
	return ""
}

// variable looks a variable up as os.Getenv does.
func variable(environ []string, name string) string {
	for _, v := range environ {
		if value, ok := strings.CutPrefix(v, name+"="); ok {
			return value
		}
	}
	return ""
}
