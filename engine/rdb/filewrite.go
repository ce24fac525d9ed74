package rdb

// This file writes RDB files as a stream, from DUMP payloads.

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"

	"github.com/evald/evald/engine/attribute"
)

// FileWriter writes a file: auxiliary fields, then functions, then databases with their keys, then Close.
// The file is of version 10, which Redis 7.0 reads, unless a payload needs a later version. The writer
// keeps its first error.
type FileWriter struct {
	// Lacks lists what the reader cannot load: the words of repl-replica-lacks, names of module types, or PaddedBackLengths.
	// Key refuses such values. With xnack it also leaves out the state of idempotent producers.
	Lacks []string
	// Medium says which attributes the file is to have. It is attribute.File at first. Every server loads such a file, but only an evald
	// replica one of attribute.Link.
	Medium attribute.Medium
	// Layouts are those that the engine gives to the values of modules.
	Layouts Layouts

	dst       io.ReadWriteSeeker
	w         Writer // its buffer holds the bytes that are not written yet
	converter Writer
	dialect   Dialect
	sum       uint64
	version   uint16
	err       error

	records    bool       // the selected database is RecordsDB
	attributes Attributes // of the last key
}

// Layouts has the attribute.Layout of values by their type. A map in use is replaced, never modified.
type Layouts map[TypeVersion][]byte

// A TypeVersion is one version of a module's type, as the engine stores it.
type TypeVersion struct {
	Name    string
	Version int
}

// NewFileWriter starts a file for Redis in dst, which must be empty.
func NewFileWriter(dst io.ReadWriteSeeker) *FileWriter { return NewFileWriterFor(dst, Redis) }

// NewFileWriterFor starts a file for servers of a dialect. Key takes payloads of either dialect.
func NewFileWriterFor(dst io.ReadWriteSeeker, d Dialect) *FileWriter {
	f := &FileWriter{dst: dst, dialect: d, version: writeVersion, Medium: attribute.File}
	f.w.NoCompression = true // keys are short, and payloads come compressed
	f.header()
	return f
}

// header has the same length in both dialects, so that rewriteHeader can replace it.
func (f *FileWriter) header() {
	if f.version == valkeyVersion {
		f.w.buf = fmt.Appendf(f.w.buf, "%s%03d", valkeyMagic, f.version)
	} else {
		f.w.buf = fmt.Appendf(f.w.buf, "%s%04d", fileMagic, f.version)
	}
}

// Aux writes an auxiliary field.
func (f *FileWriter) Aux(name, value string) { f.w.aux(name, []byte(value)) }

// Functions writes the libraries of FUNCTION DUMP's payload, and those of its rows that the medium holds.
func (f *FileWriter) Functions(payload []byte) error {
	l, err := DecodeLibraries(payload)
	if err != nil {
		return err
	}
	rows := slices.DeleteFunc(l.Rows, func(row Row) bool { return !f.Medium.Holds(attribute.ID(row.Name[0])) })
	payload = f.converter.Libraries(Libraries{Code: l.Code, Rows: rows})
	f.w.buf = append(f.w.buf, payload[:len(payload)-footerSize]...)
	return f.flush()
}

// SelectRecords makes Key write hidden records, until the next SelectDB.
func (f *FileWriter) SelectRecords() {
	if f.Medium == attribute.Link { // as a replica of 0.8.0 expects them
		f.SelectDB(RecordsDB, 0, 0)
	} else {
		f.records = true
	}
}

// SelectDB starts a database. keys and expiring are estimates of how many keys follow, and how many of them
// expire.
func (f *FileWriter) SelectDB(db int, keys, expiring uint64) {
	f.records = false
	f.w.buf = append(f.w.buf, opSelectDB)
	f.w.length(uint64(db))
	f.w.buf = append(f.w.buf, opResizeDB)
	f.w.length(keys)
	f.w.length(expiring)
}

// Key writes a key with DUMP's payload; expireAt is in unix milliseconds, 0 for never.
func (f *FileWriter) Key(key []byte, expireAt int64, payload []byte) error {
	a := AttributesOf(payload)
	return f.key(key, expireAt, payload, len(a), a)
}

// KeyWith is Key for a payload that has no attributes yet.
func (f *FileWriter) KeyWith(key []byte, expireAt int64, payload []byte, a Attributes) error {
	return f.key(key, expireAt, payload, 0, a)
}

// key takes a payload with tail bytes between its value and its footer.
func (f *FileWriter) key(key []byte, expireAt int64, payload []byte, tail int, a Attributes) error {
	if f.records {
		f.w.aux(auxRecord, append(appendField(nil, key), payload...))
		return f.flushIfFull()
	}
	payload, err := f.converter.Convert(payload, f.dialect)
	if err != nil {
		return err
	}
	if payload[0] == typeStreamListpacks5 && slices.Contains(f.Lacks, "xnack") {
		v, err := Decode(payload)
		if err != nil {
			return err
		}
		v.Stream.DropProducers()
		payload, tail = f.converter.Stream(v.Stream), 0
	}
	b := payload[:len(payload)-footerSize-tail]
	if b[0] == opKeyMeta {
		return UnsupportedError{"a key with module metadata"}
	}
	if err := f.checkLacks(key, payload); err != nil {
		return err
	}
	f.version = max(f.version, uint16(PayloadVersion(payload)))
	if f.Medium != attribute.Redis && !bytes.Equal(a, f.attributes) {
		f.attributes = bytes.Clone(a)
		f.w.aux(auxKeys, a)
	}
	if expireAt != 0 {
		f.w.buf = binary.LittleEndian.AppendUint64(append(f.w.buf, opExpireMillis), uint64(expireAt))
	}
	f.w.buf = append(f.w.buf, b[0])
	f.w.string(key)
	f.w.buf = append(f.w.buf, b[1:]...)
	return f.flushIfFull()
}

func (f *FileWriter) flushIfFull() error {
	if len(f.w.buf) < 256<<10 {
		return f.err
	}
	return f.flush()
}

// Close ends the file and returns its version. It does not close dst.
func (f *FileWriter) Close() (version int, err error) {
	f.w.buf = append(f.w.buf, opEOF)
	if err := f.flush(); err != nil {
		return 0, err
	}
	if f.version != writeVersion {
		if err := f.rewriteHeader(); err != nil {
			return 0, fmt.Errorf("rdb: write the version: %w", err)
		}
	}
	f.w.buf = binary.LittleEndian.AppendUint64(f.w.buf, f.sum)
	return int(f.version), f.flush()
}

// rewriteHeader writes the version that the payloads need, and reads the file again for its checksum.
func (f *FileWriter) rewriteHeader() error {
	if _, err := f.dst.Seek(0, io.SeekStart); err != nil {
		return err
	}
	f.sum = 0
	f.header()
	if err := f.flush(); err != nil {
		return err
	}
	for buf := make([]byte, 256<<10); ; {
		n, err := f.dst.Read(buf)
		f.sum = crc.Update(f.sum, buf[:n])
		if err == io.EOF {
			return nil // at the end, where the checksum must be written
		}
		if err != nil {
			return err
		}
	}
}

// flush writes out the buffer.
func (f *FileWriter) flush() error {
	if f.err != nil {
		return f.err
	}
	f.sum = crc.Update(f.sum, f.w.buf)
	if _, err := f.dst.Write(f.w.buf); err != nil {
		f.err = fmt.Errorf("rdb: write: %w", err)
	}
	f.w.buf = f.w.buf[:0]
	return f.err
}
