package console

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
)

// testTriggers lists a registration, and retries its dead letter.
func testTriggers(t *testing.T, browser context.Context, s *site) {
	s.client.Do("FUNCTION LOAD", "#!lua name=mailer\nredis.register_consumer{name = 'outbox', "+
		"prefix = 'mail', retries = 0, callback = function(e) redis.call('INCR', 'sent') end}\n"+
		"redis.register_cron{name = 'digest', schedule = '0 0 29 2 *', callback = function() end}")
	s.do(t, "SET sent none")
	s.do(t, "XADD mail * to <b>ann"+strings.Repeat("W", 300))
	proctest.Await(t, "the dead letter", func() bool { return len(s.client.Do("TRIGGER DEAD outbox LIST").Elems) == 1 })
	p := newTab(t, browser)
	p.open(s.url + "#/triggers")
	p.sees("outbox", "consumer", "mailer")
	p.click("Pause")
	p.sees("paused", "Next run")
	if marked := p.eval("[...document.querySelectorAll('main tbody tr')].map(r => r.className)"); marked != "warn,bad" {
		t.Errorf("the rows are marked %s", marked)
	}
	p.click("Overview")
	p.sees("1 dead letter to retry or drop, from outbox.", "Paused: digest.")
	p.open(s.url + "#/triggers")
	p.click("Resume")
	p.awaits(`/^in \d+ /.test(document.querySelector('[data-title="Next run"]')?.innerText)`)
	p.do(chromedp.EmulateViewport(390, 800))
	if p.eval("(e => e.scrollWidth > e.clientWidth)(document.querySelector('main .scroll'))") != "false" {
		t.Error("on a phone, the dead letters are out of view")
	}
	p.do(chromedp.EmulateViewport(1280, 800))
	p.click("Show 1")
	p.sees("<b>ann", "not an integer")
	if p.eval("(e => e.scrollWidth > e.clientWidth)(document.querySelector('main .scroll'))") != "false" {
		t.Error("a long value pushes the buttons out of view")
	}
	s.do(t, "DEL sent")
	p.click("Retry")
	p.away()
	p.sees("No dead letters.")
	s.client.Want("1", "GET sent")

	// One letter more than a page holds.
	s.do(t, "SET sent none")
	for i := range 51 {
		s.do(t, fmt.Sprintf("XADD mail * to user%d.", i))
	}
	proctest.Await(t, "the dead letters", func() bool { return len(s.client.Do("TRIGGER DEAD outbox LIST").Elems) == 51 })
	p.open(s.url + "#/triggers/outbox/0")
	p.sees("user0.", "user49.")
	p.click("Newer")
	p.sees("user50.", "Oldest")
	if rows := p.eval("document.querySelectorAll('main tbody tr').length"); rows != "1" {
		t.Errorf("the second page has %s rows", rows)
	}
}
