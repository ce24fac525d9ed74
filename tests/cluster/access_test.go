package cluster

// Who gets into a cluster of real processes after its password has changed.

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
)

// as runs one command on a new connection of the default user.
func as(t *testing.T, addr, password string, command ...string) (string, error) {
	conn, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	if _, err := conn.Do("AUTH", password); err != nil {
		return "", err
	}
	reply, err := conn.Do(command...)
	return fmt.Sprint(reply), err
}

func awaitAs(t *testing.T, addr, password string, command ...string) {
	t.Helper()
	proctest.Eventually(t, func() error { _, err := as(t, addr, password, command...); return err })
}

func stop(p *proctest.Process) {
	p.Signal(syscall.SIGTERM)
	<-p.Done
}

func TestRestartWithAnotherPassword(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]struct{ shards, machines int }{
		"server": {0, 1}, "group": {0, 3}, "shards": {2, 1}, "replicated shards": {2, 3},
	} {
		t.Run(name, func(t *testing.T) {
			s := proctest.NewShards(t, proctest.Build(t), size.shards, size.machines, "--set", "cluster-secret=s")
			restart := func(configured, want string, revoked ...string) {
				t.Helper()
				for _, p := range s.Nodes {
					if p != nil {
						p.Kill()
					}
				}
				for machine := range s.Addrs {
					s.Start(t, machine, "--set", "requirepass="+configured)
				}
				awaitAs(t, s.Addrs[0], want, "ACL", "SETUSER", "probe") // the leader of shard 0 has begun
				for machine := range s.Addrs {
					for shard := range max(size.shards, 1) {
						addr := s.Addr(shard, machine)
						awaitAs(t, addr, want, "PING")
						for _, password := range revoked {
							if _, err := as(t, addr, password, "PING"); !strings.Contains(fmt.Sprint(err), "WRONGPASS") {
								t.Fatalf("started with %s, %s answers %s with %v, want WRONGPASS", configured, addr, password, err)
							}
						}
					}
				}
			}
			restart("first", "first")
			awaitAs(t, s.Addrs[0], "first", "CONFIG", "SET", "requirepass", "second")
			restart("first", "second", "first")
			restart("new", "new", "first", "second")
		})
	}
}

// A replacement that comes with an outdated configuration does not change the password when it becomes the leader.
func TestEmptyNodeWithAnOldPassword(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	c := proctest.StartCluster(t, bin, 3, "--set", "cluster-secret=s")
	c.Want(t, 0, "OK", "CONFIG", "SET", "requirepass", "current")
	stop(c.Nodes[2])
	if err := os.RemoveAll(c.Dir(2)); err != nil {
		t.Fatal(err)
	}
	c.Start(t, 2, "--set", "requirepass=old")
	proctest.Eventually(t, func() error {
		_, err := proctest.TryTool(bin, "", "", "cluster", "failover", "--addr", "redis://:current@"+c.Addrs[0], c.Addrs[2])
		return err
	})
	c.Nodes[2].AwaitLog(t, "this node is now the leader")
	awaitAs(t, c.Addrs[2], "current", "SET", "k", "v")
}

