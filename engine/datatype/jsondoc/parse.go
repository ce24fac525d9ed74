package jsondoc

// From JSON text to a flat value.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/engine/command"
)

const textTooDeep = "nesting exceeds 128 levels"

// parser holds buffers that are reused from text to text.
type parser struct {
	pacer
	tokens   jsontext.Decoder
	input    bytes.Buffer
	out      []byte
	unquoted []byte
}

// Parse returns the value of a JSON text. An error is a reply that gives the position.
func Parse(text []byte) (Value, error) { return parseValue(pacer{}, text) }

func parseValue(p pacer, text []byte) (Value, error) {
	item, err := (&parser{pacer: p}).parse(nil, text)
	if err != nil {
		return Value{}, err
	}
	v, _ := cutItem(nil, item)
	return v, nil
}

// parse appends the item for a JSON text.
func (p *parser) parse(dst, text []byte) ([]byte, error) {
	p.input, p.out = *bytes.NewBuffer(text), slices.Grow(dst, len(text)+8)
	p.tokens.Reset(&p.input, jsontext.AllowDuplicateNames(true))
	err := p.value(p.tokens.PeekKind(), 0)
	at := int(p.tokens.InputOffset())
	p.input = bytes.Buffer{} // do not keep the client's buffer alive
	p.tokens.Reset(&p.input)
	if err == nil {
		tail := bytes.TrimLeft(text[at:], " \t\r\n")
		if len(tail) == 0 {
			return p.out, nil
		}
		err, at = errors.New("trailing characters"), len(text)-len(tail)
	}
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		err, at = syntax.Err, min(int(syntax.ByteOffset), len(text))
	}
	if err == io.EOF || err == io.ErrUnexpectedEOF {
		err, at = errors.New("unexpected end"), len(text)
	}
	line, column := 1+bytes.Count(text[:at], []byte("\n")), at-bytes.LastIndexByte(text[:at], '\n')
	return dst, command.Error(fmt.Sprintf("ERR invalid JSON: %v at line %d column %d", err, line, column))
}

func (p *parser) value(kind jsontext.Kind, depth int) error {
	if kind == '[' || kind == '{' {
		return p.container(kind, depth+1)
	}
	text, err := p.tokens.ReadValue()
	if err != nil {
		return err
	}
	p.yield(len(text))
	switch {
	case kind == '0':
		var ok bool
		if p.out, ok = appendNumber(p.out, text); !ok {
			at := p.tokens.InputOffset() - int64(len(text))
			return &jsontext.SyntacticError{ByteOffset: at, Err: errors.New("number out of range")}
		}
	case kind != '"':
		p.out = appendItem(p.out, tagLiteral, text)
	case bytes.IndexByte(text, '\\') < 0:
		p.out = appendItem(p.out, tagPlain, text[1:len(text)-1])
	default:
		p.unquoted, err = jsontext.AppendUnquote(p.unquoted[:0], text)
		p.out = appendItem(p.out, tagString, p.unquoted)
	}
	return err
}

func (p *parser) container(open jsontext.Kind, depth int) error {
	if _, err := p.tokens.ReadToken(); err != nil {
		return err
	}
	if depth > MaxDepth {
		return &jsontext.SyntacticError{ByteOffset: p.tokens.InputOffset() - 1, Err: errors.New(textTooDeep)}
	}
	start := len(p.out)
	p.out = beginContainer(p.out)
	for kind := p.tokens.PeekKind(); kind != ']' && kind != '}'; kind = p.tokens.PeekKind() {
		if err := p.value(kind, depth); err != nil {
			return err
		}
	}
	if _, err := p.tokens.ReadToken(); err != nil {
		return err
	}
	p.yield((len(p.out) - start) / 16)
	if open == '[' {
		p.out = endContainer(p.out, start, tagArray)
	} else {
		p.out = endContainer(dropDuplicates(p.pacer, p.out, start+containerHeader), start, tagObject)
	}
	return nil
}

// containerHeader is the space that is reserved for the header of a container whose size is not yet known.
const containerHeader = 2

func beginContainer(b []byte) []byte { return append(b, 0, 0) }

// endContainer completes the item that beginContainer began at b[start:].
func endContainer(b []byte, start int, t tag) []byte {
	h := uint64(len(b)-start-containerHeader)<<3 | uint64(t)
	if h < 1<<14 {
		b[start], b[start+1] = byte(h)|0x80, byte(h>>7)
		return b
	}
	var buf [binary.MaxVarintLen64]byte
	return slices.Replace(b, start, start+containerHeader, binary.AppendUvarint(buf[:0], h)...)
}

// dropDuplicates gives each name among the members b[start:] its first position and its last value.
func dropDuplicates(p pacer, b []byte, start int) []byte {
	if !mayRepeatNames(p, b[start:]) {
		return b
	}
	var members [][]byte
	positions := map[string]int{}
	for at := start; at < len(b); {
		from, to := header(b, at)
		end := skip(b, to, 1)
		if pos, ok := positions[string(b[from:to])]; ok {
			members[pos] = b[at:end]
		} else {
			positions[string(b[from:to])] = len(members)
			members = append(members, b[at:end])
		}
		p.yield(to - from)
		at = end
	}
	return append(b[:start], bytes.Join(members, nil)...)
}

// mayRepeatNames compares the hashes of the names. It allocates only for a wide object.
func mayRepeatNames(p pacer, members []byte) bool {
	var few [64]uint64
	var many map[uint64]struct{}
	for at, n := 0, 0; at < len(members); n++ {
		from, to := header(members, at)
		h := hashName(members[from:to], 0)
		if _, ok := many[h]; ok || slices.Contains(few[:min(n, len(few))], h) {
			return true
		}
		switch {
		case n < len(few):
			few[n] = h
		case many == nil:
			many = map[uint64]struct{}{h: {}}
		default:
			many[h] = struct{}{}
			p.yield(to - from)
		}
		at = skip(members, to, 1)
	}
	return false
}
