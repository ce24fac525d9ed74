package console

import (
	"context"
	"flag"
	"net/http"
	"net/url"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
)

var livePictures = flag.String("live-pictures", "", "a `directory` for screenshots of the pages about live queries")

func (p *tab) livePicture(name string) {
	if *livePictures != "" {
		p.settled()
		p.picture(filepath.Join(*livePictures, name))
	}
}

func testLiveQueries(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	p.open(s.url + "#/live")
	p.sees("No client has subscribed")
	for _, query := range []string{`["lb_top",["lb:{chess}","lb:{chess}:info"],["10"]]`, `["lb_top",["lb:{chess}","lb:{chess}:info"],[10]]`,
		`["<b>gone",["<i>key"]]`} {
		c, err := respclient.Dial(t.Context(), s.Addr)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.Do("SUBSCRIBE", "__live__:"+query)
	}
	p.sees("lb:{chess} lb:{chess}:info 10", "<b>gone", "<i>key", "ERR Function not found", "Event-loop time")
	p.awaits(`[...document.querySelectorAll('[data-title=Subscribers]')].map(e => e.innerText).sort().join() === '1,2'`)
	p.livePicture("console.png")
	p.do(chromedp.EmulateViewport(390, 800))
	p.livePicture("console-phone.png")
}

// testBoardExample opens the page of examples/board twice. Both follow every score, also across a restart of evald.
func testBoardExample(t *testing.T, browser context.Context, bin string) {
	s, args, program := new(site), []string{"--dir", t.TempDir()}, filepath.Join(t.TempDir(), "board")
	if out, err := exec.Command("go", "build", "-o", program, "../../examples/board").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.start(t, bin, "127.0.0.1:"+proctest.FreePort(t), args)
	addr := "127.0.0.1:" + proctest.FreePort(t)
	cmd := proctest.Command(program, "-redis", s.Addr, "-addr", addr)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
	status := func(r *http.Response, err error) int {
		if err != nil {
			return 0
		}
		r.Body.Close()
		return r.StatusCode
	}
	submit := func(player, score string) {
		proctest.Await(t, "the score", func() bool {
			return status(http.PostForm("http://"+addr+"/players/"+player, url.Values{"score": {score}})) == http.StatusOK
		})
	}
	proctest.Await(t, "the example", func() bool { return status(http.Get("http://"+addr)) == http.StatusOK })
	player, spectator := newTab(t, browser), newTab(t, browser)
	shows := func(rows string) {
		t.Helper()
		for _, p := range []*tab{player, spectator} {
			p.awaits(`document.querySelector('tbody').innerText.replace(/\s+/g, ' ').trim() === '` + rows + "'")
		}
	}
	player.open("http://" + addr)
	spectator.open("http://" + addr + "/#all")
	shows("No scores yet.")
	player.press("\t<b>ann\t1500\r")
	shows("1 <b>ann 1500")
	submit("bob", "1720")
	shows("1 bob 1720 2 <b>ann 1500")
	s.Kill()
	s.start(t, bin, s.Addr, args)
	submit("cid", "1600")
	shows("1 bob 1720 2 cid 1600 3 <b>ann 1500")
	player.livePicture("board.png")
	spectator.dark(true)
	spectator.do(chromedp.EmulateViewport(390, 800))
	spectator.livePicture("board-phone.png")

	player.open("about:blank")
	spectator.open("about:blank")
	s.client.Await("[]", "PUBSUB LIVE")
}
