package breaking

import (
	"strings"
	"testing"
)

func TestCheckingKeysBreaksCallers(t *testing.T) {
	const checked = `#!lua name=l
-- @key k=k:<user> (string)
-- @arg user (caller)
redis.register_function{function_name = 'f', flags = {'check-keys'}, callback = function() end}`
	for want, loose := range map[string]string{
		"would enforce its key templates":        strings.Replace(checked, "'check-keys'", "", 1),
		"argument user must now be the caller's": strings.Replace(checked, "(caller)", "(string)", 1),
	} {
		if got := changes(loose, checked); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("changes = %q, want %q", got, want)
		}
		if got := changes(checked, loose); len(got) != 0 {
			t.Errorf("changes of the reverse = %q, want none", got)
		}
	}
}

func TestOwnersTemplatesBreakCallers(t *testing.T) {
	const owned = `#!lua name=l
-- @key k=k:<user> (string)
-- @arg user (string)
redis.register_function{function_name = 'f', flags = {'run-as-owner'}, callback = function() end}`
	for _, loose := range []string{strings.Replace(owned, "'run-as-owner'", "", 1), strings.Replace(owned, "=k:<user>", "", 1),
		strings.ReplaceAll(owned, "-- @", "-- ")} {
		if got := changes(loose, owned); len(got) != 1 || !strings.Contains(got[0], "would enforce its key templates") {
			t.Errorf("changes from %s = %q, want that the templates are enforced", loose, got)
		}
	}
	if got := changes(owned, strings.Replace(owned, "'run-as-owner'", "'run-as-owner', 'check-keys'", 1)); len(got) != 0 {
		t.Errorf("changes by check-keys = %q, want none", got)
	}
}
