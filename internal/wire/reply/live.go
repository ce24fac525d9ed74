package reply

// The channels and messages of live queries.

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"
)

// LiveChannel returns the channel of a live query.
func LiveChannel(function string, keys, args []string) string {
	words := func(list []string) []any {
		out := []any{}
		for _, s := range list {
			if utf8.ValidString(s) {
				out = append(out, s)
			} else {
				out = append(out, map[string][]byte{"base64": []byte(s)})
			}
		}
		return out
	}
	text, _ := json.Marshal([]any{function, words(keys), words(args)})
	return "__live__:" + string(text)
}

// LiveMessage returns the RESP2 reply that the message of a live query stands for. A status becomes a bulk string.
func LiveMessage(message string) (Value, error) {
	var m map[string]any
	d := json.NewDecoder(strings.NewReader(message))
	d.UseNumber()
	if err := d.Decode(&m); err != nil || m["hash"] == nil {
		return Value{}, fmt.Errorf("the message is not from a live query: %.80q", message)
	}
	if v, ok := m["value"]; ok {
		return liveValue(v), nil
	}
	return liveValue(m), nil
}

func liveValue(v any) Value {
	switch v := v.(type) {
	case string:
		return Value{Kind: '$', Text: v}
	case json.Number:
		return Value{Kind: ':', Text: string(v)}
	case []any:
		list := Value{Kind: '*'}
		for _, e := range v {
			list.Elems = append(list.Elems, liveValue(e))
		}
		return list
	case map[string]any:
		if text, ok := v["error"].(string); ok {
			return Value{Kind: '-', Text: text}
		}
		b, _ := base64.StdEncoding.DecodeString(fmt.Sprint(v["base64"]))
		return Value{Kind: '$', Text: string(b)}
	}
	return Value{Kind: '$', Null: true}
}
