package console

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"
)

func TestBreakingChangesAreThoseOfTheLoadedCode(t *testing.T) {
	const served = "#!lua name=m\nredis.require('helper').declare(redis.register_module{name = 'm'}, 'M.GET key')"
	b := newConsole(t, Options{}, "ACL SETUSER reader on >secret +@all -function|load")
	b.login("", "")
	b.run("FUNCTION", "LOAD", "#!lua name=helper\nredis.export{declare = function(m, s) m.command{syntax = s, callback = function() end} end}")
	b.run("FUNCTION", "LOAD", served)
	ask, _ := json.Marshal(map[string]string{"Served": served, "Source": strings.Replace(served, "M.GET", "M.PUT", 1)})
	if _, got := b.send("breaking", string(ask)); strings.TrimSpace(got) != `["M.GET: the command was removed"]` {
		t.Errorf("changes = %s, want the removal of M.GET", got)
	}
	b.login("reader", "secret")
	if code, got := b.send("breaking", string(ask)); code != http.StatusForbidden {
		t.Errorf("a user without FUNCTION LOAD gets %d %s, want 403", code, got)
	}
}
