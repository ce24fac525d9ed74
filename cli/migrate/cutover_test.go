package migrate

import (
	"maps"
	"strconv"
	"testing"
	"testing/synctest"
)

// The changes that a migration makes.
const (
	loginTarget = "target CONFIG SET masteruser  masterauth"
	loginSource = "source CONFIG SET masteruser  masterauth"
	linkTarget  = "target REPLICAOF 127.0.0.1 7001"
	failover    = "source FAILOVER TO 127.0.0.1 7002 TIMEOUT 1000"
	abort       = "source FAILOVER ABORT"
	promote     = "target REPLICAOF NO ONE"
	pause       = "source CLIENT PAUSE 2000 WRITE"
)

// States in which a run can find the servers.

func (l *lab) linked() { l.to.follow(sourceAddr, "up") }

func (l *lab) exchanged() {
	l.from.follow(targetAddr, "up")
	l.to.becomePrimary()
	l.to.info["master_replid2"] = sourceAddr
}

// twoReplicas is a failover that was interrupted after the source had stepped down.
func (l *lab) twoReplicas() {
	l.from.follow(targetAddr, "down")
	l.to.follow(sourceAddr, "down")
}

// twoStreams is twoReplicas after the source has taken the replication ID of the target's own stream.
func (l *lab) twoStreams(sourceOffset string) {
	l.twoReplicas()
	maps.Copy(l.from.info, fields{"master_replid": "new", "master_replid2": sourceAddr, "second_repl_offset": "101",
		"master_repl_offset": sourceOffset})
}

var resumeCases = []struct {
	name    string
	cutover bool
	prepare func(l *lab)
	failure string
	changes []string
}{
	{"first run", false, func(*lab) {}, "", []string{loginTarget, linkTarget}},
	{"link is up", false, (*lab).linked, "", nil},
	{"link is down", false, func(l *lab) { l.to.follow(sourceAddr, "down") }, "", []string{loginTarget, linkTarget}},
	{"link stalls", true, func(l *lab) { l.linked(); l.to.info["master_repl_offset"] = "99" }, "no progress", nil},
	{"link never comes up", false, func(l *lab) {
		l.to.replies["REPLICAOF 127"], l.to.info["master_link_down_since_seconds"], l.to.info["master_sync_in_progress"] = "+OK\r\n", "-1", "0"
		l.to.on["REPLICAOF 127"] = func() { l.to.follow(sourceAddr, "down") }
	}, "accepts writes again", []string{loginTarget, linkTarget, promote}},
	{"after a cutover", false, (*lab).exchanged, "run that command again", nil},
	{"back without a cutover", true, func(l *lab) { l.Back = true }, "no cutover to undo", nil},
	{"cutover at once", true, func(*lab) {}, "", []string{loginTarget, linkTarget, loginSource, failover}},
	{"cutover of a link", true, (*lab).linked, "", []string{loginSource, failover}},
	{"cutover is complete", true, (*lab).exchanged, "", nil},
	{"replica is ambiguous", true, func(l *lab) { l.linked(); l.from.info["slave1"] = l.from.info["slave0"] },
		"cannot tell which replica", []string{loginSource}},
	{"source gives up", true, func(l *lab) { l.linked(); clear(l.from.on) }, "is still the primary", []string{loginSource, failover}},
	{"failover hangs", true, func(l *lab) {
		l.linked()
		l.from.info["master_failover_state"] = "waiting-for-sync"
		l.from.on["FAILOVER ABORT"] = func() { l.from.info["master_failover_state"] = "no-failover" }
	}, "is still the primary", []string{abort}},
	{"source is lost during the failover", true, func(l *lab) {
		l.linked()
		l.from.on["FAILOVER TO"] = func() { l.from.replies["INFO"] = "" }
	}, "outcome of the cutover is unknown", []string{loginSource, failover}},
	{"two replicas", true, (*lab).twoReplicas, "", []string{promote}},
	{"two replicas, check only", true, func(l *lab) { l.twoReplicas(); l.CheckOnly = true }, "run that command again", nil},
	{"two replicas, target lacks a write", true, func(l *lab) { l.twoReplicas(); l.to.info["master_repl_offset"] = "99" },
		"only a primary can cut over", nil},
	{"two streams, target lacks only the confirmation", true, func(l *lab) { l.twoStreams("137") }, "", []string{promote}},
	{"two streams, target lacks more", true, func(l *lab) { l.twoStreams("138") }, "only a primary can cut over", nil},
	{"source has lost a third server", true, func(l *lab) { l.twoReplicas(); l.from.follow("127.0.0.1:7003", "down") },
		"run REPLICAOF NO ONE there", nil},
	{"source follows a third server", true, func(l *lab) { l.linked(); l.from.follow("127.0.0.1:7003", "up") },
		"only a primary can cut over", nil},
	{"source follows a third server, target is new", true, func(l *lab) { l.from.follow("127.0.0.1:7003", "up") },
		"only a primary can cut over", nil},
}

