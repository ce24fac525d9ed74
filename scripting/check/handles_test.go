package check_test

import (
	"strings"
	"testing"

	"github.com/evald/evald/scripting/check"
)

func TestModuleHandles(t *testing.T) {
	const head = `#!lua name=m
local module = redis.register_module{}
local T = module.type{name = 't', fields = {'count', 'label:string'},
	tables = {rows = {columns = {'name:string', 'n:number'}, key = 'name', indexes = {ranked = {'-n'}}}}}
local function open(key) return module.check(T.open(key), 'ERR none') end
module.command{syntax = 'M.A key', callback = function(key)
`
	c := check.New(commands())
	for body, want := range map[string]string{
		"return open(key).rows.ranked:slice(1, 2):flat():list()":         "",
		"return open(key).row:get('a')":                                  "no field 'row': did you mean rows?",
		"return open(key).rows:rank('a')":                                "this table has no method 'rank'",
		"return open(key).rows.rankd:rank('a')":                          "no index 'rankd': did you mean ranked?",
		"local x = open(key).rows.ranked return x:range(1, 2)":           "this index has no method 'range'",
		"return open(key).rows.ranked:slice(1, 2):lst()":                 "this slice has no method 'lst'",
		"local v = T.open(key) or T.create(key) v.cuont = 1":             "no field 'cuont': did you mean count?",
		"local function f(v) return v.lable end return f(open(key))":     "no field 'lable'",
		"return open(key):bufer(1)":                                      "no method 'bufer'",
		"local b = open(key):buffer(1) b:set_u33(0, 1)":                  "this buffer has no method 'set_u33'",
		"return open(key):map(1):gett('a')":                              "this map has no method 'gett'",
		"return open(key):buffer(1):array('f64'):slice(1):summ()":        "this array has no method 'summ'",
		"return module.array('f64', 3):summ()":                           "no method 'summ'",
		"return open(key):vectors(1):nearst('', 1)":                      "no method 'nearst'",
		"return open(key):vectors(1):nearest('', 1, {exakt = true})":     "nearest has no 'exakt'",
		"return open(key):vectors(1, {dimensions = 2, metric = 'cos'})":  "not 'cos'",
		"return module.block(0, {retry = key})":                          "module.block has no 'retry'",
		"return open(key):vectors(1, {dimensions = 2}):get('a'):upper()": "",
		"return open(key):deadline(), open(key):map(1):scan(0, 1)":       "",
		"return T.opne(key)":                                             "no method 'opne'",
		"return redis.call('GET', key)":                                  "use module.forward",
		"local v = open(key) return {v.count, v.label:upper(), v[key]}":  "",
		"local function f(v) return v.x end return f(open(key)), f({})":  "",
		"return open(key):buffer(1):read():upper()":                      "",
		"return open(key):buffer(1):array('f64'):list().n":               "",
	} {
		got := ""
		for _, f := range c.Source(check.Library, head+body+" end}\nredis.export{open = open}") {
			if !f.Extension {
				got += f.Text
			}
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
