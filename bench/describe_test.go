package bench

import (
	"fmt"
	"testing"
)

func TestDescribeLoad(t *testing.T) {
	command := func(words ...string) Options { return Options{Calls: []Call{{Args: words}}} }
	withSetup := command("PING")
	withSetup.Setup = "for i = 1, ARGV[1] do end"
	for _, c := range []struct {
		o                  Options
		template, settings string
	}{
		{command("SET", "k%{zipf:9}:%{seq}", "a b"), `SET k%{zipf:9}:%{seq} "a b"`, ""},
		{command("SET", "k%{zipf}", "%{data:5}"), "SET k%{zipf} %{data:5}", "keyspace 100000, "},
		{command("SET", "k", "%{random}"), "SET k %{random}", "3-byte values, "},
		{withSetup, "PING", "keyspace 100000, "},
		{Options{Workloads: []string{"get"}}, "GET bench:str:%{uniform:100000}", "keyspace 100000, 3-byte values, "},
		{Options{Workloads: []string{"return_1"}}, "EVALSHA <return_1> 0", ""},
	} {
		c.o.Addrs = []string{"a"}
		if err := c.o.EnsureDefaults(); err != nil {
			t.Fatal(err)
		}
		loads, _ := c.o.plan()
		r := newReport(c.o)
		r.describeLoad(c.o, loads)
		want := fmt.Sprintf("50 clients, pipeline 1, 100000 requests, %sclosed loop", c.settings)
		if r.Templates[0].Template != c.template || r.Settings() != want {
			t.Errorf("got %q and %q, want %q and %q", r.Templates[0].Template, r.Settings(), c.template, want)
		}
	}
}
