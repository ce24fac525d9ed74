package shards

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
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
	first, last := p.DialShard(t, 0, 0), p.DialShard(t, 1, 0)
	first.WantMatch("^tag$", "FUNCTION LOAD", tagModule)
	for i := range 10 {
		first.WantMatch("OK", fmt.Sprint("TAG.SET {b}", i))
		last.WantMatch("OK", fmt.Sprint("TAG.SET {a}", i))
	}
	first.WantMatch("OK", "TAG.SET {bar}")
	for _, d := range []*proctest.Conn{first, last} {
		d.WantMatch("^21 2.5$", "TAG.SUM")
		d.WantMatch("^ERR as asked", "TAG.SUM FAIL")
		d.WantMatch("^pong$", "TAG.PING")
		d.WantMatch("only a command that merges", "TAG.LOCAL")
		d.WantMatch("reads all shards", `EVAL "return redis.call('TAG.SUM')" 0`)
	}
	first.WantMatch("OK", "ACL SETUSER ann on nopass +@all ~{b}1 ~{a}[12]")
	ann := p.DialShard(t, 1, 0)
	ann.WantMatch("OK", "AUTH ann x")
	ann.WantMatch("^3 ", "TAG.SUM")

	var stop atomic.Bool
	done := make(chan struct{})
	go func() {
		defer close(done)
		for !stop.Load() && !t.Failed() {
			last.WantMatch("^21 |^TRYAGAIN", "TAG.SUM")
		}
	}()
	defer func() { stop.Store(true); <-done }()
	p.move(0, "0 4000", "success")
	p.move(1, "0 4000", "success")
	stop.Store(true)
	<-done

	defer suspend(last)()
	p.DialShard(t, 0, 0).WantMatch("^CLUSTERDOWN", "TAG.SUM")
}
