package cli

// This file has `evald bench --monitor`, which takes the workload from a saved MONITOR log.

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/bench"
	"github.com/evald/evald/internal/tool/monitorlog"
	"github.com/evald/evald/internal/wire/reply"
)

// benchMonitor sets the requests of o, and of old if two directories are compared. One connection keeps the order of the log.
func (a *App) benchMonitor(c *cli.Context, o, old *bench.Options) error {
	current, err := a.scriptsIn(c.String("dir"))
	if err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	previous, err := a.scriptsIn(c.String("against"))
	if err != nil {
		return fmt.Errorf("--against: %w", err)
	}
	if old != nil && current == nil {
		return errors.New("--monitor with --against needs --dir, the directory of the new scripts")
	}
	log, err := a.readMonitorLog(c.String("monitor"))
	if err != nil {
		return fmt.Errorf("--monitor: %w", err)
	}
	log.DropCallIDs()
	scripts, unknown := log.Identify(slices.Concat(current, previous))
	fmt.Fprintf(a.Err, "%s: %s\n", c.String("monitor"), log.Summary())
	if len(unknown) > 0 {
		fmt.Fprintf(a.Err, "warning: neither the log nor --dir has the text of %s, such as %s\n", number(len(unknown), "script"),
			reply.Harmless(strings.Join(unknown[:min(3, len(unknown))], ", ")))
		if !c.Bool("allow-skipped") {
			return fmt.Errorf("%s would be skipped: put the scripts in --dir, or use --allow-skipped", number(log.UnknownCalls(), "script call"))
		}
	}
	if len(log.Databases) > 1 {
		fmt.Fprintf(a.Err, "warning: the log uses %d databases, and all its commands are sent to one\n", len(log.Databases))
	}
	if old == nil {
		current = nil // the scripts run as they were recorded
	}
	if err := log.Fill(o, scripts, current); err != nil {
		return fmt.Errorf("--monitor: %w", err)
	}
	o.FreshRounds = !o.Keep
	if o.Clients == 0 {
		o.Clients = 1
	}
	if o.Requests == 0 && o.Duration == 0 {
		o.Requests = len(o.Replay)
	}
	if old == nil {
		return nil
	}
	*old = *o
	return log.Fill(old, scripts, previous)
}

func (a *App) readMonitorLog(name string) (*monitorlog.Log, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	log, err := monitorlog.Read(f, a.Commands())
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return log, nil
}

// scriptsIn returns the scripts of a directory, or nil for "".
func (a *App) scriptsIn(dir string) (scripts []monitorlog.Script, err error) {
	if dir == "" {
		return nil, nil
	}
	p, err := a.readProject(dir)
	if err != nil {
		return nil, err
	}
	if len(p.Scripts) == 0 {
		return nil, fmt.Errorf("no script in %s", dir)
	}
	for _, f := range p.Scripts {
		scripts = append(scripts, monitorlog.Script{Name: f.ScriptName(), Source: f.Source})
	}
	return scripts, nil
}
