package monitorlog

// This file removes call ids. A server answers an id that it has seen from its cache, without running the script.

import "strings"

const repeatedID = "retry with the same call id"

// cutCallID removes the id from a request. It returns a digest that the request shares only with its retries, or "" if it has no id.
func cutCallID(args []string) (digest string) {
	if len(args) < 3 || !strings.EqualFold(args[0], "evalsha") && !strings.EqualFold(args[0], "fcall") {
		return ""
	}
	if target, suffix, found := strings.Cut(args[1], "@"); found {
		id, _, _ := strings.Cut(suffix, "@") // each retry has another stamp
		args[1] = target
		digest = sha1Of(id + "@" + strings.Join(args[1:], "\x00"))
	}
	return digest
}
