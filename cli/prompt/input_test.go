package prompt

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/evald/evald/tests/testutil/textforms"
)

// echoServer replies each command's words.
func echoServer(t *testing.T) string {
	return serve(t, func() func(string) string {
		return func(command string) string { return "+" + strings.ReplaceAll(command, "\r", "<CR>") }
	})
}

func TestFormsOfCommands(t *testing.T) {
	addr := echoServer(t)
	for name, input := range textforms.All("SET a é\n\nSET b \"x y\"\nGET a") {
		if got, want := runAt(t, addr, Options{In: strings.NewReader(input)}), "SET a é\nSET b x y\nGET a\n"; got != want {
			t.Errorf("%s: the server got %q, want %q", name, got, want)
		}
	}
	if got, want := runAt(t, addr, Options{In: strings.NewReader("SET a \"x\ry\"\n")}), "SET a x<CR>y\n"; got != want {
		t.Errorf("a quoted CR: the server got %q, want %q", got, want)
	}
}

func TestUndecodableInput(t *testing.T) {
	addr := echoServer(t)
	for _, report := range []string{"", "pipe"} {
		err := Run(t.Context(), Options{Report: report, Out: io.Discard, Err: io.Discard,
			In: strings.NewReader(textforms.UTF16("PING\n", binary.LittleEndian)),
			Server: Server{Addr: addr, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, "tcp", addr)
			}}})
		if err == nil || !strings.Contains(err.Error(), "save it as UTF-8") {
			t.Errorf("report %q: got %v, want the cause", report, err)
		}
	}
}

func TestPipeInput(t *testing.T) {
	sent := func(input string) string {
		var out bytes.Buffer
		if err := sendInput(&out, strings.NewReader(input)); err != nil {
			t.Fatal(err)
		}
		return out.String()
	}
	const binaryValue = "*2\r\n$4\r\nECHO\r\n$11\r\n\r\x00\n\ufeff\xff\xfe\r\r\n\r\n"
	for _, input := range []string{"", binaryValue, "SELECT 1\r\n" + binaryValue, "\r\n" + binaryValue, "ECHO \"a\rb\"\n" + binaryValue,
		"ECHO " + strings.Repeat("x", 2*maxInline) + "\r\n" + binaryValue} {
		if got := sent(input); got != input {
			t.Errorf("sent %.80q, want %.80q", got, input)
		}
	}
	const commands = "RPUSH a é\nRPUSH a 2\n"
	for name, input := range textforms.All(commands) {
		if got := strings.ReplaceAll(sent(input), "\r\n", "\n"); got != commands {
			t.Errorf("%s: sent %q, want %q", name, got, commands)
		}
	}
}
