package reply

// This file reads the commands of a replication stream or an append-only file.

import (
	"bufio"
	"fmt"
)

// Commands holds the arguments of any number of commands in shared arrays. They stay valid until Reset.
type Commands struct {
	text []byte
	args [][]byte
}

// Len returns the bytes of all arguments.
func (c *Commands) Len() int { return len(c.text) }

// Cap returns the bytes that are allocated for them.
func (c *Commands) Cap() int { return cap(c.text) }

// Reset drops the commands, and keeps the arrays.
func (c *Commands) Reset() { c.text, c.args = c.text[:0], c.args[:0] }

// Add returns a copy of args.
func (c *Commands) Add(args ...[]byte) [][]byte {
	first := len(c.args)
	for _, a := range args {
		c.text = append(c.text, a...)
		c.endArgument(len(a))
	}
	return c.args[first:len(c.args):len(c.args)]
}

func (c *Commands) endArgument(n int) {
	if c.text == nil {
		c.text = []byte{} // an empty argument must not be nil
	}
	end := len(c.text)
	c.args = append(c.args, c.text[end-n:end:end])
}

// Read reads one command, and returns its size in the stream. It returns io.EOF only between commands. It is stricter than the
// server's parser, which would take a corrupt line for an inline command.
func (c *Commands) Read(r *bufio.Reader) (args [][]byte, size int64, err error) {
	length := func(kind byte, least int) (int, error) {
		h, err := ReadHeader(r, 64)
		if err == nil && (h.Kind != kind || h.Len < least) {
			err = fmt.Errorf("expected %q and a length, got %q", kind, string(h.Kind)+string(h.Text))
		}
		size += int64(len(h.Text)) + 3
		return h.Len, err
	}
	count, err := length('*', 1)
	if err != nil {
		return nil, 0, err
	}
	first := len(c.args)
	for range count {
		n, err := length('$', 0)
		if err == nil {
			err = StreamBody(r, n, func(chunk []byte) error { c.text = append(c.text, chunk...); return nil })
		}
		if err != nil {
			return nil, 0, Truncated(err)
		}
		c.endArgument(n)
		size += int64(n) + 2
	}
	return c.args[first:len(c.args):len(c.args)], size, nil
}
