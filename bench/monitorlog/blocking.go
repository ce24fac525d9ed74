package monitorlog

// This file takes the timeout off a blocking command.

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
)

// withoutTimeout returns a command that does the same without waiting, and the timeout in seconds. That is "" if the command does not
// block, and args is nil if it has no other form.
func (r *Request) withoutTimeout(commands *command.Table) (args []string, seconds string) {
	name, last := r.Name(), len(r.Args)-1
	if spec := commands.Lookup([]byte(name)); spec == nil || spec.Flags&command.Blocking == 0 || last < 2 {
		return r.Args, ""
	}
	rest := r.Args[1:last]
	switch name {
	case "xread", "xreadgroup":
		for i := 1; i < last && !strings.EqualFold(r.Args[i], "streams"); i++ {
			if strings.EqualFold(r.Args[i], "group") {
				i += 2
			} else if strings.EqualFold(r.Args[i], "block") {
				return slices.Concat(r.Args[:i], r.Args[i+2:]), r.Args[i+1] + "e-3"
			}
		}
		return r.Args, ""
	case "blmpop", "bzmpop":
		return slices.Concat([]string{name[1:]}, r.Args[2:]), r.Args[1]
	case "blmovem":
		return slices.Concat([]string{name[1:]}, r.Args[1:min(5, last)], r.Args[min(6, last):][:max(0, last-5)]), r.Args[min(5, last)]
	case "blpop", "brpop", "bzpopmin", "bzpopmax":
		if len(rest) > 1 {
			form := map[string][]string{"blpop": {"lmpop", "LEFT"}, "brpop": {"lmpop", "RIGHT"}, "bzpopmin": {"zmpop", "MIN"},
				"bzpopmax": {"zmpop", "MAX"}}[name]
			return slices.Concat([]string{form[0], strconv.Itoa(len(rest))}, rest, form[1:]), r.Args[last]
		}
		fallthrough
	case "blmove", "brpoplpush":
		return slices.Concat([]string{name[1:]}, rest), r.Args[last]
	}
	return nil, "0"
}

// Deadline returns the value of WaitsUntil for a request outside a transaction.
func (r *Request) Deadline(commands *command.Table) int64 {
	args, text := r.withoutTimeout(commands)
	seconds, err := strconv.ParseFloat(text, 64)
	if err != nil || args == nil || r.Name() == "xread" || !(seconds >= 0) {
		return 0
	} else if seconds == 0 || seconds > 1e9 {
		return math.MaxInt64
	}
	return r.Micros + int64(math.Ceil(seconds*1e6))
}
