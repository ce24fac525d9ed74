package check

// This file finds key templates that percent-encode a value which other users of the same key leave as it is.

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripts"
)

// clientLayout is how the client packages name the keys of a pattern.
type clientLayout struct {
	keys    *regexp.Regexp
	set     string // the type of @key that stands for all of them, if there is one
	library string // if set, applications use such names too, so they count only in code that requires this library
}

// keyLayout compiles an expression in which * stands for a hash tag. A client's prefix may come first.
func keyLayout(keys string) *regexp.Regexp {
	return regexp.MustCompile(`(^|:)(` + strings.ReplaceAll(keys, "*", `\{.+\}`) + `)$`)
}

var clientLayouts = []clientLayout{
	{keys: keyLayout(`q:*:(ready|delayed|leased|body|dead|wake)`), set: "queue"},
	{keys: keyLayout(`lock:*(:fence)?`), set: "mutex"},
	{keys: keyLayout(`sem:*(:weights)?`), set: "semaphore"},
	{keys: keyLayout(`leader:*(:epoch)?`), set: "election"},
	{keys: keyLayout(`lock:*:free|sem:*:(queue|alive|wants|wake)|lb:*:.+|rl:([^:]+:){0,2}*(:.+)?|cache:([^:]+:)?*(:filled)?`)},
	{keys: keyLayout(`(lock|rlock|rw|fair|fenced?|latch|barrier):*(:.+)?`), library: "lock"},
	{keys: keyLayout(`stock:*(:holds|:qty)?|bloom:*:[ab]|hot:*(:errors)?|(id|seq|seen|count|decay|once|idem):*`), library: "util"},
	{keys: keyLayout(`prepaid:*(:holds|:costs|:order:.+)?`), library: "ratelimit"},
	{keys: keyLayout(`wb:*(:dirty)?|cache:([^:]+:)?*:(one|many|entry|tag):.+`), library: "cache"},
}

// encodings reports the templates that miss a key of the client packages, or of another template, for a value such as org:42.
func (u *unit) encodings(all []keyTemplate) {
	if len(all) == 0 {
		return
	}
	required := map[string]bool{"": true}
	syntax.Walk(u.tree.Main, func(n syntax.Node) bool {
		if call, ok := n.(*syntax.Call); ok && path(call.Func) == "redis.require" && len(call.Args) == 1 {
			required[text(call.Args[0])] = true
		}
		return true
	})
	reported := map[[2]int]bool{} // by the header's line and the layout: a queue's six keys are one mistake
	for _, t := range all {
		layout := slices.IndexFunc(clientLayouts, func(l clientLayout) bool { return required[l.library] && l.keys.MatchString(t.key.Template) })
		tag := slices.Index(t.segments, scripts.Segment{Text: "{"}) // the clients do encode the name of a cache or limiter before it
		for i, s := range t.segments {
			if !t.isString(s) || s.Verbatim || reported[[2]int{t.header.Line, layout}] {
				continue
			}
			name := t.header.Args[s.Arg].Name
			other, advice := "the client packages do", "<"+name+"!>"
			if layout < 0 || i < tag {
				twin := slices.IndexFunc(all, func(o keyTemplate) bool { return t.sameText(o) && o.segments[i].Verbatim && o.isString(o.segments[i]) })
				if twin < 0 {
					continue
				}
				other = all[twin].key.Template + " does"
			} else if set := clientLayouts[layout].set; set != "" {
				advice += fmt.Sprintf(", or @key %s=%s (%[1]s) for all its keys", set, hashed(t.key.Template))
			}
			reported[[2]int{t.header.Line, layout}] = true
			u.report(u.lines[t.header.Line-1], "key-encoding", fmt.Sprintf(
				"%s percent-encodes %s and %s not, so a value such as a:b gives two different keys: write %s", t.key.Template, name, other, advice))
		}
	}
}

// isString reports whether a segment is a placeholder whose values can need encoding.
func (t keyTemplate) isString(s scripts.Segment) bool {
	return s.Text == "" && t.header.Args[s.Arg].KeyForm() == ""
}

// sameText reports whether two templates differ only in their placeholders.
func (t keyTemplate) sameText(other keyTemplate) bool {
	return slices.EqualFunc(t.segments, other.segments, func(a, b scripts.Segment) bool { return a.Text == b.Text })
}
