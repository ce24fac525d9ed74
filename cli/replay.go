package cli

// This file has `evald replay`, which steps through a recorded failure.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/replay"
	"github.com/evald/evald/internal/reply"
	"github.com/evald/evald/project"
	"github.com/evald/evald/scripting"
)

func (a *App) replayCommand() *cli.Command {
	return &cli.Command{
		Name:      "replay",
		Usage:     "step through a recorded failure of a script, function or Lua command",
		ArgsUsage: "ID | FUNCTION | FILE.json",
		Description: "Enable recording with SCRIPT RECORD FUNCTION ON. ID comes from SCRIPT ERRORS; a name selects its newest\n" +
			"recorded error. The code runs in this process with the recorded replies. A file needs no server.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Name: "addr", Usage: "the server: " + addressForms, Value: defaultAddr},
			&cli.StringFlag{Name: "save", Usage: "write the recording to the new `FILE` instead of replaying it"},
		}, accessFlags()...),
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return errors.New("replay takes an id of SCRIPT ERRORS, a function or a file")
			}
			err := a.replay(c)
			if c.Context.Err() != nil {
				return errInterrupted
			} else if err != nil {
				return fmt.Errorf("replay %s: %w", c.Args().First(), err)
			}
			return nil
		},
	}
}

func (a *App) replay(c *cli.Context) error {
	recording, err := a.readRecording(c, c.Args().First())
	if err != nil {
		return err
	}
	if name := c.String("save"); name != "" {
		f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600) // it may hold secrets
		if err != nil {
			return err
		}
		_, err = f.WriteString(recording)
		return errors.Join(err, f.Close())
	}
	p, err := scripting.OpenReplay([]byte(recording))
	if err != nil {
		return err
	}
	conn, verdict := replay.Serve(p)
	defer conn.Close()
	defer context.AfterFunc(c.Context, func() { conn.Close() })()
	d := &debugScreen{App: a, conn: conn, replies: bufio.NewReader(conn), in: bufio.NewScanner(a.In),
		terminal: isTerminal(a.In) && isTerminal(a.Out),
		title: reply.Harmless(fmt.Sprintf("%s failed at %s UTC: %s", p.Name, p.Time.UTC().Format("2006-01-02 15:04:05.000"),
			p.Error)) + "\n"}
	if err := d.run("start"); err != nil || !d.replied {
		return err
	}
	return <-verdict
}

// readRecording reads a file, or asks the server.
func (a *App) readRecording(c *cli.Context, what string) (string, error) {
	info, err := os.Stat(what)
	if !c.IsSet("addr") && (err == nil && !info.IsDir() || strings.HasSuffix(what, ".json")) || strings.Contains(what, "/") {
		return project.ReadText(what)
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return "", err
	}
	server, err := e.dial(c.Context)
	if err != nil {
		return "", err
	}
	defer server.Close()
	if _, err := strconv.ParseInt(what, 10, 64); err != nil {
		if what, err = newestRecorded(server, what); err != nil {
			return "", err
		}
	}
	v, err := server.Do("SCRIPT", "RECORDING", what)
	return v.String(), err
}

// newestRecorded returns the id of a function's newest error that has a recording.
func newestRecorded(server *respclient.Client, name string) (string, error) {
	groups, err := server.Do("SCRIPT", "ERRORS") // not by name: a function may be called reset
	if err != nil {
		return "", err
	}
	for _, group := range groups.Array() {
		g := map[string]string{}
		for list := group.Array(); len(list) > 1; list = list[2:] {
			g[list[0].String()] = list[1].String()
		}
		if strings.EqualFold(g["name"], name) && g["recorded"] == "1" {
			return g["id"], nil
		}
	}
	return "", fmt.Errorf("no recorded failure: use SCRIPT RECORD %s ON, and wait for the next one", name)
}
