// Package projectfile decodes evald-project.json, the settings of a Lua project.
package projectfile

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/internal/jsonfile"
)

// Settings is the content of the file.
type Settings struct {
	Clients []Client `json:"clients"`
	Prelude string   `json:"prelude"` // package project applies it
	Exclude []string `json:"exclude"` // likewise
}

// Client is a generated client that `evald dev` keeps up to date.
type Client struct {
	Language string `json:"language"`
	Out      string `json:"out"` // relative to the project's directory
}

// Decode sets the fields that text has. It checks the syntax and the types, but not the values. It ignores unknown fields: see Warnings.
func (s *Settings) Decode(text []byte) error {
	err := jsonfile.Decode(text, s)
	switch wrong, ok := errors.AsType[*jsonfile.TypeError](err); {
	case !ok:
		return err
	case strings.HasPrefix(wrong.Field, "exclude"):
		return fmt.Errorf(`%w: want a list such as ["vendor", "templates/*.lua"]`, err)
	}
	return fmt.Errorf(`%w: want settings such as {"clients": [{"language": "ts", "out": "shop.ts"}]}`, err)
}

// Warnings describes each unknown field of text.
func Warnings(text []byte) []string {
	var nested struct{ Clients []json.RawMessage }
	_ = json.Unmarshal(text, &nested) // Decode reports errors
	warnings := warningsOf[Settings](text, "")
	for i, client := range nested.Clients {
		warnings = append(warnings, warningsOf[Client](client, fmt.Sprintf(" of client %d", i+1))...)
	}
	return warnings
}

func warningsOf[T any](object []byte, where string) (warnings []string) {
	unknown, known := jsonfile.UnknownFields[T](object)
	for _, name := range unknown {
		warnings = append(warnings, fmt.Sprintf("unknown field %q%s is ignored: the fields are %s", name, where, strings.Join(known, ", ")))
	}
	return warnings
}
