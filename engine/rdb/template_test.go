package rdb

import (
	"bytes"
	"flag"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// Encoded parts of the hash {a: 5, bb: x}, whose template has the number 7.
const (
	countedNames = "\x02\x01a\x02bb"
	packedNames  = "\x0e\x0e\x00\x00\x00\x02\x00\x81a\x02\x82bb\x03\xff"
	plainValues  = "\xc0\x05\x01x"
	packedValues = "\x0e\x0e\x00\x00\x00\x03\x00\x07\x01\x05\x01\x81x\x02\xff"
	template7    = "\xf2\x07" + countedNames
)

func templateEntries() []string {
	return []string{
		"\x1d\x01k\x00" + packedNames + packedValues,
		"\x1d\x01k\x01" + countedNames + packedValues,
		"\x1f\x01k\x00" + packedNames + plainValues,
		"\x1f\x01k\x01" + countedNames + plainValues,
		template7 + "\xf2\x00\x01\x01z\x1e\x01k" + packedValues,
		template7 + "\x20\x01k\x07" + plainValues,
	}
}

// decodeFile converts each value for Redis 7.0, as far as it can, and renders it.
func decodeFile(b []byte) (values []string, err error) {
	for f := NewFileReader(bytes.NewReader(b)); ; {
		e, err := f.Next()
		if err == io.EOF {
			return values, nil
		}
		if err != nil {
			return nil, err
		}
		if e.Function {
			continue
		}
		payload, err := new(Writer).Convert(e.Payload, Redis)
		if err != nil {
			return nil, err
		}
		v, err := Decode(payload)
		if err != nil {
			return nil, err
		}
		values = append(values, render(v))
	}
}

func TestTemplates(t *testing.T) {
	for _, entry := range templateEntries() {
		const want = `["a"="5" "bb"="x"]`
		b := file(15, entry, "\x00\x01s\x01v")
		if got, err := decodeFile(b); len(got) != 2 || !strings.Contains(got[0], want) {
			t.Errorf("%q = %s, %v, want %s and a string", entry, got, err, want)
		}
		for n := range b {
			if _, err := decodeFile(b[:n]); err == nil {
				t.Errorf("%q: no error for the first %d bytes", entry, n)
			}
		}
	}
	for entry, want := range map[string]string{
		template7 + template7:                        "defined twice",
		"\xf2\x07\x00":                               "is empty",
		"\x20\x01k\x07" + plainValues:                "unknown hash template",
		"\xf2\x07\x01\x01a\x1e\x01k" + packedValues:  "do not match",
		"\x1d\x01k\x01\x01\x01a" + packedValues:      "bad data",
		"\x1f\x01k\x01\x02\x01a\x01a" + plainValues:  "bad data",
		"\x1f\x01k\x02" + packedNames + packedValues: "unknown encoding",
		"\x21\x01k\x00":                              "GCRA",
	} {
		if _, err := decodeFile(file(15, entry)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: error %v, want %q", entry, err, want)
		}
	}
}

func TestOnlyTemplatesMayOmitTheChecksum(t *testing.T) {
	for value, want := range map[string]error{"\x1f\x01" + countedNames + plainValues: nil, "\x00\x01v": ErrFooter} {
		if _, err := Decode([]byte(value + "\x0f" + strings.Repeat("\x00", 9))); err != want {
			t.Errorf("%q: error %v, want %v", value, err, want)
		}
	}
}

var samples = flag.String("samples", "", "a checkout of redis/librdb")

// TestSamples decodes the files of version 15. Those named corrupt must fail, unless only another reader's limits make them so.
func TestSamples(t *testing.T) {
	if *samples == "" {
		t.Skip("run by make rdb-samples")
	}
	paths, _ := filepath.Glob(filepath.Join(*samples, "test/dumps/*v15.rdb"))
	if len(paths) == 0 {
		t.Fatalf("%s has no test/dumps/*v15.rdb", *samples)
	}
	for _, path := range paths {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(path)
		values, err := decodeFile(b)
		t.Logf("%s: %.60s, %v", name, values, err)
		harmless := strings.Contains(name, "unsorted") || strings.Contains(name, "huge_id")
		if corrupt := strings.Contains(name, "corrupt"); corrupt != (err != nil) && !harmless {
			t.Errorf("%s: error %v, want one: %v", name, err, corrupt)
		}
	}
}
