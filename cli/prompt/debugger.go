package prompt

// This file has --ldb: a session with the server's debugger of scripts.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/evald/evald/cli/line"
	"github.com/evald/evald/internal/termtext"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/reply"
)

// Debug says that Args are a script, which is to stop at its first line.
type Debug struct {
	// Sync makes the server wait for the session, and keep what the script writes.
	Sync bool
	// Load returns the command with the script as it is now, for the debugger's command restart.
	Load func() ([]string, error)
}

const debuggerIntroduction = `Lua debugging session started, please use:
quit    -- End the session.
restart -- Restart the script in debug mode again.
help    -- Show Lua script debugging commands.

`

// debug runs a session. When it ends, the commands that follow are the server's again.
func (c *client) debug(ctx context.Context) error {
	in := textfile.NewLines(c.In)
	read := in.Next
	if c.Terminal != nil {
		c.In = bufio.NewReader(c.In) // the prompt after the session continues where this editor ends
		editor := line.New(c.In, c.Out, c.Terminal.Terminal)
		read = func() (string, error) {
			text, err := editor.Read("lua debugger> ")
			if strings.TrimSpace(text) != "" {
				editor.History = append(editor.History, text)
			}
			return text, err
		}
	}
	for again := true; again; {
		args, err := c.Debug.Load()
		if err != nil {
			return err
		}
		if again, err = c.debugOnce(args, read); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, line.ErrInterrupted) {
				return nil
			}
			return err
		}
		if err := c.connect(ctx); err != nil { // the server ends the connection with the session
			return err
		}
	}
	if c.Terminal != nil {
		return c.prompt(ctx)
	}
	if c.Form == FormAuto {
		c.form = FormTyped // as redis-cli does
	}
	return c.pipe(ctx, in)
}

// debugOnce runs the script once. again says that the user wants it to begin anew.
func (c *client) debugOnce(args []string, read func() (string, error)) (again bool, err error) {
	mode := "YES"
	if c.Debug.Sync {
		mode = "SYNC"
	}
	if err := c.must("SCRIPT", "DEBUG", mode); err != nil {
		return false, err
	}
	v, err := c.do(args...)
	if err != nil {
		return false, err
	}
	if isError(v) {
		c.print(args, v)
		return false, nil
	}
	io.WriteString(c.Out, debuggerIntroduction)
	for begun := false; ; begun = true {
		if ended := c.debugLines(v); ended {
			fmt.Fprintln(c.Out)
			if !begun {
				fmt.Fprintln(c.Out, "Eval debugging session can't start:")
			}
			if v, err = c.receive(); err == nil {
				fmt.Fprintln(c.Out, Typed(v))
			}
			if !begun {
				return false, io.EOF
			}
			kept := " -- dataset changes rolled back"
			if c.Debug.Sync {
				kept = ""
			}
			fmt.Fprintf(c.Out, "\n(Lua debugging session ended%s)\n\n", kept)
			return false, nil
		}
		words := []string{}
		for len(words) == 0 {
			text, err := read()
			if err != nil {
				return false, err
			}
			if words, err = reply.Words(text); err != nil {
				fmt.Fprintln(c.Out, err)
			}
		}
		switch strings.ToLower(words[0]) {
		case "quit", "exit":
			return false, io.EOF
		case "restart":
			fmt.Fprintln(c.Out)
			return true, nil
		}
		if v, err = c.do(words...); err != nil {
			return false, err
		}
	}
}

// debugLines prints what the debugger says. ended says that the script has ended, and that its reply follows.
func (c *client) debugLines(v reply.Value) (ended bool) {
	if !v.IsAggregate() {
		c.print(nil, v)
		return false
	}
	return slices.ContainsFunc(v.Elems, func(e reply.Value) bool {
		if e.Text == "<endsession>" {
			return true
		}
		color := ""
		switch {
		case !c.OutTerminal || c.NoColour:
		case strings.HasPrefix(e.Text, "->"):
			color = "33" // the line that runs next
		case strings.HasPrefix(e.Text, "<error>"):
			color = "31"
		case strings.HasPrefix(e.Text, "<"): // a value, a call or its reply
			color = "35"
		}
		if color == "" {
			fmt.Fprintln(c.Out, e.Text)
		} else {
			fmt.Fprintln(c.Out, termtext.Paint(color, e.Text))
		}
		return false
	})
}
