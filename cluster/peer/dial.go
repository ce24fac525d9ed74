package peer

// Opening a connection to another node: name lookup, TCP and authentication. Any goroutine may dial.

import (
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/evald/evald/cluster"
	"github.com/evald/evald/internal/redial"
)

// dialTime bounds a TCP connect, and so the round trip between two nodes. It is short because the name may have a new address by then.
const dialTime = 2 * time.Second

// reach connects to a node, and calls greet, which exchanges the hellos. If that fails, it closes the connection and tries the other
// addresses of the name, because one may be outdated. ctx bounds all this, and life the connection.
func (t *Transport) reach(ctx, life context.Context, n cluster.Node, greet func(*secured) error) error {
	hosts, err := t.names.Addresses(ctx, n.Host)
	var refusal error // says more than a failed connect to another address
	for len(hosts) > 0 {
		var nc net.Conn
		var i int
		if nc, i, err = redial.First(ctx, hosts, strconv.Itoa(n.Peer()), dialTime); err != nil {
			break
		}
		refusal = t.handshaker.dial(ctx, own(life, nc), n.Host, greet)
		if alternate := t.handshaker.alternate; alternate != nil && errors.Is(refusal, errSecret) {
			if nc, _, err = redial.First(ctx, hosts[i:i+1], strconv.Itoa(n.Peer()), dialTime); err != nil {
				refusal = cause(err) // a node that dies in the handshake seems to refuse the secret
			} else {
				refusal = alternate.dial(ctx, own(life, nc), n.Host, greet)
			}
		}
		if refusal == nil {
			return nil
		}
		hosts = slices.Delete(slices.Clone(hosts), i, i+1)
	}
	if refusal != nil {
		return refusal
	}
	return cause(err)
}

// dial runs the dialer's handshake on nc, and then greet. If either fails, it closes nc.
func (h *handshaker) dial(ctx context.Context, nc net.Conn, host string, greet func(*secured) error) error {
	defer context.AfterFunc(ctx, func() { nc.Close() })()
	c, err := h.authenticate(ctx, nc, host, true)
	if err == nil {
		err = greet(c)
	}
	if err != nil {
		nc.Close()
	}
	return err
}

func address(host string, port int) string { return net.JoinHostPort(host, strconv.Itoa(port)) }

// cause takes the cause out of a network error, whose other parts repeat the address.
func cause(err error) error {
	var op *net.OpError
	if errors.As(err, &op) {
		return op.Err
	}
	return err
}
