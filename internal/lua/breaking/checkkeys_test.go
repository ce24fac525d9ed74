package breaking

import (
	"strings"
	"testing"
)

func TestCheckingKeysBreaksCallers(t *testing.T) {
	const checked = `#!lua name=l
-- @key k=k:<user> (string)
-- @arg user (caller)
redis.register_function{function_name = 'f', flags = {'check-keys'}, callback = f}`
	for want, loose := range map[string]string{
		"the flag check-keys was added":          strings.Replace(checked, "'check-keys'", "", 1),
		"argument user must now be the caller's": strings.Replace(checked, "(caller)", "(string)", 1),
	} {
		if got := Changes(loose, checked); len(got) != 1 || !strings.Contains(got[0], want) {
			t.Errorf("changes = %q, want %q", got, want)
		}
		if got := Changes(checked, loose); len(got) != 0 {
			t.Errorf("changes of the reverse = %q, want none", got)
		}
	}
}
