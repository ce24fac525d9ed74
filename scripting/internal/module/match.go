package module

// Glob patterns.

import (
	"bytes"

	"github.com/evald/evald/engine/glob"
	"github.com/evald/evald/scripting/lua"
)

// maxMatchWork bounds the byte comparisons of one match, which cannot be interrupted.
const maxMatchWork = 1 << 26

// Match is module.match(pattern, text). As in SCAN, "*" also matches the empty string.
func Match(c *lua.Call) int {
	pattern, text := c.CheckBytes(1), c.CheckBytes(2)
	work := len(pattern)
	if _, rest, starred := bytes.Cut(pattern, []byte("*")); starred { // the rest may be tried at each position
		work += len(rest) * len(text)
	}
	if work > maxMatchWork {
		c.Errorf("module.match: the pattern is too long for a text of %d bytes", len(text))
	}
	matches := string(pattern) == "*" || glob.Match(pattern, text)
	c.Steps(work / 16)
	return c.Return1(lua.Bool(matches))
}
