package shards

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/internal/testutil/proctest"
)

const tagModule = `#!lua name=tag
local module = redis.register_module{}
local Tag = module.type{name = 'tag', fields = {'n'}}
local function sum()
  local n = 0
  for _, key in ipairs(Tag.search{all = {'t'}}) do n = n + Tag.open(key).n end
  return n
end
module.command{syntax = 'TAG.SET key', callback = function(key)
  local tag = Tag.create(key)
  tag.n = 1
  tag:set_terms{'t'}
  return module.OK
end}
module.command{syntax = 'TAG.PING', callback = function() return 'pong' end}
module.command{syntax = 'TAG.LOCAL', flags = {'no-writes'}, callback = sum}
module.command{syntax = 'TAG.SUM [FAIL]', flags = {'no-writes'},
  callback = function(fail)
    module.check(not fail, 'ERR as asked')
    return {sum(), {double = module.protocol() + 0.5}}
  end,
  merge = function(parts)
    local n = 0
    for _, part in ipairs(parts) do n = n + part[1] end
    return n .. ' ' .. parts[1][2].double
  end}`

func TestMergedCommand(t *testing.T) {
	t.Parallel()
	p := startMovePair(t, proctest.Build(t), 1)
	first, last := talkTo(t, p.Addr(0, 0)), talkTo(t, p.Addr(1, 0))
	first.want("^tag$", "FUNCTION LOAD", tagModule)
	for i := range 10 {
		first.want("OK", fmt.Sprint("TAG.SET {b}", i))
		last.want("OK", fmt.Sprint("TAG.SET {a}", i))
	}
	first.want("OK", "TAG.SET {bar}")
	for _, d := range []dialogue{first, last} {
		d.want("^21 2.5$", "TAG.SUM")
		d.want("^ERR as asked", "TAG.SUM FAIL")
		d.want("^pong$", "TAG.PING")
		d.want("only a command that merges", "TAG.LOCAL")
		d.want("reads all shards", `EVAL "return redis.call('TAG.SUM')" 0`)
	}
	first.want("OK", "ACL SETUSER ann on nopass +@all ~{b}1 ~{a}[12]")
	ann := talkTo(t, p.Addr(1, 0))
	ann.want("OK", "AUTH ann x")
	ann.want("^3 ", "TAG.SUM")

	var stop atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for !stop.Load() && !t.Failed() {
			last.want("^21 |^TRYAGAIN", "TAG.SUM")
		}
	}()
	defer func() { stop.Store(true); <-done }()
	p.move(0, "0 4000", "success")
	p.move(1, "0 4000", "success")
	stop.Store(true)
	<-done

	defer last.suspend()()
	talkTo(t, p.Addr(0, 0)).want("^CLUSTERDOWN", "TAG.SUM")
}
