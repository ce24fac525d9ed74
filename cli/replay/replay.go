// Package replay serves the replay of a recording over the protocol of SCRIPT DEBUG, so that the debugger's client can show it.
package replay

import (
	"bufio"
	"net"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/resp"
)

// Serve runs p on a new goroutine, when the client has sent any command. verdict gets the result of p.Run.
func Serve(p *scripting.Replay) (client net.Conn, verdict <-chan error) {
	client, conn := net.Pipe()
	done := make(chan error, 1)
	go func() {
		defer conn.Close()
		c := console{conn, bufio.NewReader(conn)}
		if _, err := c.Next(); err != nil {
			done <- err
			return
		}
		out := resp.Writer{RESP3: p.Proto == 3}
		done <- p.Run(c, &out)
		conn.Write(out.Buf) // fails only if the client has left
	}()
	return client, done
}

type console struct {
	conn net.Conn
	in   *bufio.Reader
}

func (c console) Send(lines []string) {
	var out resp.Writer
	out.Array(len(lines))
	for _, line := range lines {
		out.Status(line)
	}
	c.conn.Write(out.Buf) // Next reports a closed connection
}

func (c console) Next() (args [][]byte, err error) {
	v, err := reply.Read(c.in)
	if err != nil {
		return nil, scripting.ErrConsoleClosed
	}
	for _, e := range v.Elems {
		args = append(args, []byte(e.Text))
	}
	return args, nil
}

func (console) Close() {}
