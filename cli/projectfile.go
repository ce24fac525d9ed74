package cli

// This file reads a project's settings for `evald deploy` and `evald dev`.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/evald/evald/generate"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/project"
)

// projectSettings is the content of project.SettingsFile.
type projectSettings struct {
	BreakingChanges *string      `json:"breaking_changes"` // "refuse" or "warn"; a pointer, so that null does not pass for the default
	Clients         []clientFile `json:"clients"`
	Prelude         string       `json:"prelude"` // package project applies it
}

func (s *projectSettings) refusesBreaking() bool {
	return s.BreakingChanges != nil && *s.BreakingChanges == "refuse"
}

// clientFile is a generated client that `evald dev` keeps up to date.
type clientFile struct {
	Language string `json:"language"`
	Out      string `json:"out"` // relative to the project's directory
}

// readSettings returns the defaults if the directory has no settings file. An error names the file.
func readSettings(dir string) (projectSettings, error) {
	policy := "warn"
	s, path := projectSettings{BreakingChanges: &policy}, filepath.Join(dir, project.SettingsFile)
	text, err := textfile.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	if err = s.decode(text); err == nil {
		err = s.validate()
	}
	if err != nil {
		return s, fmt.Errorf("%s: %w", path, err)
	}
	return s, nil
}

func (s *projectSettings) decode(text []byte) error {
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
		}
		return fmt.Errorf(`%s: want settings such as {"breaking_changes": "refuse", "clients": [{"language": "ts", "out": "shop.ts"}]}`, what)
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

func (s *projectSettings) validate() error {
	if s.BreakingChanges == nil {
		return errors.New("breaking_changes is null: want refuse or warn")
	}
	if *s.BreakingChanges != "refuse" && *s.BreakingChanges != "warn" {
		return fmt.Errorf("breaking_changes is %q: want refuse or warn", *s.BreakingChanges)
	}
	for i, c := range s.Clients {
		switch {
		case !slices.Contains(generate.Languages(), c.Language):
			return fmt.Errorf("client %d has the language %q: want one of %s", i+1, c.Language, strings.Join(generate.Languages(), ", "))
		case c.Out == "" || filepath.IsAbs(c.Out) || project.IsLua(c.Out):
			return fmt.Errorf("client %d has the out %q: want the path of a %s file, relative to the project", i+1, c.Out, c.Language)
		case slices.ContainsFunc(s.Clients[:i], func(other clientFile) bool { return filepath.Clean(other.Out) == filepath.Clean(c.Out) }):
			return fmt.Errorf("two clients have the out %q", c.Out)
		}
	}
	return nil
}
