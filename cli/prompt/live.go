package prompt

// This file has --watch, which prints the reply of a function whenever it changes.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/ctxtime"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	watchUsage   = "usage: --watch FUNCTION NUMKEYS [KEY...] [ARG...]"
	watchSilence = 3 * time.Second // after which the server is probed, and after which an unanswered probe ends the connection
	watchRetry   = 200 * time.Millisecond
)

var watchRetryable = regexp.MustCompile(`^(MOVED|TRYAGAIN|CLUSTERDOWN|MASTERDOWN|LOADING|BUSY Redis) `)

// liveWatch is one run of --watch.
type liveWatch struct {
	*client
	call    []string // as FCALL_RO
	channel string
	seen    string // the last message
	shown   int
	lost    bool // the user has been told of a lost connection
}

// watchFunction prints a function's replies until ctx ends, or Repeat times. The words may begin with FCALL_RO.
func (c *client) watchFunction(ctx context.Context, words []string) error {
	if len(words) > 0 && (strings.EqualFold(words[0], "fcall_ro") || strings.EqualFold(words[0], "fcall")) {
		words = words[1:]
	}
	call, err := c.byName(ctx, append([]string{"FCALL_RO"}, words...))
	if err != nil {
		return err
	}
	if words = call[1:]; len(words) < 2 {
		return errors.New(watchUsage)
	}
	n, err := strconv.Atoi(words[1])
	if err != nil || n < 0 || n > len(words)-2 {
		return errors.New(watchUsage)
	}
	if _, err := c.ask("PUBSUB", "LIVE", "0"); err != nil && !strings.HasPrefix(err.Error(), "NOPERM") {
		return fmt.Errorf("--watch needs a server with live queries: %w", err)
	}
	w := &liveWatch{client: c, call: call, channel: reply.LiveChannel(words[0], words[2:2+n], words[2+n:])}
	for first := c.Addr; ; {
		err := w.listen(ctx)
		var refusal serverError
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil, errors.Is(err, ErrFailed), errors.As(err, &refusal) && !watchRetryable.MatchString(string(refusal)):
			return err
		case !w.lost:
			w.lost = true
			c.warn(err.Error() + "; subscribing again")
		}
		c.drop()
		if !ctxtime.Sleep(ctx, watchRetry) {
			return nil
		}
		c.Addr = first // the node of a redirect may be gone
	}
}

// listen subscribes once.
func (w *liveWatch) listen(ctx context.Context) error {
	if w.conn == nil {
		if err := w.connect(ctx); err != nil {
			return err
		}
	}
	defer w.closeWhenDone(ctx)()
	if err := w.send([]string{"SUBSCRIBE", w.channel}); err != nil {
		return err
	}
	for w.Repeat <= 0 || w.shown < w.Repeat {
		v, err := w.await()
		if err != nil {
			return err
		}
		if _, again, err := w.redirect(ctx, v); again && err == nil {
			if err := w.send([]string{"SUBSCRIBE", w.channel}); err != nil {
				return err
			}
		} else if isError(v) {
			return serverError(v.Text)
		} else if len(v.Elems) == 3 && v.Elems[0].Text == "message" {
			if err := w.update(v.Elems[2].Text); err != nil {
				return err
			}
		}
	}
	return nil
}

// await returns the next reply or message, and fails if the server does not even answer PING.
func (w *liveWatch) await() (reply.Value, error) {
	for probed := false; ; probed = true {
		w.conn.SetReadDeadline(time.Now().Add(watchSilence))
		_, err := w.in.Peek(1)
		w.conn.SetReadDeadline(time.Time{})
		switch {
		case !errors.Is(err, os.ErrDeadlineExceeded):
			return w.receive()
		case probed:
			return reply.Value{}, fmt.Errorf("%s does not answer", w.Addr)
		}
		if err := w.send([]string{"PING"}); err != nil {
			return reply.Value{}, err
		}
	}
}

func (w *liveWatch) update(message string) error {
	v, err := reply.LiveMessage(message)
	switch {
	case err != nil:
		return serverError(err.Error())
	case isError(v) && watchRetryable.MatchString(v.Text):
		return serverError(v.Text)
	case isError(v) && w.Fail:
		fmt.Fprintln(w.Err, v.Text)
		return ErrFailed
	}
	if w.lost = false; message == w.seen {
		return nil
	}
	if w.form == FormPerson {
		fmt.Fprintln(w.Out, "--", time.Now().Format("15:04:05.000"))
	}
	w.print(w.call, v)
	w.seen, w.shown = message, w.shown+1
	return nil
}

// watchAtPrompt runs --watch until Ctrl-C, and leaves the session as it was.
func (c *client) watchAtPrompt(ctx context.Context, words []string) {
	if c.inMulti {
		fmt.Fprintln(c.Out, "--watch cannot run inside a transaction")
		return
	}
	if !c.alive() && !c.reconnect(ctx) {
		return
	}
	addr := c.Addr
	running, stop := c.watch(ctx)
	err := c.watchFunction(running, words)
	if stop() {
		fmt.Fprintln(c.Out)
	} else if err != nil {
		fmt.Fprintln(c.Out, err)
	}
	c.Addr = addr
	c.drop()
	c.reconnect(ctx)
}
