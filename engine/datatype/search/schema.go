package search

// Index definitions. They are stored as arguments, so what parses once must parse alike in every later release.

import (
	"math"
	"slices"
	"strings"

	"github.com/evald/evald/engine/datatype/jsondoc"
	"github.com/evald/evald/internal/wire/reply"
)

const (
	maxFields     = 1024 // of a schema, a result or a pipeline
	maxDefinition = 1 << 20
	maxDimensions = 32768
)

const (
	textField    = "TEXT"
	tagField     = "TAG"
	numericField = "NUMERIC"
	geoField     = "GEO"
	shapeField   = "GEOSHAPE"
	vectorField  = "VECTOR"
)

type schema struct {
	json         bool
	prefixes     []string
	language     string
	stem         stemmer
	score        float64
	stopwords    map[string]bool
	ownStopwords bool
	noHighlight  bool
	skipsScan    bool         // the user wanted to leave out the keys that existed, but it covers them
	filter       *indexFilter // nil: every key of the type and prefixes is a document
	fields       []*field
}

// A source is a hash field or a JSON path.
type source struct {
	identifier string
	path       *jsondoc.Path
}

type field struct {
	source
	name, kind string
	number     int // position in the schema
	weight     float64
	separator  string
	vector     vectorSpace

	sortable, unnormalized, noStem, noIndex, caseSensitive, suffixes, indexEmpty, indexMissing bool

	sawArray bool // the path has selected an array in some key. Until then, the index has all that a query can load from a NUMERIC field
}

type fieldFlag struct {
	name    string
	set     *bool
	applies bool
}

func (f *field) flags() []fieldFlag {
	words := f.kind == textField || f.kind == tagField
	return []fieldFlag{
		{"CASESENSITIVE", &f.caseSensitive, f.kind == tagField}, {"SORTABLE", &f.sortable, true},
		{"UNF", &f.unnormalized, true}, {"NOSTEM", &f.noStem, f.kind == textField}, {"NOINDEX", &f.noIndex, true},
		{"WITHSUFFIXTRIE", &f.suffixes, words}, {"INDEXEMPTY", &f.indexEmpty, words}, {"INDEXMISSING", &f.indexMissing, true},
	}
}

// parseSchema reads the value of an index's row.
func parseSchema(definition string) *schema {
	if len(definition) > maxDefinition {
		fail("ERR the index definition exceeds %d bytes", maxDefinition)
	}
	s := &schema{language: "english", score: 1, stopwords: setOf(strings.Fields(defaultStopwords), fold)}
	for i, line := range strings.Split(definition, "\n") {
		words, err := reply.Words(line)
		check(err)
		a := args(words)
		if i == 0 {
			s.parseOptions(&a)
		}
		s.parseField(&a)
		for a.more() {
			s.parseField(&a)
		}
	}
	if s.filter != nil {
		s.filter.compile(s)
	}
	return s
}

func (s *schema) parseOptions(a *args) {
	for !a.accept("SCHEMA") {
		switch option := a.keyword("SCHEMA"); option {
		case "ON":
			s.json = a.oneOf("key type", "HASH", "JSON") == "JSON"
		case "PREFIX":
			s.prefixes = append(s.prefixes, a.list(option)...)
		case "LANGUAGE":
			s.language = fold(a.next(option))
		case "SCORE":
			s.score = a.float(option, 1)
		case "STOPWORDS":
			s.stopwords, s.ownStopwords = setOf(a.list(option), fold), true
		case "FILTER":
			if s.filter != nil {
				fail("ERR an index has one FILTER: join the conditions with &&")
			}
			s.filter = &indexFilter{text: a.next(option)}
		case "NOHL":
			s.noHighlight = true
		case "SKIPINITIALSCAN":
			s.skipsScan = true
		case "MAXTEXTFIELDS": // it always holds
		default:
			unsupported("index option", option)
		}
	}
	s.stem = stemmerOf(s.language)
	if len(s.prefixes) > maxFields {
		fail("ERR an index is limited to %d prefixes", maxFields)
	}
	if len(s.prefixes) == 0 {
		s.prefixes = []string{""}
	}
}

func (s *schema) parseField(a *args) {
	identifier := a.next("SCHEMA")
	f := &field{name: a.alias(identifier), number: len(s.fields), weight: 1}
	if !a.more() {
		fail("ERR %.64q is neither a supported option nor a field with a type", identifier)
	}
	f.kind = a.keyword("SCHEMA")
	switch {
	case !slices.Contains([]string{textField, tagField, numericField, geoField, shapeField, vectorField}, f.kind):
		unsupported("field type or option in", identifier+" "+f.kind)
	case s.field(f.name) != nil:
		fail("Duplicate field in schema - %.64s", f.name)
	case len(s.fields) == maxFields:
		fail("ERR a schema is limited to %d fields", maxFields)
	case f.kind == shapeField && !a.accept("FLAT"):
		unsupported("coordinate system", "SPHERICAL")
	case f.kind == vectorField:
		f.vector = parseVectorSpace(a)
	case f.kind == tagField && !s.json:
		f.separator = ","
	}
	f.source = s.source(identifier)
	for f.parseOption(a) {
	}
	f.unnormalized = f.unnormalized || f.sortable && (s.json || f.kind == numericField || f.caseSensitive)
	s.fields = append(s.fields, f)
}

func (f *field) parseOption(a *args) bool {
	switch {
	case f.kind == textField && a.accept("WEIGHT"):
		f.weight = a.float("WEIGHT", math.MaxFloat32)
		return true
	case f.kind == tagField && a.accept("SEPARATOR"):
		f.separator = a.next("SEPARATOR")
		if len(f.separator) != 1 {
			fail("ERR SEPARATOR needs a single character")
		}
		return true
	}
	for _, flag := range f.flags() {
		if flag.applies && a.accept(flag.name) {
			*flag.set = true
			return true
		}
	}
	return false
}

// source reads an identifier of the definition, which an earlier release may have stored.
func (s *schema) source(identifier string) source {
	return s.newSource(identifier, jsondoc.CompileStored)
}

// checkPaths refuses the paths that only a stored definition may have, in the fields from first on.
func (s *schema) checkPaths(first int) {
	for _, f := range s.fields[first:] {
		s.newSource(f.identifier, jsondoc.Compile)
	}
}

func (s *schema) newSource(identifier string, compile func(string) (*jsondoc.Path, error)) source {
	if !s.json {
		return source{identifier: identifier}
	}
	path, err := compile(identifier)
	check(err)
	return source{identifier, path}
}

func (s *schema) field(name string) *field {
	for _, f := range s.fields {
		if f.name == name {
			return f
		}
	}
	return nil
}

// fieldOrSource also finds a field by the hash field or JSON path that it indexes.
func (s *schema) fieldOrSource(name string) *field {
	if f := s.field(name); f != nil {
		return f
	}
	for _, f := range s.fields {
		if f.identifier == name {
			return f
		}
	}
	return nil
}

// outermostPrefixes returns the prefixes that do not begin with another one.
func (s *schema) outermostPrefixes() (list []string) {
	for _, p := range slices.Sorted(slices.Values(s.prefixes)) {
		if len(list) == 0 || !strings.HasPrefix(p, list[len(list)-1]) {
			list = append(list, p)
		}
	}
	return list
}

func (s *schema) covers(key []byte) bool {
	for _, p := range s.prefixes {
		if len(key) >= len(p) && string(key[:len(p)]) == p {
			return true
		}
	}
	return false
}
