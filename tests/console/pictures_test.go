package console

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/evald/evald/tests/testutil/proctest"
)

var pictures = flag.String("pictures", "", "write a picture of each view to this folder")

// TestPictures makes the pictures of docs/operate/console.md from the example's data.
func TestPictures(t *testing.T) {
	if *pictures == "" {
		t.Skip("run by make console-pictures")
	}
	browser, bin := newBrowser(t), proctest.Build(t)
	s := newSite(t, bin)
	openShop(t, s)
	sellTickets(t, s)
	p := newTab(t, browser)
	shot := func(name, view string, texts ...string) {
		t.Helper()
		p.do(chromedp.Evaluate[chromedp.Void](fmt.Sprintf("location.hash = %q", "#/"+view)))
		p.sees(texts...)
		p.do(chromedp.Evaluate[chromedp.Void]("document.activeElement.blur(), scrollTo(0, 0)"))
		p.settled()
		p.picture(filepath.Join(*pictures, name+".png"))
	}
	p.open(s.url)
	// The charts want a minute of customers.
	p.awaits("fetch('history').then(r => r.json()).then(h => h.points?.length >= 40)")
	p.open(s.url)
	shot("now", "now", "Sample again", "From ", "rl_gcra")
	shot("functions", "functions", "coupons_take")
	p.open(s.url + "#/functions/coupons_take")
	p.click("Profile lines")
	p.sees("Commands per call")
	p.click("stock string")
	p.press("coupons:{summer}\treceipt:ann\t60000")
	p.click("Dry run")
	shot("function", "functions/coupons_take", "Dry-run reply")
	shot("library", "library/coupons", "Roll back", "No problems found")
	shot("keys", "keys", "orders")
	shot("key", "keys/0/lb%3A%7Bchess%7D", "the highest score first")
	shot("uses", "uses?rule=gcra+15+600+60000;buy+gcra+5+30+60000", "keys were scanned", "Reads")
	shot("slow", "slow", "Commands that took")
	shot("clients", "clients", "evald-console")
	shot("users", "users", "reports")
	p.dark(true)
	p.do(chromedp.EmulateViewport(390, 800))
	shot("small", "now", "Sample again")

	p = newTab(t, browser)
	p.open(newCluster(t, bin))
	shot("cluster", "cluster", "up to date")
}
