package scripts

// This file has key templates, such as hold:{<show>}:<seat>, from which callers build a function's keys. The templates of
// the generated clients repeat BuildKeys in their languages, and must give the same bytes.

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	templatedRE   = regexp.MustCompile(`^([A-Za-z]\w*)=(\S*)(.*)$`)
	placeholderRE = regexp.MustCompile(`^<[A-Za-z]\w*!?>$`)
	literalRE     = regexp.MustCompile(`^[\w./@#|=+,-]+$`)
	segmentRE     = regexp.MustCompile(`[:{}]|[^:{}]+`)
	hashTagRE     = regexp.MustCompile(`^[^{}]*(\{[^{}]+\}[^{}]*)?$`)
	integerRE     = regexp.MustCompile(`^(` + integerForm + `)$`)
)

// integerForm admits one spelling of each integer, so that 7 and 007 cannot name two keys.
const integerForm = `0|-?[1-9][0-9]*`

// Segment is a piece of a key template: a separator (":", "{" or "}"), or the text or placeholder between separators.
type Segment struct {
	Text string // "" for a placeholder
	Arg  int    // the placeholder's index in Pattern.Args; -1 if the header lacks the argument
	// Verbatim marks a placeholder <name!>, whose value is not percent-encoded. The client packages write names that way.
	Verbatim bool
}

// Segments splits the template of one of the function's keys.
func (p Pattern) Segments(key Param) []Segment {
	var list []Segment
	for _, text := range segmentRE.FindAllString(key.Template, -1) {
		s := Segment{Text: text}
		if placeholderRE.MatchString(text) {
			name, verbatim := strings.CutSuffix(text[1:len(text)-1], "!")
			s = Segment{Arg: slices.IndexFunc(p.Args, func(a Param) bool { return a.Name == name }), Verbatim: verbatim}
		}
		list = append(list, s)
	}
	return list
}

// GivenKeys returns the keys that a caller passes: those without a template.
func (p Pattern) GivenKeys() []Param {
	return slices.DeleteFunc(slices.Clone(p.Keys), func(key Param) bool { return key.Template != "" })
}

// KeyForm returns a regular expression, without anchors, for the values that an argument may have in a key. It is "" for a
// string, which may be anything but empty.
func (p Param) KeyForm() string {
	switch {
	case p.Unit == "integer" || p.Unit == "count" || p.Unit == "int64":
		return integerForm
	case choiceRE.MatchString(p.Unit):
		return p.Unit
	}
	return ""
}

// KeyText returns the value of an argument as it stands in a key. Separators are percent-encoded, so the value stays inside
// its segment. An empty value is an error, because the server ignores the hash tag {}.
func (p Param) KeyText(value string) (string, error) {
	switch form := p.KeyForm(); {
	case value == "":
		return "", fmt.Errorf("%s is part of a key and must not be empty", p.Name)
	case form == integerForm && !integerRE.MatchString(value),
		form != "" && form != integerForm && !slices.Contains(strings.Split(form, "|"), value):
		return "", fmt.Errorf("%s is part of a key and must be of type (%s), got %q", p.Name, p.Unit, value)
	}
	return strings.NewReplacer("%", "%25", ":", "%3A", "{", "%7B", "}", "%7D").Replace(value), nil
}

// BuildKeys returns all keys of a call. given are the keys without a template, in order, and args are the arguments as they are
// sent. A prefix and a colon are put before every key, also before the given ones.
func (p Pattern) BuildKeys(prefix string, given, args []string) ([]string, error) {
	wanted := p.GivenKeys()
	if least, most := count(wanted); len(given) < least || most >= 0 && len(given) > most {
		if most == 0 {
			return nil, fmt.Errorf("%s takes no keys from its caller, got %d", p.Name, len(given))
		}
		return nil, fmt.Errorf("%s takes these keys from its caller: %s; got %d", p.Name, Usage(wanted), len(given))
	}
	var keys []string
	for _, key := range p.Keys {
		if key.Template != "" {
			built, err := p.buildKey(key, args)
			if err != nil {
				return nil, err
			}
			keys = append(keys, built)
		} else if len(given) > 0 {
			keys, given = append(keys, given[0]), given[1:]
		}
	}
	keys = append(keys, given...)
	if prefix != "" && !strings.HasSuffix(prefix, ":") {
		prefix += ":"
	}
	for i := range keys {
		keys[i] = prefix + keys[i]
	}
	return keys, nil
}

