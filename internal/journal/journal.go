// Package journal lists small writes that have been made directly to memory, until their owner records them for undo and the log.
package journal

import (
	"encoding/binary"
	"unsafe"
)

// A Word is a write of up to 8 bytes. Machine code creates these too, so the layout is fixed.
type Word struct {
	Place uint64 // the address, with the size in the highest byte
	Old   uint64 // the previous bytes, little-endian
}

// SizeShift is the position of the size in Word.Place.
const SizeShift = 56

// Capacity is the number of words in a Journal. It fits a signed byte of an instruction.
const Capacity = 120

// A Journal has the first N of its Words, oldest first. It holds no pointers, so the memory must stay where it is until they are read.
type Journal struct {
	N     int
	Words [Capacity]Word
}

// Add precedes a write of 1, 2, 4 or 8 bytes. The journal must have room.
func (j *Journal) Add(p unsafe.Pointer, size int) {
	w := &j.Words[j.N]
	j.N++
	w.Place = uint64(uintptr(p)) | uint64(size)<<SizeShift
	switch b := unsafe.Slice((*byte)(p), size); size {
	case 8:
		w.Old = binary.LittleEndian.Uint64(b)
	case 4:
		w.Old = uint64(binary.LittleEndian.Uint32(b))
	case 2:
		w.Old = uint64(binary.LittleEndian.Uint16(b))
	default:
		w.Old = uint64(b[0])
	}
}

// In returns the offset and the size of the write, and whether it was made to b.
func (w Word) In(b []byte) (at, size int, ok bool) {
	offset := w.Place&(1<<SizeShift-1) - uint64(uintptr(unsafe.Pointer(unsafe.SliceData(b))))
	return int(offset), int(w.Place >> SizeShift), offset < uint64(len(b))
}
