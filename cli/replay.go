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

	"github.com/evald/evald/cli/replay"
	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/scripting/luasource"
	"github.com/evald/evald/scripting/project"
)

func (a *App) replayCommand() *cli.Command {
	return &cli.Command{
		Name:      "replay",
		Usage:     "step through a recorded failure of a script, function or Lua command",
		ArgsUsage: "ID | NAME | FILE.json",
		Description: "Enable recording with SCRIPT RECORD FUNCTION ON. ID comes from SCRIPT ERRORS; a name selects its newest\n" +
			"recorded error. The code runs in this process with the recorded replies. A file needs no server.\n" +
			"A name is looked up on all shards, an ID on the one that --addr names.",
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
	name, given := p.Name, c.Args().First()
	if isSHA1 := len(name) == 40 && luasource.IsHex(name); isSHA1 && !luasource.IsHex(given) { // a recording has only a script's SHA1
		name = given
	}
	conn, verdict := replay.Serve(p)
	defer conn.Close()
	defer context.AfterFunc(c.Context, func() { conn.Close() })()
	d := &debugScreen{App: a, conn: conn, replies: bufio.NewReader(conn), in: textfile.NewLines(a.In),
		terminal: isTerminal(a.In) && isTerminal(a.Out), lines: debugLines{own: name},
		title: fmt.Sprintf("%s failed at %s UTC: %s\n", name, p.Time.UTC().Format("2006-01-02 15:04:05.000"), p.Error)}
	if err := d.run("start"); err != nil || !d.replied {
		return err
	}
	return <-verdict
}

// readRecording reads a file, or asks the server.
func (a *App) readRecording(c *cli.Context, what string) (string, error) {
	info, err := os.Stat(what)
	exists, json := err == nil && !info.IsDir(), strings.HasSuffix(what, ".json") // a Lua command's name can end so, too
	if exists && json || (exists || json) && !c.IsSet("addr") || strings.Contains(what, "/") && (exists || json) {
		return project.ReadText(what)
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return "", err
	}
	if _, err := strconv.ParseInt(what, 10, 64); err != nil {
		if e, what, err = newestRecorded(c.Context, e, what); err != nil {
			return "", err
		}
	}
	v, err := e.do(c.Context, "SCRIPT", "RECORDING", what)
	return v.String(), err
}

// newestRecorded returns the shard and the id of a function's newest error that has a recording.
func newestRecorded(ctx context.Context, e endpoint, name string) (at endpoint, id string, err error) {
	servers, err := e.leaders(ctx)
	if err != nil {
		return e, "", err
	}
	newest := -1
	for _, server := range servers {
		groups, err := server.do(ctx, "SCRIPT", "ERRORS") // not by name: a function may be called reset
		if err != nil {
			return e, "", err
		}
		for _, group := range groups.Array() {
			g := respclient.Fields(group)
			short := len(name) >= 6 && len(g["name"].String()) == 40 && strings.HasPrefix(g["name"].String(), name)
			matches := strings.EqualFold(g["name"].String(), name) || g["label"].String() == name || short
			if matches && g["recorded"].Integer() == 1 && g["last_ms"].Integer() > newest {
				at, id, newest = server, g["id"].String(), g["last_ms"].Integer()
			}
		}
	}
	if id == "" && len(servers) > 1 {
		err = fmt.Errorf("no recorded failure: use SCRIPT RECORD %s ON on the leader of each of the %d shards, and wait for the next one",
			name, len(servers))
	} else if id == "" {
		err = fmt.Errorf("no recorded failure: use SCRIPT RECORD %s ON, and wait for the next one", name)
	}
	return at, id, err
}
