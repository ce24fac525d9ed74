// Package jsonfile decodes the JSON files that people edit. Its input is UTF-8, as package textfile returns it.
package jsonfile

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

// TypeError is a value of the wrong type.
type TypeError struct {
	Found string // such as "bool"
	Field string // its path, such as "clients.out"
}

func (e *TypeError) Error() string { return "unexpected " + e.Found + " in " + e.Field }

// Decode sets the fields of v that text has, which must be one JSON object. It ignores unknown fields: see UnknownFields.
// An error that has a line names it, and is a *textfile.Error.
func Decode(text []byte, v any) error {
	text = []byte(textfile.ToLF(string(text)))
	in := jsontext.NewDecoder(bytes.NewReader(text)) // unlike encoding/json, it refuses duplicate names and invalid UTF-8
	value, err := in.ReadValue()
	if bad, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return explainSyntax(text, min(int(bad.ByteOffset), len(text)), cmp.Or(bad.Err, err))
	}
	if err != nil || value.Kind() != '{' {
		return errors.New("want one JSON object")
	}
	rest := bytes.TrimLeft(text[in.InputOffset():], " \t\n")
	if _, err := in.ReadToken(); err != io.EOF {
		return explainSyntax(text, len(text)-len(rest), errors.New("want one JSON object, and nothing after it"))
	}
	err = json.Unmarshal(text, v)
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return errorAt(text, min(int(wrong.Offset), len(text)), &TypeError{wrong.Value, wrong.Field})
	}
	return err
}

// UnknownFields returns the names in an object that the struct T lacks, sorted, and the names that T has. Like encoding/json, it
// ignores case. "$schema" is for editors, and is in neither list.
func UnknownFields[T any](object []byte) (unknown, known []string) {
	for _, f := range reflect.VisibleFields(reflect.TypeFor[T]()) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "$schema" {
			known = append(known, name)
		}
	}
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(object, &fields) // Decode reports errors
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		if name != "$schema" && !slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, name) }) {
			unknown = append(unknown, name)
		}
	}
	return unknown, known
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
	return errorAt(text, at, err)
}

func errorAt(text []byte, at int, err error) error {
	line := 1 + bytes.Count(text[:at], []byte("\n"))
	return textfile.ErrorAt("", line, fmt.Errorf("line %d: %w", line, err))
}
