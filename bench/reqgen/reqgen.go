// Package reqgen generates RESP requests from a weighted mix of command templates, for the load generator.
// docs/build/benchmark-tool.md describes the placeholders.
package reqgen

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/internal/wire/respclient"
)

// Mix is a set of templates and their state. It is not safe for concurrent use.
type Mix struct {
	UsesKeyspace, UsesDataSize bool // a placeholder has taken that default

	keyspace, dataSize int
	rng                *rand.Rand
	commands           [][]word
	weights            []int   // cumulative
	numbers            []int64 // of the current request
	madeAt             int64   // Unix ns of the current request; 0 until it is needed
	scratch            []byte
}

// word is one argument: the concatenation of its parts.
type word []part

// part is literal text, a number if next is set, or so many random bytes.
type part struct {
	text   string
	next   func() int64
	random int
	copied bool // next draws no number of its own, so %{same} does not count it
}

// New returns an empty mix. keyspace and dataSize are the defaults of the placeholders.
func New(seed uint64, keyspace, dataSize int) *Mix {
	return &Mix{keyspace: keyspace, dataSize: dataSize, rng: rand.New(rand.NewPCG(seed, 0))}
}

// Add compiles a command. weight must be positive.
func (m *Mix) Add(weight int, args []string) error {
	command, numbered := make([]word, len(args)), 0
	for i, arg := range args {
		for rest := arg; rest != ""; {
			text, after, found := strings.Cut(rest, "%{")
			if found && strings.HasSuffix(text, "%") {
				text, found = text+"{", false
			}
			command[i], rest = append(command[i], part{text: text}), after
			if !found {
				continue
			}
			spec, after, closed := strings.Cut(rest, "}")
			if !closed {
				return fmt.Errorf("template %q: missing } (write %%%%{ for a literal %%{)", arg)
			}
			p, err := m.placeholder(strings.Split(spec, ":"), numbered)
			if err != nil {
				return fmt.Errorf("placeholder %%{%s}: %w", spec, err)
			}
			if command[i], rest = append(command[i], p), after; p.next != nil && !p.copied {
				numbered++
			}
		}
	}
	if n := len(m.weights); n > 0 {
		weight += m.weights[n-1]
	}
	m.commands, m.weights = append(m.commands, command), append(m.weights, weight)
	return nil
}

// placeholder compiles NAME[:PARAMETER...]. numbered is how many numbers the command has drawn before it.
func (m *Mix) placeholder(spec []string, numbered int) (p part, err error) {
	name, params := spec[0], spec[1:]
	most, known := map[string]int{"uniform": 1, "zipf": 2, "seq": 1, "same": 1, "now": 1, "data": 1, "random": 1}[name]
	switch {
	case !known:
		return p, errors.New("unknown name: use uniform, zipf, seq, same, now, data or random")
	case len(params) > most:
		return p, errors.New("too many parameters")
	case name == "same":
		return m.same(params, numbered)
	case name == "now":
		return m.now(params)
	case name == "data" || name == "random":
		size := m.dataSize
		m.UsesDataSize = m.UsesDataSize || len(params) == 0
		if len(params) > 0 {
			size, err = strconv.Atoi(params[0])
		}
		if err != nil || size < 0 || size > 64<<20 {
			return p, fmt.Errorf("the size must be 0 to %d bytes", 64<<20)
		}
		if name == "random" {
			return part{random: size}, nil
		}
		return part{text: strings.Repeat("x", size)}, nil
	}
	p.next, err = m.distribution(name, params)
	return p, err
}

// same compiles %{same:N}, the N-th number of the request.
func (m *Mix) same(params []string, numbered int) (p part, err error) {
	n := 1
	if len(params) > 0 {
		n, err = strconv.Atoi(params[0])
	}
	switch {
	case numbered == 0:
		return p, errors.New("the command has no earlier number to repeat")
	case err != nil || n < 1 || n > numbered:
		return p, fmt.Errorf("want the position of an earlier number, from 1 to %d", numbered)
	}
	return part{next: func() int64 { return m.numbers[n-1] }, copied: true}, nil
}

