package modules

import (
	"strings"
	"testing"
)

// The VM writes short strings and int64 values without a native. Each write here is the first of its call.
func TestTypedFieldWrites(t *testing.T) {
	s, c := serveOnDisk(t)
	c.Want("m", "FUNCTION LOAD", callerHead+`local T = module.type{name = 't', fields = {'id:int64', 's:string'}}
		module.command{syntax = 'M.NEW key size:integer', callback = function(key, size) T.create(key):buffer(1):resize(size) end}
		module.command{syntax = 'M.SET key [S s] [ID id:int64] [UNDO]', callback = function(key, s, id, undo)
			local v = T.open(key)
			local b = v:buffer(1):array('u8')
			local before = b[1] -- the write may move these bytes
			if s then v.s = s else v.id = id end
			module.check(not undo, 'ERR undone')
			return before + b[1]
		end}
		module.command{syntax = 'M.PUT key s [UNDO]', callback = function(key, s, undo)
			T.open(key).s = s
			module.check(not undo, 'ERR undone')
		end}
		module.command{syntax = 'M.GET key', callback = function(key) local v = T.open(key) return {v.s, v.id} end}
		module.command{syntax = 'M.READ key:readkey', callback = function(key) T.open(key).s = 'x' end}`)
	long := strings.Repeat("x", 300)
	for key, size := range map[string]string{"small": "1", "large": "5000"} {
		c.play(strings.NewReplacer("KEY", key, "SIZE", size, "LONG", long).Replace(`M.NEW KEY SIZE => nil
			M.SET KEY ID 9007199254740993 => 0
			M.SET KEY ID 1 UNDO => ERR undone
			M.SET KEY S LONG => 0
			M.GET KEY => [LONG 9007199254740993]
			M.SET KEY S abc => 0
			M.PUT KEY def UNDO => ERR undone
			M.PUT KEY longer UNDO => ERR undone
			M.READ KEY => ERR ...read-only...
			M.GET KEY => [abc 9007199254740993]
			M.PUT KEY ghi => nil`))
	}
	check(t, s.Restart())
	dial(t, s.Addr()).play("M.GET small => [ghi 9007199254740993]\nM.GET large => [ghi 9007199254740993]")
}
