package acl

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/internal/textfile"
)

// fileError is everything that is wrong with an aclfile.
type fileError struct{ strings.Builder }

func (e *fileError) Error() string {
	return e.String() + "WARNING: ACL errors detected, no change to the previously active ACL rules was performed"
}

// ParseFile returns the users of an aclfile, which has one "user" line for each. Any bad line refuses all
// of it. The path is for the errors.
func (p Parser) ParseFile(path, text string) (Users, error) {
	p.InFile = true
	users, wrong := Users{}, &fileError{}
	text, err := textfile.Decode([]byte(text))
	lines := strings.Split(textfile.Normalize(text), "\n")
	if err := cmp.Or(err, textfile.CheckKeywords(lines)); err != nil {
		fmt.Fprintf(wrong, "%s: %v. ", path, err)
		return nil, wrong
	}
	for i, line := range lines {
		words, before := p.lineWords(line), wrong.Len()
		switch {
		case len(words) == 0 || words[0][0] == '#':
		case words[0] != "user" || len(words) < 2:
			fmt.Fprintf(wrong, "%s:%d should start with user keyword followed by the username. ", path, i+1)
		case users[words[1]] != nil:
			fmt.Fprintf(wrong, "WARNING: Duplicate user '%s' found on line %d. ", words[1], i+1)
		default:
			u := p.NewUser(words[1])
			users[u.Name] = u
			p.applyLine(u, words[2:], fmt.Sprintf("%s:%d", path, i+1), wrong)
		}
		if odd := textfile.Lookalike(strings.Join(words, " ")); odd != "" && wrong.Len() > before {
			fmt.Fprintf(wrong, "Line %d has %s. ", i+1, odd)
		}
	}
	if wrong.Len() > 0 {
		return nil, wrong
	}
	return users, nil
}

// IsCommentMark reports whether a word among a user's rules begins a comment. Any other word that begins with # is a password's hash:
// to take a mistyped hash for a comment would drop the rules after it.
func IsCommentMark(word string) bool { return word != "" && strings.Trim(word, "#") == "" }

// lineWords splits a line at spaces and tabs, and drops a comment after the name. As in Redis, a user's name may be empty: then a rule
// follows "user" and two spaces.
func (p Parser) lineWords(line string) []string {
	words := strings.FieldsFunc(line, func(c rune) bool { return c == ' ' || c == '\t' })
	if len(words) > 1 && strings.HasPrefix(strings.TrimLeft(line, " \t"), "user  ") &&
		(words[1][0] == '(' || p.userRule(p.NewUser(""), words[1]) != errSyntax) {
		words = slices.Insert(words, 1, "")
	}
	if i := slices.IndexFunc(words[min(2, len(words)):], IsCommentMark); i >= 0 {
		return words[:2+i]
	}
	return words
}

// applyLine applies the rules of a line and notes the errors: every unknown command,
// and the first of all others.
func (p Parser) applyLine(u *User, rules []string, where string, wrong *fileError) {
	rules, err := joinSelectors(rules)
	if err != nil {
		fmt.Fprintf(wrong, "%s: %v ", where, err)
	}
	p.positions = positions{}
	defer u.dropOverridden()
	other := false
	for _, rule := range rules {
		switch err := p.userRule(u, rule); {
		case err == nil:
		case err == errCommand:
			fmt.Fprintf(wrong, "%s: Error in applying operation '%s': %v. ", where, rule, err)
		case !other:
			fmt.Fprintf(wrong, "%s: %v%s. ", where, err, p.commentHint(rule))
			other = true
		}
	}
}

// commentHint returns what to add to the error of a rule in a file, if the rule looks more like a comment than like a hash.
func (p Parser) commentHint(rule string) string {
	if text, ok := strings.CutPrefix(rule, "#"); ok && p.InFile && len(text) < 32 {
		return ". If this is a comment, put a space after the #"
	}
	return ""
}

// Lines returns the line of each user, for ACL LIST and an aclfile.
func (us Users) Lines() []string {
	var lines []string
	for _, name := range us.Names() {
		lines = append(lines, "user "+name+" "+us[name].Rules())
	}
	return lines
}
