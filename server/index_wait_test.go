package server

// Writes while index work is pending. A document takes about 250 bytes, and 2 KB in each index.

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/engine/datatype/search"
	"github.com/evald/evald/engine/storeformat"
)

// busyIndexes have work that never ends.
type busyIndexes struct {
	*search.Catalog
	pending search.Pending
}

func (b busyIndexes) Pending() search.Pending { return b.pending }

func (s *Server) setIndexWork(p search.Pending) {
	s.Do(func() { s.memory.indexes = busyIndexes{&s.indexes, p} })
}

const fillDocuments = `EVAL "for i = tonumber(ARGV[1]), tonumber(ARGV[2]) do local t = {} for j = 1, 10 do t[j] = i .. '-' .. j end ` +
	`redis.call('HSET', 'd:' .. i, 'tags', table.concat(t, ',')) end" 0 `

// indexedGroup is a group whose nodes have room for 8 MB of keys and indexes.
type indexedGroup struct {
	*fakeCluster
	limit int64
	docs  int
}

func newIndexedGroup(t *testing.T, nodes int, policy string) *indexedGroup {
	g := &indexedGroup{limit: emptyServer + 8<<20}
	g.fakeCluster = newFakeCluster(t, nodes, func(o *Options) {
		o.Config["maxmemory"], o.Config["maxmemory-policy"] = fmt.Sprint(g.limit), policy
	})
	g.change(func() { g.format = storeformat.Current })
	return g
}

func (g *indexedGroup) createIndexes(w *wire, n int) {
	for i := range n {
		w.until("OK", fmt.Sprintf("FT.CREATE i%d PREFIX 1 d: SCHEMA tags TAG", i))
	}
}

// settled waits until node i has no index work, and returns its memory.
func (g *indexedGroup) settled(i int) (used int64) {
	s := g.running(i)
	s.await(g.t, "the indexes", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		used = s.memory.used()
		return !s.env.Loading && !s.indexes.Behind() && (s.member.leads || g.nodes[i].applied == len(g.log))
	})
	return used
}

// fill adds documents until they and their indexes take that percentage of maxmemory.
func (g *indexedGroup) fill(w *wire, percent int64) {
	for ; g.settled(0) < g.limit*percent/100; g.docs += 20 {
		w.expect(fmt.Sprint(fillDocuments, g.docs+1, " ", g.docs+20), "(nil)")
	}
}

func (g *indexedGroup) restart(i int) {
	n := g.nodes[i]
	_ = n.stop()
	<-n.ended
	n.start()
}

// flood pipelines n commands, and returns how many were not refused.
func flood(w *wire, n int, command func(i int) string) (admitted int) {
	go func() {
		for i := range n {
			fmt.Fprint(w.conn, command(i), "\r\n")
		}
	}()
	for range n {
		switch got := w.read(); {
		case !strings.HasPrefix(got, "-"):
			admitted++
		case !strings.Contains(got, "OOM command not allowed"):
			w.t.Fatalf("a write got %s", got)
		}
	}
	return admitted
}

const blobSize = 16 << 10

func setBlob(i int) string { return fmt.Sprintf("SETRANGE blob:%d %d x", i, blobSize-100) }

// wantIndexes checks that node i has its indexes, and has stayed within the allowance of their builds.
func (g *indexedGroup) wantIndexes(i int) {
	g.t.Helper()
	g.settled(i)
	s := g.running(i)
	s.Do(func() {
		s.memory.measure()
		most := s.stats.PeakMemory
		if !s.member.leads && s.config.MaxMemoryPolicy == "allkeys-random" {
			most = s.memory.used() // its peak depends on how soon its indexes get the CPU time to drop evicted keys
		}
		if most > g.limit+g.limit/16 {
			g.t.Errorf("node %d has reached %.2f times maxmemory", i, float64(most)/float64(g.limit))
		}
		if n := s.indexes.Stopped(); n > 0 {
			g.t.Errorf("node %d has stopped %d indexes", i, n)
		}
	})
}

func TestWritesLeaveRoomForRebuilds(t *testing.T) {
	for name, rebuild := range map[string]func(g *indexedGroup) (leader int){
		"restart": func(g *indexedGroup) int { g.restart(0); return 0 },
		"promotion": func(g *indexedGroup) int {
			g.restart(1)
			g.elect(1)
			return 1
		},
		"swap": func(g *indexedGroup) int {
			w := g.dial(0)
			w.queue("SWAPDB 0 1", "SWAPDB 0 1")
			w.do("EXEC")
			return 0
		},
	} {
		for _, policy := range []string{"noeviction", "volatile-lru", "allkeys-random"} {
			t.Run(name+"/"+policy, func(t *testing.T) {
				nodes := 1
				if name == "promotion" {
					nodes = 2
				}
				g := newIndexedGroup(t, nodes, policy)
				g.createIndexes(g.dial(0), 4)
				g.fill(g.dial(0), 95)
				g.settled(nodes - 1)
				leader := rebuild(g)
				s := g.running(leader)
				s.await(t, "a leader", func() bool { return s.member.leads })
				w := g.dial(leader)
				admitted := flood(w, 500, setBlob)
				for i := range nodes {
					g.wantIndexes(i)
				}
				if policy == "allkeys-random" {
					if used := g.settled(leader); admitted != 500 || used < g.limit*9/10 {
						t.Errorf("%d of 500 writes were admitted, and eviction has left %d of %d bytes", admitted, used, g.limit)
					}
					return
				}
				w.expect("FT.SEARCH i3 * LIMIT 0 0", fmt.Sprintf("[%d]", g.docs))
				w.do(`EVAL "for i = 0, 499 do redis.call('DEL', 'blob:' .. i) end" 0`)
				w.expect("SET k v", "OK")
			})
		}
	}
}

