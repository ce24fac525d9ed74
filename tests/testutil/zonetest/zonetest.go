// Package zonetest makes time zone data with invented rules.
package zonetest

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"fmt"
	"io"
	"testing/fstest"
	"time"

	"github.com/evald/evald/internal/calendar"
)

// Fixed returns the TZif file of a zone whose clocks never change.
func Fixed(offset time.Duration) []byte {
	block := append([]byte("TZif2"), make([]byte, 31)...) // up to the number of local time types
	for _, n := range []int32{1, 4, int32(offset.Seconds())} {
		block = binary.BigEndian.AppendUint32(block, uint32(n))
	}
	block = append(block, "\x00\x00NEW\x00"...)
	return append(bytes.Repeat(block, 2), "\n\n"...)
}

// Dir returns a zoneinfo directory with the built-in zones, of which some are replaced or added.
func Dir(version string, changed map[string]time.Duration) fstest.MapFS {
	dir, index := fstest.MapFS{}, fmt.Appendf(nil, "# version %s\n", version)
	for name, offset := range changed {
		dir[name], index = &fstest.MapFile{Data: Fixed(offset)}, fmt.Appendf(index, "Z %s 0 Rules X\n", name)
	}
	unzipped, _ := gzip.NewReader(bytes.NewReader(calendar.Builtin().Packed()))
	entries, files := tar.NewReader(unzipped), map[string][]byte{}
	_, _ = entries.Next() // the version
	for h, err := entries.Next(); err == nil; h, err = entries.Next() {
		if files[h.Name], _ = io.ReadAll(entries); h.Linkname != "" {
			files[h.Name] = files[h.Linkname]
		}
		if dir[h.Name] == nil {
			dir[h.Name], index = &fstest.MapFile{Data: files[h.Name]}, fmt.Appendf(index, "Z %s 0 Rules X\n", h.Name)
		}
	}
	dir["tzdata.zi"] = &fstest.MapFile{Data: index}
	return dir
}

// Packed returns Dir as the argument of TZDATA LOAD.
func Packed(version string, changed map[string]time.Duration) string {
	db, err := calendar.Pack(Dir(version, changed))
	if err != nil {
		panic(err)
	}
	return string(db.Packed())
}
