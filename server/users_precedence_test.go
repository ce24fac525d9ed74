package server

// The later change wins between the configuration and the store. server/internal/account/precedence.go has the rule.

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/server/internal/account"
	"github.com/evald/evald/tests/testutil/testseed"
)

const adminLine = "user admin on >admin ~* &* +@all"

// A history is a server with a store and a file, across restarts.
type history struct {
	t             *testing.T
	rows          map[string]string
	conf, aclfile string // the second is "" without one
	server        *Server
}

func newHistory(t *testing.T, hasACLFile bool) *history {
	h := &history{t: t, rows: map[string]string{}, conf: emptyFile(t)}
	if hasACLFile {
		h.aclfile = filepath.Join(t.TempDir(), "users.acl")
	}
	h.play("file ")
	return h
}

// usersFile returns the file that has the "user" lines.
func (h *history) usersFile() string {
	if h.aclfile != "" {
		return h.aclfile
	}
	return h.conf
}

// play runs steps that are separated by semicolons:
//
//	file LINE, LINE         replaces the file of users
//	edit PATTERN => TEXT    edits it
//	row NAME VALUE          puts a row into the store
//	start [NAME=VALUE]      restarts, with --set. With -- before NAME, it is an argument in redis-server's form
//	login NAME:PASSWORD...  checks logins, which must fail if they begin with !
//
// Any other step is a command that must succeed.
func (h *history) play(steps string) {
	h.t.Helper()
	for step := range strings.SplitSeq(steps, "; ") {
		switch verb, rest, _ := strings.Cut(step, " "); verb {
		case "file":
			h.write(adminLine + "\n" + strings.ReplaceAll(rest, ", ", "\n") + "\n")
		case "edit":
			pattern, text, _ := strings.Cut(rest, " =>")
			old, err := os.ReadFile(h.usersFile())
			if err != nil || !regexp.MustCompile(pattern).Match(old) {
				h.t.Fatalf("%s: %v in\n%s", step, err, old)
			}
			h.write(regexp.MustCompile(pattern).ReplaceAllString(string(old), strings.TrimSpace(text)))
		case "row":
			name, value, _ := strings.Cut(rest, " ")
			h.rows[name] = value
		case "start":
			h.start(rest)
		case "login":
			for login := range strings.FieldsSeq(rest) {
				login, refused := strings.CutPrefix(login, "!")
				if got := newWire(h.t, h.server.Dial()).do("AUTH " + strings.Replace(login, ":", " ", 1)); (got == "OK") == refused {
					h.t.Fatalf("%s: %s gets %s", step, login, got)
				}
			}
		default:
			admin := newWire(h.t, h.server.Dial())
			admin.expect("AUTH admin admin", "OK")
			if got := admin.do(step); got != "OK" && got != "1" {
				h.t.Fatalf("%s: %s", step, got)
			}
		}
	}
}

func (h *history) write(text string) {
	if err := os.WriteFile(h.usersFile(), []byte(text), 0o600); err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) start(option string) {
	if h.server != nil {
		h.server.Close()
	}
	store := newMemoryStore()
	store.auto, store.load, store.rows = true, h.rows, maps.Clone(h.rows)
	h.rows = store.rows
	h.server = startServer(h.t, func(o *Options) {
		o.OpenStore = func(string, string) (Store, error) { return store, nil }
		o.ConfigFile, o.Config["aclfile"] = h.conf, h.aclfile
		if name, value, ok := strings.Cut(option, "="); strings.HasPrefix(name, "--") {
			o.Arguments = append(o.Arguments, []string{name[2:], value})
		} else if ok {
			o.Config[name] = value
		}
	})
	admin := newWire(h.t, h.server.Dial())
	admin.untilReply("AUTH admin admin", func(string) bool { return admin.do("DBSIZE") == "0" })
}

