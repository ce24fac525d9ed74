package console

import (
	"context"
	"os"
	"strings"
	"testing"
)

// testErrors shows the scaffold's hints, two errors with one code, and a dry run that is rolled back.
func testErrors(t *testing.T, browser context.Context, s *site) {
	scaffold, err := os.ReadFile("../../scripting/project/template/NAME.lua")
	if err != nil {
		t.Fatal(err)
	}
	s.client.Do("FUNCTION LOAD", strings.ReplaceAll(string(scaffold), "NAME", "fresh")+`
redis.register_function('pay', function(keys, args)
  if args[1] then error('no ' .. args[1]) end
  redis.call('SET', 'paid', 1)
  redis.rollback()
end)`)
	p := newTab(t, browser)
	p.open(s.url + "#/functions/fresh_take")
	p.sees("Returns left: count")
	p.sees("stock string, number of items available")
	p.open(s.url + "#/functions/pay")
	p.awaits(`document.querySelector('h1').textContent === 'pay'`)
	p.sees("register_function")
	p.click("Record failures")
	p.sees("Stop recording")
	p.click("Dry run")
	p.sees("Nothing: the error rolls back all writes.")
	for _, args := range [][]string{{}, {}, {"<b>card"}} {
		s.client.Send("FCALL pay 0", args...)
		if s.client.Receive().Kind != '-' {
			t.Fatal("pay has succeeded")
		}
	}
	p.click("Functions")
	p.sees("Error log", "no <b>card", "line 23, version 1, once", "Script rolled back", "line 25, version 1, 2 times")
	p.awaits(`document.querySelector('.errors details').toggleAttribute('open', true)`)
	p.sees("default, 127.0.0.1:", "fresh:23", "evald replay 2")

	for _, code := range []string{"A", "B", "C", "D"} {
		s.client.Try("EVAL", "return redis.error_reply('"+code+" failed')", "0")
	}
	p.click("Show 1 older")
	p.sees("D failed", "Script rolled back")
	if p.eval("(e => e.scrollHeight > e.clientHeight)(document.querySelector('.errors'))") != "false" {
		t.Error("the error log is cut off")
	}

	for _, source := range []string{"#!lua name=money\nredis.export{cents = function() error('no') end}",
		"#!lua name=till\nredis.register_function('price', function() return redis.require('money').cents() end)"} {
		s.client.Do("FUNCTION LOAD", source)
	}
	s.client.Try("FCALL price 0")
	p.sees("at money:2, version 1, once")
}
