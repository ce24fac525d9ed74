package diff

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// Where users come from: ACL SETUSER, an aclfile, the configuration file. Each source defines some anew and returns their names, none if
// the definition was refused, and what it was.

const adminLine = "user admin on >admin ~* &* +@all\n"

// startWithFile runs both servers, each with an aclfile.
func (r *rights) startWithFile(t *testing.T) {
	for _, name := range []string{"redis.acl", "evald.acl"} {
		r.files = append(r.files, filepath.Join(t.TempDir(), name))
	}
	if err := r.writeFiles(adminLine); err != nil {
		t.Fatal(err)
	}
	r.pair = &pair{redis: redistest.Start(t, "--aclfile", r.files[0], "--enable-debug-command", "yes"),
		own: proctest.Start(t, r.bin, "--set", "aclfile="+r.files[1], "--set", "enable-debug-command=yes")}
}

func (r *rights) writeFiles(text string) error {
	for _, name := range r.files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// bySetUser defines each user by some ACL SETUSER, wrong ones among them.
func (r *rights) bySetUser(_ *testing.T, u *users) (said string, names []string, err error) {
	admin, err := r.login("admin", "admin")
	if err != nil {
		return "", nil, err
	}
	defer admin.Close()
	names = []string{"ann", "bob"}
	var list [][]string
	for _, name := range names {
		list = append(list, []string{"ACL", "DELUSER", name}, []string{"ACL", "SETUSER", name})
		for range 1 + u.rng.IntN(3) {
			args := append([]string{"ACL", "SETUSER", name}, u.rules()...)
			if u.one(6) {
				args = slices.Insert(args, 3+u.rng.IntN(len(args)-2), u.wrong())
			}
			list = append(list, args)
		}
	}
	redis, own, err := admin.do(list)
	if err != nil {
		return "", nil, err
	}
	for i, args := range list {
		said += reply.Line(args) + "\n"
		d := decision{way: "direct", user: "admin", args: args, redis: redis[i].String(), own: own[i].String()}
		switch {
		case d.redis == d.own:
		case r.isReviewed(&d):
			return said, nil, nil // the user is another one now
		default:
			return said, nil, fmt.Errorf("redis: %s\nevald: %s", d.redis, d.own)
		}
	}
	return said, names, nil
}

// file returns the definitions of users as files have them.
func (u *users) file(names []string, rules func() []string) string {
	var b strings.Builder
	b.WriteString(adminLine)
	for _, name := range names {
		b.WriteString("user " + name + " " + strings.Join(rules(), " ") + "\n")
	}
	return b.String()
}

// byFile defines users by ACL LOAD.
func (r *rights) byFile(_ *testing.T, u *users) (said string, names []string, err error) {
	names = []string{"ann", "bob", "default"}
	said = u.file(names, func() []string {
		if list := u.rules(); !u.one(12) {
			return list
		}
		// At a NUL, Redis drops the rest of the line and joins the next one to it. evald reports a syntax error.
		wrong := strings.NewReplacer("\n", "", "\x00", "").Replace(u.wrong())
		if strings.HasPrefix(wrong, "(") && (wrong == "( )" || !strings.HasSuffix(wrong, ")")) {
			wrong = "(nothing)" // a bracket that is not closed in its word may end Redis 7.0.15
		}
		return append(u.rules(), wrong)
	})
	if err := r.writeFiles(said); err != nil {
		return said, nil, err
	}
	admin, err := r.login("admin", "admin")
	if err != nil {
		return said, nil, err
	}
	defer admin.Close()
	redis, own, err := admin.do([][]string{{"ACL", "LOAD"}})
	if err != nil {
		return said, nil, err
	}
	a, b := strings.ReplaceAll(redis[0].String(), r.files[0], "FILE"), strings.ReplaceAll(own[0].String(), r.files[1], "FILE")
	if a != b {
		return said, nil, fmt.Errorf("ACL LOAD\nredis: %s\nevald: %s", a, b)
	}
	if redis[0].Kind == '-' {
		return said, nil, nil
	}
	return said, names, nil
}

// byConfiguration defines users by a configuration file, and starts servers with it that last as long as the test.
func (r *rights) byConfiguration(t *testing.T, u *users) (said string, names []string, err error) {
	names = []string{"ann", "default"}
	admin, err := r.login("admin", "admin")
	if err != nil {
		return "", nil, err
	}
	defer admin.Close()
	said = u.file(names, func() []string {
		for {
			list := u.rules()
			if v, err := admin.redis.do([][]string{append([]string{"ACL", "SETUSER", "probe", "reset"}, list...)}); err != nil || v[0].Kind != '-' {
				return list // neither server starts with wrong ones
			}
		}
	})
	file := filepath.Join(t.TempDir(), "redis.conf")
	if err := os.WriteFile(file, []byte(said), 0o600); err != nil {
		return said, nil, err
	}
	own, err := proctest.Run(r.bin, "--in-memory", "--dir", t.TempDir(), "--config", file, "--set", "enable-debug-command=yes")
	if err != nil {
		return said, nil, err
	}
	t.Cleanup(own.Kill)
	if err := own.Ready(testwait.Timeout, "AUTH", "admin", "admin"); err != nil {
		return said, nil, err
	}
	r.pair = &pair{redis: redistest.Start(t, "--include", file, "--enable-debug-command", "yes"), own: own.Addr}
	return said, names, nil
}
