package callback_test

import (
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/scripting/internal/callback"
	"github.com/evald/evald/tests/testutil/proctest"
)

func TestManualHasTheRules(t *testing.T) {
	page, err := os.ReadFile("../../../docs/build/modules.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| top level |\n")
	table, _, _ = strings.Cut(table, "\n\n")
	rows, rules := strings.Split(table, "\n")[1:], callback.Rules()
	if len(rows) != len(rules) {
		t.Fatalf("the manual has %d rows, want %d", len(rows), len(rules))
	}
	for i, rule := range rules {
		cells := strings.Split(rows[i], "|")
		names := regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(strings.Split(cells[1], " through ")[0], -1)
		if !slices.EqualFunc(rule.Names, names, func(name string, m []string) bool { return strings.HasSuffix("."+name, "."+m[1]) }) {
			t.Errorf("row %d names %s, want %v", i+1, cells[1], rule.Names)
		}
		for column, kind := range callback.Kinds() {
			if got := cells[2+column] == " yes "; got != (rule.In&kind != 0) {
				t.Errorf("the manual allows %s in %s: %v", rule.Names[0], kind, got)
			}
		}
	}
}

// Each kind of code makes the call. A call may fail for its arguments, but only a forbidden one for its place.
const library = `#!lua name=kinds
local module = redis.register_module{}
local timer, Type
local function try() %s end
timer = redis.register_timer{name = 'job', callback = try}
Type = module.type{name = 'testkinds', version = %d, wake = try, upgrade = try, rdb = {save = try, load = try}}
module.command{syntax = 'K.TRY key', flags = {'blocking'}, callback = try}
module.command{syntax = 'K.NEW key', callback = function(key) Type.create(key) end}
module.command{syntax = 'K.OPEN key', callback = function(key) Type.open(key) end}
module.command{syntax = 'K.WAKE key', callback = function(key) Type.create(key):wake_at(module.now() + 1) end}
module.command{syntax = 'K.JOB key', callback = function(key) timer.after(key, 1) end}
redis.register_function('try', try)`

func TestServerFollowsTheRules(t *testing.T) {
	s := evaldtest.StartWith(t, evaldtest.Options{Time: time.Unix(2e9, 0), Log: slog.New(slog.DiscardHandler)})
	c := proctest.Dial(t, s.Addr())
	background := func(command string) string {
		c.Do(command)
		s.Advance(time.Millisecond)
		c.Do("FLUSHALL")
		return fmt.Sprint(s.CallbackErrors())
	}
	all := map[string][]string{"Type.*": {"Type.open", "Type.find", "Type.create", "Type.search"},
		"timer.*": {"timer.after", "timer.at", "timer.cancel", "timer.due"}}
	for _, rule := range callback.Rules() {
		for _, declared := range rule.Names {
			names := all[declared]
			if names == nil {
				names = []string{declared}
			}
			for _, name := range names {
				call := name + "()"
				if name == callback.FCALL {
					call = "redis.call('FCALL', 'absent', 0)"
				}
				c.Do("FLUSHALL")
				c.Do("FUNCTION FLUSH")
				top := c.Try("FUNCTION LOAD", fmt.Sprintf(library, call, 1)+" try()")
				c.Want("kinds", "FUNCTION LOAD", fmt.Sprintf(library, call, 1))
				got := map[callback.Kind]string{callback.Command: c.Try("K.TRY k"), callback.Function: c.Try("FCALL try 0"),
					callback.Job: background("K.JOB k"), callback.Wake: background("K.WAKE k")}
				c.Do("K.NEW k")
				got[callback.RDB] = c.Try("DUMP k")
				c.Do("FUNCTION LOAD REPLACE", fmt.Sprintf(library, call, 2))
				got[callback.Upgrade] = c.Try("K.OPEN k")
				for kind, text := range got {
					refused := strings.Contains(text, callback.Refusal(name, kind, rule.In)) ||
						name == callback.FCALL && !strings.Contains(text, "Function not found")
					if want := rule.In&kind == 0; refused != want || !want && strings.Contains(text, "be called in") {
						t.Errorf("%s in %s: %.200q, want a refusal: %v", name, kind, text, want)
					}
				}
				if !strings.HasPrefix(top, "ERR") {
					t.Errorf("%s at the top level: %s, want an error", name, top)
				}
			}
		}
	}
}
