// Package ldb has the texts of Redis's Lua debugger protocol that a client must recognize. The server writes them, and `evald debug`
// reads them, also from Redis, so they cannot be reworded.
package ldb

// A stop is announced as Stopped, the line number, Reason and one of the reasons.
const (
	Stopped     = "* Stopped at "
	Reason      = ", stop reason = "
	ReasonStep  = "step over"
	ReasonError = "error: " // followed by the error
)

// A line of a listing has one of these marks, its number padded to three columns, a space and the source.
const (
	MarkNone              = "   "
	MarkCurrent           = "-> "
	MarkBreakpoint        = "  #"
	MarkCurrentBreakpoint = "->#"
)

// The prefixes of other lines.
const (
	Value       = "<value> "
	ReturnValue = "<retval> "
	DebugLine   = "<debug> line " // followed by the number of the line that called redis.debug
)

// Whole lines.
const (
	EndSession     = "<endsession>" // the script's own reply follows
	UnknownCommand = "<error> Unknown Redis Lua debugger command or wrong number of arguments."
)
