package console

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
)

// site is a server with a console.
type site struct {
	*proctest.Node
	url, port string
	client    *proctest.Conn
}

func newSite(t *testing.T, bin string, args ...string) *site {
	t.Helper()
	port := proctest.FreePort(t)
	s := &site{url: "http://127.0.0.1:" + port + "/console/", port: port}
	s.start(t, bin, proctest.FreeAddr(t), append([]string{"--set", "http-port=" + port}, args...))
	return s
}

// start starts the server, and connects to it.
func (s *site) start(t *testing.T, bin, addr string, args []string) {
	t.Helper()
	s.Node = proctest.StartNodeAt(t, bin, addr, args...)
	s.client = s.Dial()
}

// do runs commands, whose words are separated by spaces.
func (s *site) do(t *testing.T, commands ...string) {
	t.Helper()
	for _, c := range commands {
		s.client.Do("", strings.Split(c, " ")...)
	}
}

func TestConsole(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	t.Run("Views", func(t *testing.T) { testViews(t, browser, newSite(t, bin, "--in-memory")) }) // the host's disk may be a finding
	t.Run("Keys", func(t *testing.T) { testKeys(t, browser, newSite(t, bin)) })
	t.Run("HotKeys", func(t *testing.T) { testHotKeys(t, browser, newSite(t, bin)) })
	t.Run("Reconnect", func(t *testing.T) { testReconnect(t, browser, newSite(t, bin)) })
	t.Run("Prompt", func(t *testing.T) { testPrompt(t, browser, newSite(t, bin)) })
	t.Run("MovingButton", func(t *testing.T) { testMovingButton(t, browser) })
	t.Run("AddAndSearch", func(t *testing.T) { testAddAndSearch(t, browser, newSite(t, bin)) })
	t.Run("OvertakenSearch", func(t *testing.T) { testOvertakenSearch(t, browser, newSite(t, bin)) })
	t.Run("MessagePack", func(t *testing.T) { testMessagePack(t, browser, newSite(t, bin)) })
	t.Run("JSON", func(t *testing.T) { testJSON(t, browser, newSite(t, bin)) })
	t.Run("Document", func(t *testing.T) { testDocument(t, browser, newSite(t, bin)) })
	t.Run("Triggers", func(t *testing.T) { testTriggers(t, browser, newSite(t, bin)) })
	t.Run("LiveQueries", func(t *testing.T) { testLiveQueries(t, browser, newSite(t, bin)) })
	t.Run("BoardExample", func(t *testing.T) { testBoardExample(t, browser, bin) })
	t.Run("Module", func(t *testing.T) { testModule(t, browser, newSite(t, bin)) })
	t.Run("StoredValue", func(t *testing.T) { testStoredValue(t, browser, newSite(t, bin)) })
	t.Run("Library", func(t *testing.T) { testLibrary(t, browser, newSite(t, bin)) })
	t.Run("Scripts", func(t *testing.T) { testScripts(t, browser, newSite(t, bin, "--set", "enable-debug-command=yes")) })
	t.Run("Errors", func(t *testing.T) { testErrors(t, browser, newSite(t, bin)) })
	t.Run("Application", func(t *testing.T) { testApplication(t, browser, newSite(t, bin)) })
	t.Run("FewRights", func(t *testing.T) { testFewRights(t, browser, newSite(t, bin)) })
	t.Run("HostileData", func(t *testing.T) { testHostileData(t, browser, newSite(t, bin)) })
	t.Run("Standstill", func(t *testing.T) { testStandstill(t, browser, newSite(t, bin, "--set", "enable-debug-command=yes")) })
	t.Run("Cluster", func(t *testing.T) { testCluster(t, browser, bin) })
	t.Run("Shards", func(t *testing.T) { testShards(t, browser, bin) })
	t.Run("Restart", func(t *testing.T) { testRestart(t, browser, bin) })
}

