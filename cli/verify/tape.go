package verify

// This file wraps the calls whose results are unpredictable in tape.lua.

import (
	"cmp"
	_ "embed"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/internal/textfile"
	"github.com/evald/evald/internal/wire/reply"
)

//go:embed tape.lua
var tapeSource string

// unpredictable lists commands, after the kind by which tape.lua knows how their replies may differ.
const unpredictable = `time time
xadd xadd
seconds ttl expiretime httl hexpiretime
millis pttl pexpiretime hpttl hpexpiretime
pending xpending xclaim xautoclaim xreadgroup
pop spop
random srandmember hrandfield zrandmember randomkey
set smembers sinter sunion sdiff hkeys hvals keys
pairs hgetall
scan scan sscan hscan zscan
sort sort sort_ro
internal memory object info xinfo dump dbsize`

// conditional lists the commands whose options GT and LT compare a new TTL with one that has been running for a while.
const conditional = "conditional expire pexpire expireat pexpireat hexpire hpexpire hexpireat hpexpireat"

func comparesTTL(arg string) bool {
	return strings.EqualFold(arg, "gt") || strings.EqualFold(arg, "lt")
}

// plainCommand runs a client's own command through the tape. unpack limits it to maxUnpack words.
const (
	plainCommand = "return redis.pcall(unpack(ARGV))"
	maxUnpack    = 4000
)

type taper struct {
	kinds   map[string]string // by command
	mention *regexp.Regexp    // matches the scripts that may use anything unpredictable
	tape    string            // tape.lua on one line

	declared variations
}

// newTaper takes whether both servers' clocks show the time of the log.
func newTaper(virtualTime bool, declared variations) *taper {
	t := &taper{kinds: map[string]string{}, declared: declared}
	names, fields := []string{"gt", "lt"}, []string(nil)
	for line := range strings.Lines(unpredictable + "\n" + conditional) {
		words := strings.Fields(line)
		for _, name := range words[1:] {
			t.kinds[name], fields = words[0], append(fields, fmt.Sprintf("%s=%q", name, words[0]))
			if line != conditional {
				names = append(names, name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(declared)) {
		name, _, _ = strings.Cut(name, "|")
		names, fields = append(names, regexp.QuoteMeta(name)), append(fields, fmt.Sprintf("[%q]='declared'", name))
	}
	t.mention = regexp.MustCompile(`(?i)math\.random|call\(\s*[a-z_]|['"\[](` + strings.Join(names, "|") + `)['"\]]`)
	code := regexp.MustCompile(`(?m)^--.*`).ReplaceAllString(tapeSource, "")
	constants := strings.NewReplacer("KINDS", "{"+strings.Join(fields, ",")+"}", "VIRTUAL_TIME", strconv.FormatBool(virtualTime))
	t.tape = constants.Replace(strings.Join(strings.Fields(code), " "))
	return t
}

// needs reports whether a command that is no script may give an unpredictable result. The others are sent as they are.
func (t *taper) needs(c Call) bool {
	has := func(word string) bool {
		return slices.ContainsFunc(c.Args, func(arg string) bool { return strings.EqualFold(arg, word) })
	}
	switch kind := t.kinds[c.Name()]; {
	case kind == "" || len(c.Args) >= maxUnpack:
		return false
	case kind == "conditional":
		return slices.ContainsFunc(c.Args, comparesTTL)
	}
	return c.Name() != "xreadgroup" || has("claim")
}

// wrapperHead precedes the code of a wrapped script.
const wrapperHead = "local script = function(redis, server, ...) "

// wrap returns a script that runs source with a tape. Its lines stay the same, and the tape's code is on a last one.
func (t *taper) wrap(source string) string {
	shebang := ""
	if strings.HasPrefix(source, "#!") {
		shebang, source, _ = strings.Cut(source, "\n")
		shebang += "\n"
	}
	return shebang + wrapperHead + source + "\nend " + t.tape
}

// failed reports whether a reply of the first side shows a Lua error on the line of the tape's code, which the script may have caught.
func (t *taper) failed(c Call, v reply.Value) bool {
	if !strings.Contains(v.Text, "user_script:") {
		return slices.ContainsFunc(v.Elems, func(e reply.Value) bool { return t.failed(c, e) })
	}
	text := cmp.Or(c.texts[0], t.wrap(plainCommand))
	return strings.Contains(v.Text, fmt.Sprintf("user_script:%d: ", strings.Count(textfile.ToLF(text), "\n")+1))
}

// request returns what one side is sent for a call. tape is "" for the first side.
func (t *taper) request(c Call, side int, tape string) []string {
	args, readOnly := c.Args, strings.TrimPrefix(strings.TrimPrefix(c.Name(), "eval"), "sha")
	switch {
	case c.IsScript() && c.shas[side] != "":
		args = append([]string{"evalsha" + readOnly, c.shas[side]}, args[2:]...)
	case c.IsScript():
		args = append([]string{"eval" + readOnly, c.texts[side]}, args[2:]...)
	case c.taped:
		args = append([]string{"eval", t.wrap(plainCommand), "0"}, args...)
	case t.declared.of(args).beginsScan(args) && len(args) < maxUnpack:
		args = slices.Concat([]string{"eval", wholeScan, "0"}, args, []string{strconv.Itoa(t.declared.of(args).cursor + 1)})
	}
	if !c.taped {
		return args
	}
	seed := uint32(c.Line) * 2654435761 >> 1 // neighbouring seeds give similar first numbers
	return append(args, fmt.Sprint(seed), strconv.FormatInt(c.now, 10), strconv.FormatInt(max(1, c.Micros/1000), 10), tape)
}

// outcome is the result of a call on one side.
type outcome struct {
	reply reply.Value
	tape  string
	cause string // why an input was replaced
	gap   int64  // the largest difference, in ms, between a time that the call read and the one that replaced it
	// margin is by how many ms idle times, or the TTLs of listed keys, must be off to change the result.
	// It is 1 after a tie in SORT, and otherwise 0.
	margin  int64
	effects *effects // nil without MONITOR
	// replaced has the calls of modules' commands whose replies the tape has replaced: their words, and the reply of each side.
	replaced []reply.Value
	// undeclared is a difference in a key that the call has written, and that neither it nor the log names. Only the second side has it.
	undeclared *Difference
	twin       *reply.Value // the reply of the side's twin, if it has one
}

func outcomeOf(c Call, v reply.Value) outcome {
	if !c.taped || len(v.Elems) < 5 {
		return outcome{reply: v}
	}
	o := outcome{reply: reply.Value{Kind: '$', Null: true}, tape: v.Elems[0].Text, cause: v.Elems[1].Text, gap: integer(v.Elems[2]),
		margin: integer(v.Elems[3]), replaced: v.Elems[4].Elems}
	if len(v.Elems) > 5 {
		o.reply = v.Elems[5]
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
