package shards

// What a first rebalance checks is known from stored state, so it does not depend on the calls since a restart or failover.

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

// grown runs commands on an unsharded server, and restarts it with two shards.
func (t *toolTest) grown(commands ...string) *proctest.Shards {
	s := proctest.NewShards(t, t.bin, 2, 1)
	s.Count, t.addr = 0, s.Addr(0, 0)
	s.Start(t, 0)
	c := proctest.DialWhenUp(t, t.addr)
	c.AwaitMatch("OK", "SET {a}:plain 1")
	for _, line := range commands {
		c.Do(line)
	}
	s.Count = 2
	t.restart(s)
	return s
}

func (t *toolTest) restart(s *proctest.Shards) {
	s.Nodes[0].Kill()
	s.Start(t, 0)
	s.AwaitWhole(t)
}

func rule(source, destination string) []string {
	return []string{"TS.CREATE " + source, "TS.CREATE " + destination, "TS.CREATERULE " + source + " " + destination + " AGGREGATION sum 10"}
}

func TestRebalanceFindsIdleRules(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	var many []string // more than one step of the scan
	for i := range 1100 {
		many = append(many, rule(fmt.Sprintf("{%d}", i), fmt.Sprintf("{%d}:sum", i))...)
	}
	const moved = "moved 8192 slots"
	for name, c := range map[string]struct {
		commands []string
		want     string
	}{
		"idle":                 {rule("a", "b"), `!2 time series, such as ."[ab]" "[ab]"., have compaction rules.*nothing was moved`},
		"another database":     {append([]string{"SELECT 3"}, rule("a", "b")...), "!2 time series"},
		"after many":           {append(many, rule("a", "b")...), "!2 time series"},
		"renamed source":       {append(rule("{a}", "{a}:sum"), "RENAME {a} b"), `!1 time series, such as ."b"`},
		"renamed destination":  {append(rule("{a}", "{a}:sum"), "RENAME {a}:sum b"), `!1 time series, such as ."b"`},
		"old name in the rule": {append(rule("a", "b"), "RENAME b {a}:b"), "!2 time series"},
		"renamed and closed":   {append(rule("a", "b"), "RENAME b {a}:b", "TS.ADD a 1 1", "TS.ADD a 11 1"), moved},
		"deleted rule":         {append(rule("a", "b"), "TS.DELETERULE a b"), moved},
		"deleted source":       {append(rule("a", "b"), "DEL a"), moved},
		"flushed":              {append(rule("a", "b"), "FLUSHALL", "SET a 1"), moved},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tool := toolTest{T: t, bin: bin}
			tool.grown(c.commands...)
			tool.run(c.want, "cluster rebalance @")
		})
	}
}

func TestRebalanceHidesTheNamesOfRules(t *testing.T) {
	t.Parallel()
	tool := toolTest{T: t, bin: proctest.Build(t)}
	tool.grown(append(rule("a", "b"), "ACL SETUSER mover on >pw +info +cluster ~b")...)
	tool.run(`!2 time series, such as ."b"., have`, "cluster rebalance --addr redis://mover:pw@"+tool.addr)
	tool.run("moved 8192 slots", "cluster rebalance @ --force")
}

func TestRebalanceRemembersCallsAndReplicas(t *testing.T) {
	t.Parallel()
	tool := toolTest{T: t, bin: proctest.Build(t)}
	s := tool.grown()
	first := s.DialShard(t, 0, 0)
	first.WantMatch("OK", "MSET a 1 b 2")
	replica := proctest.StartNode(t, tool.bin)
	replica.Dial().Do("REPLICAOF 127.0.0.1", strconv.Itoa(int(first.Number("tcp_port"))))
	replica.Dial().AwaitMatch("master_link_status:up", "INFO")
	first.WantMatch("OK", "SET a 3") // commits after the record
	replica.Kill()
	tool.restart(s)
	tool.run("!calls before the last restart.*several slots.*has had a replica.*nothing was moved", "cluster rebalance @")

	first = s.DialShard(t, 0, 0)
	first.AwaitMatch("OK", "CONFIG SET repl-backlog-ttl 1")
	first.AwaitMatch("shard_expects_replica:0", "INFO cluster")
}

func TestRebalanceAfterARuleIsCorrected(t *testing.T) {
	t.Parallel()
	tool := toolTest{T: t, bin: proctest.Build(t)}
	s := tool.grown(rule("a", "b")...)
	first := s.DialShard(t, 0, 0)
	for _, line := range []string{"RENAME b {a}:b", "TS.ADD a 1 1", "TS.ADD a 11 1"} {
		first.Do(line)
	}
	tool.run("!several slots.*CONFIG RESETSTAT", "cluster rebalance @")
	first.Do("CONFIG RESETSTAT")
	first.AwaitMatch("cross_slot_last_time:0", "INFO cluster")
	tool.restart(s)
	tool.run("moved 8192 slots", "cluster rebalance @")
}

func TestRebalanceRemembersCallsAfterFailover(t *testing.T) {
	t.Parallel()
	bin := proctest.Build(t)
	p := startMovePair(t, bin, 3)
	p.move(1, "8192 16383", "success")
	for _, line := range rule("a", "b") {
		p.want(0, line, "OK")
	}
	p.want(0, "SET a:later 1", "OK") // commits after the record
	p.KillShard(t, p.LeaderAddr(t, 0))
	p.AwaitWhole(t)
	proctest.Eventually(t, func() error {
		want := proctest.AcrossLines("!calls before the last restart or failover.*2 time series")
		_, err := proctest.TryTool(bin, "", want, "cluster", "rebalance", "--dry-run", "--addr", p.Addr(1, 0))
		return err
	})
}
