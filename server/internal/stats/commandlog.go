package stats

import (
	"strconv"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/clock"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/help"
)

// CommandLog is Valkey's COMMANDLOG: the slow log, and two logs like it that measure bytes.
type CommandLog struct {
	SlowLog
	Requests, Replies SlowLog
}

// NewCommandLog returns three empty logs.
func NewCommandLog(config *config.Table, clk *clock.Clock) CommandLog {
	log := func(maxLen *int) SlowLog { return SlowLog{Config: config, Clock: clk, maxLen: maxLen} }
	return CommandLog{log(&config.SlowlogMaxLen), log(&config.LargeRequests.MaxLen), log(&config.LargeReplies.MaxLen)}
}

// MayBeLarge reports whether AddIfLarge can record a call whose reply has at most replyBytes.
func (l *CommandLog) MayBeLarge(args [][]byte, replyBytes int) bool {
	c := l.Config // as an unsigned number, a negative threshold is never reached
	return uint(replyBytes) >= uint(c.LargeReplies.Bytes) || uint(sizeBound(args)) >= uint(c.LargeRequests.Bytes)
}

// sizeBound returns no less than the size of a request. Most calls need no exact count.
func sizeBound(args [][]byte) int {
	const maxFraming = 32 // of one argument
	size := maxFraming * len(args)
	for i := range args {
		size += len(args[i])
	}
	return size
}

// AddIfLarge records a call whose request or reply reaches its threshold.
func (l *CommandLog) AddIfLarge(x *command.Ctx, replyBytes int, addr, name string) {
	if limit := l.Config.LargeReplies.Bytes; replyBytes >= limit && limit >= 0 && replyBytes > 0 {
		l.Replies.Add(x, int64(replyBytes), addr, name)
	}
	limit := l.Config.LargeRequests.Bytes
	if sizeBound(x.Args) < limit || limit < 0 {
		return
	}
	size := len("*\r\n") + len(strconv.Itoa(len(x.Args)))
	for _, a := range x.Args {
		size += len("$\r\n\r\n") + len(strconv.Itoa(len(a))) + len(a)
	}
	if size >= limit {
		l.Requests.Add(x, int64(size), addr, name)
	}
}

// TrimAll applies changed maximum lengths.
func (l *CommandLog) TrimAll() error {
	l.Trim()
	l.Requests.Trim()
	l.Replies.Trim()
	return nil
}

// CommandLogSpec declares COMMANDLOG.
func (l *CommandLog) CommandLogSpec() command.Spec {
	const flags, types = command.Admin | command.Loading | command.Stale | command.NodeLocal, "<SLOW | LARGE-REQUEST | LARGE-REPLY>"
	return command.Spec{Name: "commandlog", Arity: -2, Since: "8.1.0",
		Summary:    "A container for the logs of slow commands, large requests and large replies.",
		Complexity: "Depends on subcommand.",
		Sub: []command.Spec{
			{Name: "get", Arity: 4, Since: "8.1.0", Do: l.onLog((*SlowLog).list), Flags: flags,
				Syntax:     "count " + types,
				Summary:    "Returns the newest entries of a log.",
				Complexity: "O(N) for N entries.",
				Tips:       []string{"request_policy:all_nodes", "nondeterministic_output"}},
			{Name: "len", Arity: 3, Since: "8.1.0", Do: l.onLog((*SlowLog).len), Flags: flags,
				Syntax:     types,
				Summary:    "Returns the number of entries in a log.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:all_nodes", "response_policy:agg_sum", "nondeterministic_output"}},
			{Name: "reset", Arity: 3, Since: "8.1.0", Do: l.onLog((*SlowLog).reset), Flags: flags,
				Syntax:     types,
				Summary:    "Empties a log.",
				Complexity: "O(1)",
				Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"}},
			help.Spec("commandlog", "8.1.0",
				"GET <count> <type>", "    Return the newest <count> entries (-1: all) of SLOW, LARGE-REQUEST or LARGE-REPLY:",
				"    id, timestamp, microseconds or bytes, arguments, client address, client name.",
				"LEN <type>", "    Return the length of a log.", "RESET <type>", "    Empty a log."),
		}}
}

// onLog returns a handler that calls do for the log named by the last argument.
func (l *CommandLog) onLog(do func(*SlowLog, *command.Ctx) error) func(*command.Ctx) error {
	return func(x *command.Ctx) error {
		switch last := len(x.Args) - 1; {
		case x.Is(last, "slow"):
			return do(&l.SlowLog, x)
		case x.Is(last, "large-request"):
			return do(&l.Requests, x)
		case x.Is(last, "large-reply"):
			return do(&l.Replies, x)
		}
		return command.Error("ERR type should be one of the following: slow, large-request, large-reply")
	}
}