func TestLaterChangeWins(t *testing.T) {
	oldHash := fmt.Sprintf("#%x", sha256.Sum256([]byte("old")))
	for _, tt := range []struct{ name, files, steps string }{
		{"line deleted after a save", "both", "start; ACL SETUSER bob on >p ~* +@all; SAVE_USERS; edit user bob.* =>; start; login !bob:p"},
		{"line edited after a save", "both",
			"start; ACL SETUSER bob on >p; SAVE_USERS; edit user bob.* => user bob on >q; start; login !bob:p bob:q"},
		{"user deleted after a save", "both",
			"start; ACL SETUSER bob on >p; SAVE_USERS; ACL DELUSER bob; start; login !bob:p; start; login !bob:p"},
		{"command after a file", "both",
			"file user bob on >p; start; ACL SETUSER bob resetpass >q; start; login !bob:p bob:q; " +
				"file user bob on >r; start; login !bob:q bob:r; file user bob on >p; start; login bob:p !bob:q"},
		{"line deleted after a command", "both", "file user bob on >p; start; ACL SETUSER bob >q; file ; start; login !bob:p !bob:q"},
		{"line added again after DELUSER", "both",
			"file user bob on >p; start; ACL DELUSER bob; SAVE_USERS; file user bob on >p; start; login bob:p"},
		{"user of a flag", "config",
			"start user=bob on >p; ACL SETUSER bob off; CONFIG REWRITE; start user=bob on >p; login !bob:p; start user=bob on >q; login bob:q"},
		{"ACL LOAD", "aclfile", "file user bob on >p; start; ACL SETUSER bob resetpass >q; ACL LOAD; start; login bob:p !bob:q"},
		{"unsaved user", "aclfile", "start; ACL SETUSER bob on >p; start; login !bob:p"},

		{"CONFIG SET after a flag", "both",
			"start requirepass=first; CONFIG SET requirepass second; start requirepass=first; login !default:first default:second; " +
				"start requirepass=new; login !default:second default:new; start requirepass=first; login !default:new default:first"},
		{"ACL LOAD after CONFIG SET", "aclfile",
			"start requirepass=first; CONFIG SET requirepass second; start requirepass=first; ACL LOAD; login !default:first default:second"},
		{"flag after a save", "both",
			"start; CONFIG SET requirepass old; SAVE_USERS; start --requirepass=new; login !default:old default:new; " +
				"start --requirepass=new; login !default:old default:new"},
		{"requirepass edited after a rewrite", "config",
			"file requirepass old; start; CONFIG REWRITE; edit requirepass old => requirepass new; start; login !default:old default:new"},
		{"command after a rewrite", "config",
			"file requirepass first; start; CONFIG SET requirepass second; CONFIG REWRITE; CONFIG SET requirepass third; start; " +
				"login !default:second default:third"},
		{"requirepass edited in a file that Redis has rewritten", "config",
			"file requirepass old, user default on " + oldHash + " +@all; start; edit requirepass old => requirepass new; " +
				"start; login !default:old default:new; start; login !default:old default:new"},
		{"requirepass added to an open line", "both", "file user default on nopass +@all; start --requirepass=pw; login !default:x default:pw"},
		{"password removed by a command", "both", "start requirepass=pw; CONFIG SET requirepass ''; start requirepass=pw; login !default:x"},
		{"flag removed", "both", "start requirepass=first; CONFIG SET requirepass second; start; login !default:x default:second"},
		{"store of 0.7.0", "config",
			"row Udefault on " + oldHash + " +@all; row Ubob on " + oldHash + "; start requirepass=new; login !default:old default:new bob:old"},
	} {
		for files, save := range map[string]string{"config": "CONFIG REWRITE", "aclfile": "ACL SAVE"} {
			if tt.files == files || tt.files == "both" {
				t.Run(tt.name+"/"+files, func(t *testing.T) {
					newHistory(t, files == "aclfile").play(strings.ReplaceAll(tt.steps, "SAVE_USERS", save))
				})
			}
		}
	}
}

// Whichever way a password is changed, the newest works and no earlier one, also after a save or a restart.
func TestOnlyTheNewestPasswordWorks(t *testing.T) {
	for seed := range testseed.Range(4) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			r, hasACLFile := rand.New(rand.NewPCG(uint64(seed), 0)), seed%2 == 0
			h, flag := newHistory(t, hasACLFile), []string{"requirepass=", "--requirepass="}[r.IntN(2)]
			start, save := "start "+flag+"p0", map[bool]string{true: "ACL SAVE", false: "CONFIG REWRITE"}[hasACLFile]
			h.play(start)
			for newest := 0; newest < 8; {
				next := fmt.Sprint("p", newest+1)
				step := []string{"CONFIG SET requirepass " + next, "ACL SETUSER default resetpass >" + next, "start " + flag + next,
					start, start, save, "ACL SETUSER default -flushall"}[r.IntN(7)]
				if strings.HasSuffix(step, next) {
					newest++
				}
				if strings.HasPrefix(step, "start") {
					start = step
				}
				t.Log(step)
				h.play(fmt.Sprint(step, "; login default:p", newest))
				for old := range newest {
					h.play(fmt.Sprint("login !default:p", old))
				}
			}
		})
	}
}

// newClusterWith starts three nodes that have always had this requirepass.
func newClusterWith(t *testing.T, password string, hasACLFile bool) *fakeCluster {
	return newFakeCluster(t, 3, func(o *Options) {
		if o.Config["requirepass"], o.PasswordEdited = password, time.Unix(0, 0); hasACLFile {
			o.Config["aclfile"] = emptyFile(t)
		}
	})
}

// restartWith restarts a follower with another requirepass.
func (c *fakeCluster) restartWith(i int, password string) {
	c.nodes[i].options.Config["requirepass"], c.nodes[i].options.PasswordEdited = password, time.Now()
	c.restart(i)
}

// awaitPassword waits until every node takes a password, and checks that none takes the others.
func (c *fakeCluster) awaitPassword(want string, revoked ...string) {
	for i := range c.nodes {
		c.dial(i).until("OK", "AUTH "+want)
		for _, password := range revoked {
			c.dial(i).expect("AUTH "+password, wrongPass)
		}
	}
}

