package moves

// Code whose owner is unknown never gains permissions.

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
)

// oldDump is the payload that 0.8.0 makes of the clerk's library.
func oldDump() []byte { return new(rdb.Writer).Functions(slices.Values([][]byte{[]byte(jobs)})) }

func oldExport(t *trip) (path string) {
	path = filepath.Join(t.TempDir(), "dump.rdb")
	file, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	w := rdb.NewFileWriter(file)
	err = w.Functions(oldDump())
	if _, failed := w.Close(); err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return path
}

func TestCodeWaitsForAnOwner(t *testing.T) {
	for name, arrive := range map[string]func(*trip) *proctest.Conn{
		"FUNCTION RESTORE": func(t *trip) *proctest.Conn {
			c := t.start().Dial()
			c.Do("FUNCTION RESTORE", string(oldDump()))
			return c
		},
		"import": func(t *trip) *proctest.Conn {
			n := t.start()
			proctest.Tool(t, evald(t.T), "jobs has no owner, so its jobs wait", "import", oldExport(t), "--to", n.Addr)
			return n.Dial()
		},
		"start": func(t *trip) *proctest.Conn { return t.start("--dir", filepath.Dir(oldExport(t))).Dial() },
		"rollback": func(t *trip) *proctest.Conn {
			c := t.start().Dial()
			c.DoAll([]string{"FUNCTION", "LOAD", jobs}, []string{"FUNCTION", "DELETE", "jobs"}, []string{"FUNCTION", "ROLLBACK", "jobs"})
			return c
		},
		"deploy --rollback": func(t *trip) *proctest.Conn {
			n, dir, harmless := t.start(), t.TempDir(), "#!lua name=jobs\nredis.register_function('harmless', function() end)"
			if err := os.WriteFile(filepath.Join(dir, "jobs.lua"), []byte(harmless), 0o600); err != nil {
				t.Fatal(err)
			}
			c := n.Dial()
			c.DoAll([]string{"FUNCTION", "LOAD", jobs}, []string{"FUNCTION", "LOAD", "REPLACE", harmless})
			proctest.Tool(t, evald(t.T), "jobs has no owner", "deploy", "--rollback", "--allow-breaking", "--to", n.Addr, dir)
			return c
		},
		"import over another user's library": func(t *trip) *proctest.Conn {
			n := t.start()
			n.Dial().Do("FUNCTION LOAD", jobs+"\n-- of the user default")
			t.run("import", oldExport(t), "--to", n.Addr, "--replace")
			return n.Dial()
		},
		"a user who may not name the owner": func(t *trip) *proctest.Conn {
			from, to := t.start().Dial(), t.start()
			from.Do("FUNCTION LOAD", jobs)
			c := to.Dial()
			c.Do("ACL SETUSER mover on nopass ~* +@all -acl|setuser")
			c.Do("AUTH mover x")
			c.Do("FUNCTION RESTORE", from.Do("FUNCTION DUMP").Text)
			return to.Dial()
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := arrive(&trip{T: t})
			c.Do("SET secret{m} 42")
			c.WantMatch("has no owner yet", "SET watched{m} 1")
			c.WantMatch("has no owner yet", "FCALL peek 1 secret{m}")
			c.Do("FCALL remind 1 order{m} 1 pay") // overdue
			c.Do("PING")
			if got := fields(c.Do("TRIGGER LIST later"), "state", "jobs", "calls", "dead_letters"); got != "unowned 0 1 0 " {
				t.Errorf("state, calls, jobs and dead letters are %q, want the job to wait", got)
			}
			c.Do("ACL SETUSER " + clerk)
			c.Do("TRIGGER OWNER jobs clerk")
			proctest.Await(t, "the job", func() bool { return fields(c.Do("TRIGGER LIST later"), "calls", "jobs") == "1 0 " })
			wantClerksPermissions(c)
		})
	}
}

func TestRollbackAfterAnotherOwnerHasArrived(t *testing.T) {
	trip := &trip{T: t}
	from, to := trip.start().Dial(), trip.start().Dial()
	to.Do("FUNCTION LOAD", jobs)
	from.Do("FUNCTION LOAD", jobs+"\n-- later")
	to.Do("FUNCTION RESTORE", from.Do("FUNCTION DUMP").Text, "REPLACE")
	to.Want("1", "FUNCTION ROLLBACK jobs") // the owner is the same
	to.Do("ACL SETUSER " + clerk)
	to.Do("TRIGGER OWNER jobs clerk")
	to.Do("FUNCTION RESTORE", from.Do("FUNCTION DUMP").Text, "REPLACE")
	to.WantMatch("no version before", "FUNCTION ROLLBACK jobs")
}

func TestImportChecksItsPermissionsFirst(t *testing.T) {
	trip := &trip{T: t}
	from, to := trip.two()
	c := to.Dial()
	for _, command := range []string{"trigger|restore", "client|triggers"} {
		c.Do("ACL SETUSER mover on >pw ~* &* +@all -" + command)
		proctest.Tool(t, evald(t), "!the source has .*NOPERM.*nothing was written",
			"import", "--from", from.Addr, "--to", "redis://mover:pw@"+to.Addr)
	}
	c.Want("0", "DBSIZE")
	c.WantMatch("not a job", "TRIGGER RESTORE k", "t\x00\x05laterk", "short")
}