func (p Pattern) buildKey(key Param, args []string) (string, error) {
	var b strings.Builder
	for _, s := range p.Segments(key) {
		if s.Text != "" {
			b.WriteString(s.Text)
			continue
		}
		if s.Arg < 0 {
			return "", p.checkPlaceholders(key)
		}
		if s.Arg >= len(args) {
			return "", fmt.Errorf("%s is part of a key and is missing", p.Args[s.Arg].Name)
		}
		text, err := p.Args[s.Arg].KeyText(args[s.Arg])
		if err != nil {
			return "", err
		}
		if s.Verbatim {
			text = args[s.Arg]
		}
		if strings.ContainsAny(text, "{}") { // they would change the hash tag
			return "", fmt.Errorf("%s is part of a key and must not contain braces, got %q", p.Args[s.Arg].Name, text)
		}
		b.WriteString(text)
	}
	return b.String(), nil
}

// addKey adds a key, whose name may be followed by =template.
func addKey(keys []Param, line string) ([]Param, error) {
	template := ""
	if m := templatedRE.FindStringSubmatch(line); m != nil {
		line, template = m[1]+m[3], m[2]
		if err := checkTemplate(template); err != nil {
			return nil, err
		}
	}
	if name, _, _ := strings.Cut(line, " "); strings.Contains(name, "=") {
		if _, err := parseParam(name + " (any)"); err != nil { // [name=default] is no template
			return nil, errors.New("an optional or repeated key cannot have a template")
		}
	}
	keys, err := addInput(keys, line, keyTypes(), func(string) bool { return false })
	if err == nil {
		keys[len(keys)-1].Template = template
	}
	return keys, err
}

// checkTemplate checks what does not depend on the arguments.
func checkTemplate(template string) error {
	switch {
	case template == "":
		return errors.New("want a template after =, such as hold:{<show>}:<seat>")
	case strings.HasSuffix(template, "..."):
		return errors.New("an optional or repeated key cannot have a template")
	case template[0] == '<':
		return errors.New("a template must not begin with a placeholder, which could name any function's keys")
	case !hashTagRE.MatchString(template):
		return errors.New("a template has at most one hash tag {...}, which must not be empty")
	}
	for _, text := range segmentRE.FindAllString(template, -1) {
		switch {
		case strings.Contains(":{}", text) || placeholderRE.MatchString(text) || literalRE.MatchString(text):
		case strings.ContainsAny(text, "<>"):
			return fmt.Errorf("in %s, write a placeholder as <name> and separate it from other text by :, { or }", text)
		default:
			return fmt.Errorf("in %s, use only letters, digits and _./@#|=+,-", text)
		}
	}
	return nil
}

// checkPlaceholders checks that a key's template names arguments whose text every caller has, and spells alike.
func (p Pattern) checkPlaceholders(key Param) error {
	texts := segmentRE.FindAllString(strings.ReplaceAll(key.Template, "!", ""), -1)
	for i, s := range p.Segments(key) {
		if s.Text != "" {
			continue
		}
		if s.Arg < 0 {
			return fmt.Errorf("%s names no @arg", texts[i])
		}
		switch arg := p.Args[s.Arg]; {
		case arg.Optional || arg.Repeated || arg.Group != "":
			return fmt.Errorf("%s names the argument %s, which is optional or repeated", texts[i], arg)
		case arg.Unit != "string" && arg.KeyForm() == "":
			return fmt.Errorf("%s has the type (%s), which callers spell differently; want string, integer, int64, count or a|b",
				texts[i], arg.Unit)
		}
	}
	return nil
}
