// Package scripting runs Lua scripts and functions. It has the commands EVAL, SCRIPT, FUNCTION and FCALL with
// their relatives, and the redis API that scripts call. Scripts run on the command loop. A long script is
// preempted, so that other clients are served (preempt.go).
//
// # Modules
//
// Bundled modules are compiled at first use.
//
// A module's RDB callbacks run in a separate Lua state, because DUMP may run inside a script, and a background save runs on another
// goroutine (extension_rdb.go). They read and write the payload field by field, and reach the execution unit's yield points through a
// callback. A panic of that callback may be an error of the calling script's state. So it is recovered before the separate state sees it,
// and raised again when that state's run has ended.
package scripting
