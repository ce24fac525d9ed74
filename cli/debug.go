package cli

// This file has `evald debug`, which steps through a script. It speaks the protocol of SCRIPT DEBUG, so Redis's debugger
// works too.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cli/prompt"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting/ldb"
	"github.com/evald/evald/scripting/project"
)

func (a *App) debugCommand() *cli.Command {
	return &cli.Command{
		Name:      "debug",
		Usage:     "step through a script, function or Lua command and inspect its variables",
		ArgsUsage: "FILE|NAME [KEY...] [, ARG...] | FILE|NAME NAME=VALUE... | COMMAND [ARG...]",
		Description: "Separate keys from arguments with \" , \", as in redis-cli --eval, or name them as the header does.\n" +
			"NAME is a function, or a script on the server. Writes are rolled back at the end.\n" +
			"Use a development server: commands that use the same keys wait. Debugging a function requires evald.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms, Value: defaultAddr},
			&cli.BoolFlag{Name: "keep", Usage: "keep the script's writes"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() == 0 {
				return fmt.Errorf("debug takes a file or function, its keys, a comma and its arguments")
			}
			if err := a.debug(c); err != nil {
				return fmt.Errorf("debug: %w", err)
			}
			return nil
		},
	}
}

func (a *App) debug(c *cli.Context) error {
	what, words := c.Args().First(), c.Args().Tail()
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	source, err := a.readSource(what)
	if errors.Is(err, os.ErrNotExist) && !strings.ContainsAny(what, "\\ ") && !strings.HasSuffix(what, ".lua") {
		if source = servedScript(c.Context, e, what); source != "" || !strings.Contains(what, "/") {
			err = nil
		}
	}
	if err != nil {
		return err
	}
	if project.LibraryName(source) != "" {
		return fmt.Errorf("%s is a function library: load it, and debug one of its functions by name", what)
	}
	script, header := source, scriptHeader(what, source)
	if source == "" {
		script = "#!lua function=" + what
		if allNamed(words) || len(words) == 0 {
			if header, err = functionHeader(c.Context, what, nil, &e); err != nil && len(words) > 0 {
				return err
			}
		}
	}
	if header == nil && allNamed(words) {
		fmt.Fprintf(a.Err, "%s has no valid header with @key or @arg, so %q is passed as it is\n", what, words[0])
	}
	if header != nil {
		header = new(header.CalledBy(e.user))
	}
	keys, args, err := splitCall(header, words)
	if err != nil {
		return err
	}
	call := slices.Concat([]string{"EVAL", script, strconv.Itoa(len(keys))}, keys, args)
	err = a.debugOn(c, e, call)
	if to, ok := remote.ParseRedirect(e.addr, fmt.Sprint(err)); ok && !to.Ask {
		err = a.debugOn(c, e.at(to.Addr), call)
	}
	if c.Context.Err() != nil {
		return errInterrupted
	}
	if err != nil && source == "" && strings.Contains(err.Error(), "Invalid script shebang") {
		return fmt.Errorf("no such file %s, and Redis cannot debug functions", what)
	}
	return err
}

// servedScript returns the source of the script that evald knows by a name or SHA1, or "".
func servedScript(ctx context.Context, e endpoint, name string) string {
	v, err := e.do(ctx, "SCRIPT", "SHOW", name)
	if err != nil || project.LibraryName(v.String()) != "" {
		return ""
	}
	return v.String()
}

func (a *App) debugOn(c *cli.Context, e endpoint, call []string) error {
	conn, err := e.openDatabase(c.Context)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(c.Context, func() { conn.Close() })()
	mode := "YES"
	if c.Bool("keep") {
		mode = "SYNC"
	}
	d := &debugScreen{
		App: a, conn: conn, replies: bufio.NewReader(conn), in: textfile.NewLines(a.In),
		terminal: isTerminal(a.In) && isTerminal(a.Out), lines: debugLines{own: c.Args().First()},
	}
	if v, err := d.do("SCRIPT", "DEBUG", mode); err != nil {
		return err
	} else if v.Kind == '-' {
		return errors.New(v.Text)
	}
	return d.run(call...)
}

// debugScreen shows a debug session. After each stop it shows the source around the line and the variables.
type debugScreen struct {
	*App
	conn     net.Conn
	replies  *bufio.Reader
	in       *textfile.Lines
	terminal bool
	begun    bool // the script has stopped at its first line
	ended    bool
	failed   bool // the script has stopped at an error
	replied  bool // it has run to its end
	lines    debugLines
	title    string // a line above the source, or ""
}

const debugKeys = `Enter  run this line, then stop     c         continue to the next breakpoint or the end
b N    break at line N (-N: clear)  e CODE    evaluate Lua, such as e #KEYS
t      show the stack trace         r COMMAND run a server command
w      list the whole source        q         abort the script and roll back
`

const debugIncludes = "b FILE:N breaks in another file than the current one\n"

func (d *debugScreen) keys() string {
	if d.lines.origins != nil {
		return debugKeys + debugIncludes
	}
	return debugKeys
}

