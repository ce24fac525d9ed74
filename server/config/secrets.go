package config

// Which parameters hold secrets. Everything that shows a parameter's value, or a command line that sets one, asks here.

import (
	"slices"
	"strings"
	"sync"

	"github.com/evald/evald/engine"
)

// IsSecret reports whether name, in any case, is a parameter that is declared Secret or Credential, or the alias of one.
// Any goroutine may call it.
func IsSecret(name string) bool {
	return slices.ContainsFunc(secretNames(), func(secret string) bool { return strings.EqualFold(secret, name) })
}

var secretNames = sync.OnceValue(func() (names []string) {
	for name, p := range New(engine.New(engine.Options{Random: func() uint64 { return 0 }})).byName {
		if p.Secret || p.Credential {
			names = append(names, name)
		}
	}
	return names
})
