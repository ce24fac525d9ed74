// Differential fuzzing of the language against a live redis-server: make lua-diff.
package lua

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testseed"
)

// diffDriver runs the program in ARGV[1], so that redis compiles and caches one script only.
const diffDriver = `local f, e = loadstring(ARGV[1], '@user_script')
if not f then return 'CE ' .. e end
local ok, r = pcall(f)
if type(r) == 'number' or type(r) == 'string' then return tostring(ok) .. ' ' .. r end
return tostring(ok) .. ' ' .. type(r)`

var (
	diffPrograms = flag.Int("programs", 0, "how many generated programs to compare with redis-server; 0: the tests are skipped")
	diffPeer     = flag.String("peer", "redis70", "the server to compare with: redis70, redis88 or valkey91")
)

func TestLanguageDiff(t *testing.T) {
	if *diffPrograms == 0 {
		t.Skip("it takes long: make lua-diff")
	}
	redis := liveredis.StartPeer(t, redistest.Peer{Name: *diffPeer})
	sha := redis.Do("SCRIPT", "LOAD", diffDriver)
	r := rand.New(rand.NewPCG(testseed.FirstOr(1), 2))
	ours := newDiffer(t)
	different, failed, compile, endless, excused := 0, 0, 0, 0, 0
	for range *diffPrograms {
		program := randomProgram(r)
		if r.IntN(8) == 0 {
			program = mutate(r, program)
		}
		got, ends := ours(program)
		if !ends { // damage can make a loop that Redis would run for good
			endless++
			continue
		}
		want := fmt.Sprint(redis.Do("EVALSHA", sha, 0, program))
		switch {
		case strings.HasPrefix(want, "CE "):
			compile++
		case strings.Contains(want[max(0, strings.LastIndexByte(want, '|')):], "|false"):
			failed++
		}
		if !sameAnswer(got, want) && *diffPeer == redistest.Valkey91.Name && excused <= *diffPrograms/1000 {
			excused++ // a few results depend on the order of a table's keys, or on the length of a table with holes
			t.Logf("got  %s\nwant %s", got, want)
		} else if !sameAnswer(got, want) {
			different++
			t.Errorf("%s\n\tgot  %s\n\twant %s", program, got, want)
			if different >= 10 {
				t.Fatal("too many differences")
			}
		}
	}
	if endless > *diffPrograms/1000 {
		t.Errorf("%d programs of %d do not end", endless, *diffPrograms)
	}
	t.Logf("%d programs: %d do not compile, %d end in an error, %d left out because they do not end", *diffPrograms, compile, failed, endless)
}

// sameAnswer ignores the order of the bytes for Valkey, which hashes strings differently and so walks tables in another order.
func sameAnswer(got, want string) bool {
	sorted := func(s string) []byte { return slices.Sorted(slices.Values([]byte(s))) }
	return got == want || *diffPeer == redistest.Valkey91.Name && slices.Equal(sorted(got), sorted(want))
}

// diffSlices is how many slices of steps a program may take.
const diffSlices = 1000

var errEndless = errors.New("the program does not end")

// newDiffer returns what runs a program through the driver here, and tells whether it ends.
func newDiffer(t testing.TB) func(program string) (answer string, ends bool) {
	s, slices := New(), 0
	s.SetBudget(Budget{Memory: 64 << 20, OnSlice: func() error {
		if slices++; slices > diffSlices {
			return errEndless
		}
		return nil
	}})
	p, err := s.Load(diffDriver, "@user_script")
	if err != nil {
		t.Fatal(err)
	}
	return func(program string) (string, bool) {
		slices = 0
		argv := s.NewTable(1, 0)
		argv.SetInt(s, 1, s.NewText(program))
		s.SetGlobal("ARGV", TableValue(argv))
		s.SetGlobal("KEYS", TableValue(s.NewTable(0, 0)))
		text, err := runProto(s, p)
		if err != nil {
			return "FAIL " + err.Error(), !errors.Is(err, errEndless)
		}
		return text, true
	}
}

// mutate damages a program, so that errors of the parser are compared.
func mutate(r *rand.Rand, program string) string {
	words := strings.SplitAfter(program, " ")
	at := r.IntN(len(words))
	switch r.IntN(4) {
	case 0:
		words[at] = ""
	case 1:
		words[at] = []string{"end ", "do ", "= ", ") ", "( ", "then ", "'", "\"", "[[", "--[[", "\x01", "\xff", "... ", "3..2 ", "0x ", "goto ", "break ", "return ", "\\ ", "~ ", "== "}[r.IntN(21)]
	case 2:
		words[at] += words[r.IntN(len(words))]
	case 3:
		return program[:r.IntN(len(program))]
	}
	return strings.Join(words, "")
}
