package client

// A program that copies an example of the reference must share its lock, queue or limit with this client. So checkCoverage compares the
// examples' keys with those of the calls that the tests have made.

import (
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/evald/evald/scripts"
)

// A keyTemplate is a regular expression for the keys that the client has passed as one parameter.
type keyTemplate struct{ parameter, pattern string }

// keyParameter names the i-th key of a function. A family of functions shares its keys, but each limiter has its own.
func keyParameter(f scripts.Function, i int) string {
	p, _, _ := scripts.At(f.Keys, i)
	if family, _, _ := strings.Cut(f.Name, "_"); family != "rl" && family != "counter" {
		return family + " " + strings.Replace(p.Name, "entries", "entry", 1)
	}
	return f.Name + " " + p.Name
}

var (
	keyTemplates sync.Map
	instanceName = regexp.MustCompile(`:\w+:\{`)
	// chosenPart matches what a caller chooses in a quoted key: the hash tag, a result of name, or a random id.
	chosenPart = regexp.MustCompile(`\\\{.*\\\}|test\d+|[0-9a-f]{32}`)
)

func noteKeys(f scripts.Function, keys []string) {
	for i, key := range keys {
		key = instanceName.ReplaceAllString(key, ":{")
		pattern := chosenPart.ReplaceAllLiteralString(regexp.QuoteMeta(key), `(\{[^}]+\}|[^:]+)`)
		keyTemplates.Store(keyTemplate{keyParameter(f, i), "^" + pattern + "$"}, true)
	}
}

// foreignExampleKeys returns the keys in a function's example that match no template.
func foreignExampleKeys(f scripts.Function) (foreign []string) {
	for _, line := range append([]string{f.Example}, f.Before...) {
		g, keys, _, _ := functionCall(anys(strings.Fields(line)))
		for i, key := range keys {
			var patterns []string
			for k := range keyTemplates.Range {
				if t := k.(keyTemplate); t.parameter == keyParameter(g, i) {
					patterns = append(patterns, t.pattern)
				}
			}
			matches := func(pattern string) bool { return regexp.MustCompile(pattern).MatchString(key) }
			if len(patterns) > 0 && !slices.ContainsFunc(patterns, matches) { // the client leaves some optional keys out
				foreign = append(foreign, key)
			}
		}
	}
	return foreign
}