func TestRunResumes(t *testing.T) {
	for _, c := range resumeCases {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab()
				l.Cutover = c.cutover
				l.from.info["slave0"] = "ip=127.0.0.1,port=7002,state=online"
				l.from.on["FAILOVER TO"] = l.exchanged
				c.prepare(l)
				l.expect(t, l.Run(t.Context()), c.failure, c.changes)
			})
		})
	}
}

const ownMark = fenceBase + 42*fenceStep

// cluster returns the lab as the migration of a Redis Cluster with one primary, whose min-replicas-to-write is setting.
func (l *lab) cluster(t *testing.T, setting int64, linked bool) *clusterMigration {
	l.from.config[fenceParameter] = strconv.FormatInt(setting, 10)
	l.from.replies["CLUSTER NODES"] = bulk("id " + sourceAddr + "@17001 myself,master - 0 0 1 connected 0-16383\n")
	if linked {
		l.linked()
	}
	primaries, _, err := l.From.clusterNodes()
	if err != nil {
		t.Fatal(err)
	}
	return &clusterMigration{Migration: &l.Migration, mark: ownMark, primaries: primaries,
		pairs: []*pair{{Migration: l.Migration, linked: linked}}}
}

func TestCutoverStateOfCluster(t *testing.T) {
	for _, c := range []struct {
		name                     string
		setting                  int64
		linked, fenced, promoted bool
		failure                  string
	}{
		{name: "never linked", setting: 1},
		{name: "linked", setting: 1, linked: true},
		{name: "fenced", setting: ownMark + 1, linked: true, fenced: true},
		{name: "promoted", setting: ownMark + 1, fenced: true, promoted: true},
		{name: "fenced for another target", setting: ownMark + fenceStep + 2, failure: "set min-replicas-to-write to 2"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := newLab()
			fenced, promoted, err := l.cluster(t, c.setting, c.linked).cutoverState()
			l.expect(t, err, c.failure, nil)
			if fenced != c.fenced || promoted != c.promoted {
				t.Errorf("fenced: %v, promoted: %v", fenced, promoted)
			}
		})
	}
}

func TestFencedCutover(t *testing.T) {
	const fence, unfence = "source CONFIG SET min-replicas-to-write 1000042001", "source CONFIG SET min-replicas-to-write 1"
	for _, c := range []struct {
		name    string
		setting int64
		linked  bool
		prepare func(l *lab)
		failure string
		changes []string
	}{
		{"first run", 1, true, func(*lab) {}, "", []string{pause, fence, promote}},
		{"fenced earlier", ownMark + 1, true, func(*lab) {}, "", []string{pause, fence, promote}},
		{"promoted earlier", ownMark + 1, false, func(*lab) {}, "", []string{pause, fence, promote}},
		{"fence was lost", 1, false, func(*lab) {}, "lost its fence", []string{unfence}},
		{"fence is disabled", 1, true, func(l *lab) { l.from.config["min-replicas-max-lag"] = "0" }, "disables the fence", nil},
		{"target lags", 1, true, func(l *lab) { l.to.info["master_repl_offset"] = "99" },
			"still accepts writes", []string{pause, fence, unfence}},
		{"failure after a promotion", ownMark + 1, false, func(l *lab) { l.from.replies["CLIENT PAUSE"] = "-ERR no\r\n" },
			"cutover is incomplete", []string{pause}},
		{"promotion is refused", 1, true, func(l *lab) { l.to.replies["REPLICAOF"] = "-ERR no\r\n" },
			"cutover is incomplete", []string{pause, fence, promote}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newLab()
				c.prepare(l)
				l.expect(t, l.cluster(t, c.setting, c.linked).fencedCutover(t.Context()), c.failure, c.changes)
			})
		})
	}
}

func TestProtectsOnlyFromTypesOfTheTarget(t *testing.T) {
	l := newLab()
	l.to.config["repl-replica-lacks"], l.to.replies["COMMAND INFO arset"] = "", "*1\r\n"+array("arset")
	l.expect(t, l.protectSource(), "",
		[]string{"target CONFIG SET repl-replica-lacks field-ttl xnack json bloom timeseries array other-modules"})
}

// An empty list would make the target treat a source that it cannot ask as Redis 7.0.
func TestSourceThatLacksNothing(t *testing.T) {
	l := newLab()
	l.to.config["repl-replica-lacks"], l.from.replies["COMMAND INFO"] = "", array("a", "b", "c", "d", "e")
	l.from.replies["MODULE"] = "*1\r\n" + array("name", "original")
	l.expect(t, l.protectSource(), "", []string{"target CONFIG SET repl-replica-lacks none"})
}
