package cli

// This file has the servers and the report of `evald test --probe`.

import (
	"fmt"
	"net"
	"time"

	"github.com/evald/evald/scripting/project/luatest"
)

// scratchServer implements luatest.Probes.Start.
func (a *App) scratchServer() (net.Conn, func(), error) {
	s, err := a.Local(LocalOptions{Addr: "none", Config: map[string]string{"enable-debug-command": "yes"},
		Time: time.Unix(0, 0)}) // the clock then advances to that of the test, which may be in the past
	if err != nil {
		return nil, nil, err
	}
	return s.Dial(), s.Close, nil
}

// probes prints the findings of the probes. Their errors have failed the tests, and were shown with them.
func (r *report) probes(p *luatest.Probes) {
	r.endFile()
	for _, f := range p.Warnings {
		r.annotate("probe", f)
		f.Text = "warning: " + f.Text
		r.place(r.w, f)
	}
	fmt.Fprintf(r.w, "%s probed, %d skipped, %s\n", number(p.Calls, "call"), p.Skipped, number(len(p.Warnings), "warning"))
	r.spaced = false
}
