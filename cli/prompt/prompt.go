// Package prompt is `evald cli`: a client for people at a terminal and for scripts, with the options and outputs of
// redis-cli.
package prompt

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripts"
)

// Options say what to do. The zero value of a field stands for what redis-cli does without the option.
type Options struct {
	Server   Server
	In       io.Reader
	Out, Err io.Writer
	// Terminal is set if a person sits there: input and output are a terminal. Without Args there is a prompt then.
	Terminal *Terminal
	// OutTerminal says that a person reads the output, whatever the input is.
	OutTerminal bool
	// NoColour keeps colours from a terminal.
	NoColour bool

	Args     []string      // the command; without one the commands come from In
	Form     Form          // of replies
	Between  string        // stands between the elements of a raw reply
	After    string        // stands behind a reply
	Repeat   int           // how often Args are sent, -1 for ever
	Interval time.Duration // between two of these, and between two rounds of a report
	Follow   bool          // go where a cluster's node sends the client
	Fail     bool          // an error reply ends the program with code 1
	Pushes   *bool         // print messages of RESP3 that no command asked for; nil stands for doing it on a terminal

	KeyPrefix string // with a colon, is put before the keys of calls with named arguments

	Debug *Debug // Args are a script to debug; nil to run them

	History string // the file of the history, "" for none

	// Report runs something else than commands: scan, bigkeys, memkeys, hotkeys, stat, latency, latency-history, pipe or watch.
	Report   string
	Pattern  string        // the keys that a report visits, "" for all
	Samples  string        // the elements of a key that memkeys weighs, "" for the server's own number
	Patience time.Duration // how long pipe waits for the last reply, 0 for ever
}

// ErrFailed says that the server refused a command, and that this has been printed.
var ErrFailed = errors.New("the command failed")

// client is one run of the program.
type client struct {
	Options
	session
	form      Form            // never FormAuto
	assistant *assistant      // nil unless a person types
	out       output          // between Out and a Terminal
	replies   io.Writer       // Out, which escapes control characters, or its destination where replies must be exact
	shards    *remote.Cluster // that a report covers; nil for one server

	headers   *guide // for calls with named arguments; nil until one needs it
	headersAt time.Time
	headersOf string // the server's address
}

// newClient connects to the server.
func newClient(ctx context.Context, o Options) (*client, error) {
	c := &client{Options: o, form: o.Form}
	exact := o.Out
	if o.Terminal != nil {
		c.out.Writer, exact = o.Out, &c.out
	}
	c.Out, c.Err = termtext.NewWriter(exact), termtext.NewWriter(o.Err)
	c.replies = c.Out
	if !o.OutTerminal || o.Form == FormRaw {
		c.replies = exact
	}
	if c.form == FormAuto {
		c.form = FormRaw
		if o.OutTerminal {
			c.form = FormPerson
		}
	}
	show := o.OutTerminal
	if o.Pushes != nil {
		show = *o.Pushes
	}
	c.session = session{
		Server: o.Server,
		warn:   func(text string) { fmt.Fprintln(c.Err, "evald: "+text) },
		pushed: func(v reply.Value) {
			if show {
				c.print(nil, v)
			}
		},
	}
	return c, c.open(ctx)
}

// Run sends the command of o, or those that come from its input.
func Run(ctx context.Context, o Options) error {
	c, err := newClient(ctx, o)
	if err != nil {
		return err
	}
	defer c.close()
	if o.Report != "" {
		return c.report(ctx)
	}
	if o.Debug != nil {
		return c.debug(ctx)
	}
	if len(o.Args) == 0 {
		if o.Terminal != nil {
			return c.prompt(ctx)
		}
		return c.pipe(ctx, textfile.NewLines(c.In))
	}
	times := max(1, o.Repeat)
	for i := 0; i < times || o.Repeat < 0; i++ {
		if i > 0 && !ctxtime.Sleep(ctx, o.Interval) {
			return ctx.Err()
		}
		if err := c.once(ctx, o.Args); err != nil {
			return err
		}
	}
	return nil
}

func (c *client) report(ctx context.Context) (err error) {
	if !strings.HasPrefix(c.Report, "latency") && c.Report != "watch" {
		if c.shards, err = c.findShards(ctx); err != nil {
			return err
		}
	}
	switch c.Report {
	case "scan":
		return c.scan(ctx)
	case "bigkeys", "memkeys":
		return c.bigKeys(ctx, c.Report == "memkeys")
	case "hotkeys":
		return c.hotKeys(ctx)
	case "watch":
		return c.watchFunction(ctx, c.Args)
	case "stat":
		return c.stat(ctx)
	case "latency", "latency-history":
		return c.latency(ctx, c.Report == "latency-history")
	case "pipe":
		if c.shards != nil && len(c.shards.Owners()) > 1 {
			return errors.New("--pipe cannot route to shards: send one command per line without --pipe, or use evald import")
		}
		return c.bulk(ctx)
	}
	return fmt.Errorf("no report %q", c.Report)
}

