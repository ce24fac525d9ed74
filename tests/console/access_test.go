package console

// Who may see and do what, and when a session ends.

import (
	"context"
	"log/slog"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/security"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/evald/evald/server"
	"github.com/evald/evald/server/console"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
)

func TestAccess(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	t.Run("Selectors", func(t *testing.T) { testSelectors(t, browser, newSite(t, bin)) })
	t.Run("Offers", func(t *testing.T) { testOffers(t, browser, newSite(t, bin)) })
	t.Run("LogoutWhileCut", func(t *testing.T) { testLogoutWhileCut(t, browser, newSite(t, bin)) })
	t.Run("IdleExpiry", func(t *testing.T) { testIdleExpiry(t, browser) })
	t.Run("RemoteTLS", func(t *testing.T) { testRemoteTLS(t, browser, bin) })
}

func testSelectors(t *testing.T, browser context.Context, s *site) {
	s.client.Do("ACL SETUSER sly on >secret -@all +ping", "(~* &* +@all)")
	p := newTab(t, browser)
	p.open(s.url + "#/users?filter=sly")
	p.sees("-@all +ping\n(1) +@all", "none\n(1) ~*", "none\n(1) &*")
}

func testOffers(t *testing.T, browser context.Context, s *site) {
	s.load("A", "B")
	s.client.Do("FUNCTION LOAD",
		"#!lua name=jobs\nredis.register_cron{name = 'digest', schedule = '0 0 29 2 *', callback = function() end}")
	s.do(t, "ACL SETUSER root on >secret ~* +@all", "ACL SETUSER default >strong", "ACL SETUSER viewer on >secret ~* +@read +client|list "+
		"+slowlog|get +trigger|list +function|list +function|versions +script|stats +script|show")
	for _, user := range []string{"root", "viewer"} {
		p := newTab(t, browser)
		p.open(s.url + "#/prompt")
		p.login(user, "secret")
		for _, view := range [][]string{{"clients", "Last command", "Close"}, {"slow", "Duration", "Clear the log"},
			{"triggers", "digest", "Pause"}, {"library/lib", "This is loaded", "Load", "Roll back"},
			{"functions/say", "redis.register_function", "Run for real", "Dry run"}} {
			p.open(s.url + "#/" + view[0])
			p.sees(view[1])
			if user == "root" {
				p.sees(view[2:]...)
			} else {
				p.lacks(view[2:]...)
			}
		}
	}
}

func testLogoutWhileCut(t *testing.T, browser context.Context, s *site) {
	s.do(t, "ACL SETUSER root on >secret ~* +@all", "ACL SETUSER default >strong")
	proxy := tcpproxy.Start(t, "127.0.0.1:"+s.port, tcpproxy.Options{})
	url := "http://" + proxy.Addr + "/console/#/users"
	p := newTab(t, browser)
	p.open(url)
	for _, closesTab := range []bool{false, true} {
		p.login("root", "secret")
		p.sees("Recent ACL denials")
		proxy.CutAt("POST /console/logout")
		p.click("Log out")
		p.sees("You are still logged in")
		p.lacks("Its permissions apply", "Recent ACL denials")
		if closesTab {
			p.open("about:blank")
		}
		proxy.Heal()
		if closesTab {
			p.open(url)
		}
		p.sees("Its permissions apply")
		p.awaits("fetch('session').then(r => r.status === 401)")
		proctest.Await(t, "the end of the session's connections", func() bool { return s.count("user=root") == 0 })
	}
}

func testIdleExpiry(t *testing.T, browser context.Context) {
	s, err := server.New(server.Options{Addr: "none", Dir: t.TempDir(), Guest: true})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.Close()
	admin := proctest.NewConn(t, "evald", s.Dial())
	admin.Do("ACL SETUSER default >secret")
	var hours atomic.Int64
	c := console.New(console.Options{Log: slog.New(slog.DiscardHandler),
		Now: func() time.Time { return time.Now().Add(time.Duration(hours.Load()) * time.Hour) }})
	c.Show(s)
	web := httptest.NewServer(c)
	defer web.Close()
	defer c.Close()

	p := newTab(t, browser)
	p.open(web.URL + "/console/#/prompt")
	p.login("default", "secret")
	for _, n := range []string{"1", "2"} { // each request begins the 12 hours again
		p.click("Command")
		hours.Add(11)
		p.press("INCR n" + kb.Enter)
		p.sees("(integer) " + n)
	}
	p.press("INCR n")
	hours.Add(13)
	p.sees("Your session has expired")
	p.awaits("fetch('session').then(r => r.status === 401)")
	admin.Want("2", "GET n")
	p.login("default", "secret")
	p.click("Command") // what was typed is still there
	p.press(kb.Enter)
	p.sees("(integer) 3")
}

func testRemoteTLS(t *testing.T, browser context.Context, bin string) {
	remoteTab := func() *tab { // a proxy's header makes a browser remote
		p := newTab(t, browser)
		_, err := chromedp.Call(p.ctx, network.SetExtraHTTPHeaders,
			network.SetExtraHTTPHeadersParams{Headers: network.Headers{"X-Forwarded-For": "192.0.2.1"}})
		if err == nil {
			_, err = chromedp.Call(p.ctx, security.SetIgnoreCertificateErrors, security.SetIgnoreCertificateErrorsParams{Ignore: true})
		}
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	p := remoteTab()
	p.open(newSite(t, bin).url)
	p.sees("Remote access to the console requires TLS")

	args := []string{"--set", "http-tls=yes", "--set", "protected-mode=no"}
	for name, value := range certtest.New(t).Parameters() {
		args = append(args, "--set", name+"="+value)
	}
	s := newSite(t, bin, args...)
	s.do(t, "ACL SETUSER ann on >secret ~* +@all")
	p.open("https://127.0.0.1:" + s.port + "/console/#/prompt")
	p.login("default", "any")
	p.sees("remote access requires one")
	p.login("ann", "secret")
	p.sees(" · up ")
	p.click("Command")
	p.press("SET k remote" + kb.Enter)
	p.sees("SET k remote\nOK")
	s.client.Want("remote", "GET k")
	p.click("Log out")
	p.sees("Its permissions apply")
	p.awaits("fetch('session').then(r => r.status === 401)")
}
