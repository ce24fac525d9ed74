package footprint

import (
	"encoding/binary"
	"fmt"
	"iter"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"github.com/evald/evald/tests/testutil/testseed"
)

// commands yields the commands that build all keys of a shape.
func (sh shape) commands(prefix string) iter.Seq[[]string] {
	rng := rand.New(rand.NewPCG(testseed.First(), uint64(prefix[0])))
	return func(yield func([]string) bool) {
		for n := range sh.keys {
			for phase := range strings.SplitSeq(sh.build, " | ") {
				if !runPhase(phase, prefix+strconv.Itoa(n), rng, yield) {
					return
				}
			}
		}
	}
}

func runPhase(phase, key string, rng *rand.Rand, yield func([]string) bool) bool {
	count, commands, _ := strings.Cut(phase, " ")
	times, _ := strconv.Atoi(count) // 0 for the definition of an index
	for i := range times {
		for command := range strings.SplitSeq(commands, ";") {
			args := strings.Fields(command)
			for j := range args {
				args[j] = os.Expand(args[j], func(variable string) string { return expand(variable, key, i+1, rng) })
			}
			if !yield(args) {
				return false
			}
		}
	}
	return true
}

// expand returns the value of a variable. Its name may end in a number n.
func expand(variable, key string, i int, rng *rand.Rand) string {
	name := strings.TrimRight(variable, "0123456789")
	n, _ := strconv.Atoi(variable[len(name):])
	var b []byte
	switch name {
	case "key":
		return key
	case "i": // the repetition, from 1
		return strconv.Itoa(i)
	case "text": // of n bytes
		return strings.Repeat("x", n)
	case "random": // below n
		return strconv.Itoa(rng.IntN(n))
	case "json": // an array of n objects
		return "[" + strings.Repeat(`,{"id":1000,"name":"`+strings.Repeat("x", 50)+`"}`, n)[1:] + "]"
	case "words":
		for range n {
			b = fmt.Appendf(b, ",w%d", rng.IntN(1+rng.IntN(20000)))
		}
		return string(b[1:])
	case "vector":
		for range n {
			b = binary.LittleEndian.AppendUint32(b, math.Float32bits(rng.Float32()))
		}
		return string(b)
	}
	panic("unknown variable $" + variable)
}
