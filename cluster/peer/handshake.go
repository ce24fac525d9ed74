package peer

import (
	"bufio"
	"cmp"
	"context"
	"crypto/ed25519"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/evald/evald/cluster"
)

// This file authenticates and encrypts a connection between two nodes.
//
//	dialer                                 listener
//	greeting: protocol versions   <---->   greeting
//	                   TLS 1.3 handshake               (with tls-cluster, TLS comes before the greetings)
//	salt, proof                    ---->
//	                              <----    proof
//
// crypto/tls has no pre-shared keys, and a certificate derived from the secret would let any dialer guess the secret
// offline. So the listener's certificate is a throwaway, and the proofs authenticate the session: each is an HMAC of
// keying material exported from it (RFC 5705), and is worthless in any other session.

// The versions of the peer protocol.
const (
	protocol = 3
	// refusedProtocol has the same handshake and hellos. A listener completes them only to tell the dialer why it is refused.
	refusedProtocol = 2
)

const (
	magic        = "evald"
	greetingSize = len(magic) + 2 + 32 // the oldest and newest version, and 32 reserved bytes
	proofSize    = 32
	proofTime    = 5 * time.Second // for the whole exchange
)

var (
	errSecret  = refused{"it has a different cluster-secret"}
	errForeign = refused{"it is not an evald node"}
	errTooOld  = refused{"it " + cluster.TooOld}
)

// handshaker is a node's side of its handshakes. Any goroutine may use it.
type handshaker struct {
	keys           *keyring
	oldest, newest byte        // protocol versions
	certified      *tls.Config // of tls-cluster, or nil
	anonymous      *tls.Config
	timeout        time.Duration
	alternate      *handshaker // the same with the keys of Options.AlternateSecret, or nil; see rotation.go
}

func newHandshaker(o Options) (*handshaker, error) {
	public, private, err := ed25519.GenerateKey(nil)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, private)
	if err != nil {
		return nil, err
	}
	h := &handshaker{keys: o.keys, oldest: refusedProtocol, newest: cmp.Or(o.newest, protocol), certified: o.TLS, anonymous: &tls.Config{
		Certificates:                []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: private}},
		InsecureSkipVerify:          true, // prove authenticates the session
		MinVersion:                  tls.VersionTLS13,
		SessionTicketsDisabled:      true,
		DynamicRecordSizingDisabled: true,
	}}
	h.timeout = proofTime
	if h.keys == nil {
		if h.keys, err = newKeyring(o.Secret, saltFor(o)); err != nil {
			return nil, err
		}
	}
	if o.AlternateSecret != "" && o.AlternateSecret != o.Secret {
		h.alternate, err = h.withSecret(o.AlternateSecret)
	}
	return h, err
}

// authenticate runs the handshake, and returns the connection to use from then on. A dialer names the other host.
func (h *handshaker) authenticate(ctx context.Context, nc net.Conn, host string, dialer bool) (*secured, error) {
	ctx, cancel := context.WithTimeout(ctx, h.timeout)
	defer cancel()
	if err := nc.SetDeadline(time.Now().Add(h.timeout)); err != nil {
		return nil, err
	}
	c := newSecured(nc)
	var inner net.Conn = &c.socket
	if h.certified != nil {
		inner = startTLS(inner, h.certified, host, dialer)
	}
	mine, theirs := make([]byte, greetingSize), make([]byte, greetingSize)
	copy(mine, append([]byte(magic), h.oldest, h.newest))
	err := greet(inner, mine, theirs, dialer)
	if err != nil {
		return nil, err
	}
	if c.version, err = h.negotiate(theirs[len(magic)], theirs[len(magic)+1]); err != nil {
		return nil, err
	}
	greetings := slices.Concat(mine, theirs)
	if !dialer {
		greetings = slices.Concat(theirs, mine)
	}
	// An orderly close tells the dialer that its secret is wrong. So until that is known, every other close resets the connection:
	// after a timeout, to admit another stranger, or because this process ends.
	c.resetOnClose(!dialer)
	if h.certified == nil {
		inner = startTLS(inner, h.anonymous, host, dialer)
	}
	c.stream = inner.(*tls.Conn)
	c.keys, err = h.prove(ctx, c.stream, greetings, dialer)
	if err == nil && c.keys.secret == "" {
		err = checkSameUser(nc)
	}
	if err == nil || errors.Is(err, errSecret) {
		c.resetOnClose(false)
	}
	if err != nil {
		return nil, err
	}
	c.reader, c.socket.reader = bufio.NewReader(c.stream), bufio.NewReaderSize(nc, 64<<10)
	return c, nc.SetDeadline(time.Time{})
}

