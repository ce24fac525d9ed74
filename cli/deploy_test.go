package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/tidwall/resp"

	"github.com/evald/evald/cli/transfer"
	"github.com/evald/evald/internal/wire/respclient"
)

// fakePrimary is one of two primaries. It answers a command with a reply, or not at all if that is empty.
type fakePrimary struct {
	addr string
	mu   sync.Mutex
	got  []string
}

func (p *fakePrimary) commands() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Join(p.got, " ")
}

func startFakePrimary(t *testing.T, answer func(command string) string) *fakePrimary {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	p := &fakePrimary{addr: ln.Addr().String()}
	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			go p.serve(conn, answer)
		}
	}()
	return p
}

func (p *fakePrimary) serve(conn net.Conn, answer func(string) string) {
	defer conn.Close()
	for in := resp.NewReader(conn); ; {
		v, _, err := in.ReadValue()
		if err != nil {
			return
		}
		command := v.Array()[0].String()
		if command == "FUNCTION" || command == "CLUSTER" {
			command = v.Array()[1].String()
		}
		p.mu.Lock()
		p.got = append(p.got, command)
		p.mu.Unlock()
		io.WriteString(conn, answer(command))
	}
}

// TestDeployIsCutOff: whatever happens until all primaries have the code at hand, none of them uses it.
func TestDeployIsCutOff(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "hits.lua"), []byte("#!lua name=hits\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name, last string // what the second primary says to FUNCTION RESTORE
		interrupt  bool
		want       string
	}{
		{"interrupted while one hangs", "", true, "nothing has changed: interrupted"},
		{"refused by one", "-NOPERM no\r\n", false, "nothing has changed: 127.0.0.1:"},
		{"undisturbed", "+QUEUED\r\n", false, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			ctx, interrupt := context.WithCancel(t.Context())
			defer interrupt()
			var slots string
			answer := func(last string) func(string) string {
				return func(command string) string {
					switch command {
					case "SLOTS":
						return slots
					case "LIST":
						return "*0\r\n"
					case "RESTORE":
						if c.interrupt && last == "" {
							interrupt()
						}
						return last
					case "EXEC":
						return "*1\r\n+OK\r\n"
					case "VERSIONS":
						return "-ERR unknown subcommand\r\n"
					}
					return "+OK\r\n"
				}
			}
			one, two := startFakePrimary(t, answer("+QUEUED\r\n")), startFakePrimary(t, answer(c.last))
			slots = "*2\r\n"
			for i, p := range []*fakePrimary{one, two} {
				_, port, _ := net.SplitHostPort(p.addr)
				slots += fmt.Sprintf("*3\r\n:%d\r\n:%d\r\n*2\r\n$9\r\n127.0.0.1\r\n:%s\r\n", i*100, i*100+99, port)
			}
			var said strings.Builder
			app := App{In: strings.NewReader(""), Out: io.Discard, Err: &said,
				RDB: transfer.RDBFormat{DumpCode: func([]string) []byte { return nil }}}
			app.Run(ctx, []string{"evald", "deploy", "--unchecked", "--to", one.addr, dir})
			if !strings.Contains(said.String(), c.want) || c.want == "" && said.Len() > 0 {
				t.Errorf("said %q, want %q", said.String(), c.want)
			}
			for _, p := range []*fakePrimary{one, two} {
				if ran := strings.Contains(p.commands(), "EXEC"); ran != (c.want == "") {
					t.Errorf("a primary got %s", p.commands())
				}
			}
		})
	}
}

// TestPrimaryFailsInTheMiddle: the first primary has the new code when the second one fails. It goes back, and the command
// ends and tells what it does not know.
func TestPrimaryFailsInTheMiddle(t *testing.T) {
	const refused, dies, silent = "-ERR no\r\n", "dies", ""
	for _, c := range []struct {
		name, exec, back string // what the second says to EXEC, and the first to its old code
		want             []string
		certain          bool
	}{
		{"refuses", refused, "+OK\r\n", []string{"two: ERR no"}, true},
		{"dies", dies, "+OK\r\n", []string{"two: ", "unknown: deploy again"}, false},
		{"hangs", silent, "+OK\r\n", []string{"two: no reply for 1m0s", "unknown: deploy again"}, false},
		{"refuses, and the first one hangs", refused, silent, []string{"two: ERR no", "one may keep the new code: no reply"}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start := func(name string, replies map[string]string) (*deployTarget, *fakePrimary) {
					here, there := net.Pipe()
					p := new(fakePrimary)
					go p.serve(there, func(command string) string {
						if replies[command] == dies {
							there.Close()
						}
						return replies[command]
					})
					return &deployTarget{conn: respclient.New(here), addr: name}, p
				}
				one, first := start("one", map[string]string{"EXEC": "*1\r\n+OK\r\n", "RESTORE": c.back})
				two, _ := start("two", map[string]string{"EXEC": c.exec})
				defer one.conn.Close()
				defer two.conn.Close()
				err := commit([]*deployTarget{one, two})
				for _, text := range c.want {
					if err == nil || !strings.Contains(err.Error(), text) {
						t.Errorf("%v, want %q", err, text)
					}
				}
				if errors.As(err, new(changedError)) == c.certain {
					t.Errorf("%T", err)
				}
				if got := first.commands(); got != "EXEC RESTORE" {
					t.Errorf("the first one got %s", got)
				}
			})
		})
	}
}
