package console

import (
	"context"
	"testing"
)

// testOvertakenSearch types more while the first request of a search is pending. Two scans that shared a cursor would use up the budget
// twice as fast, and stop at "Scan more".
func testOvertakenSearch(t *testing.T, browser context.Context, s *site) {
	s.do(t, "MSET ab 1 c 2")
	p := newTab(t, browser)
	p.open(s.url + "#/keys")
	p.sees("2 of 2 keys")
	p.eval(`(() => {
		const send = fetch;
		Object.assign(window, {held: [], scans: 0, async fetch(path, options) {
			const body = await new Response(options?.body).text();
			if (body.includes('SCAN')) scans++;
			const response = await send(path, options);
			if (body.includes('DBSIZE')) await new Promise(release => held.push(release));
			return response;
		}});
	})()`)
	p.click("Search keys")
	p.press("a")
	p.awaits("(held.length === 1)")
	p.press("b")
	p.awaits("(held.length === 2)")
	p.eval("held.forEach(release => release())")
	p.sees("1 of 2 keys")
	if got := p.eval("scans"); got != "1" {
		t.Errorf("got %s scans, want 1", got)
	}
}
