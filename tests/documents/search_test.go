package documents

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

const createIndex = "FT.CREATE i PREFIX 1 k: SCHEMA n NUMERIC t TAG w TEXT"

// populate writes n hashes, a multiple of 1,000.
func (c conn) populate(n int) {
	for from := 0; from < n; from += 1000 {
		c.Want("1", "EVAL", `for i = ARGV[1], ARGV[1] + 999 do
			local group = math.floor(i / 10)
			redis.call('HSET', 'k:' .. i, 'n', i, 't', 'all,t' .. group, 'w', 'red shoes w' .. group)
		end return 1`, "0", strconv.Itoa(from))
	}
}

func TestSearch(t *testing.T) {
	testtier.SlowSubtests(t, "failover")
	bin := proctest.Build(t)
	for name, test := range map[string]func(conn, *proctest.Process){
		"guide": testSearchGuide, "permissions": testSearchPermissions, "concurrency": testSearchConcurrency,
		"vectors": testSearchVectors,
		"cursors": testSearchCursors,
		"copies":  func(c conn, p *proctest.Process) { testSearchCopies(c, p, bin) },
	} {
		t.Run(name, func(t *testing.T) { test(serve(t, bin, "--dir", t.TempDir(), "--appendfsync", "no")) })
	}
	t.Run("index list", func(t *testing.T) { testIndexListPermission(t, bin) })
	t.Run("failover", func(t *testing.T) { testSearchFailover(t, bin) })
}

func testSearchGuide(c conn, _ *proctest.Process) {
	page, err := os.ReadFile("../../docs/build/search.md")
	examples := regexp.MustCompile(`(?m)^> (\S+ item.*)\n(.*)`).FindAllStringSubmatch(string(page), -1)
	if err != nil || len(examples) < 5 {
		c.TB.Fatal("the examples are missing: ", err)
	}
	for _, m := range examples {
		c.Want(m[2], m[1])
	}
	c.lua("$", "return redis.call('FT.SEARCH', 'items', 'run')[3][1]")
	c.lua("...saw 1...", "redis.call('DEL', 'item:1') redis.rollback('ERR saw ' .. redis.call('FT.SEARCH', 'items', '*')[1])")
	c.lua("...undone...", "redis.call('FLUSHALL') redis.rollback('ERR undone')")
	c.Want("[2]", "FT.SEARCH items * LIMIT 0 0")
}

func testSearchPermissions(admin conn, p *proctest.Process) {
	admin.Want("OK", createIndex)
	admin.Want("OK", "FT.ALIASADD alias i")
	admin.Want("OK", "ACL SETUSER u on >p +@search +eval")
	c := dial(admin.TB, p.Addr)
	c.Want("OK", "AUTH u p")
	for _, rule := range []string{"~k:", "~k:1*", "~k:?", "%W~k:*", "~other:*", "~k[:*", `~k[:\]*`, "~k[:a-]*", "(~k:* +get)"} {
		admin.Want("OK", "ACL SETUSER u resetkeys", rule)
		for _, line := range []string{"SEARCH alias *", "AGGREGATE i *", "INFO i", "TAGVALS i t", "SPELLCHECK i x", "DROPINDEX i",
			"HYBRID i SEARCH * VSIM @v x", "ALIASDEL alias", "ALTER i SCHEMA ADD x TAG", "CREATE all SCHEMA x TAG"} {
			c.Want("NOPERM...", "FT."+line)
		}
		c.lua("...NOPERM...", "return redis.call('FT.SEARCH', 'i', '*')")
	}
	admin.Want("OK", "ACL SETUSER u %R~[jk]:* -@admin")
	c.Want("[0]", "FT.SEARCH i *")
	c.lua("[0]", "return redis.call('FT.SEARCH', 'i', '*')")
	for _, line := range []string{"DROPINDEX i DD", "DROPINDEX i", "ALIASDEL alias", "ALIASADD b i", "ALTER i SCHEMA ADD x TAG"} {
		c.Want("NOPERM...", "FT."+line)
	}
	admin.Want("OK", "ACL SETUSER u +@write")
	c.Want("NOPERM...", "FT.CONFIG SET TIMEOUT 1")
}

