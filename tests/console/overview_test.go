package console

// The overview and the functions' pages show what is true: in an outage, during a long script, and while profiling.

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/tcpproxy"
	"github.com/evald/evald/tests/testutil/testwait"
)

const healthy, outage = "No problems detected", "The server is not responding"

func TestOverview(t *testing.T) {
	t.Parallel()
	browser, bin := newBrowser(t), proctest.Build(t)
	for name, test := range map[string]func(*testing.T, context.Context, *site){
		"StoppedServer": testStoppedServer, "BrowserPartition": testBrowserPartition, "PreemptedScript": testPreemptedScript,
		"BusyFunction": testBusyFunction, "Memory": testMemory, "HotKeyLinks": testHotKeyLinks, "KeywordNames": testKeywordNames,
		"Profiling": testProfiling,
	} {
		t.Run(name, func(t *testing.T) { test(t, browser, newSite(t, bin, "--in-memory")) }) // the host's disk may be a finding
	}
}

// keepWriting has another client write until the test ends, whatever becomes of the server.
func keepWriting(t *testing.T, addr string) {
	client, done := proctest.DialClient(t, addr), make(chan struct{})
	go func() {
		defer close(done)
		for t.Context().Err() == nil {
			client.Do("INCR", "writes")
			time.Sleep(testwait.Workload(20 * time.Millisecond))
		}
	}()
	t.Cleanup(func() { client.Close(); <-done })
}

// showsNo fails if the page shows a text now.
func (p *tab) showsNo(text string) {
	p.t.Helper()
	if got := p.text(); strings.Contains(got, text) {
		p.t.Errorf("the page shows %q: %.2000s", text, got)
	}
}

// chart returns an expression for the text of a chart.
func chart(title string) string {
	return fmt.Sprintf(`(document.querySelector('svg[aria-label=%q]')?.closest('section').innerText ?? '')`, title)
}

func (p *tab) marksOld(want bool) {
	p.t.Helper()
	p.awaits(fmt.Sprintf("(document.body.classList.contains('old') === %v)", want))
}

func testStoppedServer(t *testing.T, browser context.Context, s *site) {
	keepWriting(t, s.Addr)
	p := newTab(t, browser)
	p.open(s.url)
	p.sees(healthy)
	s.Kill()
	p.sees(outage+". Its health is unknown", "the last contact was at")
	p.showsNo(healthy)
	p.click("Prompt") // a view that loads nothing
	p.sees("db0>")
	p.marksOld(true)
	p.click("Overview")
	p.sees("Its health is unknown")
	p.showsNo(healthy)
	s.Restart()
	p.sees(healthy)
	p.marksOld(false)
	p.showsNo(outage)
	p.awaits(`document.querySelector('.chart path').getAttribute('d')`)
}

// testBrowserPartition has connections that neither end nor carry data.
func testBrowserPartition(t *testing.T, browser context.Context, s *site) {
	keepWriting(t, s.Addr)
	proxy := tcpproxy.Start(t, "127.0.0.1:"+s.port, tcpproxy.Options{})
	p := newTab(t, browser)
	p.open("http://" + proxy.Addr + "/console/")
	p.sees(healthy)
	proxy.Pause()
	p.sees(outage + ". Its health is unknown")
	p.showsNo(healthy)
	p.showsNo("event loop has been busy")
	p.marksOld(true)
	proxy.Resume()
	p.sees(healthy)
	p.marksOld(false)
}

func testPreemptedScript(t *testing.T, browser context.Context, s *site) {
	const script = "redis.call('SET',KEYS[1],'x') while true do end"
	keepWriting(t, s.Addr)
	s.do(t, "SET hot before", "ACL SETUSER watcher on >w +info")
	caller := s.Dial()
	caller.Do("CLIENT SETNAME nightly")
	caller.Send("EVAL", script, "1", "hot")
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("Running for", "Called by nightly at 127.0.0.1:", "as user default", "The event loop is busy")
	p.showsNo(healthy)
	p.showsNo("No function or script ran")
	s.client.WantMatch(`name=nightly age=[1-9]\d* idle=0 `, "CLIENT LIST")

	watcher := newTab(t, browser)
	watcher.open(s.url + "#/prompt")
	watcher.sees(" · up ")
	watcher.awaits(`import('./api.js').then(api => (api.login('watcher', 'w'), location.hash = '#/now'))`)
	watcher.sees("watcher", "s: a script.")
	watcher.showsNo("nightly")
	watcher.showsNo("Kill")

	// While the dialog is open, that call ends and the same script is called again.
	p.click("Kill …")
	p.sees("its writes are rolled back")
	s.do(t, "SCRIPT KILL FORCE")
	caller.WantNext("...killed...")
	caller.Send("EVAL", script, "1", "hot")
	s.client.Await("BUSY...", "FUNCTION STATS")
	p.click("Kill it")
	p.sees("Nothing was killed")
	s.client.Want("BUSY...", "FUNCTION STATS")

	p.awaits(fmt.Sprintf(`import('./live.js').then(live => live.latest()?.point[0] > %d && live.latest().findings[0]?.run)`,
		time.Now().UnixMilli()))
	p.click("Kill …")
	p.click("Kill it")
	p.sees("None of its writes remain")
	caller.WantNext("...killed...")
	s.client.Want("before", "GET hot")
	p.awaits("!document.querySelector('.running li')")
}

