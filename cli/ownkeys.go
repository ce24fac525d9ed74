package cli

// This file lets `evald verify` and `evald test --redis` clean up a server without deleting the keys of other clients.

import (
	"context"
	"fmt"
	"net"
	"strings"

	"github.com/evald/evald/bench/monitorlog"
	"github.com/evald/evald/bench/ownkeys"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/project"
)

// trackKeys sets e.keys, which the caller must close. db is ownkeys.Selected or ownkeys.All.
func (a *App) trackKeys(ctx context.Context, e *endpoint, db int, libraries []project.File) (err error) {
	untracked, commands := *e, a.Commands()
	o := ownkeys.Options{Dial: untracked.openDatabase, DB: db,
		Writes: func(args []string) ([]string, bool) { return writtenKeys(commands, args) }}
	for _, lib := range libraries {
		o.Libraries = append(o.Libraries, lib.Name)
	}
	if e.keys, err = ownkeys.Start(ctx, o); err != nil {
		return fmt.Errorf("%s: %w", e.addr, err)
	}
	return nil
}

// adopt marks a new connection as this command's, if its keys are tracked.
func (e endpoint) adopt(conn net.Conn) (net.Conn, error) {
	if e.keys == nil {
		return conn, nil
	}
	return e.keys.Adopt(conn, nil)
}

// writtenKeys implements ownkeys.Options.Writes. Any argument of an unknown command may be a key.
func writtenKeys(commands *command.Table, args []string) (keys []string, writes bool) {
	words := make([][]byte, len(args))
	for i, arg := range args {
		words[i] = []byte(arg)
	}
	request := monitorlog.Request{Args: args}
	if !request.IsScript() && !strings.EqualFold(args[0], "fcall") {
		spec, _, err := commands.ResolveWithID(words)
		if err != nil {
			return args[1:], true
		}
		if spec.Flags&command.Write == 0 {
			return nil, false
		}
	}
	for _, key := range request.Keys(commands) {
		keys = append(keys, key.Name)
	}
	return keys, true
}

// removeOwnKeys is the last cleanup of a tracked server. It warns if keys remain.
func (a *App) removeOwnKeys(ctx context.Context, e endpoint, db int) error {
	left, err := e.keys.Remove(ctx, db)
	if left > 0 {
		fmt.Fprintf(a.Err, "warning: %s keeps %s that another client may have written: use a server without other clients, "+
			"or --flush to delete all keys\n", e.addr, number(left, "key"))
	}
	return err
}
