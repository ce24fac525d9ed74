package scripts

// This file expands a header line such as "@key jobs=<tenant> (queue)" into the keys that the client packages give an instance of
// that pattern. tests/generated compares them with the clients.

import (
	"fmt"
	"strings"

	"github.com/evald/evald/internal/patternkeys"
)

// keySet returns the key lines that a pattern's name expands to, or nil if it is none. * stands for the instance's name.
func keySet(pattern string) (lines []string) {
	n := map[string]int{"queue": 6, "mutex": 2, "semaphore": 2, "election": 2}[pattern] // a header takes the first n keys
	if n == 0 {
		return nil
	}
	set := patternkeys.Sets()[pattern]
	for _, key := range set.Keys[:n] {
		lines = append(lines, fmt.Sprintf("%s=%s:{*}%s (%s)", key.Role, set.Base, key.Suffix, key.Type))
	}
	return lines
}

// addKeys adds the key of one @key line, or all keys of a pattern.
func addKeys(keys []Param, line string) (_ []Param, err error) {
	m := paramRE.FindStringSubmatch(line)
	if m == nil || keySet(m[2]) == nil {
		return addKey(keys, line)
	}
	name, instance, _ := strings.Cut(m[1], "=")
	pattern, text := m[2], m[3]
	if instance == "" || strings.ContainsAny(instance, "{}") {
		return nil, fmt.Errorf("want the name of the %s after =, without braces, such as mail or mail:<tenant>", pattern)
	}
	verbatim := strings.NewReplacer("!>", "!>", ">", "!>").Replace(instance)
	for _, key := range keySet(pattern) {
		if keys, err = addKey(keys, name+"_"+strings.Replace(key, "*", verbatim, 1)+" "+text); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