func TestRebuildsLeaveRoomForWrites(t *testing.T) {
	for _, policy := range []string{"noeviction", "allkeys-lru"} {
		t.Run(policy, func(t *testing.T) {
			g := newIndexedGroup(t, 1, policy)
			g.createIndexes(g.dial(0), 4)
			g.fill(g.dial(0), 80)
			g.restart(0)
			w, n := g.dial(0), int(g.limit/10/blobSize)
			if admitted := flood(w, n, setBlob); admitted != n {
				t.Errorf("%d of %d writes that fit were admitted", admitted, n)
			}
			g.wantIndexes(0)
			if n := infoField(w, "stats", "evicted_keys"); n != 0 {
				t.Errorf("%d keys were evicted", n)
			}
		})
	}
}

func TestWritesLeaveRoomForNewIndexes(t *testing.T) {
	for name, define := range map[string]string{
		"create": "FT.CREATE new PREFIX 1 d: SCHEMA tags TAG",
		"alter":  "FT.ALTER i0 SCHEMA ADD n NUMERIC",
	} {
		t.Run(name, func(t *testing.T) {
			g := newIndexedGroup(t, 1, "noeviction")
			w := g.dial(0)
			g.createIndexes(w, 1)
			g.fill(w, 55)
			w.expect(define, "OK")
			flood(w, 500, setBlob)
			g.wantIndexes(0)
		})
	}
}

// One script per client is admitted in every turn, unless the keys that wait for the indexes count.
func TestWritesLeaveRoomForTheirIndexing(t *testing.T) {
	g := newIndexedGroup(t, 1, "noeviction")
	w := g.dial(0)
	g.createIndexes(w, 4)
	g.fill(w, 50)
	var clients []*wire
	for range 100 {
		clients = append(clients, g.dial(0))
	}
	s := g.running(0)
	w.expect("CLIENT PAUSE 1000000 WRITE", "OK")
	for i, c := range clients {
		c.send(fmt.Sprint(fillDocuments, g.docs+30*i+1, " ", g.docs+30*i+30))
	}
	s.await(t, "the writes", func() bool {
		return len(slices.DeleteFunc(slices.Clone(s.clients.all), func(c *conn) bool { return !c.wait.postponed() })) == len(clients)
	})
	w.expect("CLIENT UNPAUSE", "OK")
	for _, c := range clients {
		c.read()
	}
	g.wantIndexes(0)
	if used := g.settled(0); used < g.limit*95/100 {
		t.Errorf("writes were refused at %d of %d bytes", used, g.limit)
	}
}

func TestEstimateEvictsNoMoreThanIsWritten(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory"], o.Config["maxmemory-policy"] = "100mb", "allkeys-lru" })
	w := newWire(t, s.Dial())
	flood(w, 100, setBlob)
	s.setIndexWork(search.Pending{Reserved: 1 << 30})
	if admitted := flood(w, 20, func(i int) string { return setBlob(100 + i) }); admitted != 20 {
		t.Errorf("%d of 20 writes were admitted", admitted)
	}
	if n := infoField(w, "stats", "evicted_keys"); n < 19 || n > 21 {
		t.Errorf("%d keys were evicted for 20 new ones", n)
	}
}

func TestReservationRefusesDataButNoDefinition(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory"] = "100mb" })
	w := newWire(t, s.Dial())
	s.setIndexWork(search.Pending{Reserved: 1 << 30, Wait: true})
	w.expect("FT.CREATE i SCHEMA n NUMERIC", "OK")
	if admitted := flood(w, 1, setBlob); admitted != 0 {
		t.Error("a write has taken reserved memory")
	}
}

func TestWriteWaitsForIndexesThatWaitForAScript(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory"], o.Config["busy-reply-threshold"] = "100mb", "600000" })
	w, other := newWire(t, s.Dial()), newWire(t, s.Dial())
	script := startSlow(t, s, "", "return 7")
	s.setIndexWork(search.Pending{Wait: true})
	w.send("SET k v")
	s.await(t, "the wait", func() bool { return len(s.preempt.waits) == 1 })
	other.expect("GET k", "(nil)")
	s.setIndexWork(search.Pending{})
	script.end()
	if got := w.read(); got != "OK" {
		t.Errorf("the write got %s, want OK", got)
	}
}

func TestJobsWaitForIndexes(t *testing.T) {
	s := startServer(t, func(o *Options) { o.Config["maxmemory"] = "100mb" })
	newWire(t, s.Dial()).expect("PING", "PONG")
	for _, wait := range []bool{true, false} {
		s.setIndexWork(search.Pending{Wait: wait})
		s.Do(func() {
			if got := s.callbacks.writable(); got == wait {
				t.Errorf("writable() = %v while Wait is %v", got, wait)
			}
		})
	}
}
