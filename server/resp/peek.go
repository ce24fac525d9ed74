package resp

// PeekKeys guesses the first key of each buffered command, or the first two of a script, and appends the guesses to dst up to
// its capacity. It also returns the number of commands that it read. It consumes nothing, and stops at anything unusual.
// The slices are valid as long as those of Next.
func (r *Reader) PeekKeys(dst [][]byte) (keys [][]byte, commands int) {
	if len(r.index) > 0 {
		return r.peekIndexed(dst)
	}
	const maxArgs = 32
	buf, pos := r.buf, r.pos
	for r.left == 0 && max(len(dst), commands) < cap(dst) && pos < len(buf) && buf[pos] == '*' {
		count, next := shortNumber(buf, pos+1)
		if count > maxArgs {
			break
		}
		first, last := 1, 1
		for i := range count {
			size, from := shortNumber(buf, next+1)
			if next = from + size + 2; next > len(buf) {
				return dst, commands
			}
			switch {
			case i == 0 && startsScript(buf[from]|0x20, buf[from+1]|0x20):
				first = 3
			case i == 2 && first == 3: // the number of keys
				last = 2 + min(int(buf[from]-'0'), 2)
			case i >= first && i <= last && len(dst) < cap(dst):
				dst = append(dst, buf[from:from+size])
			}
		}
		pos = next
		commands++
	}
	return dst, commands
}

// startsScript reports whether a command with these first letters is one of the EVAL and FCALL families.
func startsScript(a, b byte) bool { return a == 'e' && b == 'v' || a == 'f' && b == 'c' }

// shortNumber reads a line of up to three digits at i. Otherwise next lies beyond buf.
func shortNumber(buf []byte, i int) (n, next int) {
	for end := min(i+4, len(buf)); i < end; i++ {
		if buf[i]-'0' > 9 {
			return n, i + 2
		}
		n = n*10 + int(buf[i]-'0')
	}
	return 0, len(buf) + 1
}
