// Package scripts is the pattern library: functions in Lua for locks, rate limits, leaderboards, sessions
// and caches.
//
// Each function is one file in the folder of its area, embedded in the binary. The same source serves
// EVALSHA (on its own) and FCALL (in its area's FUNCTION library). Beside lock_release.lua stands
// lock_release.cases: the calls by which the function is tested and measured.
//
// # The header of a .lua file
//
// A file's first line is the shebang that Redis 7 reads too:
//
//	#!lua flags=no-writes     a function's source, a script for SCRIPT LOAD ("#!lua" alone when it has no flags)
//	#!lua name=lock           a library made of an area's functions, for FUNCTION LOAD
//
// A header is a run of comment lines "-- @field value" without a gap. The same field on the next line
// continues the value. Fields come in this order; those marked * may repeat, those marked ? may be absent:
//
//	-- @name lock_release                the function; it is the file name without .lua
//	-- @purpose Release a mutex, ...     one sentence
//	-- @key lock (string) the lock  *?   name (type) what it is; types: string hash list set zset stream channel any
//	-- @arg ttl (ms) time to live   *?   name (unit) what it is; units: string ms us s count integer int64 number bool, or a|b|c
//	-- @reply held (bool) true: ...  *   name (unit) what it is: the reply's values, in their order; units: see below
//	-- @error EXISTS there is one    *?  an error's first word, and when it comes
//	-- @change A shorter ttl ...      ?  what a call does with state that calls with other options left
//	-- @complexity O(log N)              and what N is
//	-- @flags no-writes allow-oom        none, or the flags; must say what the shebang (or register_function) says
//	-- @idempotent                    ?  a repeat, also a late one, does no harm, so clients send it without a call id
//	-- @auxiliary                     ?  it prepares or ends other work, so clients never give it the caller's own call id
//	-- @stamped                       ?  clients stamp even the first attempt, so that a refusal holds against a later duplicate
//	-- @since 0.1.0                      version of evald that first shipped it
//	-- @deprecated Use lock_free.     ?  what to call instead; the function keeps working
//	-- @example FCALL name 1 k 5     *   a call that works, by FCALL_RO if the function does not write; those that it
//	                                     needs stand in lines before it
//
// A key or argument that may be absent is written [name] or [name=default], one that may repeat name... . An
// optional one may only be followed by optional ones, and a repeated one must be last. Arguments that repeat together
// are a group: rows[].member and rows[].score; with rows[].[member] there may be no row. Optional keys are left out by passing
// a smaller number of keys. Every function begins with a check of these numbers, made from the header: it
// answers a wrong call with the usage.
//
// A required key may have a template, from which callers build it: hold=hold:{<show>}:<seat>. See [Pattern.BuildKeys].
//
// A reply of one value is that value, and every other reply is an array. The units of its values are those of
// arguments, and outcomes: 1=held|0=taken is an integer, and clients show the word. A bool is 1 or 0, a number is
// a string. [name] may be nil, and name... and groups repeat to the end of the reply. A line "nil ..." says when the whole reply is nil.
//
// A function's file has exactly one header, right under the shebang. A line "-- include: " names shared
// code, which stands in the shared folders. A library opens with a header of @library, @purpose and @since,
// and has one header above each register_function. Names are unique over all areas. TestLibraries finds a
// header that breaks a rule, and tells its file and line.
//
// # The .cases file
//
// A file is a sequence of blocks, separated by empty lines. A block has a title, calls and, if it is a test,
// a line ---- and the reply. The last call is the one that is tested or measured. Those before it prepare it.
//
//	refused                              The last call writes nothing. The reply is its own.
//	lock_acquire @l | a 60
//	lock_acquire @l | b 60
//	----
//	[0 0 *]
//
//	repeated                             The last call is made twice, and the second time it changes nothing.
//	lock_acquire @l | a 60               The reply is that of the second time.
//	----
//	[1 0 *]
//
//	bench share=2                        evald bench measures the last call.
//	lock_acquire @l | token~ 600000
//
// A call is "name key... | argument...". A name in capitals is a command of the server. @l is a key of the
// case, and "" is an empty word. Lines that begin with # are comments.
//
// In a reply * is any number. The word retry is a number of milliseconds, too: until they have passed, the
// same call is refused again, and then it is not. Tests move the server's clock, so times may be short. On a
// server whose clock they cannot move, the arguments 30, 40 ... 90, 600 and 1000 become as many seconds.
//
// The calls of a benchmark have numbers. # is the number of the call, and ~ is a random number. Each number
// has keys of its own: @l is bench:{#}:l. A key for all numbers is written in full, as in bench:{board}. With
// share=N about N calls have the same number. With share=1 the numbers come in order. Without share each
// call chooses one from the whole keyspace. The calls that prepare are made once for each number, before
// every round. A second benchmark of a function has a name, as in "bench miss share=1".
//
// A function that writes has a refused and a repeated call. If there can be none, the file says why:
//
//	never refused: it takes the lock from whoever holds it
//
//	every call counts: each draws a new id
//
// A function that only reads has nothing but benchmarks. TestCases finds a file that breaks a rule, and
// tells its line.
//
// This package is part of evald's supported Go API.
package scripts

// Pattern is one callable function, as its header describes it.
type Pattern struct {
	Name       string
	Purpose    string
	Keys       []Param
	Args       []Param
	Reply      Reply
	Errors     []Failure // besides BADARG and WRONGTYPE
	Change     string    // what changed options do
	Complexity string
	Flags      []string // Redis's script flags; empty means none
	Idempotent bool     // clients send it without a call id, and resend it freely
	Auxiliary  bool     // clients give it an automatic call id, also if the caller has chosen one
	Stamped    bool     // clients stamp every attempt, so that the server stores a refusal too
	Since      string
	Deprecated string // what to use instead; "" if the function is not deprecated
	Example    string
	Before     []string // calls that the example needs
	File       string   // the .lua file it stands in, from the folder of the areas
	Library    string   // the FUNCTION library, the name of its area
}

// file is one parsed .lua file: the source of a function or, if library is not empty, of a whole library.
type file struct {
	name     string // lock_release.lua
	library  string // "" for a function's source
	purpose  string
	source   string
	patterns []Pattern
}
