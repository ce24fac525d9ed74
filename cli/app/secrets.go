package app

import (
	"regexp"
	"slices"
	"strings"
	"unsafe"

	"github.com/evald/evald/server/config"
)

// hideSecrets removes passwords from what ps shows of this process, and returns the arguments as they were. ps reads the
// very memory to which the strings of os.Args point.
func hideSecrets(args []string) []string {
	own := make([]string, len(args))
	for i, a := range args {
		own[i] = strings.Clone(a)
	}
	for i, a := range own {
		from, to := 0, 0
		if at := secretAt(a); at > 0 {
			from, to = at, len(a) // requirepass=secret, --pass=secret, "--requirepass secret"
		} else if m := userWithPassword.FindStringSubmatchIndex(a); m != nil {
			from, to = m[3], len(a) // "--user name on >secret"
		} else if i > 0 && secretAt(own[i-1]+"=") == len(own[i-1])+1 {
			to = len(a) // --requirepass secret, -a secret
		} else if slices.ContainsFunc(own[max(0, i-2):i], isAuth) || strings.HasPrefix(a, ">") {
			to = len(a) // AUTH secret, HELLO 3 AUTH name secret, ACL SETUSER name >secret
		} else if i > 0 && userWithPassword.MatchString(own[i-1]+" "+a) {
			to = len(a) // --user "name on >secret"
		} else if strings.HasPrefix(a, "<") && slices.ContainsFunc(own[:i], isSetUser) {
			to = len(a) // ACL SETUSER name <secret
		}
		hide(args[i], from, to)
		for _, m := range secretInURL.FindAllStringSubmatchIndex(a, -1) {
			hide(args[i], m[2], m[3])
		}
	}
	return own
}

// secretAt returns where the value begins in an argument that names a secret and gives its value, or else 0.
func secretAt(a string) int {
	if m := anyParameter.FindStringSubmatch(a); m != nil && config.IsSecret(m[1]) {
		return len(m[0])
	}
	return len(passwordFlag.FindString(a))
}

// isAuth reports whether a is a word of Redis's commands behind which a password stands, or a name and a password.
func isAuth(a string) bool { return strings.EqualFold(a, "auth") || strings.EqualFold(a, "auth2") }

func isSetUser(a string) bool { return strings.EqualFold(a, "setuser") }

var (
	passwordFlag     = regexp.MustCompile(`(?i)^--?(a|pass)[=\s]`)
	anyParameter     = regexp.MustCompile(`(?i)^(?:--?set=)?(?:--)?([\w-]+)[=\s]`)
	userWithPassword = regexp.MustCompile(`(?is)^((?:--?set=)?(?:--)?user[=\s]).*[\s'"][<>]`)
	secretInURL      = regexp.MustCompile(`://[^:@/]*:([^/]*)@`) // up to the last @, as url.Parse reads it
)

// hide overwrites a part of the memory of s, which must be an argument of the process.
func hide(s string, from, to int) {
	shown := unsafe.Slice(unsafe.StringData(s), len(s))
	for i := from; i < to; i++ {
		shown[i] = '*'
	}
}
