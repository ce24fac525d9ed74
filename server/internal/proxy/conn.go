package proxy

// The connection between a relay and the leader. It carries the client's bytes in records, so that either side can also say that it has
// finished, and still reset the connection afterwards. A record is a kind u8, a length u16 and as many bytes.

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
)

const (
	recordData = 1 + iota
	recordEnd
	recordHandBack
	recordStamp

	headerSize = 3
	maxRecord  = 32 << 10
)

// ErrHandBack is what Read returns where the other side has called HandBack. More data follows.
var ErrHandBack = errors.New("the node is no longer the leader")

// A Conn reads and writes records. One goroutine may read while another writes.
type Conn struct {
	net.Conn
	onBarrier func()             // Read calls it where the other side has called Barrier; may be nil
	onStamp   func(index uint64) // the same for Stamp

	header [headerSize]byte
	have   int // bytes of header
	left   int // bytes of the current record
	ended  bool
}

// Accept reads the first byte of a connection from another server. It returns a *Conn if that server is a relay, and otherwise a connection
// that yields the same bytes as nc.
func Accept(nc net.Conn) (net.Conn, error) {
	c := &Conn{Conn: nc, have: 1}
	if _, err := io.ReadFull(nc, c.header[:1]); err != nil {
		return nil, err
	}
	if c.header[0] == recordData {
		return c, nil
	}
	return &peeked{nc, c.header[:1]}, nil
}

type peeked struct {
	net.Conn
	first []byte
}

func (c *peeked) Read(p []byte) (int, error) {
	if n := copy(p, c.first); n > 0 {
		c.first = nil
		return n, nil
	}
	return c.Conn.Read(p)
}

// Read returns io.EOF only where the other side has called CloseWrite.
func (c *Conn) Read(p []byte) (n int, err error) {
	for c.left == 0 && err == nil {
		if c.ended {
			return 0, io.EOF
		}
		if _, err = io.ReadFull(c.Conn, c.header[c.have:]); err != nil {
			break
		}
		switch c.have = 0; c.header[0] {
		case recordData:
			c.left = int(binary.BigEndian.Uint16(c.header[1:]))
			if c.left == 0 && c.onBarrier != nil {
				c.onBarrier()
			}
		case recordEnd:
			c.ended = true
		case recordHandBack:
			err = ErrHandBack
		case recordStamp:
			var index [8]byte
			if _, err = io.ReadFull(c.Conn, index[:]); err == nil && c.onStamp != nil {
				c.onStamp(binary.BigEndian.Uint64(index[:]))
			}
		default:
			err = fmt.Errorf("proxy record of unknown kind %d", c.header[0])
		}
	}
	if err == nil {
		n, err = c.Conn.Read(p[:min(len(p), c.left)])
		c.left -= n
	}
	if err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// records has the buffers in which Write puts a header before its data. Idle clients then hold none.
var records = sync.Pool{New: func() any { return new([headerSize + maxRecord]byte) }}

func (c *Conn) Write(p []byte) (n int, err error) {
	buf := records.Get().(*[headerSize + maxRecord]byte)
	defer records.Put(buf)
	for chunk := range slices.Chunk(p, maxRecord) {
		record := binary.BigEndian.AppendUint16(append(buf[:0], recordData), uint16(len(chunk)))
		if _, err := c.Conn.Write(append(record, chunk...)); err != nil {
			return n, err
		}
		n += len(chunk)
	}
	return n, nil
}

// Abort closes the connection, and discards what the other node has not read.
func (c *Conn) Abort() { Abort(c.Conn) }

// CloseWrite says that no more data follows.
func (c *Conn) CloseWrite() error { return c.mark(recordEnd) }

// Barrier says that the relay's node must have applied all committed entries before the client gets what follows. It is an empty data
// record.
func (c *Conn) Barrier() error { return c.mark(recordData) }

// Stamp says that the messages which follow depend on the Raft log up to index.
func (c *Conn) Stamp(index uint64) error {
	_, err := c.Conn.Write(binary.BigEndian.AppendUint64([]byte{recordStamp, 0, 8}, index))
	return err
}

// HandBack says that the replies have ended. What follows is for the next leader: the client's state, and its commands that have not run.
func (c *Conn) HandBack() error { return c.mark(recordHandBack) }

func (c *Conn) mark(kind byte) error {
	_, err := c.Conn.Write([]byte{kind, 0, 0})
	return err
}
