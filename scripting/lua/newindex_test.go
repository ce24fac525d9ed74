package lua

import "testing"

// The answers are those of Redis 7.0 and 8.8.
func TestNewIndexFollowsTheInsertion(t *testing.T) {
	const ignore = "local function ignoring(t) return setmetatable(t, {__newindex = function() end}) end "
	for source, want := range map[string]string{
		"return pcall(function() ignoring({})[0/0] = 1 end) and 'stored' or 'refused'":                                        "'refused'",
		"return pcall(function() ignoring({})[nil] = 1 end) and 'stored' or 'refused'":                                        "'refused'",
		"return pcall(function() setmetatable({}, {__newindex = ignoring({})})[nil] = 1 end) and 'stored' or 'refused'":       "'refused'",
		"local t = ignoring({}) t[1], t[2], t.x = 1, 2, 3 return #t .. tostring(next(t))":                                     "'0nil'",
		"local t, s = ignoring({id = 1, ['1'] = 0, y = 4, z = 2}), '' t.key = 1 for k in pairs(t) do s = s .. k end return s": "'yzid1'",
	} {
		if got, want := evalText(New(), ignore+source), evalText(New(), "return "+want); got != want {
			t.Errorf("%s: %s, want %s", source, got, want)
		}
	}
}

func TestIgnoredAssignmentChangesNoState(t *testing.T) {
	s := New()
	keptFunctions(t, s, "local t = setmetatable({}, {__newindex = function() end}) return function(k) t[k] = 1 end, next")
	s.OnSharedWrite(func() { t.Error("the assignment counts as a shared write") })
	if got := answer(s, "return (pcall(put, 'x')), (pcall(put, nil))"); got != "b:true b:false" {
		t.Errorf("got %s, want success for a string and an error for nil", got)
	}
}
