package command

import "strconv"

// KeyUse says how a command uses keys, by the flags of a key specification.
type KeyUse uint16

// The uses.
const (
	RO KeyUse = 1 << iota
	RW
	OW
	RM
	Access
	Update
	Insert
	Delete
	NotKey
	Incomplete
	VariableFlags
)

var keyUseNames = [...]string{"RO", "RW", "OW", "RM", "access", "update", "insert", "delete", "not_key", "incomplete", "variable_flags"}

// KeySpec says which arguments are keys. The keys begin at an index or after a keyword. They are a range,
// or an argument holds their number.
type KeySpec struct {
	Use     KeyUse
	Notes   string // for people
	Index   int    // argument where the keys begin, counted from 1 (0 is the name)
	Keyword string // if set, keys begin after this word, searched from argument From on (negative: from the end)
	From    int
	Options int  // with Keyword: argument where the command's options begin; 0: From
	Last    int  // range: last key relative to the first; negative: from the end of the arguments, -1 the last one
	Step    int  // range or counted: distance between keys
	Limit   int  // range with Last -1: 0 or 1 for all; n for the first 1/n of the rest
	KeyNum  bool // counted: argument begin+CountAt holds the number of keys, the first one is at begin+First
	CountAt int
	First   int
}

// FirstArg is one key: the first argument.
func FirstArg(use KeyUse) []KeySpec { return []KeySpec{At(1, use)} }

// EveryArg is any number of keys: every argument.
func EveryArg(use KeyUse) []KeySpec { return []KeySpec{From(1, -1, 1, use)} }

// At is one key at index i.
func At(i int, use KeyUse) KeySpec { return KeySpec{Use: use, Index: i, Step: 1} }

// From is every step-th argument from index i on. last is negative and counts from the end: -1 is the last
// argument.
func From(i, last, step int, use KeyUse) KeySpec {
	return KeySpec{Use: use, Index: i, Last: last, Step: step}
}

// Counted is the keys that follow argument i, which holds their number.
func Counted(i int, use KeyUse) KeySpec {
	return KeySpec{Use: use, Index: i, KeyNum: true, First: 1, Step: 1}
}

// Noted returns k with notes for people.
func (k KeySpec) Noted(notes string) KeySpec {
	k.Notes = notes
	return k
}

// A KeyRef is one key argument: its index and use.
type KeyRef struct {
	Arg int
	Use KeyUse
}

// KeyRefs appends the keys among args (args[0] is the name) to dst. ok is false if the arguments do not fit
// the specification.
func (s *Spec) KeyRefs(dst []KeyRef, args [][]byte) (refs []KeyRef, ok bool) {
	if s.FindKeys != nil {
		return append(dst, s.FindKeys(args)...), true // passing dst would move it to the heap for every command
	}
	for i := range s.Keys {
		if dst, ok = s.Keys[i].refs(dst, args); !ok {
			return dst, false
		}
		if u := s.Keys[i].Use; u&VariableFlags != 0 || u&Incomplete != 0 && u&RO == 0 {
			dst = s.special(dst, args)
		}
	}
	return dst, true
}

func (k *KeySpec) refs(dst []KeyRef, args [][]byte) ([]KeyRef, bool) {
	if k.Keyword != "" {
		return k.refsAfterKeyword(dst, args), true
	}
	begin := k.Index
	if begin >= len(args) {
		return dst, k.Use&NotKey != 0
	}
	step := max(k.Step, 1)
	if k.KeyNum {
		at := begin + k.CountAt
		if at >= len(args) {
			return dst, false
		}
		n, err := strconv.Atoi(string(args[at]))
		first := begin + k.First
		if err != nil || n < 0 || n > (len(args)-first+step-1)/step {
			return dst, false
		}
		for i := range n {
			dst = append(dst, KeyRef{first + i*step, k.Use})
		}
		return dst, true
	}
	return k.span(dst, args, begin), true
}

// span appends the keys of a range that begins at argument begin.
func (k *KeySpec) span(dst []KeyRef, args [][]byte, begin int) []KeyRef {
	last := begin + k.Last
	if k.Last < 0 {
		last = len(args) + k.Last
		if k.Limit > 1 {
			last = begin + (len(args)-begin)/k.Limit + k.Last
		}
	}
	for i := begin; i <= min(last, len(args)-1); i += max(k.Step, 1) {
		dst = append(dst, KeyRef{i, k.Use})
	}
	return dst
}

// refsAfterKeyword appends the keys that follow the keyword. It reads the options as the command does,
// because a client chooses their values: a consumer group may be called STREAMS, and a second STORE
// overrides the first.
//
// Redis only looks for the first keyword from argument From on (MIGRATE: the last). So a client can make
// Redis check keys other than those the command uses.
func (k *KeySpec) refsAfterKeyword(dst []KeyRef, args [][]byte) []KeyRef {
	i := k.Options
	if i == 0 {
		i = k.From
	}
	for ; i < len(args); i++ {
		if !EqualFold(args[i], k.Keyword) {
			i += k.values(args[i])
			continue
		}
		if i++; i < len(args) {
			dst = k.span(dst, args, i)
		}
		if k.Last < 0 { // the keys take the rest of the arguments
			break
		}
	}
	return dst
}

// values returns how many values follow an option. It knows the commands that have keys after this keyword,
// and the options whose values a client chooses freely.
func (k *KeySpec) values(option []byte) int {
	switch k.Keyword {
	case "STREAMS":
		if EqualFold(option, "group") {
			return 2
		}
	case "KEYS":
		if EqualFold(option, "auth2") {
			return 2
		}
		if EqualFold(option, "auth") {
			return 1
		}
	case "STORE", "STOREDIST":
		if EqualFold(option, "store") || EqualFold(option, "storedist") {
			return 1
		}
	}
	return 0
}
