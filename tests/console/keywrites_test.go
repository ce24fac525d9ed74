package console

// Writes from the page of a key, while another client writes too.

import (
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// keyPage is a tab on the pages of keys. other is a second client.
type keyPage struct {
	*tab
	url   string
	other *proctest.Conn
}

// show runs commands as the other client, closes all messages, and opens the page of a key.
func (p keyPage) show(key string, commands ...string) {
	p.t.Helper()
	p.write(commands...)
	p.open(p.url + "#/keys/0/" + url.PathEscape(key))
	p.until(fmt.Sprintf(`document.querySelector('h1.key')?.textContent === %q && document.querySelector('main section h2')`, key))
	p.eval(`document.getElementById('toasts')?.replaceChildren()`)
}

func (p keyPage) write(commands ...string) {
	p.t.Helper()
	for _, line := range commands {
		p.other.Do(line)
	}
}

func (p keyPage) until(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	if _, err := chromedp.Run(ctx, chromedp.Poll[bool]("!!("+expression+")", chromedp.WithPollingInterval(20*time.Millisecond),
		chromedp.WithPollingTimeout(testwait.Timeout))); err != nil {
		p.t.Fatalf("%s: %v\nthe page shows: %.2000s", expression, err, p.text())
	}
}

// enter replaces the text of the field that has the focus.
func (p keyPage) enter(text string) {
	p.t.Helper()
	p.eval("document.activeElement.select()")
	p.press(text)
}

// edit opens the editor of the first value, and enters a text.
func (p keyPage) edit(text string) {
	p.t.Helper()
	p.click("Edit")
	p.enter(text)
}

// deleteRow clicks on the Delete of a row, once or twice.
func (p keyPage) deleteRow(row, clicks int) {
	p.t.Helper()
	button := fmt.Sprintf("document.querySelectorAll('td .danger:not([hidden])')[%d]", row)
	p.until(button)
	var x, y float64
	fmt.Sscan(p.eval(`(r => (r.left + r.width / 2) + ' ' + (r.top + r.height / 2))(%s.getBoundingClientRect())`, button), &x, &y)
	for n := 1; n <= clicks; n++ {
		if n > 1 {
			p.until("document.querySelector('.toast') && " + button + " && !" + button + ".ariaBusy") // the next row is under the pointer
		}
		p.do(chromedp.MouseClickXY(x, y, chromedp.ClickCount(n)))
	}
}

func (p keyPage) setTTL(seconds string) {
	p.t.Helper()
	p.click("Time to live")
	p.enter("\b" + seconds + "\r")
}

// undo presses Undo, and waits for a message.
func (p keyPage) undo(message string) {
	p.t.Helper()
	p.until("document.querySelector('.toast') && !document.querySelector('dialog[open], [aria-busy]')")
	p.click("Undo")
	p.sees(message)
}

func (p keyPage) lacks(texts ...string) {
	p.t.Helper()
	p.settled()
	for _, text := range texts {
		if shown := p.text(); strings.Contains(shown, text) {
			p.t.Errorf("the page shows %q: %.1000s", text, shown)
		}
	}
}

// later moves the server's clock forward.
func (p keyPage) later(d time.Duration) {
	p.other.Do(fmt.Sprint("DEBUG CLOCK ", int64(p.other.Int("DEBUG CLOCK"))+d.Microseconds()))
}

func TestKeyWrites(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	for name, test := range map[string]func(keyPage){"Edit": testEditConflicts, "BusyKey": testEditOfBusyKey, "Elements": testElementUndo,
		"Expiry": testExpiry, "Delete": testDeleteKey, "OneDeletion": testOneDeletion, "Add": testAddConflicts, "Exact": testExactValues,
		"Permissions": testKeyPermissions, "Structure": testNoRawWriteToStructure, "ShiftedList": testShiftedList} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, bin, "--in-memory", "--set", "enable-debug-command=yes")
			test(keyPage{newTab(t, browser), s.url, s.client})
		})
	}
	t.Run("Raft", func(t *testing.T) { testKeyWritesInGroup(t, browser, bin) })
	t.Run("Shards", func(t *testing.T) {
		port := proctest.FreePorts(t, 2)
		s := proctest.StartShards(t, bin, 2, 1, "--in-memory", "--set", "http-port="+port)
		p := keyPage{newTab(t, browser), "http://127.0.0.1:" + port + "/console/", proctest.Dial(t, s.Addr(0, 0))}
		testEditDeleteUndo(p, "{bar}h")
	})
}