// testJSON checks that indenting a value changes nothing but its white space.
func testJSON(t *testing.T, browser context.Context, s *site) {
	s.do(t, `SET j {"id":1234567890123456789,"2":1.10,"1":[1e999,{}],"id":"a\",:{"}`)
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/j")
	p.sees(`{
  "id": 1234567890123456789,
  "2": 1.10,
  "1": [
    1e999,
    {}
  ],
  "id": "a\",:{"
}`)
}

// testViews goes from view to view by the keyboard, and tries a function.
func testViews(t *testing.T, browser context.Context, s *site) {
	s.do(t, "FCALL lock_acquire 1 lock:{a} me 60000", "CONFIG SET slowlog-log-slower-than 0", "EVAL return(1) 0 x")
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("No problems detected", "lock_acquire", "Commands")
	if paint := p.eval("Math.round(performance.getEntriesByName('first-contentful-paint')[0].startTime)"); true {
		t.Logf("first paint after %s ms", paint)
	}
	p.press("gf")
	p.sees("Last used", "lock_acquire")
	p.click("lock_acquire")
	p.sees("Acquire a mutex", "Last errors", "redis.call") // the page moves until the source is shown
	p.click("lock string")
	p.press("lock:{b}\t\tyou\t5000") // the optional fence stays empty
	p.click("Dry run")
	p.sees("Dry-run writes", "set lock:{b} you PX 5000")
	if s.client.Int("EXISTS lock:{b}") != 0 {
		t.Error("the dry run has written")
	}
	p.click("Run for real")
	p.sees("lock_acquire has run")
	if s.client.Int("EXISTS lock:{b}") != 1 {
		t.Error("the run has not written")
	}
	p.click("Profile lines")
	p.sees("Stop profiling")
	p.press("\x1b") // leave the button
	for _, view := range []struct{ keys, text string }{{"gu", "Expires in"}, {"gc", "standalone server"}, {"gs", "lock_acquire"},
		{"gl", "evald-console"}, {"ga", "no password"}, {"gn", "15 minutes"}} {
		p.press(view.keys)
		p.sees(view.text)
	}
	// Whoever gets the address of a page sees the same.
	p.press("gl")
	p.sees("evald-console")
	p.press("/nobody")
	p.sees("Nothing matches the filter")
	colleague := newTab(t, browser)
	colleague.open(p.eval("location.href"))
	colleague.sees("Nothing matches the filter")
}

// testKeys finds a key, changes it and takes the change back.
func testKeys(t *testing.T, browser context.Context, s *site) {
	s.do(t, "EVAL for\ti=1,3000\tdo\tredis.call('SET','user:'..i,i)end 0", "HSET cart:ann apples 3 pears 4",
		"ZADD board 10 bob 20 ann", "RPUSH queue a b", "XADD log * event login", "SET note hello EX 1000")
	get := func(want string, command ...string) {
		t.Helper()
		s.client.Want(want, "", command...)
	}
	p := newTab(t, browser)
	p.open(s.url + "#/keys")
	p.sees("user:…", "3,000", "note")
	p.click("Search keys")
	p.press("cart:")
	p.click("cart:ann")
	p.sees("2 fields", "apples")
	p.click("Edit")
	p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('td textarea').select()"))
	p.press("5")
	p.click("Save")
	p.sees("apples is changed")
	get("5", "HGET", "cart:ann", "apples")
	p.click("Undo")
	p.sees("Change undone")
	get("3", "HGET", "cart:ann", "apples")
	p.open(s.url + "#/keys/0/note")
	p.sees("hello", "16 min")
	p.click("Delete")
	p.sees("The key does not exist")
	get("0", "EXISTS", "note")
	p.click("Undo")
	p.sees("Key restored", "hello")
	get("hello", "GET", "note")
	if ttl := s.client.Int("TTL note"); ttl < 900 {
		t.Errorf("the key is back with a time to live of %d s", ttl)
	}
	// The last member takes the key along, and brings it back with its time to live.
	s.do(t, "SADD tags red", "EXPIRE tags 1000")
	p.open(s.url + "#/keys/0/tags")
	p.click("Delete") // the key's
	p.sees("The key does not exist")
	p.click("Undo")
	p.sees("Key restored", "1 members")
	p.awaits("document.querySelector('td .danger:not([hidden])')")
	p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('td .danger').click()"))
	p.sees("red is deleted")
	get("0", "EXISTS", "tags")
	p.click("Undo")
	p.sees("Change undone", "1 members")
	if ttl := s.client.Int("TTL tags"); ttl < 900 {
		t.Errorf("the set is back with a time to live of %d s", ttl)
	}
	// A worker has taken an element of the list: what stands in its place now is not the one to change.
	p.open(s.url + "#/keys/0/queue")
	p.click("Edit")
	s.do(t, "LPOP queue")
	p.press("!")
	p.click("Save")
	p.sees("Another client has changed the element 0 from a to b")
	get("b", "LINDEX", "queue", "0")
	s.do(t, "LPUSH queue a")
	for key, text := range map[string]string{"board": "the highest score first", "queue": "2 elements", "log": "the newest first"} {
		p.open(s.url + "#/keys/0/" + key)
		p.sees(text)
	}
	s.do(t, "SETRANGE big 1000000 x")
	p.open(s.url + "#/keys/0/big")
	p.sees("The first 64 KB are shown")
	p.click("Delete")
	p.sees("The key does not exist")
	get("0", "EXISTS", "big")
	p.click("Undo")
	p.sees("The first 64 KB are shown")
	get("1000001", "STRLEN", "big")
	get("-1", "PTTL", "big")
}

