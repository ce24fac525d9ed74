package proxy

import (
	"bytes"
	"io"
	"net"
	"testing"
	"testing/iotest"
)

// memory is a connection that reads one byte at a time of what was written to it.
type memory struct {
	net.Conn
	bytes bytes.Buffer
}

func (m *memory) Read(p []byte) (int, error)  { return iotest.OneByteReader(&m.bytes).Read(p) }
func (m *memory) Write(p []byte) (int, error) { return m.bytes.Write(p) }

// Whatever is written is read, and a connection that breaks anywhere never looks complete.
func FuzzRecords(f *testing.F) {
	f.Add([]byte("+OK\r\n"), []byte("PING\r\n"), uint(0))
	f.Add(bytes.Repeat([]byte{recordEnd}, 3*maxRecord), []byte{}, uint(2))
	f.Fuzz(func(t *testing.T, replies, input []byte, lost uint) {
		m := new(memory)
		c := &Conn{Conn: m}
		_, _ = c.Write(replies)
		_ = c.HandBack()
		_, _ = c.Write(input)
		_ = c.CloseWrite()
		m.bytes.Truncate(m.bytes.Len() - int(min(lost, uint(m.bytes.Len()))))
		first, marker := io.ReadAll(c)
		second, end := io.ReadAll(c)
		if complete := end == nil; complete != (lost == 0) {
			t.Errorf("with %d bytes lost, the input ends with %v", lost, end)
		}
		if lost == 0 && (marker != ErrHandBack || !bytes.Equal(first, replies) || !bytes.Equal(second, input)) {
			t.Errorf("read %q, %v, %q", first, marker, second)
		}
		m.bytes.Reset()
		m.bytes.Write(input)
		_, _ = io.ReadAll(&Conn{Conn: m}) // must end, whatever the bytes are
	})
}
