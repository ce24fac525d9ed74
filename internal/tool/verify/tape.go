package verify

// This file wraps the calls whose results are unpredictable in tape.lua.

import (
	_ "embed"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
)

//go:embed tape.lua
var tapeSource string

// unpredictable lists commands, after the kind by which tape.lua knows how their replies may differ.
const unpredictable = `time time
xadd xadd
seconds ttl expiretime httl hexpiretime
millis pttl pexpiretime hpttl hpexpiretime
pending xpending
pop spop
random srandmember hrandfield zrandmember randomkey
set smembers sinter sunion sdiff hkeys hvals keys
pairs hgetall
scan scan sscan hscan zscan
internal memory object info xinfo dump`

// plainCommand runs a client's own command through the tape. unpack limits it to maxUnpack words.
const (
	plainCommand = "return redis.pcall(unpack(ARGV))"
	maxUnpack    = 4000
)

const maxCachedSources = 512

type taper struct {
	commands map[string]bool
	mention  *regexp.Regexp
	prelude  string
	needed   map[string]bool // by source
}

func newTaper() *taper {
	t := &taper{commands: map[string]bool{}, needed: map[string]bool{}}
	var names, fields []string
	for line := range strings.Lines(unpredictable) {
		words := strings.Fields(line)
		for _, name := range words[1:] {
			t.commands[name] = true
			names, fields = append(names, name), append(fields, fmt.Sprintf("%s=%q", name, words[0]))
		}
	}
	t.mention = regexp.MustCompile(`(?i)math\.random|call\(\s*[a-z_]|['"\[](` + strings.Join(names, "|") + `)['"\]]`)
	code := regexp.MustCompile(`(?m)^--.*`).ReplaceAllString(tapeSource, "")
	t.prelude = strings.Replace(strings.Join(strings.Fields(code), " "), "KINDS", "{"+strings.Join(fields, ",")+"}", 1)
	return t
}

// needs reports whether a call may use anything unpredictable. Other calls are sent as they are.
func (t *taper) needs(c Call) bool {
	if !c.IsScript() {
		return t.commands[strings.ToLower(c.Args[0])] && len(c.Args) < maxUnpack
	}
	return slices.ContainsFunc(c.Sources[:], func(source string) bool {
		if _, ok := t.needed[source]; !ok {
			if len(t.needed) == maxCachedSources {
				clear(t.needed)
			}
			t.needed[source] = t.mention.MatchString(source)
		}
		return t.needed[source]
	})
}

// request returns what one side is sent for a call. now is what TIME returns, and tape is "" for the first side.
func (t *taper) request(c Call, side int, now int64, tape string) []string {
	args := c.Args
	if c.IsScript() {
		args = append([]string{strings.Replace(strings.ToLower(args[0]), "sha", "", 1), c.Sources[side]}, args[2:]...)
	}
	if !c.taped {
		return args
	}
	if !c.IsScript() {
		args = append([]string{"eval", plainCommand, "0"}, args...)
	}
	shebang, body := "", args[1]
	if strings.HasPrefix(body, "#!") {
		shebang, body, _ = strings.Cut(body, "\n")
		shebang += "\n"
	}
	args[1] = shebang + "return (function(...) " + t.prelude + " end)(function(redis, ...) " + body + "\nend)"
	seed := uint32(c.Line) * 2654435761 >> 1 // neighbouring seeds give similar first numbers
	return append(args, fmt.Sprint(seed), strconv.FormatInt(now, 10), strconv.FormatInt(max(1, c.Micros/1000), 10), tape)
}

// outcome is the result of a call on one side.
type outcome struct {
	reply reply.Value
	tape  string
	cause string // why an input was replaced
	gap   int64  // the largest difference, in ms, between a time that the call read and the one that replaced it
}

func outcomeOf(c Call, v reply.Value) outcome {
	if !c.taped || len(v.Elems) < 3 {
		return outcome{reply: v}
	}
	o := outcome{reply.Value{Kind: '$', Null: true}, v.Elems[0].Text, v.Elems[1].Text, integer(v.Elems[2])}
	if len(v.Elems) > 3 {
		o.reply = v.Elems[3]
	}
	if o.cause == "" && strings.Contains(c.Sources[0], "math.random") {
		o.cause = byChance
	}
	return o
}

func integer(v reply.Value) int64 {
	n, _ := strconv.ParseInt(v.Text, 10, 64)
	return n
}
