package prompt

// This file has the prompt: it reads commands from a terminal, and outlives interrupted commands and restarted servers.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/evald/evald/cli/line"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/wire/respclient"
)

// Terminal is the terminal of a person.
type Terminal struct {
	line.Terminal
	// Interrupt gets Ctrl-C while a command runs. It ends the command, and not the program.
	Interrupt <-chan os.Signal
}

// prompt runs the commands that a person enters, until the person leaves.
func (c *client) prompt(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.assistant = &assistant{guide: newGuide(), ctx: ctx, server: func() Server { return c.session.Server }}
	go c.assistant.load(ctx, c.session.Server)
	past := openHistory(c.History)
	editor := line.New(c.In, c.Out, c.terminal())
	editor.NoColour = c.NoColour
	editor.History, editor.Hint, editor.Complete = past.lines, c.assistant.hint, c.assistant.complete
	for {
		if c.RESP3 {
			c.alive() // prints the messages that have come meanwhile
		}
		text, err := c.read(editor)
		if errors.Is(err, line.ErrInterrupted) || errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read command: %w", err)
		}
		times, args, err := parseLine(text)
		if strings.TrimSpace(text) != "" && !hasSecret(text) {
			editor.History = past.add(text)
		}
		if err != nil {
			fmt.Fprintln(c.Out, err)
			continue
		}
		if len(args) == 0 {
			continue
		}
		if len(args) == 1 && strings.EqualFold(args[0], "auth") {
			if args, err = askLogin(editor); err != nil {
				continue
			}
		}
		leave, own := c.local(ctx, args)
		if leave {
			return nil
		}
		for n := 0; n < times && !own && c.interact(ctx, args); n++ {
		}
	}
}

// terminal returns the terminal for the editor. A Ctrl-C from before a line is not for the command on it.
func (c *client) terminal() line.Terminal {
	t := c.Terminal.Terminal
	raw := t.Raw
	t.Raw = func() error {
		err := raw()
		c.interrupted()
		return err
	}
	return t
}

// read reads a line. Ctrl-C begins it anew. On an empty line the first Ctrl-C may have been meant for a command that has
// just ended, so only the second returns line.ErrInterrupted.
func (c *client) read(editor *line.Editor) (string, error) {
	for warned := false; ; {
		text, err := "", line.ErrInterrupted
		if !c.interrupted() { // it came when the editor did not read
			text, err = editor.Read(c.promptText())
		}
		if !errors.Is(err, line.ErrInterrupted) || text == "" && warned {
			return text, err
		}
		if warned = text == ""; warned {
			fmt.Fprintln(c.Out, "press Ctrl-C again to quit")
		}
	}
}

// askLogin makes AUTH of a name and a password that nobody can read over a shoulder.
func askLogin(editor *line.Editor) ([]string, error) {
	user, err := editor.Read("user (default): ")
	if err != nil {
		return nil, err
	}
	password, err := editor.ReadSecret("password: ")
	return respclient.Login(user, password), err
}

// local runs the commands that the client has itself.
func (c *client) local(ctx context.Context, args []string) (leave, own bool) {
	switch strings.ToLower(args[0]) {
	case "exit", "quit":
		return true, true
	case "help", "?":
		c.assistant.help(c.Out, args[1:])
		return false, true
	case "connect":
		c.move(ctx, args[1:])
		return false, true
	case "--watch":
		c.watchAtPrompt(ctx, args[1:])
		return false, true
	case "clear":
		io.WriteString(c.Out, termtext.ClearScreen())
		return false, true
	}
	return false, false
}

// move connects to another server. It does not get the login of this one.
func (c *client) move(ctx context.Context, args []string) {
	if len(args) == 0 || len(args) > 2 {
		fmt.Fprintln(c.Out, "usage: connect HOST [PORT]")
		return
	}
	c.User, c.Password, c.DB, c.Addr = "", "", 0, args[0]
	if len(args) == 2 {
		c.Addr = net.JoinHostPort(args[0], args[1])
	} else if !strings.Contains(c.Addr, ":") {
		c.Addr = net.JoinHostPort(args[0], "6379")
	}
	if err := c.open(ctx); err != nil {
		fmt.Fprintln(c.Out, err)
		return
	}
	go c.assistant.load(c.assistant.ctx, c.session.Server)
}

// open connects. At a terminal Ctrl-C ends the attempt.
func (c *client) open(ctx context.Context) error {
	if c.Terminal == nil {
		return c.connect(ctx)
	}
	running, stop := c.watch(ctx)
	err := c.connect(running)
	if stop() {
		c.drop()
		return fmt.Errorf("connect to %s: interrupted", c.Addr)
	}
	return err
}

