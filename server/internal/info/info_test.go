package info

import (
	"errors"
	"strings"
	"testing"
)

func TestFields(t *testing.T) {
	for _, tt := range []struct {
		name  string
		value any
		want  string
	}{
		{"ratio", 0.5, "ratio:0.50"},
		{"nodes", "a:1,b:2", "nodes:a:1,b:2"},
		{"#a:b\r\n\x1c\u2028\xffé", 1, "_a_b_____é:1"},
		{"error", errors.New("x\r\nrole:slave\u0085\x1b"), `error:x\r\nrole:slave\u0085\x1b`},
		{"error", "a=1, and more", "error:a=1; and more"},
		{"parts", Parts{"n", 1, "mean", 0.5, "text", "a,n=2\nb"}, `parts:n=1,mean=0.50,text=a;n=2\nb`},
		{"users", Parts{"a", User(`DOM\é`), "b", User("a,b"), "c", User("\x1c"), "d", User("hex 1c")},
			`users:a=DOM\é,b=hex 612c62,c=hex 1c,d=hex 686578203163`},
	} {
		var b strings.Builder
		if Fields(&b, tt.name, tt.value); b.String() != tt.want+"\r\n" {
			t.Errorf("got %q, want %q", b.String(), tt.want+"\r\n")
		}
	}
}
