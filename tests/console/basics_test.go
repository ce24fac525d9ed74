package console

import (
	"context"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"
)

func testPrompt(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	p.open(s.url + "#/prompt")
	p.click("Command")
	for _, step := range [][2]string{
		{`set 'a b' "<b>\x41\xff"`, "OK"}, {`get "a b"`, `<b>A\xff`}, {"incrby n 617", "617"}, {kb.ArrowUp, "1234"},
		{`get "a`, "Unbalanced"}, {"multi", "cannot send MULTI"}, {"llen n", "WRONGTYPE"},
		{"select 99", "no such database"}, {"select 2", "db2>"}, {"get n", "nil"},
	} {
		p.eval("document.activeElement.select()") // a line that cannot be read stays there
		p.press(step[0] + kb.Enter)
		p.sees(step[1])
	}
}

func testAddAndSearch(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	fill := func(button, keys, shown string) {
		t.Helper()
		p.click(button)
		p.press(keys + "\t" + kb.Enter)
		p.sees(shown)
	}
	for _, c := range []struct{ kind, first, second, more string }{
		{"hash", "f\tPin", "g\tpins", "'hset','hash',i,'hay'"},
		{"list", "Pin", "pins", "'lpush','list','hay'"},
		{"set", "Pin", "pins", "'sadd','set','hay'..i"},
		{"zset", "0\tPin", "0\tpins", "'zadd','zset',i,'hay'..i"},
		{"stream", "f\tPin", "f\tpins", "'xadd','stream','*','f','hay'"},
	} {
		p.open(s.url + "#/keys")
		fill("New key", c.kind+"\t"+c.kind+"\t"+c.first, "Pin")
		s.client.Do("EVAL", "for i = 1, 300 do redis.call("+c.more+") end", "0")
		fill("Add", c.second, "302 ")
		p.click("Search in")
		p.press("pin" + kb.Enter)
		p.awaits(`Promise.resolve(document.querySelectorAll('tbody tr').length === 2)`)
		p.sees("Pin", "pins")
	}
	p.open(s.url + "#/keys/0/hash")
	fill("Add field", "f\tx", "field already exists")
	p.click("Cancel")
	p.open(s.url + "#/keys")
	fill("New key", "list\tl\tx", "key already exists")
	p.click("Cancel")
	fill("New key", "s\t\tx", "String of 1")
}

func testMessagePack(t *testing.T, browser context.Context, s *site) {
	s.do(t, `EVAL redis.call('hset','h','lua',cmsgpack.pack({a={-1,-300,70001,0.1,1.5,true,'<b>é'}})) 0`,
		"HSET h wide \xdc\x00\x03\xcf"+strings.Repeat("\xff", 8)+"\xc4\x01\x07\xd4\x05\x01",
		"HSET h short \xdd\xff\xff\xff\xff\x01 long \x91\x01\x02 deep "+strings.Repeat("\x91", 99)+"\x03")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/h")
	p.sees(`"a": [`, "-1,", "-300,", "70001,", "0.1,", "1.5,", "true,", `"<b>é"`, "18446744073709551615", "bin(0x07)",
		"ext5(0x01)", `\xdd\xff`, `\x91\x01\x02`, `\x91\x03`)
	p.click("MessagePack")
	p.sees(`\x81\xa1a`)
}

// testMovingButton checks the click helper with a button that moves after it has been located.
func testMovingButton(t *testing.T, browser context.Context) {
	p := newTab(t, browser)
	p.open(`data:text/html,<button onclick="this.after('wrong')" hidden>Gone</button><button onclick="this.after('clicked')">Move</button>`)
	p.eval(`document.body.lastChild.scrollIntoView = () => queueMicrotask(() => { document.body.firstChild.hidden = false; })`)
	p.click("Move")
	p.sees("clicked")
	if strings.Contains(p.text(), "wrong") {
		t.Error("the click that missed has reached another button")
	}
}