// openCursor returns a cursor whose next result is [n 1].
func (c conn) openCursor(options ...string) string {
	c.TB.Helper()
	got := c.Try("FT.AGGREGATE i * SORTBY 1 @n WITHCURSOR COUNT 1", options...)
	m := regexp.MustCompile(`\[n 0]] (\d+)]$`).FindStringSubmatch(got)
	if m == nil {
		c.TB.Fatal("no cursor: ", got)
	}
	return m[1]
}

func testSearchCursors(admin conn, p *proctest.Process) {
	admin.populate(1000)
	admin.Want("OK", createIndex)
	admin.Want("OK", "ACL SETUSER u on >p +@all ~k:*")
	c, second := dial(admin.TB, p.Addr), dial(admin.TB, p.Addr)
	c.Want("OK", "AUTH u p")
	second.Want("OK", "AUTH u p")
	id := c.openCursor()
	read, page := "FT.CURSOR READ i "+id, func(n int) string { return "[[1000 [n " + strconv.Itoa(n) + "]] " + id + "]" }
	admin.Want("...Cursor not found...", read)
	admin.Want("...Cursor does not exist...", "FT.CURSOR DEL i "+id)
	second.Want(page(1), read)
	admin.Want("OK", "ACL SETUSER u resetkeys ~k:1*")
	c.Want("NOPERM...", read)
	admin.Want("OK", "ACL SETUSER u allkeys")
	const script = "local page = redis.call('FT.CURSOR', 'READ', 'i', ARGV[1]) "
	c.Want("...undone...", "EVAL", script+"redis.rollback('ERR undone')", "0", id)
	c.Want(page(2), "EVAL_RO", script+"return page", "0", id)

	// The transaction reads a page, conflicts with the preempted script, and runs again after it.
	admin.Send("EVAL", "redis.call('SET', 'busy', 1) redis.log(redis.LOG_WARNING, 'sp' .. 'ins') for i = 1, 5e7 do end", "0")
	p.AwaitLog(c.TB, "spins")
	c.SendAll([]string{"MULTI"}, strings.Fields(read), []string{"INCR", "busy"}, []string{"EXEC"})
	for _, want := range []string{"OK", "QUEUED", "QUEUED", "[" + page(3) + " 2]"} {
		c.WantNext(want)
	}
	c.Want("OK", "FT.CURSOR DEL i "+id)

	used := func() int {
		n, _ := strconv.Atoi(regexp.MustCompile(`dataset.bytes (\d+)`).FindStringSubmatch(c.Try("MEMORY STATS"))[1])
		return n
	}
	before := used()
	c.openCursor("MAXIDLE", "200")
	proctest.Await(c.TB, "idle cursors are freed", func() bool { return used() <= before })
}

// FT._LIST is in @admin, wherever a rule comes from.
func testIndexListPermission(t *testing.T, bin string) {
	check := func(p *proctest.Process, wants map[string]string) {
		t.Helper()
		for user, want := range wants {
			c := dial(t, p.Addr)
			c.Want("OK", "AUTH "+user+" x")
			c.Want(want, "FT._LIST")
		}
	}
	const rules = " on nopass ~* +@all -@admin"
	file := filepath.Join(t.TempDir(), "users.acl")
	os.WriteFile(file, []byte("user old"+rules+"\nuser selector on nopass (+@search -@admin)\nuser none on nopass +get -@admin\n"), 0o600)
	c, p := serve(t, bin, "--in-memory", "--set", "aclfile="+file)
	c.Want("OK", "ACL SETUSER old reset"+rules)
	c.Want("OK", "ACL SETUSER new"+rules+" (+@search -@admin)")
	list := c.Try("ACL LIST")
	for _, line := range []string{"ACL SAVE", "ACL LOAD"} {
		c.Want("OK", line)
		c.Want(list, "ACL LIST")
		check(p, map[string]string{"old": "NOPERM...", "selector": "NOPERM...", "none": "NOPERM...", "new": "NOPERM..."})
	}

	dir := t.TempDir()
	c, p = serve(t, bin, "--dir", dir)
	c.Want("OK", "ACL SETUSER new"+rules)
	c.Want("OK", "ACL SETUSER kept"+rules+" +ft._list")
	list = c.Try("ACL LIST")
	p.Kill()
	c, p = serve(t, bin, "--dir", dir, "--set", "user=line"+rules)
	check(p, map[string]string{"new": "NOPERM...", "kept": "[]", "line": "NOPERM..."})
	c.Want("1", "ACL DELUSER line")
	c.Want(list, "ACL LIST")
}