// reconnect opens a new connection for the next command, and reports whether that may be sent.
func (c *client) reconnect(ctx context.Context) bool {
	lost := c.inMulti
	err := c.open(ctx)
	if first := c.Options.Server.Addr; err != nil && c.Follow && c.Addr != first {
		c.Addr = first // a node of the cluster is lost, which the others know
		err = c.open(ctx)
	}
	if err != nil {
		fmt.Fprintln(c.Out, err)
		return false
	}
	if lost {
		fmt.Fprintln(c.Out, "reconnected: the transaction was discarded, start it again")
	}
	return !lost
}

// interact runs one command, which Ctrl-C interrupts. If the server has gone since the last one, it connects again first.
// It reports whether the command has run to its end.
func (c *client) interact(ctx context.Context, args []string) bool {
	if !c.alive() && !c.reconnect(ctx) {
		return false
	}
	running, stop := c.watch(ctx)
	began := time.Now()
	v, err := c.run(running, args)
	took := time.Since(began)
	if err == nil {
		err = c.show(args, v)
	}
	interrupted := stop()
	if err == nil && !interrupted {
		if took > slow {
			fmt.Fprintf(c.Out, "(%.2fs)\n", took.Seconds())
		}
		if !isError(v) {
			c.learn(args)
		}
		return !isError(v)
	}
	c.drop()
	switch {
	case interrupted:
		fmt.Fprintln(c.Out)
		if runsScript(args[0]) {
			fmt.Fprintln(c.Out, "the script may still be running: SCRIPT KILL or FUNCTION KILL ends it")
		}
		if err := c.open(ctx); err != nil {
			fmt.Fprintln(c.Out, err)
		}
	case errors.Is(err, errClosed) && strings.EqualFold(args[0], "shutdown"):
	default:
		fmt.Fprintln(c.Out, err.Error()+": the command may have run")
	}
	return false
}

// slow is how long a command takes before the prompt tells.
const slow = 500 * time.Millisecond

// learn asks the server again for what it offers, if a command may have changed what the prompt knows.
func (c *client) learn(args []string) {
	switch strings.ToLower(args[0]) {
	case "auth", "hello":
		go c.assistant.load(c.assistant.ctx, c.session.Server)
	case "function":
		go c.assistant.loadFunctions(c.assistant.ctx, c.session.Server, loading)
	case "fcall", "fcall_ro":
		if _, known := c.assistant.function(args[1]); !known {
			go c.assistant.loadFunctions(c.assistant.ctx, c.session.Server, loading)
		}
	}
}

// output is what commands print to. After stop it swallows the rest: a person who interrupts does not want the other million
// keys.
type output struct {
	io.Writer
	stopped atomic.Bool
}

func (o *output) Write(b []byte) (int, error) {
	const piece = 4 << 10
	for rest := b; len(rest) > 0 && !o.stopped.Load(); {
		n, err := o.Writer.Write(rest[:min(piece, len(rest))])
		if err != nil {
			return len(b) - len(rest) + n, err
		}
		rest = rest[n:]
	}
	return len(b), nil
}

// interrupted reports whether Ctrl-C was pressed, once.
func (c *client) interrupted() bool {
	select {
	case <-c.Terminal.Interrupt:
		return true
	default:
		return false
	}
}

// watch closes the connection if the user interrupts, which ends whatever waits for the server. stop ends the watch.
func (c *client) watch(ctx context.Context) (running context.Context, stop func() (interrupted bool)) {
	running, cancel := context.WithCancel(ctx)
	done, result := make(chan struct{}), make(chan bool)
	go func() {
		select {
		case <-c.Terminal.Interrupt:
			c.out.stopped.Store(true)
			cancel()
			c.close()
			result <- true
		case <-done:
			result <- false
		}
	}()
	return running, func() bool {
		close(done)
		defer cancel()
		defer c.out.stopped.Store(false)
		return <-result
	}
}

func runsScript(command string) bool {
	switch strings.ToLower(command) {
	case "eval", "evalsha", "eval_ro", "evalsha_ro", "fcall", "fcall_ro":
		return true
	}
	return false
}

// promptText shows where the next command goes: address, database, and whether it is queued.
func (c *client) promptText() string {
	if c.conn == nil {
		return "not connected> "
	}
	p := c.Addr
	if c.DB != 0 {
		p += "[" + strconv.Itoa(c.DB) + "]"
	}
	if c.inMulti {
		p += "(TX)"
	}
	return p + "> "
}
