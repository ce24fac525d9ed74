package signature

// What the command table learns from a signature: the arity, the keys and the documented arguments.

import (
	"slices"
	"strings"

	"github.com/evald/evald/engine/command"
)

func keyUse(t Type, readOnly bool) command.KeyUse {
	if t == ReadKey || readOnly {
		return command.RO | command.Access
	}
	if t == WriteKey {
		return command.RW | command.Update
	}
	return command.RW | command.Access | command.Update
}

func (p *Param) isKey() bool { return p.Type == Key || p.Type == ReadKey || p.Type == WriteKey }

// findKeySpecs describes each key parameter.
func (s *Signature) findKeySpecs() {
	at, fixed := s.words, true
	for i := range s.nodes {
		n := &s.nodes[i]
		if !fixed || n.alternatives != nil || n.stops != nil && n.list {
			s.addMovableKeys(s.nodes[i:], at)
			return
		}
		for j := range n.width {
			p := &s.Params[n.first+j]
			switch use := keyUse(p.Type, false); {
			case !p.isKey():
			case n.counted:
				s.keys = append(s.keys, command.KeySpec{Use: use, Index: at - 1, KeyNum: true, First: 1 + j, Step: n.width})
			case n.list:
				s.keys = append(s.keys, command.From(at+j, -1-n.after, n.width, use))
			default:
				s.keys = append(s.keys, command.At(at+j, use))
			}
		}
		at, fixed = at+n.least, !n.list
	}
}

// addMovableKeys describes the keys that have no fixed position. Their specs are incomplete, so that clients ask COMMAND GETKEYS.
func (s *Signature) addMovableKeys(list []node, from int) {
	for i, n := range list {
		for _, alternative := range n.alternatives {
			s.addMovableKeys(alternative, from)
		}
		for j, p := range s.Params[max(n.first, 0):][:n.width] {
			if !p.isKey() {
				continue
			}
			k := command.KeySpec{Use: keyUse(p.Type, false) | command.Incomplete}
			if i > 0 && j == 0 && !n.list && list[i-1].token != "" {
				k.Keyword, k.From, k.Step = list[i-1].token, from, 1
			}
			s.keys, s.movable = append(s.keys, k), true
		}
	}
}

// Spec returns a declaration with the name, arity, keys and documented arguments.
func (s *Signature) Spec(readOnly bool) command.Spec {
	spec := command.Spec{Name: s.Name[strings.IndexByte(s.Name, '|')+1:], Arity: s.words + least(s.nodes), Keys: slices.Clone(s.keys)}
	if slices.ContainsFunc(s.nodes, func(n node) bool { return n.list || n.alternatives != nil }) {
		spec.Arity = -spec.Arity
	}
	for i := range spec.Keys {
		if k := &spec.Keys[i]; readOnly {
			k.Use = keyUse(ReadKey, true) | k.Use&command.Incomplete
		}
	}
	if s.movable {
		spec.Flags = command.NoMandatoryKeys
		spec.FindKeys = func(args [][]byte) []command.KeyRef { return s.findKeys(args, readOnly) }
	}
	for _, p := range s.Params {
		if int(p.Type) < len(docsTypes) {
			spec.ArgTypes = append(spec.ArgTypes, [2]string{p.Name, docsTypes[p.Type]})
		}
	}
	spec.Syntax = s.describe(s.nodes)
	return spec
}

// findKeys finds none in a call that does not match, because that call never runs.
func (s *Signature) findKeys(args [][]byte, readOnly bool) (dst []command.KeyRef) {
	var room [32]Place
	places, err := s.Match(room[:], args)
	if err != nil {
		return nil
	}
	for i := range s.Params {
		if p := &s.Params[i]; p.isKey() {
			for at := range s.Args(places, i) {
				dst = append(dst, command.KeyRef{Arg: at, Use: keyUse(p.Type, readOnly)})
			}
		}
	}
	return dst
}

// describe returns a sequence in the notation of command.Spec.Syntax.
func (s *Signature) describe(list []node) string {
	var parts []string
	for _, n := range list {
		var words []string
		for _, alternative := range n.alternatives {
			words = append(words, s.describe(alternative))
		}
		text := n.token + strings.Join(words, " | ")
		for _, p := range s.Params[max(n.first, 0):][:n.width] {
			if p.Type == Enum {
				p.Name = "<" + strings.ToUpper(strings.Join(p.Words, " | ")) + ">"
			}
			text = strings.TrimSpace(text + " " + p.Name)
		}
		if n.list || n.repeated && n.optional {
			text += " [" + text + " ...]"
		}
		if n.optional {
			text = "[" + text + "]"
		} else if n.alternatives != nil {
			text = "<" + text + ">"
		}
		parts = append(parts, text)
	}
	return strings.Join(parts, " ")
}