// lead elects a node, and returns a connection to it once it has committed a write.
func (c *fakeCluster) lead(i int, password string) *wire {
	c.elect(i)
	s := c.running(i)
	s.await(c.t, "the new leader", func() bool { return s.member.leads })
	w := c.dial(i)
	w.expect("AUTH "+password, "OK")
	w.until("OK", "SET k v")
	return w
}

func TestRollingRestartChangesThePassword(t *testing.T) {
	for _, file := range []string{"", "aclfile"} {
		t.Run(file, func(t *testing.T) {
			c := newClusterWith(t, "first", file != "")
			w := c.lead(0, "first")
			w.expect("CONFIG SET requirepass second", "OK")
			if file != "" {
				w.expect("ACL SAVE", "OK")
			}
			c.awaitPassword("second")
			c.restartWith(1, "new")
			c.restartWith(2, "new")
			c.awaitPassword("second", "first", "new")
			stale := []*wire{c.dial(1), c.dial(2)}
			for _, w := range stale {
				w.expect("AUTH second", "OK")
			}
			c.lead(1, "new")
			c.awaitPassword("new", "first", "second")
			for _, w := range stale {
				w.ended()
			}
			c.lead(0, "new") // it still has the first password in its configuration
			c.awaitPassword("new", "first", "second")
			c.restartWith(0, "new")
			c.lead(0, "new").expect("CONFIG SET requirepass third", "OK")
			c.restart(1)
			c.lead(1, "third")
			c.awaitPassword("third", "first", "second", "new")
		})
	}
}

// A store of 0.7.0 does not say whether the configuration or the stored password is newer.
func TestClusterWithoutBasisKeepsItsPassword(t *testing.T) {
	c := newClusterWith(t, "first", false)
	c.lead(0, "first").expect("CONFIG SET requirepass second", "OK")
	s := c.running(0)
	s.Do(func() {
		s.ownUnit(func() {
			s.acl.SetBasis(nil)
			s.ks.TouchRow([]byte(account.BasisRow), nil)
		})
	})
	c.lead(0, "second")
	c.restart(1)
	c.lead(1, "second")
	c.restartWith(2, "new")
	c.lead(2, "new")
	c.awaitPassword("new", "first", "second")
}

func TestRemovedLineRevivesNoReplicatedUser(t *testing.T) {
	c := newClusterWith(t, "pw", false)
	c.lead(0, "pw").expect("ACL SETUSER bob on >p", "OK")
	c.nodes[1].options.ConfigText = "user bob off"
	c.restart(1)
	c.lead(1, "pw")
	c.dial(2).until("OK", "AUTH bob p") // it does not have the line yet
	c.lead(0, "pw")
	c.lead(1, "pw")
	c.nodes[2].options.ConfigText = ""
	c.restart(2)
	c.dial(2).expect("AUTH bob p", wrongPass)
	c.lead(2, "pw")
	c.dial(0).until(wrongPass, "AUTH bob p")
}

// Whichever node leads, an edit that has been overtaken stays without effect, also after a restart.
func TestOvertakenEditHasNoEffect(t *testing.T) {
	c := newClusterWith(t, "A", false)
	w := c.lead(0, "A")
	w.expect("CONFIG SET requirepass B", "OK")
	c.restartWith(1, "C")
	w.expect("CONFIG SET requirepass D", "OK")
	c.restart(1)
	c.lead(1, "D")

	c.restartWith(2, "E")
	c.lead(1, "D").expect("ACL SETUSER default -flushall", "OK") // this changes no password
	c.lead(2, "E")
	for _, i := range []int{0, 1} {
		c.restart(i)
		c.lead(i, "E")
		c.awaitPassword("E", "A", "B", "C", "D")
	}

	c.restartWith(0, "F")
	c.restartWith(2, "A")
	c.lead(2, "A")
	c.lead(0, "A")
	c.awaitPassword("A", "B", "C", "D", "E", "F")
}

func TestRemovedLineRevivesNoReplicatedPassword(t *testing.T) {
	for _, configured := range []string{"", "first"} {
		t.Run(configured, func(t *testing.T) {
			c := newClusterWith(t, configured, false)
			w := c.dial(0)
			w.do("AUTH first")
			w.until("OK", "CONFIG SET requirepass second")
			c.awaitPassword("second")
			delete(c.nodes[1].options.Config, "requirepass")
			c.nodes[1].options.ConfigText = "user default on >line ~* +@all"
			c.restart(1)
			c.lead(1, "line")
			c.lead(0, "second")
			c.nodes[1].options.Config["requirepass"], c.nodes[1].options.ConfigText = configured, ""
			c.restart(1)
			for _, password := range []string{"second", "line", "other"} {
				c.dial(1).expect("AUTH "+password, wrongPass)
			}
			if configured == "" {
				c.restartWith(1, "first")
			}
			c.lead(1, "first")
			c.awaitPassword("first", "second", "line")
		})
	}
}
