package engine

import "bytes"

// Slots is the number of cluster hash slots.
const Slots = 16384

// Slot returns the cluster slot of a key: CRC16/XMODEM of the key, or of its first non-empty {...} part,
// modulo 16384.
func Slot(key []byte) uint16 {
	if i := bytes.IndexByte(key, '{'); i >= 0 {
		if n := bytes.IndexByte(key[i+1:], '}'); n > 0 {
			key = key[i+1 : i+1+n]
		}
	}
	crc := uint16(0)
	for ; len(key) >= 4; key = key[4:] {
		crc = crc16Table[3][byte(crc>>8)^key[0]] ^ crc16Table[2][byte(crc)^key[1]] ^ crc16Table[1][key[2]] ^ crc16Table[0][key[3]]
	}
	for _, c := range key {
		crc = crc<<8 ^ crc16Table[0][byte(crc>>8)^c]
	}
	return crc & (Slots - 1)
}

// crc16Table[n][b] is the CRC of byte b followed by n zero bytes.
var crc16Table = func() (t [4][256]uint16) {
	for i := range 256 {
		c := uint16(i) << 8
		for n := range t {
			for range 8 {
				c = c<<1 ^ 0x1021*(c>>15)
			}
			t[n][i] = c
		}
	}
	return t
}()
