package diff

import (
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/engine/command"
)

// reviewed is a difference between 7.0.15 and this server that is meant to be, and why.
type reviewed struct {
	why   string
	is    func(d *decision) bool
	count int
}

func reviewedRights() []reviewed {
	return []reviewed{
		{why: "the command takes another number of arguments since 7.2, or here", is: func(d *decision) bool {
			return d.spec != nil && !fits(arityBefore(d.spec), d.args) && fits(d.spec.Arity, d.args)
		}},
		{why: "Redis checks no key where it cannot find all of them, even if the command runs, as PFMERGE with one key; here those found count", is: func(d *decision) bool {
			return refusesKey(d, d.own) && !refusesKey(d, d.redis) && !d.keysAreClear()
		}},
		{why: "Redis takes the leading digits for the number of keys, and then refuses the call for it", is: func(d *decision) bool {
			return refusesKey(d, d.redis) && !d.keysAreClear()
		}},
		{why: "Redis takes the first STORE, STREAMS or KEYS for the option, also where it is a name or where a later one counts", is: (*decision).misleads},
		{why: "Redis takes +get|a b, which no file can hold", is: func(d *decision) bool {
			return strings.HasSuffix(d.own, "modifier '+get|a b': Syntax error")
		}},
		{why: "Redis forgets a selector that is not closed where the next one begins, and reads one up to a NUL", is: func(d *decision) bool {
			_, selector, found := strings.Cut(d.own, "modifier '(")
			return found && (strings.Contains(selector, " (") || !strings.Contains(selector, ")': "))
		}},
	}
}

// arityBefore returns the command's arity in 7.0.15.
func arityBefore(s *command.Spec) int {
	if n := map[string]int{"command|getkeys": -4, "command|getkeysandflags": -4, "zrank": 3, "zrevrank": 3, "script|kill": 2, "function|kill": 2}[s.FullName()]; n != 0 {
		return n
	}
	return s.Arity
}

func fits(arity int, args []string) bool {
	return len(args) == arity || arity < 0 && len(args) >= -arity
}

func refusesKey(d *decision, answer string) bool {
	return strings.Contains(answer, "access a key") || strings.HasSuffix(answer, "touch the specified keys") || strings.HasSuffix(answer, "' key") || d.way == "acl_check_cmd" && answer == ""
}

// name returns the command's name, "" if there is none.
func (d *decision) name() string {
	if d.spec == nil {
		return ""
	}
	return d.spec.FullName()
}

// keysAreClear tells whether the arguments have the form that the command's key specifications describe.
func (d *decision) keysAreClear() bool {
	if !fits(d.spec.Arity, d.args) {
		return false
	}
	if d.name() == "migrate" && d.args[3] != "" && slices.ContainsFunc(d.args, func(a string) bool { return strings.EqualFold(a, "keys") }) {
		return false // a syntax error
	}
	for _, k := range d.spec.Keys {
		if !k.KeyNum || k.Index >= len(d.args) {
			continue
		}
		if n, _ := strconv.Atoi(d.args[k.Index]); strconv.Itoa(n) != d.args[k.Index] || n == 0 && d.spec.Group != command.GroupScripting {
			return false // refused
		}
	}
	_, ok := d.spec.KeyRefs(nil, bytesOf(d.args))
	return ok
}

// misleads tells whether a keyword stands where the command does not read it as one, or stands twice.
func (d *decision) misleads() bool {
	if d.spec == nil {
		return false
	}
	refs, _ := d.spec.KeyRefs(nil, bytesOf(d.args))
	keys := d.spec.Keys
	if d.name() == "sort" {
		keys = []command.KeySpec{{Keyword: "STORE"}}
	}
	for _, k := range keys {
		found := 0
		for i, a := range d.args {
			if k.Keyword == "" || !strings.EqualFold(a, k.Keyword) {
				continue
			}
			if found++; found > 1 || i < k.From || !slices.ContainsFunc(refs, func(ref command.KeyRef) bool { return ref.Arg == i+1 }) {
				return true
			}
		}
	}
	return false
}

func bytesOf(args []string) [][]byte {
	list := make([][]byte, len(args))
	for i, a := range args {
		list[i] = []byte(a)
	}
	return list
}

// isReviewed tells whether a difference is one of these, and counts it.
func (r *rights) isReviewed(d *decision) bool {
	for i := range r.reviewed {
		if r.reviewed[i].is(d) {
			r.reviewed[i].count++
			return true
		}
	}
	return false
}

func (r *rights) resolve(args []string) *command.Spec {
	s, _ := r.table.Resolve(bytesOf(args))
	return s
}
