package console

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

const gala = "shop:q:{gala}:ready shop:q:{gala}:delayed shop:q:{gala}:leased shop:q:{gala}:body shop:q:{gala}:dead"

// sellTickets gives a server the library and data of examples/tickets, with a dead job and other prefixed and named instances.
func sellTickets(t *testing.T, s *site) (source string) {
	t.Helper()
	text, err := os.ReadFile("../../examples/tickets/tickets.lua")
	if err != nil {
		t.Fatal(err)
	}
	s.client.Do("FUNCTION LOAD", string(text))
	s.do(t, "FCALL tickets_open 1 shop:show:{gala} gala 870", "FCALL queue_add 5 "+gala+" bounced 0 0 1 ann@example",
		"FCALL queue_lease 5 "+gala+" 1 600000", "FCALL queue_nack 5 "+gala+" bounced 1 0")
	for _, seat := range []string{"1", "2", "3"} {
		s.do(t, "FCALL tickets_buy@order-"+seat+" 8 shop:show:{gala} shop:seat:{gala}:"+seat+" "+gala+" shop:q:{gala}:wake gala "+seat+
			" ann@example.com")
	}
	s.do(t, "FCALL queue_lease 5 "+gala+" 1 600000", "FCALL rl_gcra 1 shop:rl:buy:gcra:{ann} 5 1 600000 2",
		"FCALL lock_acquire 1 shop:lock:{report} host-1 600000",
		"FCALL sess_create 2 shop:sess:admin:{ann}:s1 shop:sess:admin:{ann}:idx s1 1800000 86400000 5 oldest name Ann")
	return string(text)
}

// testApplication looks at the ticket shop as its on-call engineer would.
func testApplication(t *testing.T, browser context.Context, s *site) {
	s.do(t, "CONFIG SET slowlog-log-slower-than 0")
	source := sellTickets(t, s)
	s.do(t, "CONFIG SET slowlog-log-slower-than -1")
	get := func(want string, command ...string) {
		t.Helper()
		s.client.Want(want, "", command...)
	}
	p := newTab(t, browser)
	p.open(s.url + "#/uses?rule=other+gcra+99+1+600000;buy+gcra+5+1+600000")
	p.sees("shop:gala\t2\t0\t1\t1", "shop:report\thost-1", "shop:buy:gcra:ann", "4 of 6", "shop:admin:ann")
	p.click("Retry")
	p.sees("bounced is queued", "shop:gala\t3\t0\t1\t0")

	p.open(s.url + "#/slow")
	p.click("tickets_buy@order-3")
	p.sees("Sells a seat", "register_function") // the page moves until the source is shown
	p.click("Prefix")
	p.press("shop\tgala\t7\tbob@example.com")
	p.click("Run for real")
	p.sees("tickets_buy has run")
	get("bob@example.com", "GET", "shop:seat:{gala}:7")
	p.click("customer")
	p.press("x")
	p.click("Run for real")
	p.sees("TAKEN the seat is sold", "declared error")
	p.click("Functions")
	p.sees("Error log", "TAKEN the seat is sold")
	const red = "document.querySelectorAll('main .tag.bad, .message:not(.declared)').length"
	if n := p.eval(red); n != "0" {
		t.Errorf("a declared error is red in %s places", n)
	}
	s.client.Try("FCALL tickets_left 0") // fails: its key is missing
	p.open(s.url + "#/functions?sort=name")
	p.awaits(red + " === 2")

	p.open(s.url + "#/library/tickets")
	p.sees("This is loaded")
	p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('.editor textarea').focus()"))
	p.eval("(e => { e.value = %q; e.dispatchEvent(new Event('input')); })(document.activeElement)",
		strings.Replace(source, "'tickets_left'", "'tickets_unsold'", 1))
	p.click("Load")
	p.sees("can break running callers")
	get("866", "FCALL", "tickets_left", "1", "shop:show:{gala}")
	p.click("Accept and load")
	p.sees("tickets is loaded")
	get("866", "FCALL", "tickets_unsold", "1", "shop:show:{gala}")
}
