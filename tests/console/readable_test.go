package console

import (
	"fmt"
	"net/url"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
)

// faint returns the texts of a page whose colour is too close to what lies behind them (WCAG 2, level AA), "wide" if the page
// is wider than the window, and "clipped" if a part of the menu or of a table is out of view.
const faint = `(() => {
	const canvas = document.createElement('canvas').getContext('2d', {willReadFrequently: true}), known = {};
	const parse = colour => known[colour] ??= (() => {
		canvas.clearRect(0, 0, 1, 1);
		canvas.fillStyle = colour;
		canvas.fillRect(0, 0, 1, 1);
		const [r, g, b, a] = canvas.getImageData(0, 0, 1, 1).data;
		return [r, g, b, a / 255];
	})();
	const behind = element => {
		const layers = [];
		for (let e = element; e; e = e.parentElement) {
			const c = parse(getComputedStyle(e).backgroundColor);
			layers.push(c);
			if (c[3] === 1) break;
		}
		return layers.reduceRight((under, [r, g, b, a]) => [r, g, b].map((v, i) => v * a + under[i] * (1 - a)), [255, 255, 255]);
	};
	const light = c => c.slice(0, 3).map(v => v / 255).map(v => v <= .03928 ? v / 12.92 : ((v + .055) / 1.055) ** 2.4)
		.reduce((sum, v, i) => sum + v * [.2126, .7152, .0722][i], 0);
	const found = new Set(), walk = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
	for (let node; node = walk.nextNode();) {
		const e = node.parentElement, style = getComputedStyle(e), size = parseFloat(style.fontSize);
		if (!node.data.trim() || !e.checkVisibility() || e.closest(':disabled, script, textarea')) continue;
		const [a, b] = [light(parse(style.color)), light(behind(e))].sort((x, y) => y - x), ratio = (a + .05) / (b + .05);
		if (ratio < (size >= 24 || size >= 18.6 && style.fontWeight >= 700 ? 3 : 4.5)) found.add(e.className + ' ' + node.data.trim().slice(0, 30) + ' ' + ratio.toFixed(2));
	}
	if ([...document.querySelectorAll('nav, .scroll')].some(e => e.scrollWidth > e.clientWidth)) found.add('clipped');
	if (document.documentElement.scrollWidth > innerWidth) found.add('wide');
	return [...found].join('; ');
})()`

// TestReadable looks at every view by day and by night, on a screen and on a phone.
func TestReadable(t *testing.T) {
	t.Parallel()
	browser := newBrowser(t)
	s := newSite(t, proctest.Build(t))
	openShop(t, s)
	sellTickets(t, s)
	p := newTab(t, browser)
	p.open(s.url)
	p.sees("Sample again")
	for _, view := range []string{"now", "functions", "functions/coupons_take", "functions/tickets_buy", "library/coupons", "keys",
		"keys/0/lb%3A%7Bchess%7D", "keys/0/orders", "uses", "cluster", "slow", "clients", "users"} {
		p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("location.hash = %q", "#/"+view)))
		if view == "uses" {
			p.sees("Locks held")
		}
		p.settled()
		for _, width := range []int64{1280, 390} {
			p.do(chromedp.EmulateViewport(width, 800))
			for _, dark := range []bool{false, true} {
				p.dark(dark)
				if *pictures != "" && !dark {
					p.picture(filepath.Join(*pictures, fmt.Sprintf("%s-%d.png", url.PathEscape(view), width)))
				}
				if bad := p.eval("%s", faint); bad != "" {
					t.Errorf("%s, %d wide, dark %v: %s", view, width, dark, bad)
				}
			}
		}
	}
	for _, view := range []string{"now", "functions", "keys", "uses", "slow"} {
		p := newTab(t, browser)
		p.open(s.url + "#/" + view)
		p.sees("up ")
		p.settled()
		if moved := p.eval("%s", shifts); moved != "" {
			t.Errorf("%s: the page moves while it loads: %s", view, moved)
		}
	}
}

// shifts returns what has moved by itself, if it was more than a reader would bear (cumulative layout shift, 0.1).
const shifts = `(() => {
	const observer = new PerformanceObserver(() => {});
	observer.observe({type: 'layout-shift', buffered: true});
	const moved = observer.takeRecords().filter(e => !e.hadRecentInput);
	const total = moved.reduce((sum, e) => sum + e.value, 0);
	return total < .1 ? '' : total.toFixed(2) + ' ' + moved.map(e => e.value.toFixed(2) + ' ' + e.sources.map(s => (s.node?.parentElement?.tagName + ' ' + s.node?.nodeName + '.' + s.node?.className))).join('; ');
})()`
