package scripts

// This file expands a header line such as "@key jobs=<tenant> (queue)" into the keys that the client packages give an instance of
// that pattern. tests/generated compares them with the clients.

import (
	"fmt"
	"strings"
)

// keySets returns the keys of each pattern, in the order in which its functions take them. * stands for the instance's name.
func keySets() map[string][]string {
	return map[string][]string{
		"queue": {"ready=q:{*}:ready (zset)", "delayed=q:{*}:delayed (zset)", "leased=q:{*}:leased (zset)", "body=q:{*}:body (hash)",
			"dead=q:{*}:dead (zset)", "wake=q:{*}:wake (stream)"},
		"mutex":     {"lock=lock:{*} (string)", "fence=lock:{*}:fence (string)"},
		"semaphore": {"holders=sem:{*} (zset)", "weights=sem:{*}:weights (hash)"},
		"election":  {"leader=leader:{*} (hash)", "epoch=leader:{*}:epoch (string)"},
	}
}

// addKeys adds the key of one @key line, or all keys of a pattern.
func addKeys(keys []Param, line string) (_ []Param, err error) {
	m := paramRE.FindStringSubmatch(line)
	if m == nil || keySets()[m[2]] == nil {
		return addKey(keys, line)
	}
	name, instance, _ := strings.Cut(m[1], "=")
	pattern, text := m[2], m[3]
	if instance == "" || strings.ContainsAny(instance, "{}") {
		return nil, fmt.Errorf("want the name of the %s after =, without braces, such as mail or mail:<tenant>", pattern)
	}
	verbatim := strings.NewReplacer("!>", "!>", ">", "!>").Replace(instance)
	for _, key := range keySets()[pattern] {
		if keys, err = addKey(keys, name+"_"+strings.Replace(key, "*", verbatim, 1)+" "+text); err != nil {
			return nil, err
		}
	}
	return keys, nil
}