// now compiles %{now:UNIT}, the Unix time at which the request is made.
func (m *Mix) now(params []string) (p part, err error) {
	unit := time.Millisecond
	if len(params) > 0 {
		unit = map[string]time.Duration{"s": time.Second, "ms": time.Millisecond, "us": time.Microsecond}[params[0]]
	}
	if unit == 0 {
		return p, errors.New("the unit must be s, ms or us")
	}
	return part{copied: true, next: func() int64 {
		if m.madeAt == 0 {
			m.madeAt = time.Now().UnixNano()
		}
		return m.madeAt / int64(unit)
	}}, nil
}

// maxNumber keeps every number exact in a float64, which Lua and the Zipf sampler use.
const maxNumber = 1e15

func (m *Mix) distribution(name string, params []string) (next func() int64, err error) {
	low, count := int64(0), int64(m.keyspace)
	if name == "seq" {
		count = maxNumber
	}
	if len(params) > 0 && params[0] != "" {
		if low, count, err = parseRange(params[0]); err != nil {
			return nil, err
		}
	} else if name != "seq" {
		m.UsesKeyspace = true
	}
	switch name {
	case "uniform":
		return func() int64 { return low + m.rng.Int64N(count) }, nil
	case "seq":
		n := int64(-1)
		return func() int64 { n++; return low + n%count }, nil
	}
	exponent := 0.99
	if len(params) > 1 {
		exponent, err = strconv.ParseFloat(params[1], 64)
	}
	if err != nil || !(exponent > 0 && exponent <= 10) {
		return nil, errors.New("the exponent must be above 0 and at most 10")
	}
	z := newZipf(count, exponent)
	return func() int64 { return low + z.rank(m.rng) - 1 }, nil
}

// parseRange parses COUNT or MIN..MAX.
func parseRange(s string) (low, count int64, err error) {
	from, to, bounds := strings.Cut(s, "..")
	if !bounds {
		from, to = "0", s
	}
	low, lowErr := strconv.ParseInt(from, 10, 64)
	high, highErr := strconv.ParseInt(to, 10, 64)
	if !bounds {
		high--
	}
	if lowErr != nil || highErr != nil || low > high || low < -maxNumber || high > maxNumber {
		return 0, 0, errors.New("the range must be a positive COUNT or MIN..MAX, in integers of up to 15 digits")
	}
	return low, high - low + 1, nil
}

// Append appends one request to b and returns the index of its command. It allocates only to grow buffers.
func (m *Mix) Append(b []byte) ([]byte, int) {
	index, _ := slices.BinarySearch(m.weights, 1+m.rng.IntN(m.weights[len(m.weights)-1]))
	b = respclient.AppendArray(b, len(m.commands[index]))
	m.numbers, m.madeAt = m.numbers[:0], 0
	for _, w := range m.commands[index] {
		m.scratch = m.scratch[:0]
		for _, p := range w {
			if p.next == nil {
				m.scratch = m.appendRandom(append(m.scratch, p.text...), p.random)
				continue
			}
			n := p.next()
			if !p.copied {
				m.numbers = append(m.numbers, n)
			}
			m.scratch = strconv.AppendInt(m.scratch, n, 10)
		}
		b = append(strconv.AppendInt(append(b, '$'), int64(len(m.scratch)), 10), "\r\n"...)
		b = append(append(b, m.scratch...), "\r\n"...)
	}
	return b, index
}

// appendRandom appends n letters from a to p.
func (m *Mix) appendRandom(b []byte, n int) []byte {
	end := len(b) + n
	for len(b) < end {
		b = binary.LittleEndian.AppendUint64(b, m.rng.Uint64()&0x0f0f0f0f0f0f0f0f+0x6161616161616161)
	}
	return b[:end]
}