func testEditConflicts(p keyPage) {
	for _, c := range []struct{ key, create, theirs, read, both string }{
		{"string", "SET string 1", "INCR string", "GET string", "value from 1 to 2"},
		{"hash", "HSET hash n 1", "HINCRBY hash n 1", "HGET hash n", "field n from 1 to 2"},
		{"list", "RPUSH list 1", "LPUSH list 2", "LINDEX list 0", "element 0 from 1 to 2"},
		{"zset", "ZADD zset 1 m", "ZINCRBY zset 1 m", "ZSCORE zset m", "score of m from 1 to 2"},
		{"json", "JSON.SET json $ 1", "JSON.NUMINCRBY json $ 1", "JSON.GET json", "value at $ from 1 to 2"},
	} {
		p.show(c.key, c.create)
		p.edit("77")
		p.write(c.theirs)
		p.click("Save")
		p.sees(c.both, "Stored now: 2")
		p.other.Want("2", c.read)
		p.click("Overwrite") // with what was typed
		p.sees("is changed")
		p.other.Want("77", c.read)
		p.undo("Change undone")
		p.other.Want("2", c.read)
	}

	// Neither the edit nor its Undo touches a time to live.
	p.show("h", "HSET h f old", "EXPIRE h 400", "HEXPIRE h 90000 FIELDS 1 f")
	expiry := p.other.Try("HPEXPIRETIME h FIELDS 1 f")
	p.sees("expires in 1 d")
	p.edit("new")
	p.click("Save")
	p.sees("f is changed")
	p.other.Want(expiry, "HPEXPIRETIME h FIELDS 1 f")
	p.write("PERSIST h", "HSETEX h KEEPTTL FIELDS 1 f theirs")
	p.later(500 * time.Second)
	p.undo("from new to theirs. Undo would restore old.")
	p.write("HSETEX h KEEPTTL FIELDS 1 f new")
	p.undo("Change undone")
	p.other.Want("old", "HGET h f")
	p.other.Want("-1", "TTL h")
	p.other.Want(expiry, "HPEXPIRETIME h FIELDS 1 f")
}

// testEditOfBusyKey edits a field while another client raises another without a pause.
func testEditOfBusyKey(p keyPage) {
	p.show("h", "HSET h a old z 0")
	busy, stop, raised := proctest.Dial(p.t, p.other.Addr), make(chan struct{}), make(chan int)
	go func() {
		for n := 0; ; n++ {
			select {
			case <-stop:
				raised <- n
				return
			default:
				busy.Try("HINCRBY h z 1")
			}
		}
	}()
	defer func() {
		close(stop)
		p.other.Want(strconv.Itoa(<-raised), "HGET h z")
	}()
	p.edit("new")
	p.click("Save")
	p.sees("a is changed")
	p.undo("Change undone")
	p.until(`document.querySelector('td.value .text')?.textContent === 'old'`)
	p.deleteRow(0, 1)
	p.sees("a is deleted")
}

