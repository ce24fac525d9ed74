package httporigin

import (
	"bufio"
	"net/http"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	const here, proxy, far = "127.0.0.1:5", "0.0.0.0:5", "192.0.2.1:5"
	for _, tt := range []struct {
		from, version, headers string
		addr                   string
		tls                    bool
	}{
		{here, "1.1", "", here, false},
		{"[::1]:5", "1.1", "", "[::1]:5", false},
		{"[::ffff:127.0.0.1]:5", "1.1", "", here, false},
		{"", "1.1", "", "0.0.0.0:0", false},
		{here, "1.0", "", proxy, false},
		{here, "1.1", "x-forwarded-for: 127.0.0.1\n", proxy, false},
		{here, "1.1", "X-Forwarded-For:\n", proxy, false},
		{here, "1.1", "X-Forwarded-Host: a\n", proxy, false},
		{here, "1.1", "X-Real-IP: 192.0.2.1\n", proxy, false},
		{here, "1.1", "X-Client-IP: 192.0.2.1\n", proxy, false},
		{here, "1.1", "True-Client-IP: 192.0.2.1\n", proxy, false},
		{here, "1.1", "CF-Connecting-IP: 192.0.2.1\n", proxy, false},
		{here, "1.1", "Via: 1.1 a\n", proxy, false},
		{here, "1.1", "Forwarded: for=127.0.0.1\n", proxy, false},
		{here, "1.1", "X-Forwarded-Proto: HTTPS, http\n", proxy, true},
		{here, "1.1", "X-Forwarded-Proto: http, https\n", proxy, false},
		{here, "1.1", "Forwarded: for=a; Proto=\"https\", proto=http\n", proxy, true},
		{here, "1.1", "Forwarded: proto=http, proto=https\n", proxy, false},
		{far, "1.1", "X-Forwarded-For: 127.0.0.1\nX-Forwarded-Proto: https\n", far, false},
	} {
		r, err := http.ReadRequest(bufio.NewReader(strings.NewReader("GET / HTTP/" + tt.version + "\nHost: a\n" + tt.headers + "\n")))
		if err != nil {
			t.Fatal(err)
		}
		r.RemoteAddr = tt.from
		local := tt.addr == here || tt.addr == "[::1]:5"
		if got := Of(r); got.Addr.String() != tt.addr || got.TLS != tt.tls || got.Local() != local {
			t.Errorf("HTTP/%s from %s with %q: got %v, local %v; want {%s %v}, local %v", tt.version, tt.from, tt.headers, got, got.Local(),
				tt.addr, tt.tls, local)
		}
	}
}
