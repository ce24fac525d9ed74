package app

import "testing"

func TestAdvisoryRulesFailNothing(t *testing.T) {
	run := inProject(t, map[string]string{"a.lua": `
local id = redis.call('GET', KEYS[1])
redis.call('DEL', ARGV[1] .. id, unpack(redis.call('SMEMBERS', KEYS[2])))
if redis.call('MGET', KEYS[3])[1] == nil or redis.call('SET', KEYS[3], 1) == 'OK' then redis.error_reply('ERR no') end`})
	run(0, "1 file, no errors, 6 warnings", "check", "--strict")
	run(0, "[no-return]", "deploy", "--to", startImportServer(t).addr)
}

func TestUnusedVariableDeploys(t *testing.T) {
	run := inProject(t, map[string]string{"a.lua": "local n = 1"})
	run(0, "[unused]", "deploy", "--to", startImportServer(t).addr)
	run(1, "[unused]", "check", "--strict")
}
