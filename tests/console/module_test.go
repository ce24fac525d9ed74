package console

import (
	"context"
	"testing"
)

// testModule shows a sketch and a time series, and runs a module's command.
func testModule(t *testing.T, browser context.Context, s *site) {
	s.do(t, "TOPK.RESERVE top 3")
	s.do(t, "TOPK.INCRBY top <b>first 4711")
	s.client.Do("FUNCTION LOAD", "#!lua name=greeter\n"+
		"redis.register_module{}.command{syntax = 'SAY.HI', callback = function() return 'hi' .. 'gh five' end}")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/top")
	p.sees("decay", "<b>first", "4711")
	s.client.Do("EVAL",
		"for i = 0, 2000 do redis.call('TS.ADD', 'temp', 1.7e12 + i * 60000, i - 500, 'LABELS', 'room', '<b>a') end", "0")
	p.open(s.url + "#/keys/0/temp")
	p.sees("room <b>a", "-500", "average of 266667 ms")
	p.click("Last hour")
	p.awaits(`document.querySelector('.series path.line').getAttribute('d').split('L').length === 61`)
	p.click("Functions")
	p.sees("greeter")
	p.click("say.hi")
	p.sees("register_module")
	p.click("Run for real")
	p.sees("high five")
}

// testStoredValue pages through the parts of a value whose module has no INFO command.
func testStoredValue(t *testing.T, browser context.Context, s *site) {
	s.client.Do("FUNCTION LOAD", `#!lua name=board
local module = redis.register_module{}
local Board = module.type{name = 'board', fields = {'title:string'}, wake = function() end,
  tables = {rows = {columns = {'member:string', 'score:number'}, key = 'member', indexes = {ranked = {'score'}}}}}
module.command{syntax = 'BOARD.FILL key', callback = function(key)
  local board = Board.create(key)
  board.title = '<img src=x>\255'
  for i = 1, 250 do board.rows:set('<b>m' .. i .. '.', i + 0.5) end
  board:map(1):set('long', string.rep('x', 2048))
  board:buffer(1):resize(100000)
  board:buffer(1):write(70000, '\1\255<i>')
  board:wake_at(4102444800000)
end}`)
	s.client.Do("BOARD.FILL", "race")
	p := newTab(t, browser)
	p.open(s.url + "#/keys/0/race")
	p.sees("Stored value of version 1", `"<img src=x>\xff"`, "4102444800000", "index ranked by score", "<b>m100.", "100.5")
	p.lacks("<b>m101.")
	p.awaits(`(document.querySelectorAll('.pages button')[3].click(), true)`)
	p.sees("<b>m101.", "<b>m200.")
	p.lacks("<b>m100.")
	p.click("Map 1")
	p.sees("the beginning of 2")
	p.click("Buffer 1")
	p.sees("00 00 00 00")
	p.awaits(`(e => (e.value = 70000, e.dispatchEvent(new Event('change'))))(document.querySelector('[aria-label="Go to byte"]'))`)
	p.sees("01 ff 3c 69 3e 00", `"\x01\xff<i>\x00`)
	p.awaits(`!document.querySelector('main img, main td b, main td i')`)
	s.client.Do("FUNCTION DELETE", "board")
	p.click("Refresh")
	p.sees("No library declares this type.", "<b>m100.")
}
