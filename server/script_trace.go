package server

import (
	"regexp"
	"strings"
	"time"

	"github.com/evald/evald/engine/command"
)

// SlowRun is a run of a script or function that took long, for a tracing system. It has neither keys nor arguments.
type SlowRun struct {
	Command            string // such as FCALL
	Script             string // the function's name or the script's SHA1
	Start              time.Time
	Took               time.Duration // from start to end
	Waited             time.Duration // the part of it in which the run was set aside for other clients
	Error              string        // the error's first word, or ""
	DB, Keys           int
	User, Client, Addr string // Client is its name
	Parent             string // the client's W3C traceparent, or ""
}

// traceRun hands over a run that has just ended.
func (l *slowLog) traceRun(x *command.Ctx, script, failure string, nanos int64) {
	keys, _ := x.Spec.KeyRefs(nil, x.Args)
	code, _, _ := strings.Cut(failure[:min(len(failure), slowRunText)], " ")
	r := SlowRun{Command: strings.ToUpper(x.Spec.Name), Script: brief(script), Waited: time.Duration(l.running.away),
		Error: brief(code), DB: x.DB.Index(), Keys: len(keys)}
	r.Took = time.Duration(nanos) + r.Waited
	r.Start = time.Now().Add(-r.Took) // other services report by the same clock
	if c, ok := x.Client.(*conn); ok {
		r.User, r.Client, r.Addr, r.Parent = brief(c.User.Name), brief(c.Name), c.Addr, c.Trace
	}
	l.trace(r)
}

// describeCaller names the client of a failed run. For a trigger that is the client whose command fired it.
func (s *Server) describeCaller(client command.Client) (user, addr, name string) {
	c, _ := client.(*conn)
	if c != nil && c == s.callbacks.client && s.running.client != nil {
		c = s.running.client
	}
	if c != nil && c.User != nil {
		return brief(c.User.Name), c.Addr, brief(c.Name)
	}
	return "", "", ""
}

// slowRunText is how much of a name is kept. Clients choose names, and runs wait for the collector.
const slowRunText = 200

// brief returns the beginning of a text, without keeping the rest in memory.
func brief(text string) string { return strings.Clone(text[:min(len(text), slowRunText)]) }

const errTraceparent command.Error = "ERR traceparent must be like 00-<32 hexadecimal digits>-<16 digits>-<2 digits>, or empty"

var traceparent = regexp.MustCompile(`^00-[0-9a-f]{32}-[0-9a-f]{16}-[0-9a-f]{2}$`)

// isTraceparent reports whether text names a span as W3C Trace Context does. Numbers that are all zero name none.
func isTraceparent(text string) bool {
	return traceparent.MatchString(text) && strings.Trim(text[3:35], "0") != "" && strings.Trim(text[36:52], "0") != ""
}
