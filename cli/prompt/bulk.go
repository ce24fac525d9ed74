package prompt

// This file has --pipe: it sends what standard input has in the server's own protocol, as fast as the server takes it.

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/respclient"
)

// sendInput copies the input byte for byte, except for two forms of text that are not valid RESP: what begins with a byte order
// mark is decoded, and inline commands that end in CR get an LF. The server would take those for one long command.
func sendInput(to io.Writer, from io.Reader) error {
	in := bufio.NewReaderSize(textfile.NewReader(from), maxInline)
	first, err := in.ReadSlice('\n')
	if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
		return err
	}
	head := string(first)
	all := io.Reader(strings.NewReader(head))
	if err != io.EOF {
		all = io.MultiReader(all, in)
	}
	if line, _ := textfile.NewLines(strings.NewReader(head)).Next(); strings.HasPrefix(head, "*") ||
		len(line) >= len(strings.TrimRight(head, "\r\n")) {
		_, err := io.Copy(to, all)
		return err
	}
	for line, err := range textfile.NewLines(all).All() {
		if err == nil {
			_, err = io.WriteString(to, line+"\n")
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// maxInline is the length of the longest inline command that a server takes.
const maxInline = 64 << 10

// bulk sends the input, counts the replies, and prints the errors among them.
func (c *client) bulk(ctx context.Context) error {
	last := rand.Text()
	sent := make(chan error, 1)
	go func() {
		err := sendInput(c.conn, c.In)
		if err == nil {
			fmt.Fprintln(c.Out, "All data transferred. Waiting for the last reply...")
			// The empty line ends a command that is not complete. The reply to ECHO is then the last one.
			_, err = c.conn.Write(respclient.AppendCommand([]byte("\r\n"), "ECHO", last))
			if c.Patience > 0 {
				c.conn.SetReadDeadline(time.Now().Add(c.Patience))
			}
		}
		sent <- err
		if network := new(net.OpError); err != nil && !errors.As(err, &network) {
			c.conn.SetReadDeadline(time.Now()) // the input has failed, so the last reply will never come
		}
	}()
	replies, failed := 0, 0
	for ctx.Err() == nil {
		v, err := c.receive()
		if err != nil {
			select {
			case cause := <-sent:
				if cause != nil {
					err = fmt.Errorf("send standard input: %w", respclient.RootCause(cause))
				}
			default:
			}
			return fmt.Errorf("after %d replies, %d of them errors: %w", replies, failed, err)
		}
		if v.Kind == '$' && v.Text == last {
			break
		}
		replies++
		if isError(v) {
			failed++
			fmt.Fprintln(c.Err, v.Text)
		}
	}
	fmt.Fprintf(c.Out, "Last reply received from server.\nerrors: %d, replies: %d\n", failed, replies)
	if failed > 0 {
		return ErrFailed
	}
	return nil
}
