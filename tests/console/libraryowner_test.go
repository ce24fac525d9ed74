package console

import (
	"testing"

	"github.com/evald/evald/tests/testutil/proctest"
)

func TestLibraryOwnerAndCaller(t *testing.T) {
	browser := newBrowser(t)
	s := newSite(t, proctest.Build(t))
	s.client.Do("FUNCTION LOAD", `#!lua name=game
-- Names the wallet.
-- @key wallet=credits:{<tenant>} (string)
-- @arg tenant (caller)
redis.register_function{function_name = 'wallet', flags = {'run-as-owner', 'check-keys'}, callback = function(keys) return keys[1] end}`)
	s.client.Do("FUNCTION LOAD", "#!lua name=jobs\nredis.register_timer{name = 'later', callback = function() end}")
	s.do(t, "ACL SETUSER ledger", "TRIGGER OWNER game ledger")
	p := newTab(t, browser)
	p.open(s.url + "#/library/game")
	p.sees("Owner: ledger")
	p.open(s.url + "#/library/jobs")
	p.sees("Owner: default")
	p.open(s.url + "#/functions/wallet")
	p.sees("the caller's user name", "register_function")
	p.click("Run for real")
	p.sees("credits:{default}")
}
