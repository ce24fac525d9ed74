package acl

// FT._LIST is in @admin, as in Redis 8, but was not in release 0.2.0, whose users must keep it. The store and files do not
// say which release wrote them. So in them -@admin spares FT._LIST, and denying both takes two rules.

import (
	"slices"
	"strings"
)

const (
	denyAdmin   = "-@admin"
	listIndexes = "ft._list"
)

// StoredRules is Rules for the store and for files. A Parser with Stored makes the same user of them again.
func (u *User) StoredRules() string {
	words := strings.Split(u.Rules(), " ")
	for i, word := range words {
		if strings.TrimSuffix(word, ")") == denyAdmin {
			words[i] = "-" + listIndexes + " " + word
		}
	}
	return strings.Join(words, " ")
}

// KeepsIndexList reports whether the user is exempt from -@admin for FT._LIST. A deployment that sets the user's old
// rules again must not take the command away.
func (u *User) KeepsIndexList() bool {
	return slices.ContainsFunc(u.selectors, func(sel *Selector) bool {
		return slices.Contains(sel.rules, denyAdmin) && slices.Contains(sel.rules, "+"+listIndexes)
	})
}

// denyAdminRule applies -@admin, which overrides the earlier rules about FT._LIST.
func (p Parser) denyAdminRule(sel *Selector) {
	list := p.Table.FindDeclared([]byte(listIndexes))
	spared := p.Stored && list != nil && sel.may(list)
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