func (d *debugScreen) run(script ...string) error {
	lines, err := d.ask(script...)
	if err != nil || d.ended {
		return d.result(lines, err)
	}
	d.begun = true
	if _, err := d.ask("catch"); err != nil { // Redis answers that it has no such command
		return err
	}
	if _, err := d.ask("statements"); err != nil { // likewise
		return err
	}
	listing, err := d.ask("whole")
	if err != nil {
		return err
	}
	d.lines.learn(listing)
	lines = d.lines.translate(lines)
	if !d.terminal {
		fmt.Fprint(d.Out, d.title, d.keys())
	}
	d.stopped(lines)
	for {
		if d.terminal {
			fmt.Fprint(d.Out, d.colour().Dim("Enter: next line  c: continue  e CODE: evaluate  q: stop  ?: more")+"\ndebug> ")
		}
		typed, err := d.in.Next()
		if err != nil {
			if err != io.EOF {
				return fmt.Errorf("read commands: %w", err)
			}
			if d.failed {
				return d.result(d.ask("continue"))
			}
			return nil
		}
		words, err := debugWords(typed)
		if err == nil {
			words, err = d.lines.command(words)
		}
		if err != nil {
			fmt.Fprintln(d.Out, err)
			continue
		}
		if words[0] == "help" {
			fmt.Fprint(d.Out, d.keys())
			continue
		}
		goesOn := slices.Contains([]string{"s", "step", "n", "next", "c", "continue", "abort"}, words[0])
		lines, err := d.ask(words...)
		if words[0] == "inspect" && len(lines) == 1 && lines[0] == ldb.UnknownCommand {
			words[0] = "eval" // Redis's, which does not see local variables
			lines, err = d.ask(words...)
		}
		if err == nil && d.ended && words[0] == "abort" {
			_, err = reply.Read(d.replies)
			fmt.Fprintln(d.Out, "stopped")
			return err
		}
		if err != nil || d.ended {
			return d.result(lines, err)
		}
		if goesOn {
			d.stopped(lines)
		} else {
			d.show(lines)
		}
	}
}

func (d *debugScreen) do(words ...string) (reply.Value, error) {
	if _, err := d.conn.Write(respclient.AppendCommand(nil, words...)); err != nil {
		return reply.Value{}, err
	}
	return reply.Read(d.replies)
}

// debugWords returns the command of the debugger that a line stands for.
func debugWords(line string) ([]string, error) {
	if code, ok := strings.CutPrefix(strings.TrimSpace(line), "e "); ok {
		return []string{"inspect", code}, nil // its quotes belong to Lua
	}
	words, err := reply.Words(line)
	if err != nil {
		return nil, err
	}
	if len(words) == 0 {
		return []string{"step"}, nil
	}
	switch words[0] {
	case "?", "h":
		words[0] = "help"
	case "q", "quit", "exit":
		words[0] = "abort"
	}
	return words, nil
}

// ask sends a command to the debugger and returns the lines of its answer. The last ones come with the end of the session.
func (d *debugScreen) ask(words ...string) ([]string, error) {
	v, err := d.do(words...)
	if err != nil {
		return nil, err
	}
	if v.Kind == '-' { // it has not begun
		return nil, errors.New(v.Text)
	}
	var lines []string
	for _, e := range v.Elems {
		if e.Text == ldb.EndSession {
			d.ended = true
			continue
		}
		lines = append(lines, e.Text)
	}
	return d.lines.translate(lines), nil
}

// stopped shows where the script is.
func (d *debugScreen) stopped(said []string) {
	if d.terminal {
		fmt.Fprint(d.Out, termtext.ClearScreen(), d.title)
	}
	for _, line := range said {
		d.failed = d.failed || stoppedFor(line, ldb.ReasonError)
		heading := d.lines.origins != nil && line == d.lines.name(d.lines.current)+":"
		current := strings.HasPrefix(line, ldb.MarkCurrent) || strings.HasPrefix(line, ldb.MarkCurrentBreakpoint)
		if !heading && !current && !stoppedFor(line, ldb.ReasonStep) {
			fmt.Fprintln(d.Out, line)
		}
	}
	source, err := d.ask("list")
	if err != nil || d.ended {
		return
	}
	d.show(source)
	variables, err := d.ask("print")
	if err != nil || d.ended {
		return
	}
	fmt.Fprintln(d.Out)
	d.show(variables)
}

// stoppedFor reports whether a line of the debugger announces a stop with this reason.
func stoppedFor(line, reason string) bool {
	place, why, _ := strings.Cut(line, ldb.Reason)
	return strings.HasPrefix(place, ldb.Stopped) && strings.HasPrefix(why, reason)
}

func (d *debugScreen) show(lines []string) {
	for _, line := range lines {
		line = strings.TrimPrefix(strings.TrimPrefix(line, ldb.Value), ldb.ReturnValue)
		if !strings.HasPrefix(line, "(for ") { // Lua's own variables of a loop
			fmt.Fprintln(d.Out, line)
		}
	}
}

// result shows the last lines and the reply to the script, which come when the session has ended.
func (d *debugScreen) result(lines []string, err error) error {
	if err != nil {
		return err
	}
	d.show(lines)
	v, err := reply.Read(d.replies)
	if err != nil {
		return err
	}
	if v.Kind == '-' && !d.begun {
		return errors.New(v.Text)
	}
	d.replied = true
	fmt.Fprintln(d.Out, "the script has ended. Its reply:")
	fmt.Fprintln(d.Out, prompt.Typed(v))
	return nil
}
