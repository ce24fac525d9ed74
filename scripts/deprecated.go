package scripts

// This file lets functions accept the calls of the first release. The Lua code in legacy/ converts such a call,
// forwards it to the function, and converts the reply.

import (
	"fmt"
	"strings"
)

// legacyForm returns a Lua condition that holds for every legacy call of a function, and the file that defines its
// forwarder, legacy_NAME. The condition is only a quick filter: the forwarder decides.
func legacyForm(function string) (condition, file string) {
	const namesParts = "(ARGV[1] == '-' or string.match(ARGV[1], '^m?d?f?$'))"
	switch function {
	case "sess_create":
		return "KEYS[2] and ARGV[1] and string.sub(KEYS[1], -#ARGV[1]) ~= ARGV[1]", "legacy/session.lua"
	case "lb_percentile", "lb_score_at":
		return "#KEYS == 1", "legacy/leaderboard.lua"
	case "lb_rank", "lb_top", "lb_trim":
		return "#ARGV >= 4 and " + namesParts, "legacy/leaderboard.lua"
	case "lb_around", "lb_by_score", "lb_page", "lb_submit":
		return "#ARGV >= 5 and " + namesParts, "legacy/leaderboard.lua"
	case "lb_merge", "lb_ranks_for", "lb_remove", "lb_rollover", "lb_submit_many":
		return "#ARGV >= 2 and " + namesParts, "legacy/leaderboard.lua"
	}
	return "", ""
}

const withForwarder = `local function current(KEYS, ARGV)
%s
end
if not (%s) then return current(KEYS, ARGV) end
`

// acceptLegacyCalls adds the call of the forwarder, if there is one, to the code of a function. A library has the
// forwarders in its shared code. A script defines its own last, so that other calls do not run the definitions.
func acceptLegacyCalls(function, code string, own, shared *includer) (inScript, inLibrary string, err error) {
	condition, file := legacyForm(function)
	if file == "" {
		return code, code, nil
	}
	if _, err := shared.expand(function, includeLine+file); err != nil {
		return "", "", err
	}
	late := &includer{fsys: own.fsys, done: own.done}
	if _, err := late.expand(function, includeLine+file); err != nil {
		return "", "", err
	}
	code = fmt.Sprintf(withForwarder, strings.TrimRight(code, "\n"), condition)
	call := "return legacy_" + function + "(current, KEYS, ARGV)\n"
	return code + shake(late.text.String(), call) + call, code + call, nil
}
