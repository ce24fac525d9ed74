package command

// This file finds the keys that only the command itself can tell. Their specification is marked as
// incomplete or with variable flags.

// special corrects refs, the keys that the specifications have found among args. SET without GET or a
// condition only overwrites. BITFIELD with nothing but GET only reads. SORT may store. The first key of
// MIGRATE may be empty, with a list of keys behind it.
func (s *Spec) special(refs []KeyRef, args [][]byte) []KeyRef {
	switch s.Name {
	case "set":
		for _, a := range args[min(3, len(args)):] {
			if EqualFold(a, "get") || conditional(a) {
				return refs
			}
		}
		refs[len(refs)-1].Use = OW | Update
	case "delex":
		if len(args) > 2 {
			refs[len(refs)-1].Use |= Access
		}
	case "bitfield":
		if bitfieldReads(args) {
			refs[len(refs)-1].Use = RO | Access
		}
	case "migrate": // one key, or "" and a list of them
		if len(refs) > 1 && len(args[refs[0].Arg]) == 0 {
			return refs[1:]
		}
	case "sort":
		store := 0 // the last one counts
		for i := 2; i+1 < len(args); i++ {
			switch {
			case EqualFold(args[i], "limit"):
				i += 2
			case EqualFold(args[i], "get"), EqualFold(args[i], "by"):
				i++
			case EqualFold(args[i], "store"):
				i++
				store = i
			}
		}
		if store > 0 {
			refs = append(refs, KeyRef{store, OW | Update})
		}
	}
	return refs
}

// conditional reports whether an option compares the value. Whoever may use such an option can find out the
// value.
func conditional(option []byte) bool {
	return EqualFold(option, "ifeq") || EqualFold(option, "ifne") || EqualFold(option, "ifdeq") ||
		EqualFold(option, "ifdne")
}

func bitfieldReads(args [][]byte) bool {
	for i := 2; i < len(args); {
		switch more := len(args) - 1 - i; {
		case EqualFold(args[i], "get") && more >= 2:
			i += 3
		case EqualFold(args[i], "overflow") && more >= 1:
			i += 2
		default:
			return false
		}
	}
	return true
}