// testLibrary writes a library with a mistake, mends and loads it, and goes back to the version before.
func testLibrary(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	p.open(s.url + "#/functions")
	p.click("New library")
	p.sees("No problems found")
	p.click("Source")
	p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('.editor textarea').select()"))
	const source = "#!lua name=greet\rredis.register_function('greet', function() return redis.call('GTE', 'k') end)"
	p.press(source)
	p.sees("Line 2", "GTE")
	for _, word := range []string{"'one'", "'two'"} {
		p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('.editor textarea').select()"))
		p.press("#!lua name=greet\rredis.register_function('greet', function() return " + word + " end)")
		p.sees("No problems found", "Not loaded yet")
		p.click("Load")
		p.sees("greet is loaded", "This is loaded", "Versions")
		s.client.Want(strings.Trim(word, "'"), "FCALL greet 0")
	}
	p.click("Roll back")
	p.sees("Version 1 is current again")
	s.client.Want("one", "FCALL greet 0")
}

// testFewRights logs in as somebody who may only read some keys.
func testFewRights(t *testing.T, browser context.Context, s *site) {
	s.do(t, "ACL SETUSER shop on >secret ~product:* +@read +@connection -@dangerous",
		"ACL SETUSER clerk on >secret ~cart:* +@read +@write +@connection -@dangerous",
		"SET product:1 apple", "SET salary:ann 5", "SET cart:1 pear", "ACL SETUSER default resetpass >strong")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/product%3A1")
	p.sees("Log in", "Its permissions apply")
	login := func(user, password string) {
		p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('[name=username]').select()"))
		p.press(user + "\t")
		p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('[name=password]').select()"))
		p.press(password + "\r")
	}
	login("shop", "wrong")
	p.sees("invalid username-password pair")
	login("shop", "secret")
	p.sees("apple")
	p.settled()
	if text := p.text(); strings.Contains(text, "Delete") || strings.Contains(text, "Edit") {
		t.Errorf("a reader is offered a write: %s", text)
	}
	p.open(s.url + "#/keys/0/salary%3Aann")
	p.sees("NOPERM")
	p.press("gn")
	p.sees("requires permission to run INFO")
	p.press("gl")
	p.sees("NOPERM")
	p.click("Log out")
	p.sees("Its permissions apply")
	// This one may delete, but not RESTORE.
	p.open(s.url + "#/keys/0/cart%3A1")
	p.sees("Its permissions apply")
	login("clerk", "secret")
	p.sees("pear")
	p.click("Delete")
	p.sees("The key does not exist")
	p.click("Undo")
	p.sees("Key restored", "pear")
}

