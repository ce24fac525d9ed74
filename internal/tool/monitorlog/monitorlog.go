// Package monitorlog turns the saved output of `redis-cli MONITOR` into a workload for the load generator.
package monitorlog

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/evald/evald/command"
	"github.com/evald/evald/internal/base/textfile"
	"github.com/evald/evald/internal/wire/reply"
)

// Why a command of the log is not replayed.
const (
	byScript       = "issued by scripts"
	administrative = "administrative"
	ofConnection   = "connection, transaction or subscription"
	blocking       = "blocking"
	repeatedAsEval = "EVALSHA repeated as EVAL"
	incomplete     = "incomplete first or last line"
	unknownScript  = "EVALSHA of an unknown script"
)

// Log is the part of a MONITOR log that can be replayed.
type Log struct {
	Skipped   map[string]int  // the other commands, by reason
	Databases map[string]bool // that the requests have used

	requests [][]string
	texts    map[string]string // of the scripts that the log has, by SHA1
	previous map[string]int    // by client: the index of its last request, if that is an EVALSHA
}

// entry matches the beginning of `1339518083.107412 [0 127.0.0.1:60866] "GET" "k"`. An IPv6 address has brackets of its own.
var entry = regexp.MustCompile(`^\+?\d+\.\d+ \[(\d+) (.*?)\] "`)

// Read reads a log. commands tells which of them are administrative or block. An error names its line.
func Read(r io.Reader, commands *command.Table) (*Log, error) {
	l := &Log{Skipped: map[string]int{}, Databases: map[string]bool{}, texts: map[string]string{}, previous: map[string]int{}}
	var malformed error // it is tolerated in the first and the last line, which tail or Ctrl-C may have cut
	lines := textfile.NewLines(r)
	for number := 1; ; number++ {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, err
		}
		if line = strings.TrimSpace(line); line == "" || strings.TrimPrefix(line, "+") == "OK" {
			continue
		}
		isEntry := l.add(line, commands)
		if malformed != nil && (number > 2 || !isEntry) {
			return nil, malformed
		} else if malformed != nil {
			l.Skipped[incomplete]++
		}
		if malformed = nil; !isEntry {
			malformed = fmt.Errorf("line %d is not from MONITOR: %.60q", number, line)
		}
	}
	if malformed != nil && len(l.requests) == 0 {
		return nil, malformed
	} else if malformed != nil {
		l.Skipped[incomplete]++
	}
	l.requests = slices.DeleteFunc(l.requests, func(args []string) bool { return args == nil })
	return l, nil
}

// add reports whether the line is an entry.
func (l *Log) add(line string, commands *command.Table) bool {
	m := entry.FindStringSubmatch(line)
	if m == nil {
		return false
	}
	args, err := reply.Words(line[len(m[0])-1:])
	if err != nil {
		return false
	}
	db, client, name := m[1], m[2], strings.ToLower(args[0])
	if client == "lua" {
		l.Skipped[byScript]++
		return true
	}
	if name == "script" && len(args) == 3 && strings.EqualFold(args[1], "load") {
		l.texts[sha1Of(args[2])] = args[2]
	}
	if reason := skipReason(name, args, commands); reason != "" {
		l.Skipped[reason]++
		return true
	}
	last, afterEvalsha := l.previous[client]
	delete(l.previous, client)
	switch {
	case len(args) < 3:
	case isEvalsha(name):
		l.previous[client] = len(l.requests)
	case isEval(name):
		sha := sha1Of(args[1])
		if l.texts[sha] == "" {
			l.texts[sha] = args[1]
		}
		args[1] = l.texts[sha] // one copy
		if afterEvalsha && strings.EqualFold(l.requests[last][1], sha) && slices.Equal(l.requests[last][2:], args[2:]) {
			l.requests[last] = nil // it got NOSCRIPT
			l.Skipped[repeatedAsEval]++
		}
	}
	l.requests, l.Databases[db] = append(l.requests, args), true
	return true
}

func isEval(name string) bool    { return name == "eval" || name == "eval_ro" }
func isEvalsha(name string) bool { return name == "evalsha" || name == "evalsha_ro" }

// The commands that their flags do not give away.
const (
	administrativeCommands = " acl cluster command config debug flushall flushdb function info latency memory migrate module " +
		"restore-asking script sentinel slowlog swapdb "
	connectionCommands = " asking auth client discard echo exec hello multi ping quit readonly readwrite reset select unwatch watch "
)

// skipReason returns why a client's command is not replayed, or "".
func skipReason(name string, args []string, commands *command.Table) string {
	var flags command.Flags
	if spec := commands.Lookup([]byte(name)); spec != nil {
		flags = spec.Flags
	}
	waits := flags&command.Blocking != 0 || strings.HasPrefix(name, "wait")
	if strings.HasPrefix(name, "xread") {
		options := args[:max(0, slices.IndexFunc(args, func(arg string) bool { return strings.EqualFold(arg, "streams") }))]
		waits = slices.ContainsFunc(options, func(arg string) bool { return strings.EqualFold(arg, "block") })
	}
	switch {
	case strings.Contains(connectionCommands, " "+name+" ") || strings.HasSuffix(name, "subscribe"):
		return ofConnection
	case strings.Contains(administrativeCommands, " "+name+" ") || flags&command.Admin != 0:
		return administrative
	case waits:
		return blocking
	}
	return ""
}
