package bench

// This file measures how long each call of a mix runs inside the server, without the network, the event loop and the disk.

import (
	"slices"
	"strings"
)

// scriptCommands are the rows of INFO commandstats that count scripts and functions.
var scriptCommands = [...]string{"eval", "evalsha", "fcall", "eval_ro", "evalsha_ro", "fcall_ro"}

func (c Call) command() string { return strings.ToLower(c.words()[0]) }

// statsName returns what SCRIPT STATS calls the script or function of a call, or "" for another command.
func (c Call) statsName() string {
	switch words := c.words(); {
	case !slices.Contains(scriptCommands[:], c.command()) || len(words) < 2:
		return ""
	case c.command() == "eval" || c.command() == "eval_ro":
		return sha1Of(words[1])
	default:
		return strings.ToLower(words[1])
	}
}

// counters are a server's own statistics at one moment.
type counters struct {
	usage   usage
	scripts waitCounters // nil unless the server is evald
}

// runTime returns the mean run time of a call of a mix between two readings, in microseconds. It is 0 if the server does not tell it
// apart: Redis has one row for all scripts, and counts the commands that they issue with those of clients.
func runTime(call Call, mix []Call, before, after counters) float64 {
	name := call.statsName()
	if name != "" && after.scripts != nil {
		for known, now := range after.scripts {
			if strings.EqualFold(known, name) {
				return now.run.since(before.scripts[known].run)
			}
		}
		return 0
	}
	rivals := 0
	for _, other := range mix {
		if other.statsName() != "" || name == "" && other.command() == call.command() {
			rivals++
		}
	}
	switch {
	case rivals > 1:
		return 0
	case name != "":
		return after.usage.runTime("").since(before.usage.runTime(""))
	}
	return after.usage.runTime(call.command()).since(before.usage.runTime(call.command()))
}
