// Package console uses the console's pages in a real Chromium, as a person would.
package console

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/testtier"
	"github.com/evald/evald/tests/testutil/testwait"
)

const _ = testtier.SlowPackage

// newBrowser starts a Chromium that ends with the test.
func newBrowser(t *testing.T) context.Context {
	t.Helper()
	path := ""
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if found, err := exec.LookPath(name); err == nil {
			path = found
			break
		}
	}
	if path == "" {
		t.Skip("needs chromium in PATH: Debian's package chromium has it")
	}
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(path), chromedp.UserDataDir(t.TempDir()),
		chromedp.Flag("hide-scrollbars", true), chromedp.StartTimeout(time.Minute))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox)
	}
	ctx, cancel := chromedp.NewExecAllocator(context.Background(), options...)
	t.Cleanup(cancel)
	ctx, cancel = chromedp.NewContext(ctx)
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil {
		t.Fatal(err)
	}
	return ctx
}

// tab is a page in the browser, with cookies of its own. A message in its console fails the test.
type tab struct {
	t   *testing.T
	ctx context.Context
}

func newTab(t *testing.T, browser context.Context) *tab {
	t.Helper()
	ctx, cancel := chromedp.NewContext(browser, chromedp.WithNewBrowserContext())
	t.Cleanup(cancel)
	if err := chromedp.Do(ctx); err != nil { // the tab ends with the context of its first use
		t.Fatal(err)
	}
	p := &tab{t, ctx}
	p.do(chromedp.EmulateViewport(1280, 800))
	messages := chromedp.Console(ctx)
	go func() {
		for m, err := range messages {
			if err != nil {
				return
			}
			// A refused request is a message too. Those are part of what is tested.
			if text := m.String(); !strings.Contains(text, "Failed to load resource") && !strings.Contains(text, "ERR_") {
				t.Errorf("the page's console: %s", text)
			}
		}
	}()
	return p
}

func (p *tab) do(steps ...chromedp.Action[chromedp.Void]) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	if err := chromedp.Do(ctx, steps...); err != nil {
		p.t.Fatalf("%v\nthe page shows: %.2000s", err, p.text())
	}
}

func (p *tab) open(url string) { p.t.Helper(); p.do(chromedp.Navigate(url)) }

// eval returns the text of a JavaScript expression.
func (p *tab) eval(expression string, args ...any) string {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	v, err := chromedp.Run(ctx, chromedp.Evaluate[string]("String("+fmt.Sprintf(expression, args...)+")"))
	if err != nil {
		p.t.Fatalf("%s: %v", expression, err)
	}
	return v
}

// text returns what a reader sees.
func (p *tab) text() string {
	v, _ := chromedp.Run(p.ctx, chromedp.Evaluate[string]("document.body.innerText"))
	return v
}

// sees waits until the page shows a text. A scan takes hundreds of requests, so the wait continues while its status changes.
func (p *tab) sees(texts ...string) {
	p.t.Helper()
	for _, text := range texts {
		var statuses []string
		for err := p.pollText(text); err != nil; err = p.pollText(text) {
			status := p.eval(`document.querySelector('.count[role=status]:has(+ button)')?.textContent ?? ''`)
			if status == "" || strings.HasPrefix(status, "All ") || slices.Contains(statuses, status) {
				p.t.Fatalf("the page does not show %q: %v\nbut: %.3000s", text, err, p.text())
			}
			statuses = append(statuses, status)
		}
	}
}

func (p *tab) pollText(text string) error {
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	shown := chromedp.Poll[bool](fmt.Sprintf("document.body?.innerText.toLowerCase().includes(%q)", strings.ToLower(text)),
		chromedp.WithPollingInterval(50*time.Millisecond), chromedp.WithPollingTimeout(testwait.Timeout))
	_, err := chromedp.Run(ctx, shown)
	for err != nil && ctx.Err() == nil { // a change of user reloads the page, which interrupts the poll
		_, err = chromedp.Run(ctx, shown)
	}
	return err
}

// awaits waits until the promise of a JavaScript expression gives true.
func (p *tab) awaits(expression string) {
	p.t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, 5*time.Minute)
	defer cancel()
	wait := chromedp.Evaluate[bool](`new Promise(async done => {
		while (!await `+expression+`) await new Promise(next => setTimeout(next, 500));
		done(true);
	})`, chromedp.EvalAwaitPromise)
	if _, err := chromedp.Run(ctx, wait); err != nil {
		p.t.Fatalf("%s: %v", expression, err)
	}
}

