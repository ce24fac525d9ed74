// Package compressed reads input that may be compressed with gzip, and names the other formats in which people pack files.
package compressed

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
)

// headSize covers every signature.
const headSize = 265

// Error says that a file is packed. Its value describes the format.
type Error string

func (e Error) Error() string { return "the file is " + string(e) + ": unpack it first" }

const errGzip Error = "compressed with gzip"

// Check returns an Error if head, the beginning of a file, has the signature of a compressed file or an archive.
func Check(head []byte) error {
	has := func(at int, signature string) bool {
		return bytes.HasPrefix(head[min(at, len(head)):], []byte(signature))
	}
	switch {
	case has(0, "\x1f\x8b"):
		return errGzip
	case has(0, "\x28\xb5\x2f\xfd"):
		return Error("compressed with zstd")
	case has(0, "\xfd7zXZ\x00"):
		return Error("compressed with xz")
	case has(0, "BZh") && has(4, "1AY&SY"):
		return Error("compressed with bzip2")
	case has(0, "\x04\x22\x4d\x18"):
		return Error("compressed with lz4")
	case has(0, "PK\x03\x04"):
		return Error("a zip archive")
	case has(0, "7z\xbc\xaf\x27\x1c"):
		return Error("a 7z archive")
	case has(99, "\x00") && has(148, "0") && (has(257, "ustar\x0000") || has(257, "ustar  \x00")) && !has(0, "REDIS") && !has(0, "VALKEY"):
		return Error("a tar archive") // an RDB file may have any bytes there
	}
	return nil
}

// CheckFile is Check for an open file.
func CheckFile(f io.ReaderAt) error {
	head := make([]byte, headSize)
	n, _ := f.ReadAt(head, 0) // the caller's own read reports an error
	return Check(head[:n])
}

// NewReader returns the content of r, which it decompresses if that is gzip. Reading any other packed format fails with an Error.
// A gzip file that is truncated or corrupt never ends with io.EOF or io.ErrUnexpectedEOF. It waits for the beginning of r.
func NewReader(r io.Reader) io.Reader {
	in, err := peek(r)
	if err == errGzip {
		var unzipped *gzip.Reader
		if unzipped, err = gzip.NewReader(in); err != nil {
			return failing{explain(err)}
		}
		in, err = peek(explaining{unzipped})
	}
	if err != nil {
		return failing{err}
	}
	return in
}

// peek returns a reader of all of r, and the result of Check.
func peek(r io.Reader) (*bufio.Reader, error) {
	in := bufio.NewReaderSize(r, 64<<10)
	head, err := in.Peek(headSize)
	if err != nil && err != io.EOF {
		return nil, err
	}
	return in, Check(head)
}

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

type explaining struct{ *gzip.Reader }

func (e explaining) Read(p []byte) (int, error) {
	n, err := e.Reader.Read(p)
	return n, explain(err)
}

func explain(err error) error {
	switch _, ofDisk := errors.AsType[*fs.PathError](err); {
	case err == nil || err == io.EOF || ofDisk:
		return err
	case err == io.ErrUnexpectedEOF:
		return errors.New("the gzip file is truncated")
	}
	return fmt.Errorf("the gzip file is corrupt: %w", err)
}
