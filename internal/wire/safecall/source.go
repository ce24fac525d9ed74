// Package safecall sends a function call through go-redis so that it applies at most once, and follows live queries. Package
// client imports it, and generated clients contain its source.
package safecall

import (
	_ "embed"
	"strings"
)

var (
	//go:embed sender.go
	source string
	//go:embed live.go
	liveSource string
)

// Source returns the declarations of sender.go and live.go for a generated client, whose template has the imports.
func Source() string {
	_, sender, _ := strings.Cut(source, "\n)\n")
	_, live, _ := strings.Cut(liveSource, "\n)\n")
	return strings.NewReplacer("Sender", "sender", "LiveReplies", "liveReplies").Replace(sender + live)
}
