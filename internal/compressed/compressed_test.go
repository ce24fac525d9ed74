package compressed

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"
)

func zipped(text string) string {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.Name = "traffic.log"
	io.WriteString(w, text)
	w.Close()
	return b.String()
}

func read(file string) (string, error) {
	text, err := io.ReadAll(NewReader(iotest.OneByteReader(strings.NewReader(file))))
	return string(text), err
}

func TestContent(t *testing.T) {
	for _, text := range []string{"", "\x1f", "BZh is a word\n", "PK", strings.Repeat("a line\n", 20_000)} {
		for _, file := range []string{text, zipped(text), zipped(text[:len(text)/2]) + zipped(text[len(text)/2:])} {
			if got, err := read(file); got != text || err != nil {
				t.Errorf("read(%.20q) = %.20q, %v; want %.20q", file, got, err, text)
			}
		}
	}
}

func TestDamageIsNoEndOfFile(t *testing.T) {
	var text string
	for i := range 200 {
		text += fmt.Sprintln(i)
	}
	member := zipped(text)
	file := member + member
	for n := 2; n < len(file); n++ {
		_, err := read(file[:n])
		if n != len(member) && (err == nil || errors.Is(err, io.ErrUnexpectedEOF) || !strings.Contains(err.Error(), "gzip file is truncated")) {
			t.Errorf("%d of %d bytes: error %v, want that it is truncated", n, len(file), err)
		}
	}
	for _, bad := range []string{member[:len(member)-8] + "12345678", member + "some plain text"} {
		if _, err := read(bad); err == nil || !strings.Contains(err.Error(), "gzip file is corrupt") {
			t.Errorf("error %v, want that it is corrupt", err)
		}
	}
}

func TestOtherFormatsAreNamed(t *testing.T) {
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.WriteHeader(&tar.Header{Name: "dump.rdb"}), w.Close()); err != nil {
		t.Fatal(err)
	}
	for file, want := range map[string]string{
		"\x28\xb5\x2f\xfd\x04": "zstd", "\xfd7zXZ\x00\x00": "xz", "BZh91AY&SY": "bzip2", "\x04\x22\x4d\x18": "lz4", "PK\x03\x04": "a zip",
		"7z\xbc\xaf\x27\x1c": "7z", archive.String(): "tar", zipped(archive.String()): "tar", zipped(zipped("")): "gzip",
	} {
		if got, err := read(file); got != "" || err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("read(%.20q) = %.20q, %v; want an error that names %s", file, got, err, want)
		}
	}
	if err := Check(append([]byte("REDIS0011"), archive.Bytes()[9:]...)); err != nil {
		t.Errorf("an RDB file whose first value looks like a tar header: %v", err)
	}
}
