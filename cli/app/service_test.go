package app

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server"
	"github.com/evald/evald/server/logs"
)

// TestSystemdHears holds what systemd is told, and when there is a pidfile.
func TestSystemdHears(t *testing.T) {
	dir, err := os.MkdirTemp("", "evald") // the path of a socket must be short
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	manager, err := net.ListenPacket("unixgram", filepath.Join(dir, "s"))
	if err != nil {
		t.Fatal(err)
	}
	defer manager.Close()
	manager.SetDeadline(time.Now().Add(time.Minute))
	t.Setenv("NOTIFY_SOCKET", manager.LocalAddr().String())
	for _, supervised := range []string{"no", "systemd", "auto"} {
		o := server.Options{Config: map[string]string{"supervised": supervised, "pidfile": filepath.Join(dir, supervised)}}
		start, err := o.Parameters()
		if err != nil {
			t.Fatal(err)
		}
		p := newService(start)
		p.log = logs.New(os.Stderr)
		for state, want := range []string{server.Listening: "STATUS=", server.Ready: "READY=1\n", server.Stopping: "STOPPING=1\n"} {
			p.tell(server.State(state))
			if supervised == "no" { // the next one would hear what this one said
				continue
			}
			buf := make([]byte, 100)
			if n, _, err := manager.ReadFrom(buf); err != nil || !strings.HasPrefix(string(buf[:n]), want) {
				t.Errorf("supervised %s: systemd hears %q, %v, want %q", supervised, buf[:n], err, want)
			}
		}
		if text, err := os.ReadFile(p.pidfile); err != nil || strings.TrimSpace(string(text)) != strconv.Itoa(os.Getpid()) {
			t.Errorf("the pidfile has %q, %v", text, err)
		}
		if p.end(nil); p.ownsPIDFile() {
			t.Error("the pidfile is still there")
		}
	}
}