// testHostileData has markup and scripts wherever a client can put them, and looks at it in every view.
func testHostileData(t *testing.T, browser context.Context, s *site) {
	const evil = `<img/src=x/onerror=hacked=1><script>hacked=1</script>`
	s.do(t, "SET "+evil+" "+evil, "HSET h "+evil+" "+evil, "SADD s "+evil, "ZADD lb:{"+evil+"} 1 "+evil, "RPUSH l "+evil, "XADD x * "+evil+" "+evil,
		"SET lock:{"+evil+"} "+evil+" EX 9999", "CLIENT SETNAME "+evil, "ACL SETUSER "+evil+" on ~"+evil,
		"CONFIG SET slowlog-log-slower-than 0")
	s.client.Want("..."+evil+" x...", "EVAL", "-- "+evil+"\nreturn redis.error_reply('"+evil+" x')", "1", evil)
	s.client.Do("FUNCTION LOAD", "#!lua name=evil\n-- "+evil+"\nredis.register_function('evil', function() return '"+evil+"' end)")
	s.do(t, "FCALL evil 0")
	p := newTab(t, browser)
	p.open(s.url)
	for _, view := range []string{"keys", "keys/0/h", "keys/0/s", "keys/0/l", "keys/0/x", "keys/0/" + strings.NewReplacer("<", "%3C", ">", "%3E", "/", "%2F").Replace(evil),
		"uses", "functions", "functions/evil", "slow", "clients", "users"} {
		p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("location.hash = %q", "#/"+view)))
		p.sees("<img/src=x")
		p.settled()
		if p.eval("typeof hacked") != "undefined" || p.eval("document.querySelectorAll('main img, main script').length") != "0" {
			t.Fatalf("%s: what is in the data has run", view)
		}
	}
	p.click("Clients")
	testBinaryKeys(t, p, s)
}

// testStandstill has a command that lets nobody else run: the page says so, and when it is over.
func testStandstill(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("up ")
	s.client.Send("DEBUG SLEEP 9")
	p.sees("The event loop has been busy for", " up ")
}

// newCluster starts three nodes, gives them a key of 1 MB, and returns the address of the leader's console.
func newCluster(t *testing.T, bin string) string {
	t.Helper()
	c := proctest.NewCluster(t, bin, 3)
	ports := make([]string, 3)
	for i := range ports {
		ports[i] = proctest.FreePort(t)
		c.Start(t, i, "--set", "http-port="+ports[i])
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	if _, err := c.Do(leader, "SETRANGE", "big", "1000000", "x"); err != nil {
		t.Fatal(err)
	}
	return "http://127.0.0.1:" + ports[leader] + "/console/"
}

// testCluster lets another node lead, after reading what that does, and looks at the keys of a node that follows.
func testCluster(t *testing.T, browser context.Context, bin string) {
	p := newTab(t, browser)
	url := newCluster(t, bin)
	p.open(url + "#/keys/0/big")
	p.sees("The first 64 KB are shown")
	p.click("Delete")
	p.sees("The key does not exist")
	p.click("Undo")
	p.sees("Key restored", "The first 64 KB are shown")
	p.open(url + "#/cluster")
	p.sees("this node leader", "up to date")
	p.click("Make leader …")
	p.sees("No acknowledged write is lost")
	p.click("Make leader")
	p.sees(" is the leader. The transfer took ", "follower")
	p.press("gk")
	p.sees("big", "1 MB")
}

// testRestart kills the server under an open page, and starts it again.
func testRestart(t *testing.T, browser context.Context, bin string) {
	s := newSite(t, bin)
	s.do(t, "SET k v")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/k")
	p.sees("String of 1 B")
	args := []string{"--dir", t.TempDir(), "--set", "http-port=" + s.port}
	s.Kill()
	p.sees("The server is not responding")
	p.click("Refresh")
	s.start(t, bin, s.Addr, args)
	p.sees("up ")
	p.click("Refresh")
	p.sees("The key does not exist") // it is another directory
}
