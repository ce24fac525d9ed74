package modules

import "testing"

const lineage = `#!lua name=lineage
local module = redis.register_module{name = 'lineage'}
local T = module.type{name = 'a-lineage', fields = {'story:string'}, rdb = {
  save = function(v, write) write('s', v.story) end,
  load = function(v, read) v.story = read('s') end,
  copy = function(v, restored_as)
    module.check(v.story ~= 'unique', 'there is only one')
    v.story = v.story .. (restored_as and ', restored as ' .. restored_as or ', copied')
  end,
}}
module.command{syntax = 'LINEAGE.SET key story', callback = function(key, story) T.create(key).story = story end}
module.command{syntax = 'LINEAGE.GET key', callback = function(key) return T.open(key).story end}`

func TestCopyCallback(t *testing.T) {
	c := serve(t)
	c.Want("lineage", "FUNCTION LOAD", lineage)
	c.steps("LINEAGE.SET a new|COPY a b|DUMP b|RESTORE c|RENAME c d|LINEAGE.SET u unique")
	c.Want("ERR ...there is only one", "RESTORE a 0", c.Try("DUMP u"), "REPLACE")
	c.play(`COPY u a REPLACE => ERR the copy callback of a-lineage failed: ...there is only one
		LINEAGE.GET a => new
		LINEAGE.GET b => new, copied
		LINEAGE.GET d => new, copied, restored as c`)
}
