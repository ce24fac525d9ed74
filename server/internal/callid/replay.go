package callid

// This file writes a stored reply, also to a connection with another RESP version.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

func replay(out command.Buffered, proto int, stored []byte) error {
	if len(stored) > 0 && proto == out.Proto() {
		if !out.Full(len(stored)) {
			command.BeginDraft(out).Append(stored)
		}
		return nil
	}
	values, err := reply.Parse(stored)
	if err != nil || len(values) != 1 {
		return errNoReply
	}
	convert(out, values[0])
	return nil
}

// convert writes v with the types that both versions have.
func convert(out command.Buffered, v reply.Value) {
	switch {
	case v.IsNull():
		out.Nil()
	case v.IsAggregate():
		out.Array(len(v.Elems))
		for _, e := range v.Elems {
			convert(out, e)
		}
	case v.Kind == '#':
		out.Bool(v.Text == "t")
	case v.Kind == '=':
		out.BulkString(v.Text[min(len(v.Text), len("txt:")):])
	case strings.IndexByte("+-:", v.Kind) >= 0:
		command.BeginDraft(out).Append(append([]byte{v.Kind}, v.Text+"\r\n"...))
	default:
		out.BulkString(v.Text)
	}
}
