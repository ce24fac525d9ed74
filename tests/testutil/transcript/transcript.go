// Package transcript reads the replies that a redis-server gave to commands, for tests that compare with them.
package transcript

import (
	"bytes"
	"flag"
	"io"
	"iter"
	"os"
	"strings"
	"testing"
)

var again = flag.Bool("record", false, "record the replies anew, from a redis-server on PATH")

// Read returns the lines of a file, each of which is "command => reply". With -record, record writes the file first.
func Read(t *testing.T, path string, record func(t *testing.T, w io.Writer)) iter.Seq2[string, string] {
	t.Helper()
	if *again {
		var b bytes.Buffer
		record(t, &b)
		if err := os.WriteFile(path, b.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return func(yield func(command, reply string) bool) {
		for line := range strings.Lines(string(text)) {
			command, reply, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " => ")
			if !yield(command, reply) {
				return
			}
		}
	}
}
