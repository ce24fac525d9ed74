package project

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

const (
	registration = "redis.register_function('f', function() return 'größe 😀' end)\n"
	cleanLibrary = "#!lua name=b\n" + registration
)

func inUTF16(order binary.AppendByteOrder, s string) string {
	var b []byte
	for _, unit := range utf16.Encode([]rune(s)) {
		b = order.AppendUint16(b, unit)
	}
	return string(b)
}

func readOne(t *testing.T, name, content string) (*Project, error) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return Read(dir)
}

func TestEncodingsReadAsClean(t *testing.T) {
	crlf := strings.ReplaceAll(cleanLibrary, "\n", "\r\n")
	for name, content := range map[string]string{
		"bom.lua": "\ufeff" + cleanLibrary, "crlf.lua": crlf, "cr.lua": strings.ReplaceAll(cleanLibrary, "\n", "\r"),
		"le.lua": inUTF16(binary.LittleEndian, "\ufeff"+crlf), "be.lua": inUTF16(binary.BigEndian, "\ufeff"+crlf),
		"b.LUA": cleanLibrary,
	} {
		if p, err := readOne(t, name, content); err != nil || len(p.Libraries) != 1 || p.Libraries[0].Source != cleanLibrary {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}

func TestNoLibraryPassesForAScript(t *testing.T) {
	for content, want := range map[string]string{
		"\n" + cleanLibrary: "b.lua:2:", "-- a\n-- b\n" + cleanLibrary: "b.lua:3:", " " + cleanLibrary: "b.lua:1:",
		"\u200b" + cleanLibrary: "b.lua:1:", "#!lua name = b\n": "b.lua:1:", "#!lua\n" + registration: "b.lua:2:",
		"--" + cleanLibrary: "b.lua:2:", registration: "b.lua:1:",
		inUTF16(binary.LittleEndian, cleanLibrary): "b.lua: the file is binary",
		"\xff\xfe#\x00!": "b.lua: the file is not valid UTF-16",
	} {
		if _, err := readOne(t, "b.lua", content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", content, err, want)
		}
	}
}

func TestScriptsKeepTheirBytes(t *testing.T) {
	for _, content := range []string{"", "return 1\r\n", "return '\xf6'", "return [[\n" + cleanLibrary + "]]", "-- " + registration} {
		if p, err := readOne(t, "s.lua", content); err != nil || len(p.Scripts) != 1 || p.Scripts[0].Source != content {
			t.Errorf("%q: %+v, %v", content, p, err)
		}
	}
}

func FuzzSource(f *testing.F) {
	f.Add("local größe=1", "unexpected symbol near '\xc3'")
	f.Add("\xff\xfe#\x00", "field '\xf6x'")
	f.Add("\n"+cleanLibrary, "")
	f.Add(registration, "near 'f'")
	f.Fuzz(func(t *testing.T, content, message string) {
		Decode("a.lua", []byte(content))
		At("a.lua", content, 1, message).Write(&strings.Builder{}, NewText(content), false)
	})
}