// click clicks on the first visible link, button or field whose text, label or placeholder begins with a name: in a dialog, else in the
// view, else anywhere. The element can move before the click arrives, so a click that misses is discarded and repeated.
// It returns where it has clicked.
func (p *tab) click(name string) (at []float64) {
	p.t.Helper()
	find := fmt.Sprintf(`(() => {
		const name = %q, has = t => t?.trim().startsWith(name);
		for (const e of ['dialog[open] ', 'main ', ''].flatMap(where => [...document.querySelectorAll(
			['a', 'button', 'label', 'input', 'textarea', 'select'].map(e => where + e))])) {
			if (!(has(e.innerText) || has(e.placeholder) || has(e.getAttribute('aria-label'))) || !e.checkVisibility()) continue;
			if (e.ariaBusy) return; // it ignores clicks until its last action has ended
			if (e.disabled) continue;
			e.scrollIntoView({block: 'center'});
			const r = e.getClientRects()[0], guard = new AbortController();
			let hit = false;
			window.clickResult = () => { guard.abort(); return hit; };
			for (const type of ['pointerdown', 'mousedown', 'click']) addEventListener(type, event => {
				hit = e.contains(event.target);
				if (!hit) { event.preventDefault(); event.stopPropagation(); }
				if (type === 'click') guard.abort();
			}, {capture: true, signal: guard.signal});
			return [r.left + r.width / 2, r.top + Math.min(r.height / 2, 12)];
		}
	})()`, name)
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	for missed := true; missed; {
		var err error
		at, err = chromedp.Run(ctx, chromedp.Poll[[]float64](find, chromedp.WithPollingInterval(50*time.Millisecond),
			chromedp.WithPollingTimeout(testwait.Timeout)))
		if err != nil {
			p.t.Fatalf("there is nothing to click named %q: %v\nbut: %.3000s", name, err, p.text())
		}
		p.do(chromedp.MouseClickXY(at[0], at[1]))
		// If the click has loaded another page, this fails or finds no result.
		missed, _ = chromedp.Run(ctx, chromedp.Evaluate[bool]("window.clickResult?.() === false"))
	}
	return at
}

// doubleClick makes a double click whose second click comes after the page shows a text, and has settled.
func (p *tab) doubleClick(name, shown string) {
	p.t.Helper()
	at := p.click(name)
	p.sees(shown)
	p.settled()
	p.secondClick(at)
}

// secondClick completes a double click.
func (p *tab) secondClick(at []float64) {
	p.t.Helper()
	p.do(chromedp.MouseClickXY(at[0], at[1], chromedp.ClickCount(2)))
	p.settled()
}

// hover moves the pointer onto the first element that a selector matches.
func (p *tab) hover(selector string) {
	p.t.Helper()
	at, err := chromedp.Run(p.ctx, chromedp.Evaluate[[]float64](
		fmt.Sprintf("(r => [r.left + 5, r.top + 5])(document.querySelector(%q).getBoundingClientRect())", selector)))
	if err != nil {
		p.t.Fatal(err)
	}
	p.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, at[0], at[1]))
}

// away takes the pointer and the focus off the rows of a table, which keep their places until then.
func (p *tab) away() {
	p.t.Helper()
	p.do(chromedp.MouseEvent(input.DispatchMouseEventTypeMouseMoved, 1, 1))
	p.eval("document.activeElement.blur()")
}

// paste inserts text where the cursor is, without key presses.
func (p *tab) paste(text string) {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, input.InsertText, input.InsertTextParams{Text: text}); err != nil {
		p.t.Fatal(err)
	}
}

// lacks fails if the page shows one of the texts once it has settled.
func (p *tab) lacks(texts ...string) {
	p.t.Helper()
	p.settled()
	for _, text := range texts {
		if shown := p.text(); strings.Contains(shown, text) {
			p.t.Errorf("the page shows %q:\n%.2000s", text, shown)
		}
	}
}

// login fills in the login form.
func (p *tab) login(user, password string) {
	p.t.Helper()
	p.sees("Its permissions apply")
	p.eval(`(f => { f.username.value = %q; f.password.value = %q; f.requestSubmit(); })(document.querySelector('.login form'))`, user,
		password)
}

// press types text, or presses keys, where the cursor is.
func (p *tab) press(keys string) { p.t.Helper(); p.do(chromedp.KeyEvent(keys)) }

// settled waits until nothing has changed in the page for a moment.
func (p *tab) settled() {
	p.t.Helper()
	wait := chromedp.Evaluate[bool](`new Promise(done => {
		let timer = setTimeout(done, 400, true);
		new MutationObserver(() => { clearTimeout(timer); timer = setTimeout(done, 400, true); })
			.observe(document.body, {subtree: true, childList: true, characterData: true, attributes: true});
	})`, chromedp.EvalAwaitPromise)
	ctx, cancel := context.WithTimeout(p.ctx, testwait.Timeout)
	defer cancel()
	if _, err := chromedp.Run(ctx, wait); err != nil {
		p.t.Fatalf("the page keeps changing: %v", err)
	}
}

// dark switches between the colours of day and night.
func (p *tab) dark(on bool) {
	scheme := "light"
	if on {
		scheme = "dark"
	}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
		Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}})
	if err != nil {
		p.t.Fatal(err)
	}
}

// picture writes what the window shows as a PNG file.
func (p *tab) picture(file string) {
	p.t.Helper()
	png, err := chromedp.Run(p.ctx, chromedp.CaptureScreenshot())
	if err == nil {
		err = os.WriteFile(file, png, 0o644)
	}
	if err != nil {
		p.t.Fatal(err)
	}
}
