package acl

import "slices"

// positions indexes the long lists of a user while a series of rules is applied, so that a rule need not search them for a duplicate.
// It has a map for each list, by the list's address. With nil, every list is searched.
type positions map[any]map[string]int

// minIndexed is the length from which a list is indexed.
const minIndexed = 32

// position returns where a list without duplicates has the element with this text, or -1. Between calls the list may be emptied, or grow
// by one element. After any other change, delete its index.
func position[T any](ps positions, list *[]T, textOf func(T) string, text string) int {
	if ps == nil || len(*list) < minIndexed {
		delete(ps, list)
		return slices.IndexFunc(*list, func(e T) bool { return textOf(e) == text })
	}
	if ps[list] == nil {
		ps[list] = map[string]int{}
	}
	index := ps[list]
	for i := len(index); i < len(*list); i++ {
		index[textOf((*list)[i])] = i
	}
	if i, ok := index[text]; ok {
		return i
	}
	return -1
}

// add appends text to a list that lacks it.
func (ps positions) add(list *[]string, text string) {
	if position(ps, list, func(s string) string { return s }, text) < 0 {
		*list = append(*list, text)
	}
}
