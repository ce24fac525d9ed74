package monitorlog

// This file removes call ids. A server answers an id that it has seen from its cache, without running the script.

import (
	"slices"
	"strings"
)

const repeatedID = "retry with the same call id"

// cutCallID removes the id from a request. It returns a digest that the request shares only with its retries, or "" if it has no id.
func cutCallID(args []string) (digest string) {
	if len(args) < 3 || !strings.EqualFold(args[0], "evalsha") && !strings.EqualFold(args[0], "fcall") {
		return ""
	}
	if target, _, found := strings.Cut(args[1], "@"); found {
		digest = sha1Of(strings.Join(args[1:], "\x00"))
		args[1] = target
	}
	return digest
}

// DropCallIDs removes the call ids, and the requests that repeat one. Call it before Identify.
func (l *Log) DropCallIDs() {
	seen := map[string]bool{}
	l.requests = slices.DeleteFunc(l.requests, func(args []string) bool {
		id := cutCallID(args)
		retry := id != "" && seen[id]
		if retry {
			l.Skipped[repeatedID]++
		}
		seen[id] = true
		return retry
	})
}

// UnknownCalls returns the number of requests that Identify has dropped.
func (l *Log) UnknownCalls() int { return l.Skipped[unknownScript] }
