package console

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestChangeOfUser(t *testing.T) {
	t.Parallel()
	browser, s := newBrowser(t), newSite(t, proctest.Build(t))
	s.do(t, "ACL SETUSER root on >secret ~* +@all", "ACL SETUSER guest on >secret +ping", "ACL SETUSER default >strong")
	p := newTab(t, browser)
	login := func(user string) { p.login(user, "secret") }
	p.open(s.url)
	for _, leave := range []func(){func() { p.click("Log out") }, func() { s.do(t, "ACL SETUSER root off") }} {
		login("root")
		p.sees(" · up ")
		p.eval("window.leftBehind = true")
		leave()
		login("guest")
		p.sees("requires permission to run INFO")
		if text := p.text(); strings.Contains(text, " · up ") || p.eval("window.leftBehind") != "undefined" {
			t.Fatalf("the page keeps the state of the previous user: %.300s", text)
		}
		p.click("Log out")
	}

	login("guest")
	p.sees("Log out")
	ctx, cancel := chromedp.NewContext(p.ctx) // with the same cookies
	defer cancel()
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	other := &tab{t, ctx}
	other.open(s.url)
	other.sees("Log out")
	other.click("Log out")
	p.sees("Its permissions apply")
}
