package peer

// Rotation of the secret. A node may have a second, alternate secret. As a listener it accepts a proof of either. As a dialer it
// proves its own secret first, and if that is refused, dials again with the alternate. So two nodes connect in both directions
// if they share any secret.
//
// A dialer does not remember which secret a node took. That costs a second handshake during a rotation, but a connection then uses
// the alternate only if one of its ends lacks the other's main secret. AlternatePeers relies on this. A listener that drops a
// handshake for another reason can cause a false report, which errs on the safe side.
//
// Any goroutine may use what is in this file.

import (
	"slices"
	"sync"
	"syscall"
)

// withSecret returns a handshaker that differs from h only in its secret.
func (h *handshaker) withSecret(secret string) (*handshaker, error) {
	keys, err := newKeyring(secret, h.keys.salt)
	if err != nil {
		return nil, err
	}
	keys.deriving = h.keys.deriving // unauthenticated dialers still get one core in total
	other := *h
	other.keys = keys
	return &other, nil
}

// accepted returns the keys of the secrets that a dialer may prove.
func (h *handshaker) accepted() []*keyring {
	if h.alternate == nil {
		return []*keyring{h.keys}
	}
	return []*keyring{h.keys, h.alternate.keys}
}

// noteSecret records a connection if the alternate secret has authenticated it.
func (t *Transport) noteSecret(c *secured, theirs hello) {
	if c.keys == t.handshaker.keys || c.raw == nil {
		return
	}
	t.alternates.add(theirs.Addr(), c.raw)
	t.log.printf("the connection with %s uses cluster-secret-alternate", theirs.Addr())
}

// AlternatePeers returns the sorted client addresses of the nodes that have an open connection by Options.AlternateSecret.
func (t *Transport) AlternatePeers() []string { return t.alternates.peers() }

// alternateConns holds the sockets that the alternate secret has authenticated, by the address of the other node. A connection has
// many owners that may close it, so closed ones are found by asking the socket.
type alternateConns struct {
	mu     sync.Mutex
	byPeer map[string][]syscall.RawConn
}

func (a *alternateConns) add(peer string, socket syscall.RawConn) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.byPeer == nil {
		a.byPeer = map[string][]syscall.RawConn{}
	}
	a.byPeer[peer] = append(slices.DeleteFunc(a.byPeer[peer], isClosed), socket)
}

func (a *alternateConns) peers() (list []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for peer, sockets := range a.byPeer {
		if a.byPeer[peer] = slices.DeleteFunc(sockets, isClosed); len(a.byPeer[peer]) == 0 {
			delete(a.byPeer, peer)
		} else {
			list = append(list, peer)
		}
	}
	slices.Sort(list)
	return list
}

// isClosed reports whether this process has closed the socket. It makes no system call.
func isClosed(socket syscall.RawConn) bool { return socket.Control(func(uintptr) {}) != nil }
