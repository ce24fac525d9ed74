package console

// An action hits what the user chose, once, and its message says what happened.

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

func TestActions(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	t.Run("Close", func(t *testing.T) { testClose(t, browser, newSite(t, bin)) })
	t.Run("CloseAfterRestart", func(t *testing.T) { testCloseAfterRestart(t, browser, bin) })
	t.Run("RowsStay", func(t *testing.T) { testRowsStay(t, browser, newSite(t, bin)) })
	t.Run("DeadLetter", func(t *testing.T) { testDeadLetterGone(t, browser, newSite(t, bin)) })
	t.Run("PastedLines", func(t *testing.T) { testPastedLines(t, browser, newSite(t, bin)) })
	t.Run("CutReply", func(t *testing.T) { testCutReply(t, browser, newSite(t, bin)) })
}

// named connects a client for each name.
func (s *site) named(names ...string) (list []*proctest.Conn) {
	for _, name := range names {
		c := s.Dial()
		c.Do("CLIENT SETNAME", name)
		list = append(list, c)
	}
	return list
}

func (s *site) count(text string) int { return strings.Count(s.client.Try("CLIENT LIST"), text) }

func testClose(t *testing.T, browser context.Context, s *site) {
	s.named("app-a", "app-b", "app-c")
	p := newTab(t, browser)
	p.open(s.url + "#/clients?filter=app-&sort=name")
	p.sees("app-c")
	at := p.click("Close")
	p.sees("is closed")
	p.away() // the next row takes the place of the first
	p.lacks("app-a")
	p.secondClick(at)
	if n := s.count("name=app-"); n != 2 {
		t.Errorf("%d clients are left after a double click, want 2", n)
	}

	p.eval(`window.closeB = document.querySelector('td .danger')`)
	s.do(t, "CLIENT KILL NAME app-b")
	p.eval("closeB.click()")
	p.sees("Nothing was closed")
}

func testCloseAfterRestart(t *testing.T, browser context.Context, bin string) {
	s := newSite(t, bin)
	id := s.named("before")[0].Int("CLIENT ID")
	p := newTab(t, browser)
	p.open(s.url + "#/clients?filter=before")
	p.sees("before", "Close")
	p.eval(`window.stale = document.querySelector('td .danger')`)
	s.Kill()
	p.sees("These figures are from")

	// The browser is cut off until another client has the id.
	p.eval(`(window.send = fetch, window.fetch = () => Promise.reject())`)
	s.start(t, bin, s.Addr, []string{"--in-memory", "--set", "http-port=" + s.port})
	other := s.client
	for other.Int("CLIENT ID") < id {
		other = s.Dial()
	}
	if other.Int("CLIENT ID") != id {
		t.Fatalf("no client has the id %d again", id)
	}
	p.eval("window.fetch = send")
	p.sees("Nothing matches the filter")
	p.lacks("These figures are from")
	p.eval("stale.click()")
	p.sees("Nothing was closed")
	other.Want("PONG", "PING")
}

func testRowsStay(t *testing.T, browser context.Context, s *site) {
	clients := s.named("app-a", "app-b", "app-c")
	p := newTab(t, browser)
	p.open(s.url + "#/clients?filter=app-")
	p.click("Name") // sorting does not stop the refresh
	s.named("app-d")
	p.sees("app-d")
	rows := func(want string) {
		t.Helper()
		p.awaits(fmt.Sprintf(`Promise.resolve([...document.querySelectorAll('tbody tr')]
			.map(r => r.cells[1].innerText + r.className).join() === %q)`, want))
	}
	p.hover("tbody tr")
	clients[0].Do("CLIENT SETNAME app-z")
	s.do(t, "CLIENT KILL NAME app-b")
	s.named("app-0")
	rows("app-z,app-bgone,app-c,app-d,app-0")
	if p.eval(`document.querySelector('.gone button').disabled`) != "true" {
		t.Error("a row that is gone still offers its action")
	}
	p.away()
	rows("app-0,app-c,app-d,app-z")
}

func testDeadLetterGone(t *testing.T, browser context.Context, s *site) {
	s.client.Do("FUNCTION LOAD", "#!lua name=mailer\nredis.register_consumer{name = 'outbox', prefix = 'mail', retries = 0, "+
		"callback = function() error('no') end}")
	s.client.Do("XADD mail * to", "")
	proctest.Await(t, "the dead letter", func() bool { return len(s.client.Do("TRIGGER DEAD outbox LIST").Elems) == 1 })
	p := newTab(t, browser)
	p.open(s.url + "#/triggers/outbox")
	p.sees(`to ""`)
	p.click("Drop")
	s.do(t, "TRIGGER DEAD outbox DROP")
	p.click("Drop")
	p.sees("no such dead letter")
	p.lacks("is dropped")
}

func testPastedLines(t *testing.T, browser context.Context, s *site) {
	s.do(t, "MSET old 1 keepme safe GET 1")
	p := newTab(t, browser)
	enter := func(lines string) {
		p.click("Command")
		p.paste(lines)
		p.press(kb.Enter)
	}
	p.open(s.url + "#/prompt")
	enter("DEL old\r\n\nGET keepme\n")
	p.sees("(integer) 1", `"safe"`)
	enter("SELECT 99\nDEL keepme")
	p.sees("no such database", "Not sent")
	s.client.Want("2", "EXISTS old keepme GET")

	enter("SELECT 2")
	p.sees("db2>")
	p.click("Clients")
	p.click("Prompt")
	enter("SET keepme other")
	p.sees("db2>", "SET keepme other\nOK")
	s.client.Want("safe", "GET keepme")

	enter("SELECT 0\nDEL keepme\nGET \"a")
	p.sees("Unbalanced")
	p.lacks("db0>")
	s.client.Want("safe", "GET keepme")
}

// testCutReply loses the reply of a command that has run. Chromium then sends the request again by itself.
func testCutReply(t *testing.T, browser context.Context, s *site) {
	proxy := tcpproxy.Start(t, "127.0.0.1:"+s.port, tcpproxy.Options{})
	p := newTab(t, browser)
	p.open("http://" + proxy.Addr + "/console/#/prompt")
	p.click("Command")
	p.press("PING" + kb.Enter)
	p.sees("PONG")
	s.do(t, "SET n 4710")
	proxy.CutAt("[4711]")
	p.press("INCR n" + kb.Enter)
	p.sees("may or may not have been made")
	s.client.Want("4711", "GET n")
}
