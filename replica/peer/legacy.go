package peer

import (
	"bufio"
	"crypto/aes"
	"crypto/cipher"
	"crypto/ecdh"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
)

// This file is peer protocol 1, which evald 0.1 speaks. It exists only for rolling upgrades and rollbacks.
//
// Proofs and record keys derive from the secret, an X25519 exchange and both greetings. So if the greetings of two
// newer nodes are altered to select this protocol, the proofs fail.

const (
	legacySalt = "evald: between nodes"
	recordSize = 32 << 10
)

var errTampered = errors.New("peer message failed its integrity check")

// legacy runs the handshake after the greetings. It returns the encrypted stream, and the keys of the secret that was proved.
func (h *handshaker) legacy(nc net.Conn, own *ecdh.PrivateKey, theirs, greetings []byte, dialer bool) (*records, *keyring, error) {
	public, err := ecdh.X25519().NewPublicKey(theirs[greetingSize-32:])
	if err != nil {
		return nil, nil, errForeign
	}
	shared, err := own.ECDH(public)
	if err != nil {
		return nil, nil, errForeign
	}
	var derived [4][]byte
	proven, err := h.exchangeProofs(nc, dialer, func(k *keyring) (_ proofs, err error) {
		derived, err = deriveLegacy(k, shared, greetings)
		return proofs{derived[0], derived[1]}, err
	})
	if err != nil {
		return nil, nil, err
	}
	out, err := newCipher(derived[2])
	if err != nil {
		return nil, nil, err
	}
	in, err := newCipher(derived[3])
	if err != nil {
		return nil, nil, err
	}
	if !dialer {
		in, out = out, in
	}
	return &records{writer: nc, reader: bufio.NewReaderSize(nc, 2*recordSize), out: out, in: in}, proven, nil
}

// deriveLegacy returns the two proofs and the two record keys of a connection, the dialer's first.
func deriveLegacy(k *keyring, shared, greetings []byte) (derived [4][]byte, err error) {
	secret, err := k.legacy()
	if err != nil {
		return derived, err
	}
	master, err := hkdf.Extract(sha256.New, slices.Concat(shared, secret), greetings)
	if err != nil {
		return derived, err
	}
	for i, use := range []string{"dialer's proof", "listener's proof", "dialer sends", "listener sends"} {
		if derived[i], err = hkdf.Expand(sha256.New, master, use, 32); err != nil {
			return derived, err
		}
	}
	return derived, nil
}

func newCipher(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// records is a stream of records: a length u16, then at most recordSize sealed bytes. One goroutine may read while
// another writes. Read can be retried after a timeout.
type records struct {
	writer          io.Writer
	reader          *bufio.Reader
	out, in         cipher.AEAD
	sent, received  uint64 // records so far: each record's nonce
	sealed          []byte
	opened, pending []byte // the last record read, and the part that Read has not returned yet
}

func nonce(number uint64) []byte {
	return binary.BigEndian.AppendUint64(make([]byte, 4, 12), number)
}

func (c *records) Write(p []byte) (int, error) {
	for chunk := range slices.Chunk(p, recordSize) {
		head := binary.BigEndian.AppendUint16(c.sealed[:0], uint16(len(chunk)+c.out.Overhead()))
		c.sealed = c.out.Seal(head, nonce(c.sent), chunk, head)
		c.sent++
		if _, err := c.writer.Write(c.sealed); err != nil {
			return 0, err
		}
	}
	return len(p), nil
}

func (c *records) Read(p []byte) (int, error) {
	for len(c.pending) == 0 {
		if err := c.readRecord(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.pending)
	c.pending = c.pending[n:]
	return n, nil
}

func (c *records) readRecord() error {
	head, err := c.reader.Peek(2)
	if err != nil {
		return err
	}
	n := int(binary.BigEndian.Uint16(head))
	if n > recordSize+c.in.Overhead() {
		return errTampered
	}
	record, err := c.reader.Peek(2 + n)
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return err
	}
	if c.opened, err = c.in.Open(c.opened[:0], nonce(c.received), record[2:], record[:2]); err != nil {
		return errTampered
	}
	c.received++
	c.pending = c.opened
	_, err = c.reader.Discard(len(record))
	return err
}
