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
	//go:embed safecall/live.go
	liveSource string
)

// SafecallSource returns the declarations of package safecall for a generated client, whose template has the imports.
func SafecallSource() string {
	_, sender, _ := strings.Cut(senderSource, "\n)\n")
	_, live, _ := strings.Cut(liveSource, "\n)\n")
	return strings.NewReplacer("Sender", "sender", "LiveReplies", "liveReplies").Replace(sender + live)
}
