// Package signature parses the declared syntax of a module's command, and matches calls against it. docs/build/modules.md
// describes the notation.
package signature

import (
	"slices"

	"github.com/evald/evald/engine/command"
)

// Type is the type of a parameter.
type Type uint8

// The types.
const (
	String Type = iota
	Integer
	Number
	Key
	ReadKey
	Count // the length of the list that follows
	Int64
	WriteKey
	Double // a Number or NaN
	Flag   // an optional token without values
	Enum   // one of Param.Words
	Choice // the token that begins the given alternative
)

var (
	typeNames = []string{"string", "integer", "number", "key", "readkey", "count", "int64", "writekey", "double"}
	docsTypes = []string{"string", "integer", "double", "key", "key", "integer", "integer", "key", "double"}
)

const (
	maxParams = 100
	maxDepth  = 8
)

// Param is one named argument.
type Param struct {
	Name  string
	Type  Type
	List  bool
	Words []string // of an Enum or Choice
}

// A node is a token, adjacent parameters, or a group in brackets.
type node struct {
	token string

	first, width            int // its parameters; a group has its Flag or Choice at first, or -1
	list, counted, repeated bool

	alternatives [][]node // of a group
	optional     bool

	starts []string // the tokens with which it begins; nil if it may begin with a value
	least  int      // arguments that it needs
	after  int      // arguments that the nodes after it need
	end    int      // of an option: the index after the last adjacent option
	stops  []string // tokens that end a list, or show that a group without a token was left out
}

func (n *node) option() bool { return n.optional && n.starts != nil }

// Signature is a parsed syntax.
type Signature struct {
	Name   string // lower case; "name|sub" for a subcommand
	Params []Param
	// The callback gets the first Positional parameters in order, and the others as Options.
	Positional int
	Options    []Option
	Shortest   int // a call with so many arguments has none of the Options
	// Errors replaces error replies: by the name of a parameter, "*" for the other parameters, "syntax" or "arity".
	Errors map[string]string
	// NoRepeats refuses a second value for an option. Otherwise the last one counts.
	NoRepeats bool

	hints   *[hintSlots]uint8 // by the hash of a name, its likely index in Options
	nodes   []node
	words   int // of the name
	keys    []command.KeySpec
	movable bool // only Match can find the keys
}

// IsName reports whether s is a letter followed by letters, digits, '_' and '-'.
func IsName(s string) bool {
	for i, c := range []byte(s) {
		letter := c|0x20 >= 'a' && c|0x20 <= 'z'
		if !letter && (i == 0 || (c < '0' || c > '9') && c != '_' && c != '-') {
			return false
		}
	}
	return s != ""
}

// Has reports whether there is a parameter of that name.
func (s *Signature) Has(name string) bool {
	return slices.ContainsFunc(s.Params, func(p Param) bool { return p.Name == name })
}

// HasType reports whether a parameter has the type.
func (s *Signature) HasType(t Type) bool {
	return slices.ContainsFunc(s.Params, func(p Param) bool { return p.Type == t })
}
