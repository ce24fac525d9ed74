// Package wire has the source of package safecall as text. It is a separate package so that the code generator, and with it the
// server, can be built without go-redis.
package wire

import (
	_ "embed"
	"strings"
)

var (
	//go:embed safecall/sender.go
	senderSource string
	//go:embed safecall/session.go
	sessionSource string
	//go:embed safecall/live.go
	liveSource string
)

// SafecallSource returns the declarations of package safecall for a generated client, whose template has the imports.
func SafecallSource() string {
	var all string
	for _, source := range []string{senderSource, sessionSource, liveSource} {
		_, declarations, _ := strings.Cut(source, "\n)\n")
		all += declarations
	}
	return strings.NewReplacer("Sender", "sender", "SentWrite", "sentWrite", "LiveReplies", "liveReplies",
		"CommandWords", "commandWords").Replace(all)
}