func testSearchConcurrency(c conn, p *proctest.Process) {
	other := dial(c.TB, p.Addr)
	c.populate(30000)
	c.SendAll(strings.Fields(createIndex), []string{"MULTI"}, []string{"INCR", "once"}, strings.Fields("FT.SEARCH i * LIMIT 0 0"),
		[]string{"EXEC"})
	for range 4 {
		c.Receive()
	}
	other.Want("1", "DEL k:0") // it overtakes the transaction, which waits for the build
	c.WantNext("[1 [29999]]")

	turns := func() float64 { return other.Number("turns_beside_scripts") }
	before := turns()
	c.Send("FT.AGGREGATE i * TIMEOUT 0 APPLY", "split('"+strings.Repeat("a,", 9999)+"')", "AS", "a",
		"APPLY", "@a", "AS", "b", "GROUPBY", "2", "@a", "@b") // it would run for hours
	proctest.Await(c.TB, "the query is preempted", func() bool { return turns() != before })
	other.Want("2", "INCR once")
	other.Want("1", "DEL k:20000") // the query reads a snapshot
	other.Want("[0]", "FT.SEARCH i @n:[20000]")
	other.Want("[1 k:7]", "FT.SEARCH i @n:[7] NOCONTENT")
	other.Want("1", "CLIENT KILL TYPE normal")
	other.Want("1", "DEL k:7")
}

// The scan runs on another goroutine, and the graph is built on one, while a writer moves the vectors.
func testSearchVectors(c conn, p *proctest.Process) {
	const n = 3000
	vector := func(i int) string {
		r, b := rand.New(rand.NewPCG(uint64(i), 0)), make([]byte, 512)
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		return string(b)
	}
	for i := range n {
		c.Do("HSET", "v:"+strconv.Itoa(i), "v", vector(i), "seed", strconv.Itoa(i))
	}
	c.Want("OK", "FT.CREATE i SCHEMA v VECTOR HNSW 8 TYPE UINT8 DIM 512 DISTANCE_METRIC L2 EF_CONSTRUCTION 20")
	c.Want("[3000]", "FT.SEARCH i * LIMIT 0 0")
	var writing sync.WaitGroup
	defer writing.Wait()
	writer := dial(c.TB, p.Addr)
	writing.Go(func() {
		for i := range 400 { // swaps two documents, so each snapshot has every vector once
			writer.lua("OK", fmt.Sprintf("redis.call('RENAME', 'v:%d', 't') redis.call('RENAME', 'v:%d', 'v:%[1]d') "+
				"return redis.call('RENAME', 't', 'v:%[2]d').ok", i%20, (i+7)%20))
		}
	})
	for i := range 100 {
		got := c.Try("FT.SEARCH i", "*=>[KNN 1 @v $v AS d HYBRID_POLICY ADHOC_BF]", "RETURN", "2", "seed", "d",
			"PARAMS", "2", "v", vector(i%20))
		if !strings.HasSuffix(got, fmt.Sprintf("[seed %d d 0]]", i%20)) {
			c.TB.Fatalf("vector %d: %s", i%20, got)
		}
	}
	c.Await("...graph_backlog 0...", "FT.INFO i")
	c.Try("FT.SEARCH i", "*=>[KNN 1 @v $v EF_RUNTIME 20]", "PARAMS", "2", "v", vector(50))
	c.Want("OK", "CONFIG SET search-exact-vectors yes")
	c.Try("FT.SEARCH i", "*=>[KNN 1 @v $v EF_RUNTIME 20]", "PARAMS", "2", "v", vector(50))
	if info := c.Try("FT.INFO i"); !strings.Contains(info, "vector_search exact") || !strings.Contains(info, "graph_queries 1]") {
		c.TB.Errorf("one query should have used the graph: %s", info)
	}
	c.populate(30000)
	c.SendAll(strings.Fields("FT.CREATE j SCHEMA w TEXT"), strings.Fields("FT.SEARCH j red TIMEOUT 1"))
	c.WantNext("OK")
	c.WantNext("...being built...") // the query outwaits its TIMEOUT
}

