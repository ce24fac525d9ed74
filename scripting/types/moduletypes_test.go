package types_test

import (
	"strings"
	"testing"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/scripting/types"
)

func TestModuleTypes(t *testing.T) {
	const board = `#!lua name=board
local module = redis.register_module{}
local COLUMNS = {'member:string', 'score:number', 'at:integer'}
local function declare(name) return module.type{name = name, fields = {'size', 'a-b:string'}} end
declare('first')
module.type{name = 'board', tables = {rows = {columns = COLUMNS, key = 'member', indexes = {ranked = {'-score'}}}}}
module.type{name = 'odd', fields = {'x\ny'}, tables = {['a\nb'] = {}, unknown = {columns = columns()}}}
`
	files := func(source string) map[string]string {
		return types.Files(command.NewTable(), []types.Library{{"board", source}})
	}
	got := files(board)
	for _, want := range []string{
		"---@param description redis.TypeDescription|{[string]: type.`T`}\n",
		"---@class type.first: redis.Type\n---@field open fun(key: string): value.first? ",
		"---@class value.first: redis.Value\n---@field public size number\n---@field ['a-b'] string\n",
		"---@class value.board: redis.Value\n---@field public rows value.board.rows\n",
		"---@field set fun(self: value.board.rows, member: string, score: number, at: number|redis.Int64): boolean",
		"---@field get fun(self: value.board.rows, member: string): (score: number?, at: integer)\n",
		"---@field public ranked value.board.rows.ranked\n",
		"---@field at fun(self: value.board.rows.ranked, rank: integer): (member: string?, score: number, at: integer)\n",
		"---@field first fun(self: value.board.rows.ranked, score?: number, member?: string): integer",
		"...: 'member'|'score'|'at'): redis.Slice\n",
		"---@class value.odd: redis.Value\n---@field public unknown value.odd.unknown\n\n---@class value.odd.unknown: redis.Table\n",
	} {
		if !strings.Contains(got["types.lua"], want) {
			t.Errorf("types.lua lacks\n%s\nit is\n%s", want, got["types.lua"])
		}
	}
	for _, tt := range []struct {
		source, values string
		generic        bool
	}{
		{board, "value.first|value.board|value.odd", true},
		{board + "module.type{name = computed()}", "redis.Value", true},
		{"#!lua name=board", "redis.Value", false},
	} {
		api := files(tt.source)["module.lua"]
		if !strings.Contains(api, "---@alias redis.DeclaredValue "+tt.values+"\n") {
			t.Errorf("%s\nthe callbacks of types do not get %s", tt.source, tt.values)
		}
		for _, field := range []string{"---@field type fun(", "---@field check fun("} {
			if strings.Contains(api, field) == tt.generic {
				t.Errorf("%s\nmodule.lua has %q: %v, want %v", tt.source, field, tt.generic, !tt.generic)
			}
		}
	}
}
