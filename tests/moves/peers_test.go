package moves

// Redis and Valkey take what evald writes for any reader, and a replica ends with the primary's protection.

import (
	"fmt"
	"math/rand/v2"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/redistest"
)

func TestPeersIgnoreAttributes(t *testing.T) {
	core := slices.DeleteFunc(kinds()[:slices.IndexFunc(kinds(), func(k kind) bool { return k.name == "producers" })],
		func(k kind) bool { return k.name == "timed-hash" })
	for _, peer := range redistest.Peers {
		t.Run(peer.Name, func(t *testing.T) {
			t.Parallel()
			trip := &trip{T: t}
			source, other := trip.start(), trip.start()
			from := source.Dial()
			start := func(args ...string) *proctest.Conn { return proctest.Dial(t, peer.Start(t, args...)) }
			host, port, _ := net.SplitHostPort(source.Addr)
			replica := start("--replicaof", host, port)
			trip.follow(other.Dial(), source.Addr)
			replica.AwaitMatch("master_link_status:up", "INFO replication")
			from.Do("FUNCTION LOAD", plain(1))
			from.Do("FUNCTION LOAD REPLACE", plain(2))
			restored, imported := start(), start()
			for _, k := range core {
				run(k.write, k.key(), must(from))
				from.Do("EVAL", protect, "1", k.key(), future)
				restored.Do("RESTORE", k.key(), "0", from.Do("DUMP", k.key()).Text)
			}
			restored.Do("FUNCTION RESTORE", from.Do("FUNCTION DUMP").Text)
			from.Want("2", "WAIT 2 0")
			loaded := start("--dir", filepath.Dir(trip.export(source.Addr)))
			loaded.Await(fmt.Sprint(len(core)), "DBSIZE")
			proctest.Tool(t, evald(t), proctest.AcrossLines("not copied: protection from eviction.*not copied: earlier versions.*keys written"),
				"import", "--from", source.Addr, "--to", imported.Addr)
			for route, to := range map[string]*proctest.Conn{"DUMP": restored, "file": loaded, "import": imported, "replica": replica} {
				for _, k := range core {
					if want, got := run(k.read, k.key(), from.Try), run(k.read, k.key(), to.Try); got != want {
						t.Errorf("%s: the key %s is %.200q, want %.200q", route, k.name, got, want)
					}
				}
				to.WantMatch("return 2", "FUNCTION LIST WITHCODE")
			}
			if errors := replica.Info("unexpected_error_replies"); errors != "0" {
				t.Errorf("the replica has refused %s commands", errors)
			}
		})
	}
}

func TestReplicaHasTheSameProtection(t *testing.T) {
	steps := []string{"'SET',a,1", "'DEL',a", "'HSET',a,'f',1", "'HSETEX',a,'EX',1000,'FIELDS',1,'g',1", "'RPUSH',a,1", "'LPOP',a",
		"'SADD',a,1", "'SUNIONSTORE',a,b", "'RENAME',a,b", "'COPY',a,b,'REPLACE'", "'EXPIRE',a,1000", "'SETRANGE',a,100000,'x'",
		"'APPEND',a,'x'", "'XADD',a,'*','f',1", "'RESTORE',a,0,redis.call('DUMP',b) or '','REPLACE'", "'MOVE',a,1", "'SWAPDB',0,1"}
	keys := []string{"a", "b", "seq:{c}"}
	trip := &trip{T: t}
	source := trip.start()
	from, to := source.Dial(), trip.start().Dial()
	trip.follow(to, source.Addr)
	protected := func(c *proctest.Conn) (list []string) {
		for _, key := range keys {
			if _, found := rdb.AttributesOf([]byte(c.Do("DUMP", key).Text)).Get(attribute.Protection); found {
				list = append(list, key)
			}
		}
		return list
	}
	random, seen := rand.New(rand.NewPCG(1, 1)), 0
	for range 1000 {
		var script strings.Builder
		for range 1 + random.IntN(3) {
			fmt.Fprintf(&script, "do local a, b = %q, %q redis.pcall(%s) %s end\n", keys[random.IntN(3)], keys[random.IntN(3)],
				steps[random.IntN(len(steps))], []string{"", "", "redis.protect(a)"}[random.IntN(3)])
		}
		from.Do("EVAL", script.String(), "0")
		from.Want("1", "WAIT 1 0")
		want, got := protected(from), protected(to)
		if seen += len(want); !slices.Equal(got, want) {
			t.Fatalf("the replica protects %q, want %q, after\n%s", got, want, &script)
		}
	}
	if seen < 100 {
		t.Errorf("only %d keys were protected", seen)
	}
}
