package cli

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/ctxtime"
)

func (a *App) canStopCommand(flags []cli.Flag) *cli.Command {
	return &cli.Command{Name: "can-stop", Usage: "wait until a node can stop without loss of service", ArgsUsage: "HOST:PORT",
		Description: "Exits with 0 once every shard on that machine has a majority of ready voters without it. Stop one node at a time.",
		Flags: append([]cli.Flag{&cli.DurationFlag{Name: "timeout", Usage: "give up after this `TIME`, such as 5m; 0s checks once",
			DefaultText: "wait forever"}}, flags...),
		Action: a.canStop}
}

func (a *App) canStop(c *cli.Context) error {
	node, _, _ := strings.Cut(bracketIPv6(c.Args().First()), "@")
	if _, _, err := net.SplitHostPort(node); err != nil || c.NArg() != 1 {
		return errors.New("can-stop takes the HOST:PORT of one node, after the options")
	}
	e, err := a.server(c, "addr")
	if err != nil {
		return err
	}
	for began, said := time.Now(), ""; ; {
		err := remote.Dial(e.openNode).CanStop(c.Context, e.addr, clientAddress(c.Context, e, node))
		if err == nil {
			fmt.Fprintln(a.Out, node+" can stop")
			return nil
		}
		if !errors.As(err, new(remote.NeededError)) || c.IsSet("timeout") && time.Since(began) >= c.Duration("timeout") {
			return fmt.Errorf("%s cannot stop: %w", node, err)
		}
		if why := strings.Map(dropDigit, err.Error()); why != said { // progress is no news
			said = why
			fmt.Fprintf(a.Out, "waiting: %v\n", err)
		}
		if !ctxtime.Sleep(c.Context, 200*time.Millisecond) {
			return c.Context.Err()
		}
	}
}

func dropDigit(r rune) rune {
	if '0' <= r && r <= '9' {
		return -1
	}
	return r
}
