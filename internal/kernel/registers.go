package kernel

// HyperLogLog registers. Unpacked, each has a byte. Packed, four share three bytes, the first in the lowest six bits.

// MergeRegisters raises each of the registers to the corresponding packed one. There must be 3 packed bytes for every 4 registers.
func MergeRegisters(registers, packed []byte) {
	sameLength(3*len(registers), 4*len(packed))
	for len(registers) >= vector {
		n := nextStep(len(registers), vector)
		mergeVectors(registers[:n], packed[:n/4*3])
		registers, packed = registers[n:], packed[n/4*3:]
	}
	mergePortable(registers, packed)
}

func mergePortable(r, p []byte) {
	for ; len(r) >= 4 && len(p) >= 3; r, p = r[4:], p[3:] {
		w := uint32(p[0]) | uint32(p[1])<<8 | uint32(p[2])<<16
		r[0] = max(r[0], byte(w&63))
		r[1] = max(r[1], byte(w>>6&63))
		r[2] = max(r[2], byte(w>>12&63))
		r[3] = max(r[3], byte(w>>18))
	}
}

// PackRegisters stores the low six bits of each register in packed, which has 3 bytes for every 4 registers.
func PackRegisters(packed, registers []byte) {
	sameLength(3*len(registers), 4*len(packed))
	for len(registers) >= vector {
		n := nextStep(len(registers), vector)
		packVectors(packed[:n/4*3], registers[:n])
		registers, packed = registers[n:], packed[n/4*3:]
	}
	packPortable(packed, registers)
}

func packPortable(p, r []byte) {
	for ; len(r) >= 4 && len(p) >= 3; r, p = r[4:], p[3:] {
		w := uint32(r[0]&63) | uint32(r[1]&63)<<6 | uint32(r[2]&63)<<12 | uint32(r[3]&63)<<18
		p[0], p[1], p[2] = byte(w), byte(w>>8), byte(w>>16)
	}
}

// CountRegisters adds to histogram[v] the number of registers whose value is v. It ignores values over 63.
func CountRegisters(histogram *[64]int, registers []byte) {
	for len(registers) >= vector {
		n := nextStep(min(len(registers), 128*vector), vector) // the assembly counts in bytes
		countVectors(histogram, registers[:n])
		registers = registers[n:]
	}
	countPortable(histogram, registers)
}

func countPortable(histogram *[64]int, registers []byte) {
	for _, v := range registers {
		if v < 64 {
			histogram[v]++
		}
	}
}
