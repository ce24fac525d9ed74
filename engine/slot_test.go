package engine

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestSlotIsCRC16(t *testing.T) {
	if got := Slot([]byte("123456789")); got != 0x31c3 {
		t.Errorf("Slot of the check string of CRC16/XMODEM = %#x, want 0x31c3", got)
	}
	random := rand.NewChaCha8([32]byte{})
	for n := range 2000 {
		key := make([]byte, n%41)
		random.Read(key)
		key = bytes.ReplaceAll(key, []byte("{"), nil)
		var crc uint16
		for _, c := range key {
			crc ^= uint16(c) << 8
			for range 8 {
				if crc&0x8000 != 0 {
					crc = crc<<1 ^ 0x1021
				} else {
					crc <<= 1
				}
			}
		}
		if got := Slot(key); got != crc%Slots {
			t.Fatalf("Slot(%q) = %d, want %d", key, got, crc%Slots)
		}
	}
}
