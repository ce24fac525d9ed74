package replyshape

import (
	"fmt"
	"reflect"
	"testing"
)

func TestTips(t *testing.T) {
	for text, want := range map[string]string{
		"{field\n value}":       "[nondeterministic_output_order varies:{field value}] <nil>",
		"ttl:ms":                "[nondeterministic_output varies:ttl:ms] <nil>",
		"[from:cursor {field}]": "[nondeterministic_output varies:[from:cursor {field}]] <nil>",
		"[n:cursor {field}]":    "[] the syntax has no argument n at a fixed position",
		"{from:cursor}":         "[] a scan has the form [name:cursor {...}]",
		"[a b]":                 "[] nothing in it varies",
		"{a":                    "[] it ends too early",
		"{}":                    `[] unexpected "}"`,
		"{a]":                   `[] unexpected "]"`,
		"a b:ms":                `[] unexpected "b:ms": put the parts of a list in [] or {}`,
		"[a:ms ... b]":          `[] "..." must end its list`,
		"a:millis":              `[] "a:millis" has an unknown type: use ms, seconds, any or cursor`,
	} {
		if got := fmt.Sprint(Tips(text, "key from [COUNT n]")); got != want {
			t.Errorf("Tips(%q) = %s, want %s", text, got, want)
		}
	}
}

func TestFromTips(t *testing.T) {
	got, found := FromTips([]string{"nondeterministic_output", "varies:{name [at:seconds...]}"})
	want := Shape{Kind: Unordered, Items: []Shape{{Name: "name"}, {Kind: Repeated, Items: []Shape{{Kind: Seconds, Name: "at"}}}}}
	if !found || !reflect.DeepEqual(got, want) {
		t.Errorf("the shape is %+v, want %+v", got, want)
	}
}
