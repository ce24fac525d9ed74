package bench

import (
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/tidwall/resp"

	"github.com/evald/evald/internal/wire/respclient"
)

// The report has only the waits of the measured rounds, and no maximum from before them.
func TestWaits(t *testing.T) {
	addr := serve(t, func(n int, _ []resp.Value) string {
		return strings.ReplaceAll(fmt.Sprintf("*2 +f *4 +calls :%d +waits *4 +loop *6 +usec :%d +max_usec :900 +over_1ms :0 "+
			"+fsync *6 +usec :%d +max_usec :%d +over_1ms :%d ", 10*n, 50*n, 1000*n*n, 1000*n, n), " ", "\r\n")
	})
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	s := setup{c: respclient.New(conn), o: Options{evalds: []string{addr}}}
	r := Report{Addrs: []string{addr}}
	var before waitCounters
	for round := range 3 {
		now, err := s.waits(addr)
		if err != nil {
			t.Fatal(err)
		}
		if round > 0 {
			detail := &Detail{waits: now.since(before, nil), hists: histograms{newHistogram(1)}}
			r.Results = append(r.Results, Result{Workload: "w", Detail: detail})
		}
		before = now
	}
	summarise(&r)
	want := []Wait{{0, "f", "loop", 20, 5, 0, 0, "f"}, {0, "f", "fsync", 20, 400, 2, 3000, "f"}}
	if got := r.Summary[0].Waits; !slices.Equal(got, want) {
		t.Errorf("waits = %v, want %v", got, want)
	}
	var text strings.Builder
	if err := r.WriteText(&text); err != nil || !strings.HasSuffix(strings.Join(strings.Fields(text.String()), " "), "fsync 0.400 3.000 2") {
		t.Errorf("report = %s, %v; want a last row for fsync", &text, err)
	}
}
