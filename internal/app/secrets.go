package app

import (
	"regexp"
	"slices"
	"strings"
	"unsafe"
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
		if m := secretParameter.FindStringSubmatchIndex(a); m != nil {
			from, to = m[1], len(a) // requirepass=secret, --pass=secret, "--requirepass secret"
		} else if m := userWithPassword.FindStringSubmatchIndex(a); m != nil {
			from, to = m[3], len(a) // "--user name on >secret"
		} else if i > 0 && secretParameter.FindString(own[i-1]+"=") == own[i-1]+"=" {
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

// isAuth reports whether a is a word of Redis's commands behind which a password stands, or a name and a password.
func isAuth(a string) bool { return strings.EqualFold(a, "auth") || strings.EqualFold(a, "auth2") }

func isSetUser(a string) bool { return strings.EqualFold(a, "setuser") }

var (
	// TestEverySecretParameterIsHidden compares these names with the declared parameters and their aliases.
	secretParameter = regexp.MustCompile(`(?i)^(--?a|--?pass|(--?set=)?(--)?` +
		`(requirepass|(master|primary)auth|cluster-secret(-alternate)?|http-password|trace-headers|tls-(client-)?key-file-pass|` +
		`archive-s3-(access-key|secret-key|session-token)))[=\s]`)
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
