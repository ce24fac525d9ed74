package server

import (
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting"
	"github.com/evald/evald/server/internal/transport"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/resp"
)

// console is the connection of a client whose script is in the debugger. The command that runs the script
// still lies in the connection's buffer. Therefore the console has a buffer of its own for the client's input.
type console struct {
	s  *Server
	c  *conn
	in resp.Reader
}

// consoleWait is how long, in ms, a console waits for input before the session checks its limits.
const consoleWait = 100

var (
	errDebugPipeline command.Error = "ERR SCRIPT DEBUG must be called outside a pipeline"
	errDebugReplies  command.Error = "ERR Scripts cannot be debugged while CLIENT REPLY is off"
	errDebugStream   command.Error = "ERR Scripts of this connection cannot be debugged"
)

// debugReady refuses SCRIPT DEBUG to a client that still has replies to get.
func (s *Server) debugReady(client command.Client) error {
	if c := client.(*conn); c.out.Unsent() > 0 {
		return errDebugPipeline
	}
	return nil
}

// openConsole begins a session with the client whose command is running.
func (s *Server) openConsole(client command.Client) (scripting.Console, error) {
	c := client.(*conn)
	switch {
	case c.Replies != 0:
		return nil, errDebugReplies
	case c.socket == nil || c != s.running.client:
		return nil, errDebugStream // its reader waits until the command has ended
	}
	c.flags &^= isBulk
	c.watch()
	s.busy.console = &console{s: s, c: c, in: resp.Reader{MaxBulk: s.config.ProtoMaxBulkLen}}
	return s.busy.console, nil
}

// Send replies the lines at once, each as a status. They still go out after the replies of earlier
// commands, and after everything that the script may have seen is durable.
func (o *console) Send(lines []string) {
	s, c := o.s, o.c
	if c.flags&closed != 0 {
		return
	}
	from := c.out.Mark()
	c.out.Writer().Array(len(lines))
	for _, l := range lines {
		c.out.Writer().Status(l)
	}
	s.gate.hold(c, from, s.commits.newest)
	s.clients.transmit(c)
	s.sockets.Flush()
}

// of reports whether o is the console of client c. o may be nil.
func (o *console) of(c *conn) bool { return o != nil && o.c == c }

// Next returns the client's next command. If none has come, it first serves other clients, as beside a long script.
func (o *console) Next() ([][]byte, error) {
	args, err := o.in.Next()
	if args != nil || err != nil {
		return args, err
	}
	o.in.Keep()
	if o.c.flags&closed != 0 {
		return nil, scripting.ErrConsoleClosed
	}
	if !o.s.scripts.YieldInSession(consoleWait) {
		o.s.serveBusy(consoleWait)
	}
	if o.c.flags&closed == 0 {
		o.s.clients.transmit(o.c) // replies that have become durable meanwhile
	}
	return o.in.Next()
}

// Close ends the session.
func (o *console) Close() {
	o.c.flags |= closeAfter
	o.s.busy.console = nil
}

// ready handles an event of the connection.
func (o *console) ready(ev poll.Event) {
	if ev.Writable && o.c.awaitsRoom() {
		o.c.flags &^= wantWrite
		o.c.watch()
		o.s.clients.transmit(o.c)
	}
	if ev.Readable && o.c.flags&closed == 0 {
		o.receive()
	}
}

// receive reads the client's input for the session. It closes the connection if too much of it waits:
// nobody types that much.
func (o *console) receive() {
	buf := o.in.Space(readSize)
	n, err := o.c.socket.Read(buf)
	switch {
	case transport.WouldBlock(err):
		return
	case n <= 0 || o.in.Pending()+n > maxConsoleInput:
		o.s.clients.close(o.c)
		return
	}
	o.in.Filled(n)
	o.c.received += uint64(n)
}

// maxConsoleInput is how many bytes may wait for the session.
const maxConsoleInput = 1 << 20
