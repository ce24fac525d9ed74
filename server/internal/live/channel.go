package live

// The names of live channels.

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"regexp"
	"strconv"
	"unicode/utf8"

	"github.com/evald/evald/engine/command"
)

// Prefix begins every live channel.
const Prefix = "__live__:"

const (
	malformed                 = "ERR malformed live query: "
	errShape    command.Error = malformed + `expected __live__:["function",["key",...],["arg",...]]`
	errWord     command.Error = malformed + `a key or argument must be a string, a number or {"base64":"..."}`
	errEncoding command.Error = malformed + `text must be valid Unicode; send other bytes as {"base64":"..."}`
)

// A Call is what a live channel names.
type Call struct {
	Args [][]byte // the whole FCALL_RO command
	Keys [][]byte // a part of Args
}

// Function returns the name of the function.
func (c Call) Function() string { return string(c.Args[1]) }

// IsChannel reports whether name is a live channel, possibly a malformed one: the prefix, an optional hash tag, and something
// that begins like a JSON array or object. Other names with the prefix are ordinary channels, as in earlier releases.
func IsChannel(name []byte) bool { return body(name) != nil }

func body(name []byte) []byte {
	rest, ok := bytes.CutPrefix(name, []byte(Prefix))
	if !ok {
		return nil
	}
	tag, after, closed := bytes.Cut(rest, []byte("}"))
	switch after, rest = bytes.TrimLeft(after, " "), bytes.TrimLeft(rest, " "); {
	case closed && bytes.HasPrefix(tag, []byte("{")) && bytes.HasPrefix(after, []byte("[")):
		return after
	case bytes.HasPrefix(rest, []byte("[")), bytes.HasPrefix(rest, []byte(`{"`)):
		return rest
	}
	return nil
}

// escapes matches JSON's escapes from left to right. Its group is half of a surrogate pair, which encoding/json would replace.
var escapes = regexp.MustCompile(`(?i)\\ud[89ab]..\\ud[c-f]..|(\\ud[89a-f]..)|\\.`)

// Parse returns the call that a live channel names. The keys and the arguments may be left out.
func Parse(name []byte) (Call, error) {
	text := body(name)
	var value any
	if err := json.Unmarshal(text, new(json.RawMessage)); err != nil {
		return Call{}, command.Error(malformed + "invalid JSON: " + err.Error())
	}
	valid := utf8.Valid(text)
	for _, m := range escapes.FindAllSubmatch(text, -1) {
		valid = valid && m[1] == nil
	}
	if !valid {
		return Call{}, errEncoding
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	_ = d.Decode(&value) // it is valid
	parts, _ := value.([]any)
	if len(parts) == 0 || len(parts) > 3 {
		return Call{}, errShape
	}
	function, ok := parts[0].(string)
	if !ok {
		return Call{}, errShape
	}
	args, keys := [][]byte{[]byte("FCALL_RO"), []byte(function), nil}, 0
	for i, part := range parts[1:] {
		list, ok := part.([]any)
		if !ok {
			return Call{}, errShape
		}
		if i == 0 {
			keys = len(list)
		}
		for _, v := range list {
			w, err := word(v)
			if err != nil {
				return Call{}, err
			}
			args = append(args, w)
		}
	}
	args[2] = []byte(strconv.Itoa(keys))
	return Call{Args: args, Keys: args[3 : 3+keys]}, nil
}

func word(v any) ([]byte, error) {
	switch v := v.(type) {
	case string:
		return []byte(v), nil
	case json.Number:
		return []byte(v), nil
	case map[string]any:
		if text, ok := v["base64"].(string); ok && len(v) == 1 {
			if b, err := base64.StdEncoding.DecodeString(text); err == nil {
				return b, nil
			}
		}
	}
	return nil, errWord
}

// identity is equal for equal calls, however their channels are spelled.
func (c Call) identity() string {
	var b []byte
	for _, a := range c.Args[1:] {
		b = append(append(strconv.AppendInt(b, int64(len(a)), 10), ':'), a...)
	}
	return string(b)
}
