package scripts

// This file has the @reply and @error lines of a header. They name every value of a reply, so that clients in all
// languages can be made from them.

import (
	"fmt"
	"regexp"
	"strings"
)

// Reply describes the reply of a function. A reply of one value that does not repeat is that value. Every
// other reply is an array.
type Reply struct {
	Nil    string // when the whole reply is nil; "" if it never is
	Values []Param
}

// Failure is an error of a function's own.
type Failure struct {
	Code string // the first word of the error
	Text string // when it comes
}

// Single reports whether the reply is one value, and no array.
func (r Reply) Single() bool {
	return len(r.Values) == 1 && !r.Values[0].Repeated && r.Values[0].Group == ""
}

// Outcome returns the word for an integer of the unit "1=held|0=taken". ok is false for other units.
func (p Param) Outcome(n string) (word string, ok bool) {
	for c := range strings.SplitSeq(p.Unit, "|") {
		if number, word, found := strings.Cut(c, "="); found && number == n {
			return word, true
		}
	}
	return "", false
}

// add reads one @reply line.
func (r *Reply) add(line string) (err error) {
	if when, ok := strings.CutPrefix(line, "nil "); ok {
		if r.Nil != "" || len(r.Values) > 0 {
			return fmt.Errorf("nil comes first, and once")
		}
		r.Nil = when
		return nil
	}
	r.Values, err = appendParam(r.Values, line, argUnits(), func(unit string) bool {
		return choiceRE.MatchString(unit) || outcomeRE.MatchString(unit)
	})
	return err
}

var failureRE = regexp.MustCompile(`^([A-Z][A-Z0-9_]*) +(\S.*)$`)

func parseFailure(line string) (Failure, error) {
	m := failureRE.FindStringSubmatch(line)
	if m == nil {
		return Failure{}, fmt.Errorf("want an upper-case error code and its condition")
	}
	return Failure{Code: m[1], Text: m[2]}, nil
}