func testSearchCopies(c conn, p *proctest.Process, bin string) {
	c.populate(1000)
	c.Want("OK", createIndex)
	dir := c.TB.TempDir()
	_, target := serve(c.TB, bin, "--in-memory")
	aof, rdb := filepath.Join(dir, "a.aof"), filepath.Join(dir, "a.rdb")
	os.WriteFile(aof, []byte("*2\r\n$12\r\nFT.DROPINDEX\r\n$1\r\ni\r\n"), 0o600)
	// Empty auxiliary data of the module type ft_index0, and no checksum.
	os.WriteFile(rdb, []byte("REDIS0011\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x18\x02\x01\x00\xff"+strings.Repeat("\x00", 8)), 0o600)
	for _, args := range [][]string{
		{"export", "--addr", p.Addr, "--rdb", dir + "/out.rdb"}, {"import", "--addr", target.Addr, aof}, {"import", "--addr", target.Addr, rdb},
		{"migrate", "--from", p.Addr, "--to", target.Addr, "--check"}, {"import", "--addr", target.Addr, "--from", p.Addr},
	} {
		proctest.Tool(c.TB, bin, "create them again", args...)
	}
	proctest.Tool(c.TB, bin, "", "backup", "--addr", p.Addr, "--to", dir+"/backup")
	c, p = serve(c.TB, bin, "--dir", dir+"/backup")
	c.Want("1", "DEL k:1")
	p.Kill()
	c, _ = serve(c.TB, bin, "--dir", dir+"/backup")
	c.Want("[999]", "FT.SEARCH i red LIMIT 0 0")
}

func testSearchFailover(t *testing.T, bin string) {
	cluster := proctest.StartCluster(t, bin, 3)
	cluster.AwaitWhole(t)
	old := cluster.Leader(t)
	c := dial(t, cluster.Addrs[old])
	c.populate(3000)
	c.Await("OK", createIndex)
	c.Want("OK", "FT.ALIASADD alias i")
	c.Want("OK", "RENAME k:1 k:new")
	query := []string{"FT.SEARCH", "alias", "@n:[0 2]", "NOCONTENT"}
	follows := func(node int, want string) {
		follower := dial(t, cluster.Addrs[node])
		follower.Want("OK", "READONLY")
		follower.Await(want, "", query...)
	}
	follows((old+1)%3, "[3 k:0 k:2 k:new]")
	reader, proxied := dial(t, cluster.Addrs[(old+1)%3]), dial(t, cluster.Addrs[(old+2)%3])
	reader.Want("OK", "READONLY")
	local, lost := reader.openCursor(), proxied.openCursor()
	c.Want("[[3000 [n 1]] "+lost+"]", "FT.CURSOR READ i "+lost)
	reader.Want("[[3000 [n 1]] "+local+"]", "FT.CURSOR READ i "+local)
	c.Want("0", "HSET k:2 n 9")
	c.Send("EVAL", "redis.call('HSET', 'k:lost', 'n', 1) redis.call('FT.SEARCH', 'i', 'x') "+
		"redis.log(redis.LOG_WARNING, 'in' .. 'dexed') while true do end", "0")
	cluster.Nodes[old].AwaitLog(t, "indexed")
	cluster.Nodes[old].Kill()

	c = conn{cluster.DialLeader(t)}
	c.Want("[2 k:0 k:new]", "", query...)
	c.Want("...Cursor not found...", "FT.CURSOR READ i "+lost)
	c.Want("1", "DEL k:0")
	cluster.Start(t, old)
	cluster.AwaitWhole(t)
	follows(old, "[1 k:new]")
}
