package server

import (
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/tests/testutil/liveredis"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testtier"
)

func tempConfig(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "test.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// startWith starts a server without a port, and returns a connection to it.
func startWith(t *testing.T, file string, arguments ...[]string) *wire {
	t.Helper()
	s, err := New(Options{Addr: "none", Dir: t.TempDir(), ConfigFile: file, Arguments: arguments, Guest: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	t.Cleanup(s.Close)
	return newWire(t, s.Dial())
}

// TestPeerConfiguration starts on each peer's parameters, rewritten file and users, with rules about all its commands.
func TestPeerConfiguration(t *testing.T) {
	testtier.Slow(t)
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			file := tempConfig(t, "")
			c := liveredis.StartPeer(t, peer, file)
			var all [][]string
			for pairs := c.Do("CONFIG", "GET", "*").([]any); len(pairs) > 0; pairs = pairs[2:] {
				all = append(all, []string{pairs[0].(string), pairs[1].(string)})
			}
			startWith(t, "", all...).expect("PING", "PONG")

			for _, name := range c.Do("COMMAND", "LIST").([]any) {
				c.Do("ACL", "SETUSER", "only-"+name.(string), "+"+name.(string))
				c.Do("ACL", "SETUSER", "not-"+name.(string), "+@all", "-"+name.(string))
			}
			for _, name := range c.Do("ACL", "CAT").([]any) {
				c.Do("ACL", "SETUSER", "@"+name.(string), "(+@"+name.(string)+")")
			}
			if reply := c.Do("DEBUG", "CONFIG-REWRITE-FORCE-ALL"); reply != "OK" {
				t.Fatal(reply)
			}
			var users strings.Builder
			for _, line := range c.Do("ACL", "LIST").([]any) {
				users.WriteString(line.(string) + "\n")
			}
			for _, w := range []*wire{startWith(t, file), startWith(t, "", []string{"aclfile", tempConfig(t, users.String())})} {
				w.expect("ACL DRYRUN only-ping PING", "OK")
				if got := w.do("ACL DRYRUN not-ping PING"); !strings.Contains(got, "no permissions") {
					t.Error(got)
				}
			}
			if peer == redistest.Redis88 { // Valkey's package has no stock file
				startWith(t, filepath.Join(peer.Path(t, "redis-server"), "../../etc/redis.conf")).expect("PING", "PONG")
			}
		})
	}
}

func TestIncludeOption(t *testing.T) {
	file := tempConfig(t, `lua-replicate-commands yes
list-max-ziplist-entries 512
replicaof no one
rename-command SYNC ""
rename-command ARSET ""
user repl on nopass +psync +replconf
timeout 70
hz 20
`)
	w := startWith(t, "", []string{"timeout", "60"}, []string{"include", file}, []string{"hz", "30"})
	w.expect("CONFIG GET timeout", `["timeout" "70"]`)
	w.expect("CONFIG GET hz", `["hz" "30"]`)
}

func TestAllConfigurationErrors(t *testing.T) {
	lines := []string{"user a on db=1", "user b on (resetdbs)", "rename-command NOSUCH x", "user c -flushal",
		"nosuch 1", `dir "open`, "port x", "include /no/such/file", "rdma-port 1"}
	for _, lines := range [][]string{lines[:4], lines} {
		o := Options{Addr: "none", ConfigFile: tempConfig(t, strings.Join(lines, "\n"))}
		_, err := o.Parameters()
		if err == nil {
			_, err = New(o)
		}
		for i, line := range lines {
			if err == nil || !strings.Contains(err.Error(), "line "+strconv.Itoa(i+1)+":") {
				t.Errorf("%s is not reported in: %v", line, err)
			}
		}
	}
}

func TestUnixSocketGroup(t *testing.T) {
	gid := os.Getgid()
	if os.Getuid() == 0 {
		gid = 1
	}
	group, err := user.LookupGroupId(strconv.Itoa(gid))
	if err != nil {
		t.Skip("not applicable: ", err)
	}
	path := filepath.Join(t.TempDir(), "s")
	startWith(t, "", []string{"unixsocket", path}, []string{"unixsocketgroup", group.Name})
	if info, err := os.Stat(path); err != nil || int(info.Sys().(*syscall.Stat_t).Gid) != gid {
		t.Errorf("the socket does not belong to %s: %v", group.Name, err)
	}
}
