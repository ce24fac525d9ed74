package console

// This file has what the tests of the Patterns view and of the structures' pages share.

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/redis/go-redis/v9"

	"github.com/evald/evald/client"
	"github.com/evald/evald/tests/testutil/testwait"
)

// app is a server whose clock stands still, an application that uses it through the Go client, and a page of its console.
type app struct {
	*site
	*tab
	c   *client.Client
	now time.Time
}

func newApp(t *testing.T, browser context.Context, bin string) *app {
	t.Helper()
	a := &app{site: newSite(t, bin, "--in-memory", "--set", "enable-debug-command=yes"), tab: newTab(t, browser)}
	a.now = time.Now().Truncate(time.Second)
	a.pass(time.Second)
	a.c = newClient(t, redis.NewClient(&redis.Options{Addr: a.Addr}))
	return a
}

func newClient(t *testing.T, rdb redis.UniversalClient) *client.Client {
	t.Cleanup(func() { rdb.Close() })
	return client.New(rdb, client.Options{Prefix: "shop"})
}

func (a *app) pass(d time.Duration) {
	a.now = a.now.Add(d)
	a.client.Do("DEBUG CLOCK", strconv.FormatInt(a.now.UnixMicro(), 10))
}

// check takes the results of a client's call, and fails the test if the last is an error.
func (p *tab) check(results ...any) {
	p.t.Helper()
	if err, failed := results[len(results)-1].(error); failed {
		p.t.Fatal(err)
	}
}

// meanwhile repeats another client's write until the test ends.
func (p *tab) meanwhile(write func(ctx context.Context, i int) error) {
	ctx, end := context.WithCancel(context.Background())
	done := make(chan struct{})
	p.t.Cleanup(func() { end(); <-done })
	go func() {
		defer close(done)
		tick := time.NewTicker(testwait.Workload(10 * time.Millisecond))
		defer tick.Stop()
		for i := 0; ctx.Err() == nil; i++ {
			if err := write(ctx, i); err != nil && ctx.Err() == nil {
				p.t.Errorf("the other client: %v", err)
				return
			}
			<-tick.C
		}
	}()
}

// holding names a lock's holder, who keeps it for some hours.
func holding(token string, hours int) client.LockOptions {
	return client.LockOptions{Token: token, TTL: time.Duration(hours) * time.Hour}
}

// fields returns the values of a function's reply.
func (a *app) fields(call string) (list []string) {
	for _, e := range a.client.Do("FCALL_RO " + call).Elems {
		list = append(list, e.Text)
	}
	return list
}

// visit opens a key's page, and waits until it is drawn.
func (a *app) visit(key string) {
	a.t.Helper()
	a.visitAt(a.url, key)
}

func (p *tab) visitAt(console, key string) {
	p.t.Helper()
	p.eval("document.querySelector('main')?.replaceChildren(), document.getElementById('toasts')?.replaceChildren()")
	p.open(console + "#/keys/0/" + url.PathEscape(key) + "?visit=" + strconv.FormatInt(time.Now().UnixNano(), 36))
	p.sees("Encoding")
}

// cells waits until the given columns of the rows in an element are as wanted. Cells are joined by |.
func (p *tab) cells(within string, columns []int, want ...string) {
	p.t.Helper()
	got, list := "", strings.ReplaceAll(fmt.Sprint(columns), " ", ",")
	if !testwait.Until(func() bool {
		got = p.eval(`[...document.querySelectorAll('%s tbody tr')].filter(tr => !tr.querySelector('.empty'))
			.map(tr => %s.map(i => tr.cells[i]?.textContent).join('|')).join('\n')`, within, list)
		return got == strings.Join(want, "\n")
	}) {
		p.t.Fatalf("%s has the rows\n%.2000s\nwant\n%.2000s\nThe page shows: %.1000s", within, got, strings.Join(want, "\n"), p.text())
	}
}

// card waits until a table of the Patterns view has these rows, in any order.
func (p *tab) card(id string, want ...string) {
	p.t.Helper()
	var got []string
	want = slices.Sorted(slices.Values(want))
	if !testwait.Until(func() bool {
		got = slices.Sorted(strings.FieldsFuncSeq(p.eval(`[...document.querySelectorAll('#%s tbody tr')].filter(tr => tr.cells.length > 1)
			.map(tr => [...tr.cells].map(td => td.textContent).join('|')).join('\n')`, id), func(r rune) bool { return r == '\n' }))
		return slices.Equal(got, want)
	}) {
		p.t.Fatalf("%s has the rows\n%.2000q\nwant\n%.2000q\nThe page shows: %.1000s", id, got, want, p.text())
	}
}

// inRow presses a button in the row of the structure's panel, or of the dead jobs, that has a cell with that text.
func (p *tab) inRow(cell, button string) {
	p.t.Helper()
	testwait.For(p.t, "a button "+button+" beside "+cell, func() bool {
		return p.eval(`[...document.querySelectorAll(':is(#structure, #dead) tr button')].filter(b => b.checkVisibility() &&
			b.textContent.startsWith(%q) && [...b.closest('tr').cells].some(td => td.textContent === %q)).map(b => b.click()).length`,
			button, cell) == "1"
	})
}

// confirm answers the open question.
func (p *tab) confirm(button string) {
	p.t.Helper()
	p.do(chromedp.WaitVisible("dialog[open]"))
	p.click(button)
}

// refuses waits for a message that is shown as a failure.
func (p *tab) refuses(text string) {
	p.t.Helper()
	p.sees(text)
	if p.eval(`[...document.querySelectorAll('.toast.bad, .note.bad')].some(e => e.textContent.includes(%q))`, text) != "true" {
		p.t.Errorf("%q is not shown as a failure", text)
	}
}

// refreshPatterns makes the Patterns view read again, without waiting for its timer.
func (p *tab) refreshPatterns() {
	p.eval("document.querySelector('#limits label input').dispatchEvent(new Event('change'))")
}

// lockedness returns what structureOf says of a key: "locked", "editable", or "ordinary" if it is no structure's.
func (a *app) lockedness(key string) string {
	a.t.Helper()
	ask := fmt.Sprintf(`import('./structure.js').then(m => m.structureOf({db: 0, key: %q, type: %q, reload() {}}))
		.then(s => !s ? 'ordinary' : s.locked ? 'locked' : 'editable')`, key, a.client.Do("TYPE", key).Text)
	v, err := chromedp.Run(a.ctx, chromedp.Evaluate[string](ask, chromedp.EvalAwaitPromise))
	a.check(err)
	return v
}

// timeOf writes a time as the page does.
func (p *tab) timeOf(at time.Time, seconds bool) string {
	ask := fmt.Sprintf("import('./format.js').then(m => m.clock(%d, %v))", at.UnixMilli(), seconds)
	v, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](ask, chromedp.EvalAwaitPromise))
	p.check(err)
	return v
}
