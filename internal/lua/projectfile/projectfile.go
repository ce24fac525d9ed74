// Package projectfile decodes evald-project.json, the settings of a Lua project.
package projectfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// Settings is the content of the file.
type Settings struct {
	BreakingChanges *string  `json:"breaking_changes"` // "refuse" or "warn"; a pointer, so that null does not pass for the default
	Clients         []Client `json:"clients"`
	Prelude         string   `json:"prelude"` // package project applies it
	Exclude         []string `json:"exclude"` // likewise
}

// Client is a generated client that `evald dev` keeps up to date.
type Client struct {
	Language string `json:"language"`
	Out      string `json:"out"` // relative to the project's directory
}

// Decode sets the fields that text has. It checks the syntax, the names and the types, but not the values.
func (s *Settings) Decode(text []byte) error {
	in := jsontext.NewDecoder(bytes.NewReader(text)) // unlike encoding/json, it refuses duplicate names and invalid UTF-8
	value, err := in.ReadValue()
	if bad := new(jsontext.SyntacticError); errors.As(err, &bad) {
		return explainSyntax(text, min(int(bad.ByteOffset), len(text)), cmp.Or(bad.Err, err))
	}
	if err != nil || value.Kind() != '{' {
		return errors.New("want one JSON object")
	}
	if _, err := in.ReadToken(); err != io.EOF {
		return errors.New("want one JSON object, and nothing after it")
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(s); err != nil {
		what := strings.TrimPrefix(err.Error(), "json: ")
		if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
			what = "unexpected " + wrong.Value + " in " + wrong.Field
			if strings.HasPrefix(wrong.Field, "exclude") {
				return fmt.Errorf(`%s: want a list such as ["vendor", "templates/*.lua"]`, what)
			}
		}
		return fmt.Errorf(`%s: want settings such as {"breaking_changes": "refuse", "clients": [{"language": "ts", "out": "shop.ts"}]}`,
			what)
	}
	return nil
}

// explainSyntax adds the line to the decoder's error at an offset, and names the habits of JavaScript that JSON does not allow.
func explainSyntax(text []byte, at int, err error) error {
	before, rest := bytes.TrimRight(text[:at], " \t\n"), string(text[at:])
	switch {
	case bytes.HasSuffix(before, []byte(",")) && (strings.HasPrefix(rest, "}") || strings.HasPrefix(rest, "]")):
		at, err = len(before), errors.New("JSON allows no trailing comma: remove it")
	case strings.HasPrefix(rest, "//") || strings.HasPrefix(rest, "/*") || strings.HasPrefix(rest, "#"):
		err = errors.New("JSON allows no comments: remove this one")
	}
	return fmt.Errorf("line %d: %w", 1+bytes.Count(text[:at], []byte("\n")), err)
}
