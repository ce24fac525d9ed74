package check

// This file checks the literal arguments of redis.date, redis.crypto and redis.base64.

import (
	"slices"
	"strings"

	"github.com/evald/evald/internal/calendar"
	"github.com/evald/evald/scripting/internal/static"
	"github.com/evald/evald/scripting/lua/syntax"
)

func (u *unit) literals(call *syntax.Call, name string) {
	arg := func(i int) syntax.Expr {
		if i > len(call.Args) {
			return nil
		}
		return call.Args[i-1]
	}
	encodings := []string{"hex", "base64", "base64url", "raw"}
	switch name {
	case "redis.date.format", "redis.date.parse":
		if err := calendar.CheckFormat(text(arg(2)), name == "redis.date.parse"); err != nil {
			u.report(arg(2).Pos(), "arguments", err.Error())
		}
		u.zone(arg(3))
	case "redis.date.start_of":
		u.oneOf(arg(2), calendar.Units()...)
		u.zone(arg(3))
	case "redis.crypto.sha256", "redis.crypto.random_bytes":
		u.oneOf(arg(2), encodings...)
	case "redis.crypto.hmac":
		u.oneOf(arg(1), "sha1", "sha256", "sha512")
		u.oneOf(arg(4), encodings...)
	case "redis.base64.encode", "redis.base64.decode":
		u.oneOf(arg(2), "url")
	}
	if name == "math.random" && u.kind == Library && static.Standard(call.Func) != "" && u.atTopLevel(call.Func) {
		u.report(call.Pos(), "undefined", name+" cannot be called while a library is loading: use it inside a function")
	}
}

// atTopLevel reports whether a name, or a field of one, stands outside of all functions of a library.
func (u *unit) atTopLevel(e syntax.Expr) bool {
	for {
		index, ok := e.(*syntax.Index)
		if !ok {
			name, ok := e.(*syntax.Name)
			return ok && u.loading(name)
		}
		e = index.X
	}
}

// oneOf reports a literal string that is none of words. e may be nil.
func (u *unit) oneOf(e syntax.Expr, words ...string) {
	if word := text(e); word != "" && !slices.Contains(words, word) {
		u.report(e.Pos(), "arguments", "expected '"+strings.Join(words, "' or '")+"', not '"+word+"'")
	}
}

// zone reports a literal string that names no time zone. e may be nil.
func (u *unit) zone(e syntax.Expr) {
	if text(e) == "" {
		return
	}
	if _, err := calendar.Builtin().Zone(text(e)); err != nil {
		u.report(e.Pos(), "arguments", err.Error())
	}
}