func TestACLLoadReachesTheShardsOfAMachine(t *testing.T) {
	t.Parallel()
	for _, machines := range []int{1, 3} {
		t.Run(fmt.Sprint(machines, " machines"), func(t *testing.T) {
			file := t.TempDir() + "/users.acl"
			write := func(text string) {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			write("user bob on >p ~* +@all\n")
			s := proctest.StartShards(t, proctest.Build(t), 2, machines, "--set", "aclfile="+file)
			admin := s.DialShard(t, 1, 0)
			write("user bob nosuch\n")
			if got := admin.Try("ACL LOAD"); !strings.Contains(got, "no change to the previously active ACL rules") {
				t.Errorf("ACL LOAD of a bad file = %s", got)
			}
			write("")
			admin.Want("OK", "ACL LOAD")
			for machine := range machines {
				for shard := range 2 {
					if got := s.DialShard(t, shard, machine).Try("AUTH bob p"); (got == "OK") != (machine > 0) {
						t.Errorf("shard %d of machine %d answers bob with %s", shard, machine, got)
					}
				}
			}
		})
	}
}

const textLacksPassword = "lacks its current password"

func TestEmptyNodeNeedsTheCurrentPassword(t *testing.T) {
	t.Parallel()
	for name, configured := range map[string]string{"none": "", "revoked": "first"} {
		t.Run(name, func(t *testing.T) {
			bin := proctest.Build(t)
			c := proctest.NewCluster(t, bin, 3, "--set", "requirepass="+configured)
			for i := range c.Addrs {
				c.Start(t, i)
			}
			for _, p := range c.Nodes {
				p.AwaitLog(t, "Ready to accept connections")
			}
			if configured == "" {
				c.AwaitWhole(t)
				c.Want(t, 0, "OK", "CONFIG", "SET", "requirepass", "pw")
			} else {
				awaitAs(t, c.Addrs[0], configured, "CONFIG", "SET", "requirepass", "pw")
			}
			login := "redis://:pw@" + c.Addrs[0]
			proctest.Tool(t, bin, "can stop", "cluster", "can-stop", "--addr", login, c.Addrs[2])

			proctest.Await(t, "the node to record its membership", func() bool {
				identity, _ := os.ReadFile(c.Dir(2) + "/replica")
				return strings.Contains(string(identity), `"Member":true`)
			})
			stop(c.Nodes[2])
			c.Start(t, 2, "--rejoin") // a member may copy the data again
			awaitAs(t, c.Addrs[2], "pw", "SET", "k", "v")
			proctest.Tool(t, bin, "can stop", "cluster", "can-stop", "--addr", login, c.Addrs[1])

			stop(c.Nodes[2])
			if err := os.RemoveAll(c.Dir(2)); err != nil {
				t.Fatal(err)
			}
			for _, args := range [][]string{nil, {"--rejoin"}} {
				c.Start(t, 2, args...)
				c.Nodes[2].AwaitLog(t, textLacksPassword)
				if stop(c.Nodes[2]); strings.Contains(c.Nodes[2].Log(), "copied ") {
					t.Fatal("the empty node has copied the data")
				}
			}

			c.Start(t, 2)
			c.Nodes[2].AwaitLog(t, "run evald cluster remove "+c.Addrs[2]+", and then run evald cluster add "+c.Addrs[2])
			proctest.Tool(t, bin, "", "cluster", "remove", "--addr", login, c.Addrs[2])
			proctest.Tool(t, bin, "", "cluster", "add", "--addr", login, c.Addrs[2])
			awaitAs(t, c.Addrs[2], "pw", "SET", "k", "v")
		})
	}
}

// Nodes that have the same line for the default user need no secret, but a node without that line stays out.
func TestEmptyNodeNeedsTheDefaultUsersLine(t *testing.T) {
	t.Parallel()
	c := proctest.NewCluster(t, proctest.Build(t), 3)
	line := []string{"--set", "user=default on >pw ~* &* +@all"}
	c.Start(t, 0, line...)
	c.Start(t, 1, line...)
	c.Start(t, 2)
	awaitAs(t, c.Addrs[1], "pw", "SET", "k", "v")
	c.Nodes[2].AwaitLog(t, textLacksPassword)
}

func TestNewMachineNeedsTheCurrentPassword(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	s := proctest.StartShards(t, bin, 1, 3)
	s.Want(t, 0, "OK", "CONFIG", "SET", "requirepass", "pw")
	joining := proctest.NewShards(t, bin, 1, 2, "--join", s.Addrs[0])
	joining.Start(t, 0)
	joining.Start(t, 1)
	joining.Nodes[0].AwaitExit(t, textLacksPassword)

	// The cluster's own machines can still get more shards.
	s.Count = 2
	for machine, p := range s.Nodes {
		stop(p)
		s.Start(t, machine)
	}
	for machine := range s.Addrs {
		awaitAs(t, s.Addr(1, machine), "pw", "PING")
	}
}

func TestNodeOfAnotherUserNeedsASecret(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	t.Parallel()
	c := proctest.StartCluster(t, proctest.Build(t), 3)
	stop(c.Nodes[2])

	dir, err := os.MkdirTemp("", "evald") // that of the test is closed to other users
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	program, err := os.ReadFile(proctest.Build(t))
	if err == nil {
		syscall.ForkLock.RLock() // a child of another test would inherit the open file, and make it busy
		err = errors.Join(os.WriteFile(dir+"/evald", program, 0o755), os.Chown(dir, nobody, nobody))
		syscall.ForkLock.RUnlock()
	}
	if err != nil {
		t.Fatal(err)
	}
	other := proctest.Command(dir+"/evald", "serve", "--addr", c.Addrs[2], "--cluster", strings.Join(c.Addrs, ","), "--dir", dir+"/data",
		"--set", "sentinel-port=0")
	other.SysProcAttr.Credential = &syscall.Credential{Uid: nobody, Gid: nobody}
	if err := other.Start(); err != nil {
		t.Fatal(err)
	}
	defer other.Wait()
	defer other.Process.Kill()
	c.Nodes[0].AwaitLog(t, "refused a connection from 127.0.0.1: without a cluster-secret, all nodes must run on one machine as one user")
}

const nobody = 65534
