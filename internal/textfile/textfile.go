// Package textfile decodes text as editors and shells save it: UTF-8 with or without a byte order mark, or UTF-16 with one, and
// LF, CRLF or CR line ends. Every file that a person may have written is read through it. Bytes that are not UTF-8 pass unchanged,
// because Lua strings and command arguments may hold any.
package textfile

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/evald/evald/internal/compressed"
)

const byteOrderMark = "\ufeff"

// The errors of decoding. A compressed file or an archive gives a compressed.Error.
var (
	ErrBinary = errors.New("the file is binary, UTF-32, or UTF-16 without a byte order mark: save it as UTF-8")
	ErrUTF16  = errors.New("the file is not valid UTF-16, or has the replacement character U+FFFD: save it as UTF-8")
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
func NewReader(r io.Reader) io.Reader {
	return transform.NewReader(r, &strict{Transformer: unicode.BOMOverride(transform.Nop)})
}

// strict fails where its decoder has produced something other than the file's text.
type strict struct {
	transform.Transformer
	read, written int64
}

func (s *strict) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	if s.read == 0 {
		if err := compressed.Check(src); err != nil {
			return 0, 0, err
		}
	}
	// The decoder waits for the first 3 bytes, but the answer to a prompt may be shorter.
	shortLine := s.read == 0 && len(src) < len(byteOrderMark) && bytes.ContainsAny(src, "\r\n")
	nDst, nSrc, err = s.Transformer.Transform(dst, src, atEOF || shortLine)
	text := dst[:nDst]
	if s.written < 2 && bytes.IndexByte(text[:min(nDst, 2-int(s.written))], 0) >= 0 {
		return 0, 0, ErrBinary
	}
	// The decoder replaces invalid input by U+FFFD. Bytes that it has only copied may be anything.
	if i := bytes.Index(text, []byte("\ufffd")); i >= 0 && !bytes.HasSuffix(src[:nSrc], text) {
		return i, 0, ErrUTF16
	}
	s.read, s.written = s.read+int64(nSrc), s.written+int64(nDst)
	return nDst, nSrc, err
}
