// Package safecall sends a function call through go-redis so that it applies at most once. Package client imports it,
// and generated clients contain its source.
package safecall

import (
	_ "embed"
	"strings"
)

//go:embed sender.go
var source string

// Source returns the declarations of sender.go for a generated client, whose template has the imports.
func Source() string {
	_, declarations, _ := strings.Cut(source, "\n)\n")
	return strings.ReplaceAll(declarations, "Sender", "sender")
}
