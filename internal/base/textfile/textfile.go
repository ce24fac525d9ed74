// Package textfile decodes text as editors and shells save it: UTF-8 with or without a byte order mark, or UTF-16 with one, and
// LF, CRLF or CR line ends. Every file that a person may have written is read through it. Bytes that are not UTF-8 pass unchanged,
// because Lua strings and command arguments may hold any.
package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// The errors of decoding.
var (
	ErrBinary = errors.New("the file is binary, UTF-32, or UTF-16 without a byte order mark: save it as UTF-8")
	ErrUTF16  = errors.New("the file is not valid UTF-16: save it as UTF-8")
)

// Error adds a place to an error, for tools that point at it. The message is that of Err, which names the place itself.
type Error struct {
	File string
	Line int // from 1; 0 if the whole file is meant
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }
func (e *Error) Unwrap() error { return e.Err }

// ErrorAt returns err as an *Error. If line is 0, an *Error within err supplies it: a parser knows the line, but not the file.
func ErrorAt(file string, line int, err error) error {
	if inner := new(Error); line == 0 && errors.As(err, &inner) {
		line = inner.Line
	}
	return &Error{file, line, err}
}

// ReadFile returns the text of a file, normalized. An error is a *fs.PathError.
func ReadFile(path string) ([]byte, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text, err := Decode(data)
	if err != nil {
		return nil, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	return []byte(Normalize(text)), nil
}

// Decode returns data as UTF-8 without a byte order mark. It keeps the line ends.
func Decode(data []byte) (string, error) {
	text, err := io.ReadAll(NewReader(bytes.NewReader(data)))
	if err != nil {
		return "", err
	}
	return string(text), nil
}

// ToLF replaces CRLF and CR by LF.
func ToLF(text string) string { return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(text) }

// Normalize is ToLF, and drops the byte order marks that joining files leaves at the start of a line.
func Normalize(text string) string { return strings.ReplaceAll(ToLF(text), "\n"+byteOrderMark, "\n") }

// NewReader is Decode for a stream. It never waits for input beyond the end of a line, and reads none before the first Read.
func NewReader(r io.Reader) io.Reader { return &reader{in: bufio.NewReader(r)} }

type reader struct {
	in      *bufio.Reader
	started bool
	err     error // of the start
}

func (r *reader) Read(p []byte) (int, error) {
	if !r.started {
		r.started, r.err = true, r.start()
	}
	if r.err != nil {
		return 0, r.err
	}
	return r.in.Read(p)
}

// start detects the encoding, and skips byte order marks.
func (r *reader) start() error {
	head, err := r.peek(2)
	switch head {
	case "\xff\xfe":
		r.in = bufio.NewReader(&utf16Reader{in: r.in, order: binary.LittleEndian})
	case "\xfe\xff":
		r.in = bufio.NewReader(&utf16Reader{in: r.in, order: binary.BigEndian})
	}
	for err == nil {
		if head, err = r.peek(len(byteOrderMark)); head != byteOrderMark {
			break
		}
		_, err = r.in.Discard(len(head))
	}
	switch {
	case strings.Contains(head[:min(2, len(head))], "\x00"):
		return ErrBinary
	case err == io.EOF && head != "":
		r.in = bufio.NewReader(strings.NewReader(head)) // a terminal reports its end only once
		return nil
	}
	return err
}

// peek returns the next n bytes, or fewer if they end a line and no more have arrived.
func (r *reader) peek(n int) (string, error) {
	var head []byte
	var err error
	for len(head) < n && err == nil && (len(head) < r.in.Buffered() || !bytes.ContainsAny(head, "\r\n")) {
		head, err = r.in.Peek(len(head) + 1)
	}
	return string(head), err
}

// utf16Reader converts to UTF-8. Unlike x/text's decoder, it refuses bad input instead of replacing it.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
	unit  [2]byte
	out   bytes.Buffer
	err   error // follows out
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	const longest = 4 // bytes of a character; with fewer, next might wait
	for u.err == nil && (u.out.Len() == 0 || u.out.Len() < len(p) && u.in.Buffered() >= longest) {
		var c rune
		if c, u.err = u.next(); u.err == nil {
			u.out.WriteRune(c)
		}
	}
	if u.out.Len() == 0 {
		return 0, u.err
	}
	return u.out.Read(p)
}

func (u *utf16Reader) next() (rune, error) {
	first, err := u.nextUnit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := u.nextUnit()
	if err != nil && err != io.EOF {
		return 0, err
	}
	if c := utf16.DecodeRune(first, second); c != utf8.RuneError {
		return c, nil
	}
	return 0, ErrUTF16
}

func (u *utf16Reader) nextUnit() (rune, error) {
	switch _, err := io.ReadFull(u.in, u.unit[:]); err {
	case nil:
		return rune(u.order.Uint16(u.unit[:])), nil
	case io.ErrUnexpectedEOF:
		return 0, ErrUTF16
	default:
		return 0, err
	}
}
