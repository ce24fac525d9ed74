package app

import (
	"slices"
	"strings"
	"testing"
)

func TestHideSecrets(t *testing.T) {
	for given, want := range map[string]string{
		"--requirepass pw":                   "--requirepass **",
		"--set requirepass=pw":               "--set requirepass=**",
		"--set=requirepass=pw":               "--set=requirepass=**",
		"--archive-s3-secret-key pw":         "--archive-s3-secret-key **",
		"--set archive-s3-session-token=pw":  "--set archive-s3-session-token=**",
		"--trace-headers a=pw":               "--trace-headers ****",
		"--set cluster-secret-alternate=pw":  "--set cluster-secret-alternate=**",
		"--set http-password=pw":             "--set http-password=**",
		"--Tls-Key-File-Pass pw --port 1":    "--Tls-Key-File-Pass ** --port 1",
		"--addr redis://ann:pw@host":         "--addr redis://ann:**@host",
		"--addr redis://:p@w@host":           "--addr redis://:***@host",
		"--addr redis://a:p@h,redis://b:w@i": "--addr redis://a:*@h,redis://b:*@i",
		"cli -a pw GET pass word":            "cli -a ** GET pass word",
		"cli -a=pw GET k":                    "cli -a=** GET k",
		"cli --pass=pw --user ann":           "cli --pass=** --user ann",
		"cli AUTH pw":                        "cli AUTH **",
		"cli hello 3 auth ann pw SETNAME me": "cli hello 3 auth *** ** SETNAME me",
		"cli ACL SETUSER ann on >pw ~*":      "cli ACL SETUSER ann on *** ~*",
		"cli CONFIG SET requirepass pw":      "cli CONFIG SET requirepass **",
		"--set maxmemory=1 --save nothing":   "--set maxmemory=1 --save nothing",
	} {
		args := strings.Fields(strings.Clone(given)) // parts of memory that may be written
		own := hideSecrets(args)
		if got := strings.Join(args, " "); got != want {
			t.Errorf("ps shows %s, want %s", got, want)
		}
		if !slices.Equal(own, strings.Fields(given)) {
			t.Errorf("the program sees %q", own)
		}
	}
}
