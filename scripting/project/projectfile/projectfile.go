// Package projectfile decodes evald-project.json, the settings of a Lua project.
package projectfile

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/internal/textfile"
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

// CheckSyntax fails unless text, whose lines end in LF, is one JSON object. It serves all of a project's JSON files.
func CheckSyntax(text []byte) error {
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
	return nil
}

// Decode sets the fields that text has. It checks the syntax and the types, but not the values. It ignores unknown fields: see Warnings.
func (s *Settings) Decode(text []byte) error {
	if err := CheckSyntax(text); err != nil {
		return err
	}
	if err := json.Unmarshal(text, s); err != nil {
		what := strings.TrimPrefix(err.Error(), "json: ")
		if wrong := new(json.UnmarshalTypeError); errors.As(err, &wrong) {
			what = "unexpected " + wrong.Value + " in " + wrong.Field
			if strings.HasPrefix(wrong.Field, "exclude") {
				return fmt.Errorf(`%s: want a list such as ["vendor", "templates/*.lua"]`, what)
			}
		}
		return fmt.Errorf(`%s: want settings such as {"clients": [{"language": "ts", "out": "shop.ts"}]}`, what)
	}
	return nil
}

// Warnings describes each unknown field of text, except "$schema", which is for editors.
func Warnings(text []byte) []string {
	var fields map[string]json.RawMessage
	var nested struct{ Clients []map[string]json.RawMessage }
	_, _ = json.Unmarshal(text, &fields), json.Unmarshal(text, &nested) // Decode reports errors
	delete(fields, "$schema")
	warnings := unknownFields[Settings](fields, "")
	for i, client := range nested.Clients {
		warnings = append(warnings, unknownFields[Client](client, fmt.Sprintf(" of client %d", i+1))...)
	}
	return warnings
}

// unknownFields describes the fields that the struct T lacks. Like encoding/json, it ignores case.
func unknownFields[T any](fields map[string]json.RawMessage, where string) (warnings []string) {
	var known []string
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		known = append(known, f.Tag.Get("json"))
	}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) }) {
			warnings = append(warnings, fmt.Sprintf("unknown field %q%s is ignored: the fields are %s", name, where, strings.Join(known, ", ")))
		}
	}
	return warnings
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
	line := 1 + bytes.Count(text[:at], []byte("\n"))
	return textfile.ErrorAt("", line, fmt.Errorf("line %d: %w", line, err))
}
