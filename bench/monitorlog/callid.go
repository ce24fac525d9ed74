package monitorlog

// This file removes call ids. A server answers an id that it has seen from its cache, without running the call.

import "strings"

const repeatedID = "retry with the same call id"

// cutCallID removes the id from a request. It returns a digest that the request shares only with its retries, or "" if it has no id.
func cutCallID(args []string) (digest string) {
	at := 0
	if len(args) >= 3 && (strings.EqualFold(args[0], "evalsha") || strings.EqualFold(args[0], "fcall")) {
		at = 1
	}
	if target, suffix, found := strings.Cut(args[at], "@"); found {
		id, _, _ := strings.Cut(suffix, "@") // each retry has another stamp
		args[at] = target
		digest = sha1Of(id + "@" + strings.ToLower(args[0]) + "\x00" + strings.Join(args[1:], "\x00"))
	}
	return digest
}
