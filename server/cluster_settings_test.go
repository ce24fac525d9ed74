package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// restart stops node i and starts it with the same options. It returns when the node has loaded its data.
func (c *fakeCluster) restart(i int) {
	n := c.nodes[i]
	n.stop()
	<-n.ended
	clear(n.options.Settings)
	c.change(func() { n.server = nil })
	n.start()
}

const wrongPass = "-WRONGPASS invalid username-password pair or user is disabled."

func TestReplicatedPasswordSurvivesRestart(t *testing.T) {
	for _, tt := range []struct{ name, change, file string }{
		{"flag", "CONFIG SET requirepass new", ""},
		{"SETUSER", "ACL SETUSER default resetpass >new", ""},
		{"aclfile", "CONFIG SET requirepass new", "aclfile"},
		{"rewritten file", "CONFIG SET requirepass new", "config"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newFakeCluster(t, 3, func(o *Options) {
				o.Config["requirepass"] = "old"
				switch tt.file {
				case "aclfile":
					o.Config["aclfile"] = emptyFile(t)
				case "config":
					o.ConfigFile = emptyFile(t)
				}
			})
			c.restart(1)
			w := c.dial(1)
			w.expect("AUTH old", "OK")
			w.expect("CONFIG REWRITE", "OK")
			w.expect(tt.change, "OK")
			c.dial(2).until("OK", "AUTH new")
			c.restart(1)
			c.dial(1).expect("AUTH old", wrongPass)
			c.dial(1).expect("AUTH new", "OK")
			if !strings.Contains(c.nodes[1].log.String(), "overrides this node's configuration") {
				t.Error("the overridden flag is not logged")
			}
		})
	}
}

func emptyFile(t *testing.T) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// The value that the leader started with must reach nodes that started with another.
func TestReplicatedParameterOverridesFlags(t *testing.T) {
	flag := ""
	c := newFakeCluster(t, 3, func(o *Options) { flag += "1"; o.Config["slowlog-max-len"] = flag })
	w := c.dial(0)
	w.until("OK", "SET k v")
	w.expect("CONFIG SET slowlog-max-len 1", "OK")
	w.expect("CONFIG REWRITE", "OK")
	c.restart(1)
	c.dial(1).expect("CONFIG GET slowlog-max-len", `["slowlog-max-len" "1"]`)
	c.dial(2).until(`["slowlog-max-len" "1"]`, "CONFIG GET slowlog-max-len")
}

func TestAddedPasswordProtectsNode(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "ACL SETUSER default -flushall")
	c.nodes[1].options.Config["requirepass"] = "added"
	c.restart(1)
	c.dial(1).expect("AUTH other", wrongPass)
}

func TestChangesToFileUsersAreRefused(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.ConfigText = "user default on nopass ~* +@all\nuser ann on >pw\n" })
	w := c.dial(0)
	w.until("OK", "ACL SETUSER bob on")
	for _, line := range []string{"ACL SETUSER ann off", "ACL DELUSER bob ann", "CONFIG SET requirepass new"} {
		if got := w.do(line); !strings.Contains(got, "on every node") {
			t.Errorf("%s: %s", line, got)
		}
	}
	w.expect("ACL USERS", `["ann" "bob" "default"]`)
}
