package generate

// This file writes the expressions that build keys from their templates. They give the same bytes as scripts.Pattern.BuildKeys.

import (
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/evald/evald/scripts"
)

// keyFuncs returns the template functions for keys.
func keyFuncs(libs []Library) template.FuncMap {
	templated := func(f scripts.Pattern) bool { return len(f.GivenKeys()) < len(f.Keys) }
	return template.FuncMap{
		"takesInput": takesInput,
		"keyTemplates": func() bool {
			return slices.ContainsFunc(libs, func(l Library) bool { return slices.ContainsFunc(l.Functions, templated) })
		},
	}
}

// takesInput reports whether the caller of a function passes anything.
func takesInput(f scripts.Pattern) bool { return len(f.GivenKeys())+len(f.Args) > 0 }

// keyExpression joins a template's text and placeholders with +. The parser allows nothing in the text that needs escaping.
func keyExpression(f scripts.Pattern, key scripts.Param, open, end string, placeholder func(arg scripts.Param, verbatim bool) string) string {
	var terms []string
	text := ""
	flush := func() {
		if text != "" {
			terms, text = append(terms, open+text+end), ""
		}
	}
	for _, s := range f.Segments(key) {
		if text += s.Text; s.Text == "" {
			flush()
			terms = append(terms, placeholder(f.Args[s.Arg], s.Verbatim))
		}
	}
	flush()
	return strings.Join(terms, " + ")
}

func goKey(f scripts.Pattern, key scripts.Param) string {
	return keyExpression(f, key, `"`, `"`, func(arg scripts.Param, verbatim bool) string {
		call := []string{strconv.Quote(arg.Name), "a." + goName(arg.Name), strconv.FormatBool(verbatim)}
		for _, word := range words(arg.Unit) {
			call = append(call, strconv.Quote(word))
		}
		return "keys.part(" + strings.Join(call, ", ") + ")"
	})
}

func tsKey(f scripts.Pattern, key scripts.Param) string {
	return keyExpression(f, key, "'", "'", func(arg scripts.Param, verbatim bool) string {
		form := ""
		if arg.KeyForm() != "" {
			form = ", /^(" + arg.KeyForm() + ")$/"
		}
		return "keyPart('" + camel(arg.Name) + "', o." + camel(arg.Name) + ", " + strconv.FormatBool(verbatim) + form + ")"
	})
}

func pyKey(f scripts.Pattern, key scripts.Param) string {
	return keyExpression(f, key, `b"`, `"`, func(arg scripts.Param, verbatim bool) string {
		form := ""
		if arg.KeyForm() != "" {
			form = `, b"` + arg.KeyForm() + `"`
		}
		if verbatim {
			form += ", verbatim=True"
		}
		return `_key_part("` + arg.Name + `", ` + pyArgument(arg.Name) + form + ")"
	})
}