func testElementUndo(p keyPage) {
	for _, c := range []struct{ key, create, theirs, conflict, revert, read string }{
		{"hash", "HSET hash f mine", "HSET hash f theirs", "field f to theirs. Undo would restore mine", "DEL hash", "HGETALL hash"},
		{"zset", "ZADD zset 1.5 m", "ZADD zset 7 m", "score of m to 7. Undo would restore 1.5", "DEL zset", "ZRANGE zset 0 -1 WITHSCORES"},
		{"set", "SADD set m n", "SADD set m", "added this member again", "SREM set m", "SCARD set"},
		{"list", "RPUSH list a b", "LPUSH list x", "element 0 from b to x", "LPOP list", "LRANGE list 0 -1"},
	} {
		p.show(c.key, c.create, "EXPIRE "+c.key+" 1000")
		mine, expiry := p.other.Try(c.read), p.other.Try("PEXPIRETIME", c.key)
		p.deleteRow(0, 1)
		p.sees("is deleted")
		p.write(c.theirs)
		theirs := p.other.Try(c.read)
		p.undo(c.conflict)
		p.other.Want(theirs, c.read)
		p.write(c.revert)
		p.undo("Change undone")
		p.other.Want(mine, c.read)
		p.other.Want(expiry, "PEXPIRETIME", c.key)
	}

	// Equal elements are told apart by their position, and a double click removes one.
	p.show("twins", "RPUSH twins a b a b a")
	p.deleteRow(2, 2)
	p.sees("4 elements")
	p.settled()
	p.other.Want("[a b b a]", "LRANGE twins 0 -1")
	p.undo("Change undone")
	p.other.Want("[a b a b a]", "LRANGE twins 0 -1")

	// What another client has removed is not reported as deleted.
	for key, commands := range map[string][2]string{"s": {"SADD s m n", "SREM s m"}, "h": {"HSET h m 1 n 2", "HDEL h m"},
		"z": {"ZADD z 2 m 1 n", "ZREM z m"}} {
		p.show(key, commands[0])
		p.sees("Delete")
		p.until("document.querySelector('td .danger')")
		p.write(commands[1])
		p.deleteRow(0, 1)
		p.sees("m any more")
		p.lacks("is deleted")
	}

	p.show("field", "HSET field f v g w", "HEXPIRE field 100 FIELDS 1 f")
	p.deleteRow(0, 1)
	p.sees("f is deleted")
	p.later(200 * time.Second)
	p.undo("The time to live of the field has passed")

	p.show("stream", "XADD stream 1-1 f v", "XADD stream 2-1 f v")
	p.deleteRow(0, 1)
	p.sees("there is no Undo")
	p.click("Delete for good")
	p.sees("Entry 2-1 is deleted", "1 entries")
	p.write("XDEL stream 1-1")
	p.deleteRow(0, 1)
	p.click("Delete for good")
	p.sees("There is no entry 1-1 any more")
}

func testExpiry(p keyPage) {
	p.show("a", "SET a mine")
	p.setTTL("5000")
	p.sees("The key expires in")
	p.write("SET a theirs EX 3000")
	p.undo("Another client has changed the expiry")
	if ttl := p.other.Int("TTL a"); ttl < 0 {
		p.t.Errorf("their key has the TTL %d", ttl)
	}

	p.show("b", "SET b mine EX 1000")
	p.setTTL("")
	p.sees("no longer expires")
	p.write("SET b theirs")
	p.undo("from mine to theirs")
	p.write("SET b mine")
	p.later(2000 * time.Second)
	p.undo("The earlier time to live of the key has passed")
	p.other.Want("-1", "TTL b")

	p.show("c", "SET c v")
	p.write("EXPIRE c 7000")
	expiry := p.other.Try("PEXPIRETIME c")
	p.setTTL("900")
	p.sees("expiry from none to")
	p.other.Want(expiry, "PEXPIRETIME c")
	p.click("Set anyway")
	p.sees("The key expires in 15 min")
	p.undo("Change undone")
	p.other.Want(expiry, "PEXPIRETIME c")

	p.show("d", "SET d v")
	p.setTTL("0")
	p.sees("d is deleted")
	p.undo("Key restored")
	p.other.Want("v", "GET d")
}

// noise returns bytes that DUMP cannot compress.
func noise(n int) string {
	b := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(b)
	return string(b)
}

