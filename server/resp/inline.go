package resp

import (
	"bytes"

	"github.com/evald/evald/internal/wire/quote"
)

// inline reads a command that is one line of words, as people type it into telnet. ok is false if the line
// has no end yet. An empty line gives no arguments.
func (r *Reader) inline() (args [][]byte, ok bool, err error) {
	rest := r.buf[r.pos:]
	end := bytes.IndexByte(rest, '\n')
	if end < 0 {
		return nil, false, r.incomplete("too big inline request")
	}
	line := rest[:end]
	if end > 0 && line[end-1] == '\r' {
		line = line[:end-1]
	}
	r.pos += end + 1
	r.base = r.pos
	if args, ok = quote.Split(r.args[:0], line); !ok {
		return nil, false, ProtocolError("unbalanced quotes in request")
	}
	if cap(args) <= keepArgs {
		r.args = args
	}
	return args, true, nil
}
