// Package modules tests the module API and the bundled filters and sketches through a server.
package modules

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/internal/wire/reply"
)

type conn struct {
	t    testing.TB
	addr string
	net  net.Conn
	in   *bufio.Reader
}

func dial(t testing.TB, addr string) conn {
	nc, err := net.Dial("tcp", addr)
	check(t, err)
	t.Cleanup(func() { nc.Close() })
	return conn{t, addr, nc, bufio.NewReader(nc)}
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

// send sends the words of line, followed by more arguments.
func (c conn) send(line string, more ...string) {
	words, err := reply.Words(line)
	check(c.t, err)
	c.net.SetWriteDeadline(time.Now().Add(30 * time.Second))
	_, err = c.net.Write(respclient.AppendCommand(nil, append(words, more...)...))
	check(c.t, err)
}

func (c conn) receive() reply.Value {
	c.net.SetDeadline(time.Now().Add(30 * time.Second))
	v, err := reply.Read(c.in)
	check(c.t, err)
	return v
}

func flat(v reply.Value) string {
	switch {
	case v.IsNull():
		return "nil"
	case !v.IsAggregate():
		return v.Text
	}
	var list []string
	for _, e := range v.Elems {
		list = append(list, flat(e))
	}
	return fmt.Sprint(list)
}

func (c conn) do(line string, more ...string) string {
	c.send(line, more...)
	return flat(c.receive())
}

// want compares a reply with a text in which ... stands for anything.
func (c conn) want(want, line string, more ...string) {
	c.t.Helper()
	got, pattern := c.do(line, more...), strings.ReplaceAll(regexp.QuoteMeta(want), `\.\.\.`, ".*")
	if !regexp.MustCompile("(?s)^" + pattern + "$").MatchString(got) {
		c.t.Errorf("%.200s %.100q\n got %.400s\nwant %.400s", line, more[:min(2, len(more))], got, want)
	}
}

// play runs lines of the form "command => reply".
func (c conn) play(lines string) {
	c.t.Helper()
	for line := range strings.Lines(lines) {
		command, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		c.want(want, command)
	}
}

func (c conn) info(field string) float64 {
	_, rest, _ := strings.Cut(c.do("INFO"), "\n"+field+":")
	return number(c.t, strings.Fields(rest)[0])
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
