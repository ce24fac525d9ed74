// Package modules tests the module API and the bundled filters and sketches through a server.
package modules

import (
	"log/slog"
	"strconv"
	"strings"
	"testing"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/tests/testutil/proctest"
)

// conn has the commands and checks that several files of this package share.
type conn struct{ *proctest.Conn }

func dial(t testing.TB, addr string) conn {
	c := proctest.Dial(t, addr)
	return conn{c}
}

func serve(t testing.TB) conn {
	return dial(t, evaldtest.StartWith(t, evaldtest.Options{Log: slog.New(slog.DiscardHandler)}).Addr())
}

func serveOnDisk(t testing.TB) (*evaldtest.Server, conn) {
	s := evaldtest.StartWith(t, evaldtest.Options{OpenStore: disk.Open, Config: map[string]string{"appendfsync": "no"}})
	return s, dial(t, s.Addr())
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// play runs lines of the form "command => reply".
func (c conn) play(lines string) {
	c.TB.Helper()
	for line := range strings.Lines(lines) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		c.Want(want, command)
	}
}

func number(t testing.TB, text string) float64 {
	n, err := strconv.ParseFloat(strings.Trim(text, "[]"), 64)
	check(t, err)
	return n
}

func items(from, n int) (list []string) {
	for i := range n {
		list = append(list, strconv.Itoa(from+i))
	}
	return list
}
