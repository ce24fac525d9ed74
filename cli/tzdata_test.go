package cli

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/tests/testutil/zonetest"
)

func TestTZDataLoadOnRedis(t *testing.T) {
	dir := t.TempDir()
	if err := os.CopyFS(dir, zonetest.Dir("2031c", nil)); err != nil {
		t.Fatal(err)
	}
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	go func() {
		if c, err := ln.Accept(); err == nil {
			defer c.Close()
			in := resp.NewReader(c)
			in.ReadValue()
			c.Write([]byte("*2\r\n+mode\r\n+standalone\r\n")) // HELLO
			in.ReadValue()
			c.Write([]byte("-ERR unknown command 'TZDATA', with args beginning with: 'LOAD' '\x1f\x8b'\r\n"))
		}
	}()
	var out strings.Builder
	app := App{Out: &out, Err: &out}
	status := app.Run(t.Context(), []string{"evald", "tzdata", "load", "--addr", ln.Addr().String(), dir})
	if got := out.String(); status == 0 || !strings.Contains(got, "no command TZDATA") || strings.Contains(got, "LOAD") {
		t.Errorf("status %d, output %q; want a failure that names the cause and not the data", status, got)
	}
}
