package app

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/server/config"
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

// shownByPS returns what ps shows of some arguments, separated by |.
func shownByPS(given string) string {
	args := strings.Split(strings.Clone(given), "|")
	hideSecrets(args)
	return strings.Join(args, "|")
}

func TestEverySecretParameterIsHidden(t *testing.T) {
	secret := regexp.MustCompile(`(pass|password|auth|secret|token)$`)
	for _, p := range config.New(engine.New(engine.Options{Random: func() uint64 { return 0 }})).All() {
		if _, isText := p.Value.(config.Text); !isText || !p.Secret && !secret.MatchString(p.Name) {
			continue
		}
		for name := range strings.FieldsSeq(p.Name + " " + p.Alias) {
			for _, form := range []string{"--set|NAME=pw", "-set=NAME=pw", "--NAME|pw", "--NAME pw", "NAME\tpw", "cli|CONFIG|SET|NAME|pw"} {
				given := strings.Replace(form, "NAME", name, 1)
				if got, want := shownByPS(given), strings.Replace(given, "pw", "**", 1); got != want {
					t.Errorf("ps shows %q, want %q", got, want)
				}
			}
		}
	}
}

func TestPasswordsOfUsersAreHidden(t *testing.T) {
	for given, want := range map[string]string{
		"--user|ann|on|>pw|~*":          "--user|ann|on|***|~*",
		"--user ann on >pw ~*":          "--user *************",
		"--user|ann on >pw":             "--user|**********",
		"--set|user=ann on '>p w'":      "--set|user=*************",
		"cli|ACL|SETUSER|ann|<pw":       "cli|ACL|SETUSER|ann|***",
		"cli|--user|ann|SET|k|<p>":      "cli|--user|ann|SET|k|<p>",
		"cli|EVAL|return 2 >1|0|user=1": "cli|EVAL|return 2 >1|0|user=1",
	} {
		if got := shownByPS(given); got != want {
			t.Errorf("ps shows %q, want %q", got, want)
		}
	}
}
