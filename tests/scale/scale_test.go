// Package scale tests large values: that a small change costs little, and that the default limits accept what Redis
// accepts.
package scale

import (
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/testutil/proctest"
)

// serve runs a server on a directory until the test ends.
func serve(t *testing.T, bin, dir string, args ...string) *proctest.Process {
	p, err := proctest.Run(bin, append(args, "--dir", dir)...)
	if err == nil {
		t.Cleanup(p.Kill)
		err = p.Ready(2 * time.Minute)
	}
	if err != nil {
		t.Fatal(err)
	}
	return p
}

type conn struct {
	*respclient.Client
	t *testing.T
}

func dial(t *testing.T, addr string) conn {
	c, err := respclient.Dial(t.Context(), addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return conn{c, t}
}

// do runs a command that must succeed.
func (c conn) do(args ...string) string {
	c.t.Helper()
	v, err := c.Do(args...)
	if err != nil {
		c.t.Fatalf("%.100q: %v", args, err)
	}
	return v.String()
}

func (c conn) want(want string, args ...string) {
	c.t.Helper()
	if got := c.do(args...); got != want {
		c.t.Errorf("%.100q: got %.100q, want %.100q", args, got, want)
	}
}

// info returns a number of INFO.
func (c conn) info(section, field string) float64 {
	c.t.Helper()
	_, rest, _ := strings.Cut(c.do("INFO", section), "\n"+field+":")
	text, _, _ := strings.Cut(rest, "\r")
	n, err := strconv.ParseFloat(text, 64)
	if err != nil {
		c.t.Fatalf("INFO field %s: %v", field, err)
	}
	return n
}
