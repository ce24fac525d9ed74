package callid

// This file writes a stored reply, also to a connection with another RESP version.

import (
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
)

func (r record) replay(out command.Buffered) error {
	if len(r.reply) > 0 && r.proto == out.Proto() {
		if !out.Full(len(r.reply)) {
			command.BeginDraft(out).Append(r.reply)
		}
		return nil
	}
	values, err := reply.Parse(r.reply)
	switch {
	case err == nil && len(values) == 1:
		convert(out, values[0])
		return nil
	case r.stamp > 0:
		return errNotRun
	}
	return errNoReply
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
