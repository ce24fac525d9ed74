// Package decimal reads integers where Redis is strict about their text.
package decimal

// MaxLen is the length of the longest text of an int64.
const MaxLen = 20

// MayBeInt reports whether s begins as ParseInt requires. It is inlined, and so spares most words the call.
func MayBeInt(s []byte) bool { return len(s) > 0 && s[0] <= '9' }

// ParseInt reads the text of an int64 exactly as strconv.AppendInt writes it: no plus sign, no space, no
// leading zero.
func ParseInt(s []byte) (int64, bool) {
	if len(s) == 0 || len(s) > MaxLen {
		return 0, false
	}
	digits, negative := s, s[0] == '-'
	if negative {
		digits = s[1:]
	}
	if len(digits) == 0 || digits[0] == '0' {
		return 0, len(s) == 1 && s[0] == '0'
	}
	if len(digits) > 19 {
		return 0, false
	}
	v := uint64(0)
	for _, c := range digits {
		if c -= '0'; c > 9 {
			return 0, false
		}
		v = v*10 + uint64(c) // 19 digits always fit
	}
	if negative {
		return -int64(v), v <= 1<<63
	}
	return int64(v), v < 1<<63
}