func testDeleteKey(p keyPage) {
	p.show("again", "SET again mine")
	p.click("Delete")
	p.sees("again is deleted")
	p.write("RPUSH again theirs")
	p.undo("This key already exists: it is a list")
	p.write("DEL again")
	p.undo("Key restored")
	p.other.Want("mine", "GET again")

	p.show("brief", "SET brief v EX 1000")
	p.click("Delete")
	p.sees("brief is deleted")
	p.later(2000 * time.Second)
	p.undo("The time to live of the key has passed")
	p.lacks("Key restored")

	p.show("grows", "SET grows small")
	p.sees("small")
	large := noise(6 << 20)
	p.other.Do("SET grows", large)
	p.click("Delete")
	p.sees("changed the value from small to")
	p.click("Delete anyway")
	p.sees("grows is deleted")
	p.undo("Key restored")
	if p.other.Do("GET grows").Text != large {
		p.t.Error("the restored string differs")
	}

	p.show("hash", "HSET hash f 1")
	p.write("HINCRBY hash f 1")
	p.click("Delete")
	p.sees("The value has changed since")
	p.click("Cancel")
	p.lacks("is deleted")
	p.write("DEL hash")
	p.click("Delete")
	p.sees("The key no longer exists")
	p.lacks("is deleted")

	// The answer to the deletion is lost, and then the request to undo it.
	p.show("cut", "SET cut v")
	p.eval(`(send => {
		let changes = 0;
		window.fetch = async (path, options) => {
			if (path !== 'change' || ++changes > 2) return send(path, options);
			if (changes === 1) await send(path, options);
			throw new TypeError('cut');
		};
	})(fetch)`)
	p.click("Delete")
	p.sees("cut may or may not be deleted", "The key does not exist")
	p.undo("Undo failed")
	p.undo("Key restored")
	p.other.Want("v", "GET cut")

	p.show("huge", "SETRANGE huge 20000000 x")
	p.click("Delete")
	p.sees("there is no Undo", "too large to keep")
	p.other.Want("1", "EXISTS huge")
	p.click("Delete for good")
	p.sees("huge is deleted")
	p.lacks("Undo")
}

// testOneDeletion deletes a large key that a trigger watches, and one that it protects.
func testOneDeletion(p keyPage) {
	p.other.Do("FUNCTION LOAD", `#!lua name=audit
redis.register_trigger{name = 'audit', prefix = 'doc:', callback = function(e)
  if redis.call('EXISTS', 'frozen') == 1 then return redis.error_reply('FROZEN no changes today') end
  redis.call('RPUSH', 'seen', e.key .. '=' .. redis.call('EXISTS', e.key))
end}`)
	p.other.Do("HSET doc:1 text", noise(300<<10))
	p.show("doc:1", "DEL seen", "SET frozen 1")
	p.click("Delete")
	p.sees("no changes today")
	p.write("DEL frozen")
	p.click("Delete")
	p.sees("doc:1 is deleted")
	p.other.Want("[seen]", "KEYS *")
	p.undo("Key restored")
	p.other.Want("[doc:1=0 doc:1=1]", "LRANGE seen 0 -1")
}

func testAddConflicts(p keyPage) {
	p.show("h", "HSET h a 1")
	p.click("Add field")
	p.press("f\tmine")
	p.write("HSET h f theirs")
	p.click("Add")
	p.sees("already exists, with the value theirs")
	p.write("DEL h")
	p.click("Add")
	p.sees("The key no longer exists")
	p.other.Want("0", "EXISTS h")
	p.write("HSET h a 1")
	p.click("Add")
	p.sees("The field is added")
	p.other.Want("mine", "HGET h f")
}

func testExactValues(p keyPage) {
	p.show("h", `HSET h bytes "\x00\xff" spelled '\x00\xff' void ""`)
	p.sees(`"\x00\xff"`, `"\\x00\\xff"`, `""`)
	p.edit(`\xfe\r\n`)
	p.click("Save")
	p.sees("bytes is changed")
	p.other.Want("\xfe\r\n", "HGET h bytes")

	p.open(p.url + "#/keys")
	p.click("New key")
	p.eval(`document.querySelectorAll('dialog .escapes input').forEach(box => box.click())`)
	p.press(`k\xff` + "\t\t" + `\x00`)
	p.click("Add")
	p.sees("String of 1 B", `"k\xff"`)
	p.other.Want("\x00", `GET "k\xff"`)

	p.show("j", `SET j '{"a":  1}'`)
	p.click("JSON")
	p.sees(`"{\"a\":  1}"`)
	p.show("z", "ZADD z 1700000000123 m")
	p.sees("1700000000123")
	p.show("array", "ARSET array 18446744073709551614 last", `EVAL "for i = 0, 99 do redis.call('ARSET', 'array', 3 * i, 'v' .. i) end" 0`)
	p.sees("101 values", "297", "v99")
	p.click("More")
	p.sees("18446744073709551614", "last")
	p.show("vectors", `VADD vectors VALUES 2 0.5 -2 <b>ann NOQUANT SETATTR '{"year":1999}'`)
	p.sees("1 vectors of 2 dimensions", "<b>ann", "0.5, -2", `"year": 1999`)
}