// once runs a command that stands on the command line.
func (c *client) once(ctx context.Context, args []string) error {
	v, err := c.run(ctx, args)
	if err != nil {
		if errors.Is(err, errClosed) && strings.EqualFold(args[0], "shutdown") {
			return nil // a server that does so has no reply
		}
		return err
	}
	if c.Fail && isError(v) {
		fmt.Fprintln(c.Err, v.Text)
		return ErrFailed
	}
	return c.show(args, v)
}

// show prints the reply of a command, and then the messages that a subscription or MONITOR brings. These end with the
// connection.
func (c *client) show(args []string, v reply.Value) error {
	follow := subscribes(args[0]) && !isError(v)
	if follow && c.form != FormRaw && !strings.EqualFold(args[0], "monitor") {
		fmt.Fprintln(c.Out, "Reading messages... (press Ctrl-C to quit)")
	}
	c.print(args, v)
	for follow {
		v, err := c.receive()
		if err != nil {
			return err
		}
		c.print(args, v)
	}
	return nil
}

// pipe runs the commands that the lines of the input have.
func (c *client) pipe(ctx context.Context, in *textfile.Lines) error {
	failed, total := 0, 0
	for line, err := range in.All() {
		if err != nil {
			return fmt.Errorf("read commands: %w", err)
		}
		times, args, err := parseLine(line)
		if err != nil {
			fmt.Fprintln(c.Out, err)
			total, failed = total+1, failed+1
			continue
		}
		if len(args) == 0 {
			continue
		}
		if name := strings.ToLower(args[0]); name == "quit" || name == "exit" {
			break
		}
		for range times {
			v, err := c.run(ctx, args)
			if err != nil {
				return err
			}
			total++
			if isError(v) {
				failed++
			}
			if err := c.show(args, v); err != nil {
				return err
			}
		}
	}
	if c.Fail && failed > 0 {
		return fmt.Errorf("%d of %d commands failed", failed, total)
	}
	return nil
}

// run sends a command. It goes to the node that has the key with Follow, and among evald's shards unless that would
// break a transaction.
func (c *client) run(ctx context.Context, args []string) (reply.Value, error) {
	const most = 16 // a cluster that sends a client in circles does not keep it
	args, err := c.byName(ctx, args)
	if err != nil {
		return c.refuse(err)
	}
	for n := 0; ; n++ {
		v, err := c.do(args...)
		if err != nil {
			return v, err
		}
		follow := c.Follow
		if !follow && !c.inMulti && !c.watches && isError(v) && strings.HasPrefix(v.Text, "MOVED ") {
			follow = c.onShard(ctx)
		}
		c.note(args, v)
		if !follow || n == most {
			return v, nil
		}
		told, again, err := c.redirect(ctx, v)
		if err != nil || !again {
			return v, err
		}
		if len(c.Args) == 0 && (c.Follow || c.Terminal != nil) {
			fmt.Fprintln(c.Out, told)
		}
	}
}

// print prints the reply of a command; args are nil if there was none.
func (c *client) print(args []string, v reply.Value) {
	form, after := c.form, "\n"
	page := len(args) > 0 && !isError(v) && reply.IsReport(args)
	if page {
		form = FormRaw
	}
	text, isNamed := "", false
	if c.form == FormPerson {
		text, isNamed = c.named(args, v)
	}
	if !isNamed {
		text = form.format(v, c.Between)
	}
	if form == FormRaw {
		after = c.After
	}
	if page && strings.HasSuffix(text, "\n") {
		after = ""
	}
	io.WriteString(c.replies, text+after)
}

// named returns the reply of a function or of MODULE INSPECT for a person, with names. ok is false for everything else.
func (c *client) named(args []string, v reply.Value) (text string, ok bool) {
	if len(args) < 2 || !strings.EqualFold(args[0], "fcall") && !strings.EqualFold(args[0], "fcall_ro") {
		return inspected(args, v)
	}
	if c.assistant != nil {
		p, _ := c.assistant.function(args[1])
		return named(p, v)
	}
	name, _, _ := strings.Cut(args[1], "@") // a call id
	f, _, _ := scripts.LookupFunction(strings.ToLower(name))
	return named(f.Pattern, v)
}
