// Package lua runs Lua 5.1 as Redis ships it, with the same results and the same error texts. It has a
// compiler and an interpreter of its own. Every run has a budget of steps and bytes that no script can
// escape. The package knows nothing of Redis's commands.
//
// # Setting up
//
//	s := lua.New()                      // one for all runs
//	redis := s.Register("redis", []lua.Function{{Name: "call", Fn: redisCall}, ...})
//	s.SetField(redis, "LOG_DEBUG", lua.Int(0))
//	s.ErrorOnMissing(redis)             // reading an absent field is an error, as with the globals
//	s.Protect(redis)                    // read-only, with every table in it
//
// The globals and the library are read-only from the start. Register, SetGlobal and SetField can still change
// them.
//
// # Running
//
//	p, err := s.Load(source, "@user_script")   // once per script; a *SyntaxError has Redis's text
//	budget := lua.Budget{Memory: 256 << 20, OnSlice: func() error { ... }}.Prepare()
//	s.BeginRun(&budget)                 // allocations from here on count for the run
//	s.SetArgGlobals(s.NewArgs(keys), s.NewArgs(args))
//	e := s.Run(p, func(c *lua.Call) {   // called only if the script returns
//		v := c.Arg(1)               // its first result; there are c.N()
//	})
//
// If the script fails, e has the thrown value and the place of the error. The host adds the place to its
// message: "script: sha, on @user_script:1." If OnSlice or the memory limit has stopped the run, e.Stop is
// the reason.
//
// A function that a script registers is a Value. The host keeps it and runs it with CallFunction.
//
// # Values
//
// The zero Value is nil. Kind, IsNumber and so on tell the type. Number, Str, Bytes and Table return the
// content. Get, GetInt, GetStr, Len and Next read a table without metamethods. A value stays valid for as long
// as the host has it, unless the host has called ReuseMemory.
//
// # Natives
//
// A Native reads its arguments with Check..., Opt... or Arg, pushes its results and returns their number. It
// raises errors with Errorf, ArgError or Throw, which takes any value, such as the error table of redis.call.
// Its loops call Steps. It gets a frame on the call stack only when something needs one (frameless.go). Unless it
// is marked with KeepsViews, the views of all handles are closed before it runs (view.go).
package lua
