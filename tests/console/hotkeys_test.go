package console

import (
	"context"
	"fmt"
	"strings"
	"testing"
)

// testHotKeys checks that a dominant key is a problem only while the event loop is busy. The page gets a fixed sample and load.
func testHotKeys(t *testing.T, browser context.Context, s *site) {
	p := newTab(t, browser)
	p.open(s.url + "#/prompt")
	p.click("Command")
	p.awaits(`fetch('history').then(r => r.json()).then(({series}) => {
		const send = fetch, parse = JSON.parse;
		const sample = ['sample-ratio', 20, 'all-commands-all-slots-us', 200000, 'collection-start-time-unix-ms', Date.now(),
			'by-cpu-time-us', ['popular', 9000]];
		window.fetch = async (path, options) => options?.body?.includes('HOTKEYS') ? Response.json([[sample]]) : send(path, options);
		JSON.parse = text => {
			const snapshot = parse(text);
			if (snapshot?.point) snapshot.point[1 + series.indexOf('busy')] = window.loopLoad;
			return snapshot;
		};
		location.hash = '#/now';
		return true;
	})`)
	p.sees("popular")
	for _, tt := range []struct {
		load  float64
		warns bool
	}{{0.02, false}, {0.7, true}, {0.69, false}} {
		p.eval("window.loopLoad = %v", tt.load)
		p.awaits(fmt.Sprintf("import('./live.js').then(live => live.latest()?.point[2] === %v)", tt.load))
		findings := p.eval("document.querySelector('.findings').innerText")
		if got := strings.Contains(findings, "The key popular takes 90"); got != tt.warns {
			t.Errorf("warning at load %v = %v, want %v: %s", tt.load, got, tt.warns, findings)
		}
	}
}
