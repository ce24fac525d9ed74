package remote

import (
	"testing"

	"github.com/evald/evald/internal/wire/reply"
)

func TestParseRedirect(t *testing.T) {
	for _, c := range []struct {
		asked, text string
		want        Redirect // zero: no redirection
	}{
		{"a:1", "MOVED 5 b:2\r\n", Redirect{5, "b:2", false}},
		{"a:1", "MOVED 5 ::1:2", Redirect{5, "[::1]:2", false}},
		{"a:1", "ASK 5 2001:db8::7:2", Redirect{5, "[2001:db8::7]:2", true}},
		{"a:1", "MOVED 5 [::1]:2", Redirect{5, "[::1]:2", false}},
		{"[::1]:1", "MOVED 5 :2", Redirect{5, "[::1]:2", false}},
		{"a:1", "MOVED 5 ?:2", Redirect{5, "a:2", false}},
		{"/run/evald.sock", "MOVED 5 :2", Redirect{}},
		{"a:1", "MOVED 16384 b:2", Redirect{}},
		{"a:1", "MOVED 5 b", Redirect{}},
		{"a:1", "ERR 5 b:2", Redirect{}},
	} {
		if got, ok := ParseRedirect(c.asked, c.text); ok != (c.want != Redirect{}) || ok && got != c.want {
			t.Errorf("ParseRedirect(%q, %q) = %v, %v, want %v", c.asked, c.text, got, ok, c.want)
		}
	}
}

func TestSeesLoadingOverIPv6(t *testing.T) {
	m := member{info: reply.ParseInfo("node0:::1:7000 leads\r\nnode1:::1:7001 loads its data\r\n")}
	if leader, loading := m.seesLoading("[::1]:7000"), m.seesLoading("[::1]:7001"); leader || !loading {
		t.Errorf("seesLoading = %v for the leader and %v for the loading node, want false and true", leader, loading)
	}
}
