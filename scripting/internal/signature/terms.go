package signature

// A syntax as a tree, for the tools that write calls or compare versions.

import "strings"

// A Term is a token, adjacent values, or a group in brackets.
type Term struct {
	Token string

	Values       []Value
	Alternatives [][]Term // of a group; one if it has no bar
	Optional     bool     // the group is in square brackets
	Repeats      bool     // the values are a list, or the group is a repeated option

	// Starts are the tokens with which the term begins. It is nil if the term may begin with a value.
	Starts []string
	// Stops are the tokens that end a list, or show that an optional group without Starts was left out.
	Stops []string
	// After is the number of arguments that the rest of the call needs.
	After int
}

// A Value is one named argument of a Term.
type Value struct {
	Name  string
	Type  string   // as in the notation, such as "string" or "readkey"; "" if it has Words
	Words []string // of an enumeration
}

// IsKey reports whether the value is the name of a key.
func (v Value) IsKey() bool { return strings.HasSuffix(v.Type, "key") }

// Terms returns what follows the command's name, with the named options.
func (s *Signature) Terms() []Term { return s.terms(s.nodes) }

func (s *Signature) terms(list []node) []Term {
	terms := []Term{}
	for _, n := range list {
		t := Term{Token: n.token, Optional: n.optional, Repeats: n.list || n.repeated && n.optional, Starts: n.starts, Stops: n.stops,
			After: n.after}
		for _, p := range s.Params[max(n.first, 0):][:n.width] {
			v := Value{Name: p.Name, Words: p.Words}
			if p.Type != Enum {
				v.Type = typeNames[p.Type]
			}
			t.Values = append(t.Values, v)
		}
		for _, alternative := range n.alternatives {
			t.Alternatives = append(t.Alternatives, s.terms(alternative))
		}
		terms = append(terms, t)
	}
	return terms
}

// String returns the term in the notation of Parse. Terms that mean the same give the same text.
func (t Term) String() string {
	var parts []string
	for _, v := range t.Values {
		parts = append(parts, v.String())
	}
	for _, alternative := range t.Alternatives {
		parts = append(parts, Format(alternative))
	}
	text := t.Token + strings.Join(parts, " ")
	switch {
	case t.Optional:
		text = "[" + strings.Join(parts, " | ") + "]"
	case t.Alternatives != nil:
		text = "<" + strings.Join(parts, " | ") + ">"
	case t.Repeats && len(parts) > 1:
		text = "(" + text + ")"
	}
	if t.Repeats {
		text += "..."
	}
	return text
}

func (v Value) String() string {
	implied := "string"
	if v.Name == "key" {
		implied = "key"
	}
	if v.Type == implied {
		return v.Name
	}
	return v.Name + ":" + v.Type + strings.Join(v.Words, "|")
}

// Format returns a sequence of terms in the notation of Parse.
func Format(terms []Term) string {
	var parts []string
	for _, t := range terms {
		parts = append(parts, t.String())
	}
	return strings.Join(parts, " ")
}