func testKeyPermissions(p keyPage) {
	// The page's user is default. The other client becomes an administrator.
	p.write("ACL SETUSER root on >secret ~* +@all", "AUTH root secret",
		"ACL SETUSER default resetkeys ~cart:* %R~price:* -@all +@read +@write +@connection -@dangerous")
	p.show("price:1", "HSET price:1 f v")
	p.lacks("Edit", "Delete", "Add field", "Time to live …")
	testEditDeleteUndo(p, "cart:1")
	p.show("cart:log", "XADD cart:log * f v")
	p.click("Delete")
	p.sees("there is no Undo, because you may not copy and restore it")
	p.click("Delete for good")
	p.sees("The key does not exist")
	p.open(p.url + "#/keys")
	p.sees("New key")
	p.write("ACL SETUSER default -@write")
	p.show("cart:1")
	p.open(p.url + "#/keys")
	p.sees("price:1")
	p.lacks("New key")
}

func testNoRawWriteToStructure(p keyPage) {
	p.show("lock:{a}", "FCALL lock_acquire 1 lock:{a} ann 600000")
	p.sees("Mutex", "Release", "String of")
	p.lacks("Edit", "Delete", "Time to live …")
}

// testEditDeleteUndo makes a conflict, an edit and a deletion, and undoes them.
func testEditDeleteUndo(p keyPage, key string) {
	p.show(key, "HSET "+key+" f old")
	p.edit("new")
	p.write("HSET " + key + " f theirs")
	p.click("Save")
	p.sees("from old to theirs")
	p.click("Overwrite")
	p.sees("f is changed")
	p.other.Want("new", "HGET "+key+" f")
	p.undo("Change undone")
	p.until(`document.querySelector('td.value .text')?.textContent === 'theirs'`)
	p.click("Delete")
	p.sees("The key does not exist")
	p.other.Want("0", "EXISTS", key)
	p.undo("Key restored")
	p.other.Want("theirs", "HGET "+key+" f")
}

func testKeyWritesInGroup(t *testing.T, browser context.Context, bin string) {
	c := proctest.NewCluster(t, bin, 3)
	urls := make([]string, 3)
	for i := range urls {
		port := proctest.FreePort(t)
		urls[i] = "http://127.0.0.1:" + port + "/console/"
		c.Start(t, i, "--set", "http-port="+port)
	}
	c.AwaitWhole(t)
	leader := c.Leader(t)
	other, follower := c.Dial(t, leader), (leader+1)%3
	testEditDeleteUndo(keyPage{newTab(t, browser), urls[leader], other}, "h")

	// A follower offers no write, and says where to make it.
	p := keyPage{newTab(t, browser), urls[follower], other}
	for _, mode := range []string{"auto", "standalone"} {
		c.Dial(t, follower).Do("CONFIG SET cluster-client-mode", mode)
		p.open("about:blank")
		p.show("h")
		p.sees("theirs", "use the console of the node "+c.Addrs[leader])
		p.lacks("Edit", "Delete")
	}

	// An Undo that its node can no longer make hands the value over.
	p = keyPage{newTab(t, browser), urls[leader], other}
	p.show("h")
	p.click("Delete")
	p.sees("The key does not exist")
	next := c.Dial(t, follower)
	next.Do("CONFIG SET cluster-client-mode cluster")
	other.Do("CLUSTER FAILOVER TO", next.Try("CLUSTER MYID"))
	p.sees("This node is a follower")
	p.undo("Use the console of the leader, " + c.Addrs[follower])
	p.eval(`(create => { URL.createObjectURL = blob => {
		blob.bytes().then(bytes => { window.saved = btoa(String.fromCharCode(...bytes)); });
		return create(blob);
	}; })(URL.createObjectURL)`)
	p.click("Download the old value")
	p.until("window.saved")
	dump, err := base64.StdEncoding.DecodeString(p.eval("saved"))
	if err != nil {
		t.Fatal(err)
	}
	next.Do("RESTORE h 0", string(dump))
	next.Want("theirs", "HGET h f")
}

// testShiftedList has a push that moves an equal value to the index that is being edited.
func testShiftedList(p keyPage) {
	p.show("twins", "RPUSH twins a b")
	p.edit("X")
	p.write("LPUSH twins a")
	p.click("Save")
	p.sees("changed the element 1 from b to a")
	p.other.Want("a", "LINDEX twins 0")
}
