package scriptdump

import (
	"fmt"
	"os"
	"slices"
	"testing"

	"github.com/evald/evald/scripting/project"
)

func TestProjectReadsEveryScriptUnchanged(t *testing.T) {
	scripts := []Script{{Source: ""}, {Source: "return '\xff'\r\n"}, {Source: "-- @name inc\n--- @include 'gone'\nreturn 1"},
		{Source: "-- @name lib\nreturn redis.register_function"}}
	for i, name := range []string{"../up", "/abs", ".", ".hidden", "a_test", "node_modules/x", "a", "a", "a.lua/b", "jobs/add", "c:d"} {
		scripts = append(scripts, Script{Source: fmt.Sprint("return ", i), Name: name})
	}
	for _, withPrelude := range []bool{false, true} {
		root, err := os.OpenRoot(t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		defer root.Close()
		if withPrelude {
			root.WriteFile(project.SettingsFile, []byte(`{"prelude": "p.lua"}`), 0o600)
			root.WriteFile("p.lua", []byte("local p"), 0o600)
		}
		for i, s := range slices.Concat(scripts, scripts) {
			if name, created, err := s.Write(root, withPrelude); err != nil || created != (i < len(scripts)) {
				t.Errorf("write %d of %+v = %s, %v, %v", i, s, name, created, err)
			}
		}
		p, err := project.Read(root.Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range scripts {
			if !slices.ContainsFunc(p.Scripts, func(f project.File) bool { return f.Source == s.Source }) {
				t.Errorf("with prelude %v, the project lacks %+v", withPrelude, s)
			}
		}
	}
}

func TestDescribe(t *testing.T) {
	const helper = "local rcall = redis.call\nlocal function find() return redis.pcall('LPOS', KEYS[1], 1) end\n"
	for source, want := range map[string]string{
		"--[[\n  Sends a mail to the owner by doing the following:\n  - one step\n]]": "sends_mail_to_owner",
		"-- Moves an order from open to paid.":                                        "moves_order_from_open_to_paid",
		"-- Moves an order from open to cancelled.":                                   "moves_order_from_open_to_cancelled",
		"-- Renews the user's lease, i.e. its TTL":                                    "renews_user_lease",
		"-- Counts all open orders of the day in a hash":                              "counts_all_open_orders_of_day",
		"-- Counts open orders per day in a hash":                                     "counts_open_orders_per_day",

		"-- Input parameters:\nreturn redis.call('GET', KEYS[1])":        "get",
		helper + "if rcall('EXISTS', 'a') then rcall('DEL', find()) end": "exists_del",
		helper + "return find()": "lpos",
		"local n = 1 -- redis.call('DEL')\nreturn server.call('INCR', 'a')": "incr",
		"#!lua\nredis.call('../up') redis.call(ARGV[1]) redis.call('TIME')": "time",
		"return (": "script",
	} {
		if got := describe(source); got != want {
			t.Errorf("describe(%q) = %q, want %q", source, got, want)
		}
	}
}
