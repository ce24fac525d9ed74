package transport

// A Transport is the server's end of one client's connection.
type Transport interface {
	// Send takes a prefix of b, and returns its length. If it is short, or Blocked is true, the transport reports when it has room
	// again. An error means that the client has gone.
	Send(b []byte) (taken int, err error)
	// Blocked reports whether output that it has taken moves on only by another call of Send.
	Blocked() bool
	// Unsent returns how many bytes it has taken and still holds in this process.
	Unsent() int
	// Watch says whether the loop wants more input, and whether it waits for room.
	Watch(input, room bool)
	// Close ends the connection. Unless discard is set, it first tries to deliver what it has taken.
	Close(discard bool)
}

// None is the transport of a client without a connection. It drops all output.
type None struct{}

// Send implements Transport.
func (None) Send(b []byte) (int, error) { return len(b), nil }

// Blocked implements Transport.
func (None) Blocked() bool { return false }

// Unsent implements Transport.
func (None) Unsent() int { return 0 }

// Watch implements Transport.
func (None) Watch(_, _ bool) {}

// Close implements Transport.
func (None) Close(bool) {}
