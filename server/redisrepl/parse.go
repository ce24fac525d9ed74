// Package redisrepl speaks Redis's replication protocol. A Session is the replica's side of one connection. An Encoder
// and a Backlog make the stream of a primary. The server decides what is applied, acknowledged and sent.
package redisrepl

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/evald/evald/internal/wire/reply"
)

// Step says what a Batch means for the replica's position.
type Step uint8

// The steps. A session has either BeginLoad, any number of Load and EndLoad, or Resume. Stream follows.
const (
	Stream    Step = iota // each unit advances the offset
	BeginLoad             // the unit drops the old data
	Load                  // the units restore keys
	EndLoad               // the data is complete up to Position
	Resume                // the stream continues under Position.ID
	End                   // the connection has ended with Err
)

// Position is a place in a primary's stream.
type Position struct {
	ID     string
	Offset int64 // bytes up to here
	DB     int   // the selected database
}

// A Unit is a command or a transaction, without MULTI and EXEC. It must be applied entirely or not at all.
type Unit struct {
	Commands [][][]byte
	Bytes    int64 // in the stream
}

// A Batch is what a Session hands to the event loop at once.
type Batch struct {
	Step     Step
	Units    []Unit
	Position Position
	Err      error

	// Units point into these, or into the arrays that they have outgrown.
	args     reply.Commands
	commands [][][]byte

	records bool // the primary is an evald
}

// batchBytes is the size from which a batch takes no further unit. It bounds how long readers wait for the loop.
const batchBytes = 32 << 10

// add appends a unit of one command, and copies its arguments.
func (b *Batch) add(args ...[]byte) {
	b.commands = append(b.commands, b.args.Add(args...))
	b.Units = append(b.Units, Unit{Commands: b.commands[len(b.commands)-1:]})
}

// readUnit appends the next unit of a stream. After an error Units is as before.
func (b *Batch) readUnit(r *bufio.Reader) error {
	first, size, open := len(b.commands), int64(0), false
	for size == 0 || open {
		args, n, err := b.args.Read(r)
		if err != nil {
			return err
		}
		size += n
		switch multi, exec := is(args[0], "multi"), is(args[0], "exec"); {
		case multi && open:
			return errors.New("nested MULTI")
		case exec && !open:
			return errors.New("EXEC without MULTI")
		case multi || exec:
			open = multi
		case b.records:
			b.addFromEvald(first, args)
		case !isControl(args):
			b.commands = append(b.commands, args)
		}
	}
	b.Units = append(b.Units, Unit{b.commands[first:], size})
	return nil
}

// isControl reports whether a command changes nothing. GETACK needs no action: every offset is acknowledged.
func isControl(args [][]byte) bool { return is(args[0], "ping") || is(args[0], "replconf") }

func is(word []byte, name string) bool {
	return len(word) == len(name) && bytes.EqualFold(word, []byte(name))
}

// readLine returns a line of the handshake. It skips the empty lines with which a busy primary keeps the link alive.
func readLine(r *bufio.Reader) (string, error) {
	for {
		line, err := r.ReadSlice('\n')
		if err != nil {
			return "", err
		}
		if line = bytes.TrimRight(line, "\r\n"); len(line) > 0 {
			return string(line), nil
		}
	}
}

// idLength is the length of a replication ID, and of the mark that ends an RDB file of unknown size.
const idLength = 40

// CopySnapshot copies the RDB file of a full sync to w, and leaves r at the first byte of the stream.
func CopySnapshot(w io.Writer, r *bufio.Reader) error {
	line, err := readLine(r)
	if err != nil {
		return err
	}
	if line[0] == '-' { // the primary's save has failed
		return transient{errors.New(line[1:])}
	}
	mark, marked := bytes.CutPrefix([]byte(line), []byte("$EOF:"))
	if !marked || len(mark) != idLength {
		var size int64
		if _, err := fmt.Sscanf(line+"\n", "$%d\n", &size); err != nil || size < 0 {
			return fmt.Errorf("expected the length of an RDB file, got %.64q", line)
		}
		_, err := io.CopyN(w, r, size)
		return err
	}
	for {
		window, err := r.Peek(max(idLength, r.Buffered()))
		if err != nil {
			return err
		}
		data, _, found := bytes.Cut(window, mark)
		if !found {
			data = window[:len(window)-idLength+1] // the mark may begin in the remainder
		}
		if _, err := w.Write(data); err != nil {
			return err
		}
		r.Discard(len(data))
		if found {
			r.Discard(idLength)
			return nil
		}
	}
}