func startTLS(nc net.Conn, config *tls.Config, host string, dialer bool) *tls.Conn {
	if !dialer {
		return tls.Server(nc, config)
	}
	config = config.Clone()
	config.ServerName = host
	return tls.Client(nc, config)
}

// greet exchanges the greetings. A listener does not answer what is no greeting.
func greet(nc net.Conn, mine, theirs []byte, dialer bool) error {
	if dialer {
		if _, err := nc.Write(mine); err != nil {
			return err
		}
	}
	if _, err := io.ReadFull(nc, theirs); err != nil {
		return fmt.Errorf("invalid peer greeting: %w", err)
	}
	if string(theirs[:len(magic)]) != magic {
		return errForeign
	}
	if !dialer {
		if _, err := nc.Write(mine); err != nil {
			return err
		}
	}
	return nil
}

// negotiate returns the newest version that this node shares with one that speaks those from first to last.
func (h *handshaker) negotiate(first, last byte) (byte, error) {
	switch {
	case last < h.oldest:
		return 0, errTooOld
	case first > h.newest:
		return 0, refusedf("it runs a newer evald (node protocol %d, this one has %d): upgrade this node", first, h.newest)
	}
	return min(last, h.newest), nil
}

// prove checks that both ends of a TLS session know a secret, and saw the same greetings. It returns the keys of that secret.
func (h *handshaker) prove(ctx context.Context, c *tls.Conn, greetings []byte, dialer bool) (*keyring, error) {
	if err := c.Handshake(); err != nil {
		return nil, err
	}
	state := c.ConnectionState()
	binding, err := state.ExportKeyingMaterial("EXPERIMENTAL evald peer", greetings, 32)
	if err != nil {
		return nil, err
	}
	salt := h.keys.salt
	if dialer {
		_, err = c.Write(salt[:])
	} else {
		_, err = io.ReadFull(c, salt[:])
	}
	if err != nil {
		return nil, err
	}
	derived := map[*keyring][]byte{}
	proven, err := h.exchangeProofs(c, dialer, func(k *keyring) (proofs, error) {
		key, err := k.key(ctx, salt)
		if err != nil {
			return proofs{}, err
		}
		derived[k] = key
		proof := func(role string) []byte {
			mac := hmac.New(sha256.New, key)
			mac.Write(append([]byte(role), binding...))
			return mac.Sum(nil)
		}
		return proofs{proof("dialer"), proof("listener")}, nil
	})
	if proven == nil {
		return nil, err
	}
	// The dialer has authenticated, even if the answer came too late.
	for k, key := range derived { // also one that did not match, or each connection of this dialer would wait for it
		k.remember(salt, key)
	}
	return proven, err
}

// proofs are what the two ends of one connection send if they know one secret.
type proofs struct{ dialer, listener []byte }

// exchangeProofs returns the keys of the secret that the other end has proved, also if sending the answer then fails. Its last call of
// compute was for these.
//
// The dialer's proof comes first, so that an unauthenticated dialer learns nothing that depends on a secret. A listener that
// refuses the proof closes the connection.
func (h *handshaker) exchangeProofs(nc net.Conn, dialer bool, compute func(*keyring) (proofs, error)) (*keyring, error) {
	if dialer {
		p, err := compute(h.keys)
		if err == nil {
			err = offerProof(nc, p)
		}
		if err != nil {
			return nil, err
		}
		return h.keys, nil
	}
	theirs := make([]byte, proofSize)
	if _, err := io.ReadFull(nc, theirs); err != nil {
		return nil, err
	}
	for _, k := range h.accepted() {
		p, err := compute(k)
		if err != nil {
			return nil, err
		}
		if hmac.Equal(theirs, p.dialer) {
			_, err := nc.Write(p.listener)
			return k, err
		}
	}
	return nil, errSecret
}

// offerProof is the dialer's half of exchangeProofs.
func offerProof(nc net.Conn, p proofs) error {
	if _, err := nc.Write(p.dialer); err != nil {
		return err
	}
	theirs := make([]byte, proofSize)
	switch _, err := io.ReadFull(nc, theirs); {
	case errors.Is(err, io.EOF):
		return errSecret
	case err != nil:
		return err
	case !hmac.Equal(theirs, p.listener):
		return errSecret
	}
	return nil
}
