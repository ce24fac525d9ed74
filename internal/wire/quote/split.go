package quote

// One syntax serves inline commands, redis.conf, shebangs and the prompt.

// Split appends the words of line to args. Words may be quoted as in redis-cli: "..." with escapes, or
// '...' with \' as the only escape. Escapes are resolved in place. ok is false if a quote has no end, or if
// a word follows its end without a space.
func Split(args [][]byte, line []byte) (words [][]byte, ok bool) {
	for i := 0; ; {
		for i < len(line) && IsBlank(line[i]) {
			i++
		}
		if i == len(line) {
			return args, true
		}
		from := i
		to, next, ok := word(line, i)
		if !ok {
			return args, false
		}
		args = append(args, line[from:to:to])
		i = next
	}
}

// Cut is Split for the word with which line begins. rest starts at the next word, and is unchanged.
func Cut(line []byte) (first, rest []byte, ok bool) {
	to, next, ok := word(line, 0)
	for next < len(line) && IsBlank(line[next]) {
		next++
	}
	return line[:to], line[next:], ok
}

// Words is Split for a string.
func Words(line string) (words []string, ok bool) {
	split, ok := Split(nil, []byte(line))
	if !ok {
		return nil, false
	}
	for _, w := range split {
		words = append(words, string(w))
	}
	return words, true
}

// word resolves the quotes and escapes of the word at i in place. The word then ends at to, and the next
// one is looked for from next on.
func word(line []byte, i int) (to, next int, ok bool) {
	to = i
	quote := byte(0)
	for ; i < len(line); i++ {
		c := line[i]
		switch {
		case quote == 0 && IsBlank(c) && c != '\v' && c != '\f': // as in Redis, these two do not end a word
			return to, i + 1, true
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
			continue
		case quote == '"' && c == '\\' && i+1 < len(line):
			c, i = escape(line, i)
		case quote == '\'' && c == '\\' && i+1 < len(line) && line[i+1] == '\'':
			i++
			c = '\''
		case quote != 0 && c == quote:
			return to, i + 1, i+1 == len(line) || IsBlank(line[i+1])
		}
		line[to] = c
		to++
	}
	return to, i, quote == 0
}

// escape returns the byte that the escape at i stands for and the index of the escape's last byte.
func escape(line []byte, i int) (byte, int) {
	if line[i+1] == 'x' && i+3 < len(line) {
		hi, ok1 := hexDigit(line[i+2])
		lo, ok2 := hexDigit(line[i+3])
		if ok1 && ok2 {
			return hi<<4 | lo, i + 3
		}
	}
	switch c := line[i+1]; c {
	case 'n':
		return '\n', i + 1
	case 'r':
		return '\r', i + 1
	case 't':
		return '\t', i + 1
	case 'b':
		return '\b', i + 1
	case 'a':
		return '\a', i + 1
	default:
		return c, i + 1
	}
}

func hexDigit(c byte) (byte, bool) {
	switch {
	case '0' <= c && c <= '9':
		return c - '0', true
	case 'a' <= c|0x20 && c|0x20 <= 'f':
		return c | 0x20 - 'a' + 10, true
	}
	return 0, false
}

// IsBlank reports whether c may stand between words.
func IsBlank(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }
