package server

import (
	"cmp"
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/evald/evald/cluster"
)

// names gives the nodes' ids, ports and addresses names that do not change from run to run.
func (c *fakeCluster) names(text string) string {
	ports := map[string]string{}
	for i, n := range c.nodes {
		text = strings.ReplaceAll(text, (&cluster.Node{ID: n.id}).Name(), fmt.Sprintf("ID%d", i))
		text = strings.ReplaceAll(text, n.options.Addr, fmt.Sprintf("ADDR%d", i))
		ports[fmt.Sprint(n.port)] = fmt.Sprintf("PORT%d", i)
	}
	return portInReply.ReplaceAllStringFunc(text, func(match string) string {
		parts := portInReply.FindStringSubmatch(match)
		return parts[1] + cmp.Or(ports[parts[2]], parts[2])
	})
}

// portInReply finds a port by what precedes it. The number alone could be a slot.
var portInReply = regexp.MustCompile(`((?:127\.0\.0\.1|port)[" :=]+)(\d+)`)

func TestNamesLeaveSlotsAlone(t *testing.T) {
	c := newFakeCluster(t, 1, nil)
	port := c.nodes[0].port
	got := c.names(fmt.Sprintf(`-MOVED %d 127.0.0.1:%[1]d, [0 %[1]d ["127.0.0.1" %[1]d]]`, port))
	if want := fmt.Sprintf(`-MOVED %d ADDR0, [0 %[1]d ["127.0.0.1" PORT0]]`, port); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// script does commands, each followed by the reply it must get. "id: command" is for the connection id, which is made when
// it is first named; its first letter is the number of the node.
func (c *fakeCluster) script(lines string) {
	c.t.Helper()
	conns := map[string]*wire{}
	for _, line := range strings.Split(strings.TrimSpace(lines), "\n") {
		line = strings.TrimSpace(line)
		id, rest, _ := strings.Cut(line, ": ")
		do, want, _ := strings.Cut(rest, " => ")
		if conns[id] == nil {
			conns[id] = c.dial(int(id[0] - '0'))
		}
		if got := c.names(conns[id].do(strings.TrimSpace(do))); got != want {
			c.t.Errorf("%s\n  got  %s", line, got)
		}
	}
}

func TestClusterRedirects(t *testing.T) {
	c := newFakeCluster(t, 3, func(o *Options) { o.Config["cluster-redirect"] = "always" })
	c.dial(0).until("OK", "SET foo bar")
	c.agree()
	c.script(`
		1: GET foo => -MOVED 12182 ADDR0
		1: SET foo x => -MOVED 12182 ADDR0
		1: SET foo => -ERR wrong number of arguments for 'set' command
		1: MGET a b => -CROSSSLOT Keys in request don't hash to the same slot
		1: MGET {a}1 {a}2 => -MOVED 15495 ADDR0
		1: FLUSHALL => -READONLY You can't write against a read only replica.
		1: PING => PONG
		1: EVAL "return 1" 0 => 1
		1: EVAL "return redis.call('get',KEYS[1])" 1 foo => -MOVED 12182 ADDR0
		1: MULTI => OK
		1: GET foo => -MOVED 12182 ADDR0
		1: EXEC => -EXECABORT Transaction discarded because of previous errors.
		0: MULTI => OK
		0: GET foo => QUEUED
		0: GET bar => QUEUED
		0: EXEC => -CROSSSLOT Keys in request don't hash to the same slot
		0: GET foo => "bar"
		0: EVAL "return {redis.call('get','bar'),redis.call('get','foo')}" 0 => [(nil) "bar"]
		0: EVAL "return redis.call('get','bar')" 1 foo => (nil)
		0: EVAL "return 1" 2 foo bar => -CROSSSLOT Keys in request don't hash to the same slot
		0: EVAL "return redis.pcall('mget','bar','foo')" 0 => -ERR Script attempted to access a non local key in a cluster node
		0: EVAL "#!lua\nreturn redis.pcall('get','bar')" 1 foo => -ERR Script attempted to access keys that do not hash to the same slot
		0: EVAL "#!lua\nreturn {redis.pcall('get','bar'),redis.pcall('get','foo')}" 0 => [(nil) -ERR Script attempted to access keys that do not hash to the same slot]
		0: EVAL "#!lua flags=allow-cross-slot-keys\nreturn {redis.call('get','bar'),redis.call('get','foo')}" 0 => [(nil) "bar"]
		0: EVAL "#!lua flags=allow-cross-slot-keys\nreturn 1" 2 foo bar => -CROSSSLOT Keys in request don't hash to the same slot
		0: EVAL "#!lua flags=no-cluster\nreturn 1" 0 => -ERR Can not run script on cluster, 'no-cluster' flag is set.
		0: SORT l BY w_* GET # => []
		0: SORT l STORE other => -CROSSSLOT Keys in request don't hash to the same slot
		0: SSUBSCRIBE foo bar => -CROSSSLOT Keys in request don't hash to the same slot
		1: SPUBLISH foo 1 => 0
		1r: READONLY => OK
		1r: SET foo x => -MOVED 12182 ADDR0
		1r: EXISTS foo => 1
		1r: EVAL "return redis.call('set','foo',1)" 1 foo => -READONLY You can't write against a read only replica. script: 1c9330948e66c1a8477a3f2088930107ce4d30f2, on @user_script:1.
		1r: EVAL "#!lua\nreturn redis.call('get',KEYS[1])" 1 foo => -MOVED 12182 ADDR0
		1r: MULTI => OK
		1r: EXISTS foo => QUEUED
		1r: EXEC => [1]
		1r: BLPOP l 1 => -MOVED 11562 ADDR0
		1r: READWRITE => OK
		1r: GET foo => -MOVED 12182 ADDR0
	`)
	c.depose()
	c.script(`
		1: GET foo => -CLUSTERDOWN The cluster is down
		0: GET foo => -CLUSTERDOWN The cluster is down
		2: CLUSTER INFO => "cluster_state:fail\r\ncluster_slots_assigned:16384\r\ncluster_slots_ok:0\r\ncluster_slots_pfail:16384\r\ncluster_slots_fail:0\r\ncluster_known_nodes:3\r\ncluster_size:1\r\ncluster_current_epoch:1\r\ncluster_my_epoch:1\r\ncluster_id:5f3759df-0000-4000-8000-000000000000\r\n"
	`)
}

func TestClusterInfo(t *testing.T) {
	c := newFakeCluster(t, 3, nil)
	c.dial(0).until("OK", "SET foo bar")
	slots := `[[0 16383 ["127.0.0.1" PORT0 "ID0" []] ["127.0.0.1" PORT1 "ID1" []] ["127.0.0.1" PORT2 "ID2" []]]]`
	c.script(`
		1: CLUSTER SLOTS => ` + slots + `
		0: CLUSTER SLOTS => ` + slots + `
		2: CLUSTER MYID => "ID2"
		2: CLUSTER KEYSLOT foo => 12182
		0: CLUSTER COUNTKEYSINSLOT 12182 => 1
		0: CLUSTER COUNTKEYSINSLOT 99999 => -ERR Invalid slot
		0: CLUSTER COUNTKEYSINSLOT x => -ERR value is not an integer or out of range
		0: CLUSTER GETKEYSINSLOT 12182 10 => ["foo"]
		0: CLUSTER GETKEYSINSLOT 12182 0 => []
		0: CLUSTER GETKEYSINSLOT 5 -1 => -ERR Invalid slot or number of keys
		0: CLUSTER REPLICAS nope => -ERR Unknown node nope
		1: CLUSTER REPLICAS 0000000000000002000000000000000000000000 => -ERR The specified node is not a master
		0: CLUSTER ADDSLOTS 1 => -ERR every node has all slots: there is nothing to assign
		0: CLUSTER BOGUS => -ERR unknown subcommand 'BOGUS'. Try CLUSTER HELP.
	`)
	c.cut(2, true)
	c.script(`
		1: CLUSTER SLOTS => [[0 16383 ["127.0.0.1" PORT0 "ID0" []] ["127.0.0.1" PORT1 "ID1" []]]]
		2: CLUSTER SLOTS => [[0 16383 ["127.0.0.1" PORT0 "ID0" []] ["127.0.0.1" PORT2 "ID2" []]]]
	`)
	c.cut(0, true) // node 2 sees nobody, and node 0 neither
	c.script(`2: CLUSTER SLOTS => [[0 16383 ["127.0.0.1" PORT0 "ID0" []] ["127.0.0.1" PORT2 "ID2" []]]]`)
	c.cut(2, false)
	c.script(`2: CLUSTER SLOTS => [[0 16383 ["127.0.0.1" PORT2 "ID2" []] ["127.0.0.1" PORT1 "ID1" []]]]`)
}
