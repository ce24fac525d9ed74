package console

// Values are shown exactly.

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestExactValues(t *testing.T) {
	t.Parallel()
	browser, s := newBrowser(t), newSite(t, proctest.Build(t))
	p := newTab(t, browser)
	p.open(s.url + "#/prompt")
	p.click("Command")
	s.client.Do("MSET", "bytes", "\x00\xff", "spelled", `\x00\xff`, "word", "nil", "empty", "", "unseen", "é\u200b\u00a0\r\n", "ok", "OK",
		"large", "9223372036854775806", "long", strings.Repeat("x", 20<<20))
	s.client.Do("EVAL", "for i = 1, 30000 do redis.call('RPUSH', 'list', string.rep('y', 400)) end", "0")
	for _, step := range [][2]string{
		{"GET bytes", `"\x00\xff"`}, {"GET spelled", `"\\x00\\xff"`}, {"GET word", `"nil"`}, {"GET none", "(nil)"}, {`ECHO ""`, `""`},
		{"GET unseen", `"é\xe2\x80\x8b\xc2\xa0\r\n"`}, {"GET ok", `"OK"`}, {"TYPE ok", "string"}, {"KEYS none", "(empty array)"},
		{"INCR large", "(integer) 9223372036854775807"}, {"GET large", `"9223372036854775807"`},
		{"LLEN ok", "(error) WRONGTYPE Operation against a key holding the wrong kind of value"},
	} {
		p.press(step[0] + kb.Enter)
		p.sees("> " + step[0] + "\n" + step[1] + "\n")
	}
	p.press("INFO server" + kb.Enter)
	p.sees("# Server\nredis_version:")
	p.lacks(`\x0d`, `\r\nredis`)
	p.press("GETDEL long" + kb.Enter)
	p.sees(`xxx" 20,447,232 more bytes are not shown`)
	p.press("LPOP list 30000" + kb.Enter)
	p.sees("29,000 more elements are not shown")
	s.client.Want("0", "EXISTS long list")

	s.do(t, "CONFIG SET slowlog-log-slower-than 0")
	s.client.Do("MGET", "", "a b", "\xff", `\xff`)
	s.do(t, "CONFIG SET slowlog-log-slower-than -1")
	p.open(s.url + "#/slow")
	p.sees(`MGET "" "a b" "\xff" "\\xff"`)

	// Any bytes can be an argument, also of a key that is built from it.
	s.client.Do("FUNCTION LOAD", `#!lua name=names
-- Marks a name.
-- @key mark=mark:<name!> (string)
-- @arg name (string)
local function mark(keys, args) return redis.call('SET', keys[1], args[1]) end
redis.register_function('mark', mark)`)
	// The form must build its keys also while the rest of the view is still loading.
	p.eval(`(send => {
		window.fetch = (path, options) => options?.body?.includes('"ERRORS"') ? new Promise(() => {}) : send(path, options);
	})(fetch)`)
	p.open(s.url + "#/functions/mark")
	p.sees("Marks a name", "Prefix")
	p.click("name")
	p.paste(`a\xff\n`)
	p.eval(`document.activeElement.closest('.bytes').querySelector('[type=checkbox]').click()`)
	p.click("Dry run")
	p.sees(`set "mark:a\xff\n" "a\xff\n"`)
	p.click("Run for real")
	p.sees("mark has run")
	s.client.Want("a\xff\n", "GET", "mark:a\xff\n")
}

// TestRenderer checks on random byte strings that what is shown can be entered again, so that no two strings look the same.
func TestRenderer(t *testing.T) {
	t.Parallel()
	p := newTab(t, newBrowser(t))
	p.open(newSite(t, proctest.Build(t)).url + "#/prompt")
	p.awaits(`Promise.all([import('./text.js'), import('./api.js'), import('./input.js')]).then(([text, api, {bytesInput}]) => {
		const parts = [...'\0\t\n\r "\'\\xna0(\x7f\x80\xa0\xc2\xff', '\xc3\xa9', '\xf0\x9f\x98\x80',
			'\xe2\x80\xa8', '\xef\xbb\xbf', '(nil)'];
		let seed = 1;
		const random = n => (seed = seed * 48271 % 2147483647) % n;
		const string = () => api.fromBytes(Array.from({length: random(6)}, () => parts[random(parts.length)]).join(''));
		const shown = new Map([[text.show(null), null]]);
		for (let i = 0; i < 5000; i++) {
			const s = string(), args = [s, string()], form = text.show(s);
			const same = (a, b) => { if (JSON.stringify(a) !== JSON.stringify(b)) throw new Error(JSON.stringify([a, b])); };
			same(text.split(text.words(args)), args);
			same(shown.has(form) ? shown.get(form) : s, s);
			same(bytesInput({label: 'a', value: s, lines: i % 2 === 0}).value(), s);
			shown.set(form, s);
		}
		return true;
	})`)
}
