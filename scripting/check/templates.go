package check

// This file checks the key templates of headers against each other.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripts"
)

// maxTemplates bounds the search for overlaps, which compares every pair.
const maxTemplates = 1000

// keyTemplate is a templated key with its function's header.
type keyTemplate struct {
	header   *scripts.Header
	key      scripts.Param
	segments []scripts.Segment
}

// templates reports keys that a cluster would refuse together, and arguments that can name another template's key.
func (u *unit) templates() {
	var all []keyTemplate
	owners := map[string]bool{} // the templates of functions that run as their owner
	seen := map[int]bool{}      // by the header's line: functions may share a callback
	for _, f := range u.functions {
		h := f.header
		if h == nil || len(h.Problems) > 0 || seen[h.Line] {
			continue
		}
		seen[h.Line] = true
		keys := slices.DeleteFunc(slices.Clone(h.Keys), func(key scripts.Param) bool { return key.Template == "" })
		other := slices.IndexFunc(keys, func(key scripts.Param) bool { return slotText(h, key) != slotText(h, keys[0]) })
		if other > 0 && !slices.Contains(f.flags, "no-cluster") && !slices.Contains(h.Flags, "no-cluster") {
			u.report(u.lines[h.Line-1], "key-slot", fmt.Sprintf(
				"the keys %s and %s can be in different slots, and a cluster refuses such a call: give them the same hash tag {...}",
				keys[0].Template, keys[other].Template))
		}
		for _, key := range keys {
			owners[key.Template] = owners[key.Template] || slices.Contains(f.flags, "run-as-owner")
			known := slices.ContainsFunc(all, func(t keyTemplate) bool { return t.key.Template == key.Template })
			if !known && len(all) < maxTemplates {
				all = append(all, keyTemplate{h, key, h.Segments(key)})
			}
		}
	}
	u.encodings(all)
	for _, t := range all {
		rule := "key-overlap"
		if owners[t.key.Template] {
			rule = "owner-keys"
		}
		for _, other := range all {
			if arg, value := t.reaches(other); arg != "" {
				u.report(u.lines[t.header.Line-1], rule, fmt.Sprintf(
					"if %s is %q, the key %s is also %s: add fixed text to one of the templates", arg, value, t.key.Template, other.key.Template))
				break
			}
		}
	}
}

// hashed returns the part of a template that decides its slot.
func hashed(template string) string {
	if _, rest, ok := strings.Cut(template, "{"); ok {
		template, _, _ = strings.Cut(rest, "}")
	}
	return template
}

// slotText is hashed without the marks that make no difference: an integer or a word is never encoded.
func slotText(h *scripts.Header, key scripts.Param) string {
	tag := hashed(key.Template)
	for _, s := range h.Segments(key) {
		if s.Verbatim && h.Args[s.Arg].KeyForm() != "" {
			tag = strings.ReplaceAll(tag, "<"+h.Args[s.Arg].Name+"!>", "<"+h.Args[s.Arg].Name+">")
		}
	}
	return tag
}

// reaches returns an argument of t, and a value with which it spells fixed text of other, so that both give the same key.
func (t keyTemplate) reaches(other keyTemplate) (arg, value string) {
	if len(t.segments) != len(other.segments) {
		return "", ""
	}
	for i, a := range t.segments {
		switch b := other.segments[i]; {
		case a.Text == b.Text:
		case a.Text == "" && t.spells(a, b.Text):
			arg, value = t.header.Args[a.Arg].Name, b.Text
		case b.Text != "" || !other.spells(b, a.Text):
			return "", ""
		}
	}
	return arg, value
}

func (t keyTemplate) spells(placeholder scripts.Segment, text string) bool {
	spelled, _ := t.header.Args[placeholder.Arg].KeyText(text)
	return spelled == text
}
