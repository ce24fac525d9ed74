package lua

// The inner loops for JSON strings. They look at eight bytes at a time. Pure functions.

import (
	"encoding/binary"
	"math/bits"
)

const (
	lowBits  = 0x0101010101010101
	highBits = 0x8080808080808080
)

// bytesBelow marks the first byte of word that is below limit by its high bit. It may mark any later ones.
func bytesBelow(word, limit uint64) uint64 { return (word - limit*lowBits) &^ word & highBits }

// bytesEqual is bytesBelow for the bytes that equal c.
func bytesEqual(word, c uint64) uint64 { return bytesBelow(word^c*lowBits, 1) }

// stringStops marks quotes, backslashes and NUL bytes.
func stringStops(word uint64) uint64 {
	return bytesEqual(word, '"') | bytesEqual(word, '\\') | bytesBelow(word, 1)
}

// plainPrefix returns the number of bytes before the first quote, backslash or NUL byte.
func plainPrefix(b []byte) (n int) {
	for ; n+8 <= len(b); n += 8 {
		if stops := stringStops(binary.LittleEndian.Uint64(b[n:])); stops != 0 {
			return n + bits.TrailingZeros64(stops)/8
		}
	}
	for n < len(b) && b[n] != '"' && b[n] != '\\' && b[n] != 0 {
		n++
	}
	return n
}

// jsonUnescapes has the byte that a backslash and one character stand for, or 0.
var jsonUnescapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 't': '\t', 'n': '\n', 'f': '\f', 'r': '\r'}

// unescapeShort decodes plain text and escapes of two bytes. It stops at anything else, and near the end of either slice.
func unescapeShort(dst, src []byte) (written, read int) {
	for written+8 <= len(dst) && read+9 <= len(src) {
		word := binary.LittleEndian.Uint64(src[read : read+8])
		binary.LittleEndian.PutUint64(dst[written:written+8], word)
		stops := stringStops(word)
		if stops == 0 {
			written, read = written+8, read+8
			continue
		}
		plain := bits.TrailingZeros64(stops) / 8
		written, read = written+plain, read+plain
		c := jsonUnescapes[src[read+1]]
		if src[read] != '\\' || c == 0 {
			break
		}
		dst[written] = c
		written, read = written+1, read+2
	}
	return written, read
}

// jsonEscapes has the text of every byte in a JSON string, little-endian, and its length in the highest byte.
var jsonEscapes = makeJSONEscapes()

func makeJSONEscapes() (escapes [256]uint64) {
	const hex = "0123456789abcdef"
	set := func(c byte, text ...byte) {
		word := [8]byte{7: byte(len(text))}
		copy(word[:], text)
		escapes[c] = binary.LittleEndian.Uint64(word[:])
	}
	for i := range escapes {
		if c := byte(i); c < ' ' || c == 127 {
			set(c, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
		} else {
			set(c, c)
		}
	}
	for letter, c := range jsonUnescapes {
		if c != 0 {
			set(c, '\\', byte(letter))
		}
	}
	return escapes
}

// escapeWindow is the room that one step of escapeText needs: a word of plain text, and one for an escape.
const escapeWindow = 16

// escapeText encodes src until less than escapeWindow is left of dst.
func escapeText(dst, src []byte) (written, read int) {
	for read < len(src) && written+escapeWindow <= len(dst) {
		window, plain := (*[escapeWindow]byte)(dst[written:]), 0
		if read+8 <= len(src) {
			word := binary.LittleEndian.Uint64(src[read : read+8])
			binary.LittleEndian.PutUint64(window[:], word)
			stops := bytesBelow(word, ' ') | bytesEqual(word, '"') | bytesEqual(word, '\\') | bytesEqual(word, '/') | bytesEqual(word, 127)
			if stops == 0 {
				written, read = written+8, read+8
				continue
			}
			plain = bits.TrailingZeros64(stops) / 8 & 7
		}
		text := jsonEscapes[src[read+plain]]
		binary.LittleEndian.PutUint64(window[plain:], text)
		written, read = written+plain+int(text>>56), read+plain+1
	}
	return written, read
}
