package console

import (
	"context"
	"strings"
	"testing"
)

// testReconnect checks that only silence counts as an outage. The server ends the stream of snapshots every minute, which a browser reports
// as an error.
func testReconnect(t *testing.T, browser context.Context, s *site) {
	const outage = "The server is not responding"
	p := newTab(t, browser)
	p.open(s.url)
	p.awaits(`import('./live.js').then(live => !!live.listen(() => {
		const stream = window.event?.target;
		if (!(stream instanceof EventSource)) return;
		stream.dispatchEvent(new Event('error'));
		window.afterError = document.body.innerText;
		stream.close();
	}))`)
	p.awaits("!!window.afterError")
	if strings.Contains(p.eval("window.afterError"), outage) {
		t.Errorf("the page says %q right after a snapshot", outage)
	}
	p.sees(outage)
}
