package rdb

import (
	"errors"
	"io"
	"strings"
	"testing"
)

// The files are made by hand: known types under the header of a later version.
func TestFilesOfNewerVersions(t *testing.T) {
	const known, end = "\xfe\x03\x00\x01a\x01x\x02\x01s\x01\x01m", "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	for file, want := range map[string]string{
		"REDIS0016" + known + end:                       "EOF",
		"VALKEY081" + known + end:                       "EOF",
		"REDIS0016" + known + "\x22\x04bits\x01y" + end: `key "bits" of database 3 has the unknown type or opcode 34: RDB version 16`,
		"VALKEY081" + known + "\x17\x04tree\x01y" + end: `key "tree" of database 3 has the unknown type or opcode 23: RDB version 81`,
		"REDIS0016" + known + "\xf0" + end:              "unknown type or opcode 240: RDB version 16",
	} {
		r := NewFileReader(strings.NewReader(file))
		for range 2 {
			e, err := r.Next()
			if _, failed := Decode(e.Payload); err != nil || failed != nil || PayloadVersion(e.Payload) > writeVersion {
				t.Fatalf("%q: %v, %v, payload %q", file, err, failed, e.Payload)
			}
		}
		if _, err := r.Next(); err == nil || !strings.Contains(err.Error(), want) || err != io.EOF && !errors.As(err, new(VersionError)) {
			t.Errorf("%q: %v, want %s", file, err, want)
		}
	}
	_, err := NewFileReader(strings.NewReader("VCS\x01\x01\x00\x01\x04\x22\x4d\x18")).Next()
	if err == nil || !strings.Contains(err.Error(), "rdbcompression") {
		t.Errorf("a compressed file: %v", err)
	}
}

func TestPayloadsOfNewerVersions(t *testing.T) {
	for _, version := range []uint16{16, 81} {
		if v, err := Decode(appendFooter([]byte{typeString, 1, 'a'}, version)); err != nil || string(v.String) != "a" {
			t.Errorf("version %d: %q, %v", version, v.String, err)
		}
		unknown := appendFooter([]byte{40, 1, 'a'}, version)
		_, err := Decode(unknown)
		_, unconverted := new(Writer).Convert(unknown, dialectOf(int(version)))
		if !errors.Is(err, VersionError{int(version)}) || !strings.Contains(err.Error(), "type 40") || unconverted == nil {
			t.Errorf("version %d: %v, %v", version, err, unconverted)
		}
	}
}

func TestReassignedTypes(t *testing.T) {
	const value = "\x01\x01\x01a" // as type 29, the start of a hash template
	for _, tt := range []struct {
		version int
		kind    byte
		want    string
	}{
		{14, 29, "a GCRA rate limiter (RDB type 29)"},
		{15, 33, "a GCRA rate limiter (RDB type 33)"},
		{16, 33, "a native Roaring bitmap (RDB type 33)"},
		{17, 33, "a native Roaring bitmap (RDB type 33)"},
	} {
		_, err := decodeFile(file(tt.version, string(tt.kind)+"\x01k"+value))
		if err == nil || !strings.Contains(err.Error(), tt.want) || strings.Count(err.Error(), `key "k"`) != 1 {
			t.Errorf("file of version %d: error %v, want the key once and %q", tt.version, err, tt.want)
		}
		payload := appendFooter(append([]byte{tt.kind}, value...), uint16(tt.version))
		if _, err := Decode(payload); err != (UnsupportedError{tt.want}) {
			t.Errorf("payload of version %d: error %v, want %q", tt.version, err, tt.want)
		}
		if got, err := new(Writer).Convert(payload, Redis); err == nil && PayloadVersion(got) != tt.version {
			t.Errorf("Convert changed version %d to %d, which gives type %d another meaning", tt.version, PayloadVersion(got), tt.kind)
		}
	}
	if _, err := Decode(appendFooter([]byte{33, 0}, 81)); !errors.Is(err, VersionError{81}) {
		t.Errorf("Valkey's type 33: error %v, want a VersionError", err)
	}
}
