package recovery

// The drills in which shard 0 returns to an older state, while another shard has the newer catalog.

import (
	"fmt"
	"os"
	"strings"

	"github.com/evald/evald/tests/testutil/proctest"
)

func (d drill) deploy(addr string, version int) {
	d.Helper()
	d.await("^lib$", addr, "FUNCTION", "LOAD", "REPLACE",
		fmt.Sprintf("#!lua name=lib\nredis.register_function('f', function() return %d end)", version))
}

// beforeRevocation returns a pair with the users ann, bob and cy, and version 1 of a library.
func (d drill) beforeRevocation() pair {
	p := d.pair()
	d.deploy(p.a, 1)
	for _, user := range []string{"ann", "bob", "cy"} {
		d.await("^OK$", p.a, "ACL", "SETUSER", user, "on", ">pw", "+@all")
	}
	return p
}

// revoke deletes ann, changes cy's password, and deploys version 2.
func (d drill) revoke(p pair) {
	d.await("^1$", p.a, "ACL", "DELUSER", "ann")
	d.await("^OK$", p.a, "ACL", "SETUSER", "cy", "<pw", ">new")
	d.deploy(p.a, 2)
}

func (d drill) copyOfFirst(p pair) string {
	old := d.lose(p.first.Cluster, 0)
	d.must(os.CopyFS(p.first.Dir(0), os.DirFS(old)))
	p.first.Start(d, 0)
	d.status("", p.b)
	return old
}

// settled waits until both shards have one catalog. It then checks the library's version, and who can log in with the first password.
func (d drill) settled(p pair, version, users string) {
	d.Helper()
	d.await("^OK$", p.a, "CONFIG", "SET", "slowlog-max-len", "78")
	for _, addr := range []string{p.a, p.b} {
		var admitted []string
		for _, user := range []string{"ann", "bob", "cy", "dee"} {
			if as(addr, user, "PING") == "PONG" {
				admitted = append(admitted, user)
			}
		}
		if got, want := call(addr, "FCALL", "f", "0")+" "+strings.Join(admitted, " "), version+" "+users; got != want {
			d.Errorf("%s has the version and users %q, want %q", addr, got, want)
		}
	}
}

func (d drill) catalogKept() {
	p := d.beforeRevocation()
	old := d.copyOfFirst(p)
	d.revoke(p)
	d.lose(p.first.Cluster, 0)
	d.must(os.Rename(old, p.first.Dir(0)))
	p.first.Start(d, 0)
	d.settled(p, "2", "bob")

	p.joined.Nodes[0].Kill() // shard 0 has stored what it has received
	p.first.Nodes[0].Kill()
	p.first.Start(d, 0)
	d.await("^2$", p.a, "FCALL", "f", "0")
}

// catalogMerged lets the old copy make more changes than it has lost, before the other shard returns.
func (d drill) catalogMerged() {
	p := d.beforeRevocation()
	old := d.copyOfFirst(p)
	d.revoke(p)
	p.joined.Nodes[0].Kill()
	d.lose(p.first.Cluster, 0)
	d.must(os.Rename(old, p.first.Dir(0)))
	p.first.Start(d, 0)
	cy := proctest.DialWhenUp(d.T, p.a)
	cy.Await("OK", "AUTH cy pw")
	d.await("(?m)^loading:0", p.a, "INFO", "persistence") // AUTH succeeds during the load

	changes := [][]string{{"ACL", "DELUSER", "bob"}, {"ACL", "SETUSER", "ann", "~*"}, {"ACL", "SETUSER", "dee", "on", ">pw", "+ping"}}
	for i := range 10 {
		changes = append(changes, []string{"ACL", "SETUSER", fmt.Sprint("extra", i)})
	}
	replies := make(chan string, len(changes))
	for _, args := range changes {
		go func() { replies <- call(p.a, args...) }()
	}
	for range changes {
		if reply := <-replies; !strings.Contains(reply, "UNCONFIRMED") {
			d.Errorf("a change without shard 1 got %q, want UNCONFIRMED", reply)
		}
	}
	p.joined.Start(d, 0)
	d.settled(p, "2", "dee")
	if clients := call(p.a, "CLIENT", "LIST"); strings.Contains(clients, "user=cy") {
		d.Errorf("the login with a revoked password is still open:\n%s", clients)
	}
	if log := p.first.Nodes[0].Log(); !strings.Contains(log, `repeat them`) || !strings.Contains(log, "user ann") {
		d.Errorf("the log does not name the change of ann:\n%s", log)
	}
}

// catalogRestored rebuilds shard 0 from an old copy whose own changes have given it the highest version.
func (d drill) catalogRestored() {
	p := d.beforeRevocation()
	old := d.copyOfFirst(p)
	d.revoke(p)
	p.joined.Nodes[0].Kill()
	d.lose(p.first.Cluster, 0)
	d.must(os.Rename(old, p.first.Dir(0)))
	p.first.Start(d, 0)
	d.await("PONG", p.a, "PING")
	for i := range 10 {
		go call(p.a, "ACL", "SETUSER", fmt.Sprint("extra", i))
	}
	d.await("(extra.*){10}", p.a, "ACL", "USERS")
	old = d.lose(p.first.Cluster, 0)
	p.joined.Start(d, 0)
	d.await("PONG", p.b, "PING")
	d.evald(`catalog version \d+ from `+old, "restore", "--addr", p.b, "--from", old, "--dir", p.first.Dir(0), "--yes")
	p.first.Start(d, 0)
	d.settled(p, "2", "bob")
}

func (d drill) catalogReverted() {
	p := d.beforeRevocation()
	backup := d.backup(p.a)
	d.revoke(p)
	d.fill(p.a, "2")
	restore := []string{"restore", "--addr", p.b, "--from", backup, "--yes"}
	d.evald("!not among the --from", append(restore, "--catalog-from", "typo", "--dir", d.TempDir())...)
	d.evald("!needs a new store for shard 0", append(restore, "--catalog-from", backup, "--dir", d.TempDir())...)
	old := d.lose(p.first.Cluster, 0)
	d.evald("REVERTED", append(restore, "--from", old, "--catalog-from", backup, "--dir", p.first.Dir(0))...)
	p.first.Start(d, 0)
	d.settled(p, "1", "ann bob cy")
	d.healthy(p.a, p.b, "2222")
}
