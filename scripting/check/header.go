package check

// This file compares a function with the comment above it, which describes its keys and arguments:
//
//	-- @key stock (string) what is left
//	-- @arg [amount] (integer) 1 without it

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/evald/evald/scripting/lua/syntax"
	"github.com/evald/evald/scripts"
)

// Headers returns the headers of a library's functions, each with its function's name, or the header of a script. bare are
// the functions without a header. The error is a Lua syntax error, and starts with its line.
func Headers(source string) (headers []scripts.Header, bare []string, err error) {
	u := new(Checker).parse(KindOf("", source), source)
	if u.tree == nil {
		return nil, nil, fmt.Errorf("%d: %s", u.findings[0].Line, u.findings[0].Text)
	}
	u.findMembers()
	u.findFunctions()
	headers, bare = u.bindHeaders()
	return headers, bare, nil
}

// readHeaders parses the comments. above maps a line to the header that ends right above it.
func (u *unit) readHeaders() (all []scripts.Header, above map[int]*scripts.Header) {
	above = map[int]*scripts.Header{}
	var block []string
	next := 0 // the line after block
	end := func() {
		if found := scripts.ParseComment(block, next-len(block)); len(found) > 0 {
			all, above[next] = append(all, found...), &found[len(found)-1]
		}
		block = block[:0]
	}
	included := func(place int) bool { return u.lineMap.At(u.line(place)).File != "" }
	first := slices.IndexFunc(u.tree.Main.Body, func(s syntax.Stat) bool { return !included(s.Pos()) })
	for _, c := range u.tree.Comments {
		line := u.line(c.Start)
		if u.kind == Script && first >= 0 && c.Start > u.tree.Main.Body[first].Pos() {
			break
		}
		if marker := u.lineMap.At(line).Line == 0; marker || u.kind == Script && included(c.Start) {
			continue
		}
		if strings.TrimSpace(u.source[u.lines[line-1]:c.Start]) != "" {
			continue
		}
		if u.kind == Script && line > next { // a script's header may have gaps
			block = append(block, make([]string, line-next)...)
		} else if line != next {
			end()
		}
		block, next = append(block, c.Text), line+1
	}
	end()
	return all, above
}

// bindHeaders gives each function its header, and returns what Headers does.
func (u *unit) bindHeaders() (headers []scripts.Header, bare []string) {
	all, above := u.readHeaders()
	if u.kind == Script {
		if len(all) > 0 {
			u.functions[0].header = &all[0]
		}
		return all, nil
	}
	named, registered := map[string]*scripts.Header{}, map[string]bool{} // by lower-case name
	for i, h := range all {
		if h.Name != "" {
			named[strings.ToLower(h.Name)] = &all[i]
		}
	}
	commandHeaders := map[int]bool{} // by line
	for i := range u.functions {
		f := &u.functions[i]
		own := named[strings.ToLower(f.name)]
		f.header = cmp.Or(own, above[u.line(f.place)])
		if f.header == nil && f.callback != nil {
			f.header = above[u.line(f.callback.Pos())]
		}
		if !f.fcall {
			if f.header != nil && f.header.Name != "" {
				commandHeaders[f.header.Line] = true
			}
			continue
		}
		registered[strings.ToLower(f.name)] = true
		switch {
		case own != nil || f.name == "":
		case f.header == nil || f.header.Name != "":
			bare = append(bare, f.name)
		default:
			h := *f.header
			h.Name = f.name
			headers = append(headers, h)
		}
	}
	for _, h := range all {
		known := registered[strings.ToLower(h.Name)]
		if h.Name == "" || commandHeaders[h.Line] && !known {
			continue
		}
		if !known && !registered[""] && len(registered) > 0 { // "": a computed name
			h.Problems = append(h.Problems, scripts.HeaderError{Line: h.Line,
				Text: "@name " + h.Name + ": the library registers no such function"})
		}
		headers = append(headers, h)
	}
	slices.SortStableFunc(headers, func(a, b scripts.Header) int { return a.Line - b.Line })
	return headers, bare
}

// headers reports the lines of headers that the other tools cannot read.
func (u *unit) headers() {
	headers, _ := u.bindHeaders()
	for _, h := range headers {
		for _, p := range h.Problems {
			if !u.named[p] { // functions may share a callback
				u.named[p] = true
				u.report(u.lines[p.Line-1], "header-syntax", p.Text)
			}
		}
	}
	for _, f := range u.functions {
		if f.fcall && f.name != "" && f.header != nil && slices.Contains(f.header.Flags, "no-writes") &&
			!slices.Contains(f.flags, "no-writes") && !slices.Contains(f.flags, "") {
			u.report(f.place, "header-syntax", "only the header has the flag no-writes: the server will refuse FCALL_RO")
		}
	}
}

// elements finds keys and arguments beyond those that the comment describes: KEYS[3] if it has two keys.
func (u *unit) elements(f registered) {
	h := f.header
	if h == nil || f.callback == nil || len(h.Problems) > 0 || h.Name == "" && len(h.Keys)+len(h.Args) == 0 {
		return
	}
	syntax.Walk(f.callback, func(n syntax.Node) bool {
		index, ok := n.(*syntax.Index)
		if !ok {
			return !u.full()
		}
		number, ok := index.Key.(*syntax.Number)
		if !ok {
			return true
		}
		list, word := h.Args, "argument"
		switch u.element(index.X) {
		case unknown:
			return true
		case declared:
			list, word = h.Keys, "key"
		}
		repeated := slices.ContainsFunc(list, func(p scripts.Param) bool { return p.Repeated || p.Group != "" })
		if number.Value > float64(len(list)) && !repeated {
			u.report(index.Pos(), "header", fmt.Sprintf("the comment above the function describes %d of its %ss: add -- @%s for this one",
				len(list), word, map[string]string{"key": "key", "argument": "arg"}[word]))
		}
		return true
	})
}
