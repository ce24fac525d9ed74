package server

// Text that users choose must not forge a line, or a part of one, in a reply.

import (
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/tests/testutil/testwait"
)

// textClient returns a function that runs a command on a new server, and returns the text of its reply or error.
func textClient(t *testing.T) func(args ...string) string {
	c := respclient.New(startServer(t, nil).Dial())
	t.Cleanup(func() { c.Close() })
	return func(args ...string) string {
		v, err := c.Do(args...)
		if err != nil {
			return err.Error()
		}
		return v.String()
	}
}

// Redis gives the same fields for the first four codes, but repeats the one that two of them share.
func TestErrorCodesInInfo(t *testing.T) {
	do := textClient(t)
	for _, text := range []string{"LIMIT:user exceeded", "LIMIT_user exceeded", "A#B x", "C\r\nD x", "E\x1crole x"} {
		do("EVAL", "return redis.error_reply(ARGV[1])", "0", text)
	}
	const want = "# Errorstats\r\nerrorstat_A_B:count=1\r\nerrorstat_C:count=1\r\nerrorstat_E_role:count=1\r\nerrorstat_LIMIT_user:count=2\r\n"
	if got := do("INFO", "errorstats"); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestUserNamesInLines(t *testing.T) {
	do := textClient(t)
	const name = "a,b\x1cc"
	do("ACL", "SETUSER", name, "on", "nopass", "+@all", "~*")
	do("AUTH", name, "any")
	do("FUNCTION", "LOAD", "#!lua name=l\nredis.register_function('inc', function(keys) return redis.call('INCR', keys[1]) end)")
	do("FCALL", "inc@1", "1", "k") // the call id takes a share
	for command, want := range map[string]string{
		"INFO scriptusers": ",name=hex 612c621c63\r\n",
		"INFO shares":      ",name=hex 612c621c63\r\n",
		"CLIENT INFO":      ` user=a,b\x1cc `,
	} {
		if got := do(strings.Fields(command)...); !strings.Contains(got, want) {
			t.Errorf("%s = %q, want %q in it", command, got, want)
		}
	}
}

func TestConversionErrorInInfo(t *testing.T) {
	do := textClient(t)
	deploy := func(options string) {
		got := do("FUNCTION", "LOAD", "REPLACE", `#!lua name=m
			local T = redis.register_module{}.type{name = 'acct', fields = {'n'}, `+options+`}
			redis.register_function('create', function(keys) T.create(keys[1]).n = 1 end)`)
		if got != "m" {
			t.Fatalf("FUNCTION LOAD: %s", got)
		}
	}
	deploy("")
	do("FCALL", "create", "1", "k")
	deploy(`version = 2, upgrade = function() error('a=1,b\r\n\28role:slave', 0) end`)
	var got string
	testwait.For(t, "the conversion's error", func() bool {
		_, got, _ = strings.Cut(do("INFO", "modules"), "conversion_error_acct:")
		return got != ""
	})
	if line, _, _ := strings.Cut(got, "\r\n"); !strings.Contains(line, `a=1;b  \x1crole:slave`) {
		t.Errorf("conversion_error_acct is %q, want the whole error on its line", line)
	}
}

func TestAnnouncedHostIsOneWord(t *testing.T) {
	do := textClient(t)
	for host, want := range map[string]string{"a\nb": "ERR", "a b": "ERR", "a,b": "ERR", "node-1.example": "OK", "2001:db8::1": "OK", "": "OK"} {
		if got := do("CONFIG", "SET", "cluster-announce-ip", host); !strings.HasPrefix(got, want) {
			t.Errorf("cluster-announce-ip %q: got %s, want %s", host, got, want)
		}
	}
}
