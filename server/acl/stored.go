package acl

// The form of a user's rules in the store. A row does not say which release wrote it, and FT._LIST was not in @admin in release 0.2.0.
// So a row has -ft._list before each -@admin, and a reader turns a bare -@admin into the rules that it stood for.

import (
	"slices"
	"strings"
)

const (
	denyAdmin   = "-@admin"
	listIndexes = "ft._list"
)

// StoredRules is Rules for the store. The result of Parser.ForStore makes the same user of them again.
func (u *User) StoredRules() string {
	words := strings.Split(u.Rules(), " ")
	for i, word := range words {
		if strings.TrimSuffix(word, ")") == denyAdmin {
			words[i] = "-" + listIndexes + " " + word
		}
	}
	return strings.Join(words, " ")
}

// ForStore returns a parser of stored rules. Their commands may belong to a library that is loaded later.
func (p Parser) ForStore() Parser {
	p.AllowMissing, p.stored = true, true
	return p
}

// denyAdminRule applies -@admin, which overrides the earlier rules about FT._LIST.
func (p Parser) denyAdminRule(sel *Selector) {
	list := p.Table.FindDeclared([]byte(listIndexes))
	spared := p.stored && list != nil && sel.may(list)
	sel.rules = slices.DeleteFunc(sel.rules, func(rule string) bool {
		name, _, _ := strings.Cut(rule[1:], "|")
		return name == listIndexes
	})
	p.categoryRule(sel, denyAdmin, "admin")
	if spared {
		sel.set(list, true)
		sel.addRule("+" + listIndexes)
	}
}
