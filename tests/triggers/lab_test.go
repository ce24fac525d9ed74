// Package triggers tests triggers and jobs through a server.
package triggers

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/tidwall/resp"

	"github.com/evald/evald/evaldtest"
	"github.com/evald/evald/evaldtest/disk"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testtier"
)

// lab is a server whose clock stands at 1,800,000,000 s, a Friday at 08:00 UTC.
type lab struct {
	t      testing.TB
	server *evaldtest.Server
	conns  map[string]*respclient.Client
}

func newLab(t testing.TB, durable bool) *lab {
	o := evaldtest.Options{Time: time.Unix(1_800_000_000, 0), Log: slog.New(slog.DiscardHandler), IgnoreCallbackErrors: true,
		Config: map[string]string{"appendfsync": "no", "enable-debug-command": "yes",
			"trigger-max-runtime": "10000"}} // the machine may be busy
	if durable {
		o.OpenStore = disk.Open
	}
	return &lab{t, evaldtest.StartWith(t, o), map[string]*respclient.Client{}}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (l *lab) conn(name string) *respclient.Client {
	if l.conns[name] == nil {
		l.conns[name] = proctest.DialClient(l.t, l.server.Addr())
	}
	return l.conns[name]
}

// show prints a reply: an error after "-", an array in brackets.
func show(v resp.Value, err error) string {
	var refusal respclient.Error
	switch {
	case errors.As(err, &refusal):
		return "-" + string(refusal)
	case err != nil:
		return "-" + err.Error()
	case v.IsNull():
		return "nil"
	case v.Type() != resp.Array:
		return v.String()
	}
	parts := make([]string, len(v.Array()))
	for i, e := range v.Array() {
		parts[i] = show(e, nil)
	}
	return fmt.Sprint(parts)
}

// matches compares a reply with a text in which ... stands for anything. An empty text accepts all but an error, and
// a text after ! all that it does not match.
func matches(got, want string) bool {
	if rejected, ok := strings.CutPrefix(want, "!"); ok {
		return matches(got, "") && !matches(got, rejected)
	}
	if want == "" {
		return !strings.HasPrefix(got, "-")
	}
	return proctest.Matches(got, want)
}

// prelude begins the second line of each library.
const prelude = "local function log(...) local t = {...} for i = 1, select('#', ...) do t[i] = tostring(t[i]) end " +
	"redis.call('RPUSH', 'log', table.concat(t, ',')) end "

// play runs steps of the form "[@connection] command [=> reply]". Besides commands there are:
//
//	load NAME    loads the indented lines that follow as a library
//	log          takes what callbacks have logged
//	send COMMAND, receive, await COMMAND, advance DURATION, restart
func (l *lab) play(script string) {
	l.t.Helper()
	for _, m := range regexp.MustCompile(`(?m)^(?:@(\w+) )?(\w.*)\n?((?:  .*\n?)*)`).FindAllStringSubmatch(script, -1) {
		line, want, _ := strings.Cut(m[2], " => ")
		args, err := reply.Words(line)
		must(l.t, err)
		c, got := l.conn(m[1]), ""
		switch args[0] {
		case "load":
			got = show(c.Do("FUNCTION", "LOAD", "REPLACE", "#!lua name="+args[1]+"\n"+prelude+m[3]))
		case "log":
			got = show(c.Do("LPOP", "log", "100000"))
		case "send":
			c.Send(args[1:]...)
			must(l.t, c.Flush())
		case "receive":
			got = show(c.Receive())
		case "await":
			proctest.Await(l.t, m[2], func() bool { got = show(c.Do(args[1:]...)); return matches(got, want) })
		case "advance":
			d, err := time.ParseDuration(args[1])
			must(l.t, err)
			l.server.Advance(d)
		case "restart":
			must(l.t, l.server.Restart())
			clear(l.conns)
		default:
			got = show(c.Do(args...))
		}
		if !matches(got, want) {
			l.t.Errorf("%.300s\n got %.700s", m[0], got)
		}
	}
}

// TestScenarios plays each paragraph of the files in testdata on a new server.
func TestScenarios(t *testing.T) {
	testtier.SlowSubtests(t, "looping_callbacks_prevent_neither_a_start_nor_a_pause")
	files, _ := filepath.Glob("testdata/*.txt")
	for _, file := range files {
		text, err := os.ReadFile(file)
		must(t, err)
		for scenario := range strings.SplitSeq(string(text), "\n\n") {
			title, _, _ := strings.Cut(scenario[2:], "\n")
			t.Run(title, func(t *testing.T) {
				l := newLab(t, strings.Contains(scenario, "\nrestart"))
				l.play(scenario + "\n@end DEBUG CHECK => OK")
			})
		}
	}
}

func TestInvalidRegistrations(t *testing.T) {
	l := newLab(t, false)
	l.play("load other\n  redis.register_timer{name = 'taken', callback = log}")
	for line := range strings.Lines(`trigger('a', log) => named arguments
trigger{$} => prefix is required
trigger{$, prefix = 1} => prefix must be a string
trigger{$, prefix = '', on = {}} => on must be
trigger{$, prefix = '', on = {'create', 'set'}} => on must be
trigger{$, prefix = '', retries = 1} => unknown argument retries
timer{name = 'a'} => callback is required
timer{name = 'a b', callback = log} => name must
timer{name = 'F', callback = log} => used twice
timer{name = 'TAKEN', callback = log} => taken by library 'other'
timer{$} redis.register_timer{$} => used twice
timer{$, db = 16} => db is out of range
timer{$, retries = 0/0} => retries must be
timer{$}.after('k', 1) => can only be called inside
timer{name = 'a', callback = function() log = nil end} => keeps state
consumer{$, prefix = '', max_lag = 0} => max_lag must be
cron{$} => either schedule or every
cron{$, every = 1, schedule = '* * * * *'} => either schedule or every
cron{$, every = 0.5} => every must be
cron{$, schedule = '0 0 *'} => five fields
cron{$, schedule = '61 * * * *'} => above maximum
cron{$, schedule = '0 0 30 2 *'} => no date`) {
		code, want, _ := strings.Cut(strings.TrimSpace(line), " => ")
		l.play("load bad => -ERR ...user_function:3: ..." + want + "...\n  redis.register_function('f', log)\n" +
			"  redis.register_" + strings.ReplaceAll(code, "$", "name = 'a', callback = log") +
			"\nFCALL f 0 => -ERR Function not found\nTRIGGER LIST a => -ERR no such...")
	}
}