// testBusyFunction opens the page while every other command gets BUSY.
func testBusyFunction(t *testing.T, browser context.Context, s *site) {
	s.do(t, "CONFIG SET script-concurrency no busy-reply-threshold 100")
	s.client.Do("FUNCTION LOAD",
		"#!lua name=l\nredis.register_function('spin', function(k) redis.call('SET', k[1], 1) while true do end end)")
	caller := s.Dial()
	caller.Send("FCALL spin 1 hot")
	s.client.Await("BUSY...", "INCR writes")
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("s: spin.", "The event loop is busy")
	p.click("Kill …")
	p.click("Kill it")
	p.sees("Killed spin")
	caller.WantNext("...killed...")
	s.client.Want("0", "EXISTS hot")
}

func testMemory(t *testing.T, browser context.Context, s *site) {
	keepWriting(t, s.Addr)
	s.do(t, "CONFIG SET maxmemory 512mb")
	s.client.Do("EVAL", "local t = {} for i = 1, 100 do t[i] = string.rep('x', 2^20) .. i end return #t", "0")
	ended := time.Now().UnixMilli()
	p := newTab(t, browser)
	p.open(s.url)
	p.awaits(fmt.Sprintf(`import('./live.js').then(live => live.latest()?.point[0] > %d)`, ended))
	p.awaits(chart("Memory") + ".includes('max 512 MB')")
	if got := p.eval("%s", chart("Memory")); !proctest.Matches(got, "Memory\n... MB\nmax 512 MB\nRSS ...") {
		t.Errorf("the memory chart shows %q, want used_memory first", got)
	}
	scripts := p.eval(`[...document.querySelectorAll('.legend span')].find(e => e.textContent.startsWith('scripts')).textContent`)
	if mb, _ := strconv.ParseFloat(strings.Fields(scripts)[1], 64); strings.HasSuffix(scripts, "MB") && mb > 10 {
		t.Errorf("after the script's end, the page shows %q", scripts)
	}
}

// testHotKeyLinks has keys outside of database 0, one of which has a number as its name.
func testHotKeyLinks(t *testing.T, browser context.Context, s *site) {
	s.do(t, "SET other 1", "SELECT 3", "SET 7 x", "SETRANGE large 8000000 x", "HOTKEYS START METRICS 1 CPU", "GET 7")
	for range 20 {
		s.do(t, "BITCOUNT large")
	}
	s.do(t, "HOTKEYS STOP")
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("large")
	if got := p.eval(`[...document.querySelectorAll('#hot a')].map(a => a.hash)`); got != "#/keys/3/large,#/keys/3/7" {
		t.Errorf("the hot keys link to %s, want large and 7 in database 3", got)
	}
}

func testKeywordNames(t *testing.T, browser context.Context, s *site) {
	names := []string{"reset", "report", "on", "off", "status", "constructor", "__proto__"}
	library := "#!lua name=reset\n"
	for _, name := range names {
		library += fmt.Sprintf("redis.register_function('%s', function() error('%[1]s broke') end)\n", name)
	}
	s.client.Do("FUNCTION LOAD", library)
	p := newTab(t, browser)
	for _, name := range names {
		s.client.Want("...broke...", "FCALL", name, "0")
		p.open(s.url + "#/functions/" + name)
		p.sees(name+" broke once", "Calls\n1\n", "Edit reset", "Profile lines", "Record failures")
	}
	p.press("gf")
	p.sees("Error log", "__proto__")
	if got := p.eval(`[...document.querySelectorAll('.table tbody tr')].filter(r => r.cells[1].innerText === 'reset'
		&& r.cells[3].innerText === '1').length`); got != strconv.Itoa(len(names)) {
		t.Errorf("%s functions are listed with their call, want %d: %s", got, len(names), p.text())
	}
}

func testProfiling(t *testing.T, browser context.Context, s *site) {
	keepWriting(t, s.Addr)
	s.client.Do("EVAL", "for i = 1, 30000 do redis.call('RPUSH', 'list', 'item' .. i) end", "0")
	s.client.Do("FUNCTION LOAD", "#!lua name=l\nredis.register_function('sum', function(keys)\nlocal s = 0\n"+
		"for i = 1, 5000 do s = s + i % 7 end\nredis.call('LRANGE', keys[1], 0, -1)\nreturn s end)")
	p, colleague := newTab(t, browser), newTab(t, browser)
	p.open(s.url + "#/functions/sum")
	s.do(t, "CONFIG SET slowlog-log-slower-than 0 slowlog-max-len 100000")
	p.click("Profile lines")
	p.sees("Stop profiling")
	s.client.Want("...PROFILE sum ON IDLE 90...", "SLOWLOG GET -1") // so it also ends if the page is closed
	s.do(t, "FCALL sum 1 list")
	p.awaits(`document.querySelector('.time.hot + code')?.textContent.includes('LRANGE')`)
	colleague.open(s.url + "#/functions")
	colleague.sees("profiling")
	colleague.click("sum")
	colleague.sees("Stop profiling")
	colleague.press("gp") // it has not started the profile, so that stays on
	colleague.settled()
	s.do(t, "SCRIPT PROFILE sum REPORT")
	p.press("gf")
	s.client.Await("ERR Profiling of this script is off", "SCRIPT PROFILE sum REPORT")
}
