package search

// Reading arguments, and errors. Parsers and queries are deeply recursive, so they raise errors by panic, up to try.

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
)

type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func fail(format string, a ...any) { check(command.Error(fmt.Sprintf(format, a...))) }

func unsupported(what, name string) { fail("ERR unknown or unsupported %s %.64q", what, name) }

// try returns the error that f raises.
func try(f func()) (err error) {
	defer func() {
		switch p := recover().(type) {
		case nil:
		case failure:
			err = p.error
		default:
			panic(p)
		}
	}()
	f()
	return nil
}

// args are the unread arguments of a command. The methods take the name of the option for their errors.
type args []string

func (a *args) more() bool { return len(*a) > 0 }

func (a *args) next(option string) string {
	if !a.more() {
		fail("ERR missing argument for %.64s", option)
	}
	s := (*a)[0]
	*a = (*a)[1:]
	return s
}

func (a *args) keyword(option string) string { return strings.ToUpper(a.next(option)) }

func (a *args) accept(word string) bool {
	ok := a.more() && strings.EqualFold((*a)[0], word)
	if ok {
		*a = (*a)[1:]
	}
	return ok
}

func (a *args) oneOf(option string, words ...string) string {
	word := a.keyword(option)
	if !slices.Contains(words, word) {
		unsupported(option, word)
	}
	return word
}

func (a *args) integer(option string, least, most int) int {
	n, err := strconv.Atoi(a.next(option))
	if err != nil || n < least || n > most {
		fail("ERR %s needs an integer from %d to %d", option, least, most)
	}
	return n
}

// count reads a number of results. It is capped, so that sums cannot overflow.
func (a *args) count(option string) int { return min(a.integer(option, 0, math.MaxInt), math.MaxInt/8) }

func (a *args) float(option string, most float64) float64 {
	f, ok := parseNumber(a.next(option))
	if !ok || f < 0 || f > most {
		fail("ERR %s needs a number from 0 to %g", option, most)
	}
	return f
}

// list reads a count and that many arguments.
func (a *args) list(option string) args {
	n := a.count(option)
	if n > len(*a) {
		fail("ERR %s announces %d arguments, but %d follow", option, n, len(*a))
	}
	list := (*a)[:n:n]
	*a = (*a)[n:]
	return list
}

// alias reads an optional "AS name".
func (a *args) alias(otherwise string) string {
	if a.accept("AS") {
		return a.next("AS")
	}
	return otherwise
}

// descending reads an optional ASC or DESC.
func (a *args) descending() bool { return !a.accept("ASC") && a.accept("DESC") }

func (a *args) end() {
	if a.more() {
		unsupported("option", (*a)[0])
	}
}

func parseNumber(s string) (float64, bool) {
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && !math.IsNaN(f)
}

func setOf(words []string, normalize func(string) string) map[string]bool {
	set := make(map[string]bool, len(words))
	for _, w := range words {
		set[normalize(w)] = true
	}
	return set
}
