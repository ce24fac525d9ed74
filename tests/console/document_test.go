package console

import (
	"context"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// testDocument edits a member of a large JSON document.
func testDocument(t *testing.T, browser context.Context, s *site) {
	const old = `{"id":1234567890123456789,"2":[],"1":1.0}`
	s.do(t, `JSON.SET doc $ {"<b>\"]":`+old+`,"list":[`+strings.Repeat("12345,", 3999)+"0]}")
	p := newTab(t, browser)
	expect := func(shown, stored string) {
		t.Helper()
		p.sees(shown)
		s.client.Want(stored, "JSON.GET doc .*")
	}
	save := func(text string) {
		p.do(chromedp.Evaluate[chromedp.Void]("document.querySelector('td textarea').select()"))
		p.press(text)
		p.click("Save")
	}
	p.open(s.url + "#/keys/0/doc")
	p.click("list")
	p.sees("4,000 elements", "12345")
	p.click("Root")
	p.click(`<b>"]`)
	p.sees(`"id": 1234567890123456789`)
	p.click("Edit")
	save("[1,")
	expect("line 1 column 4", old)
	save("[ 1.50 ]")
	expect("is changed", "[1.5]")
	p.click("Undo")
	expect("Change undone", old)
	p.sees(`"1": 1.0`)
	p.click("Edit")
	s.do(t, "JSON.SET doc $.* 7")
	save("8")
	expect("Another client has changed", "7")
}
