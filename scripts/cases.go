package scripts

// This file reads the .cases files. The comment in scripts.go describes their format.

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// Cases are the calls by which one function is tested and measured.
type Cases struct {
	Refused  []Case // the call is refused, or finds nothing to do
	Repeated []Case // the call is made twice, and the second time changes nothing
	Bench    []Case // evald bench measures the call
}

// Case is one call of the function, after the calls that prepare it.
type Case struct {
	Before []Call
	Call   Call
	Reply  string // not of Bench
	// Variant tells the benchmarks of one function apart. It is empty for the first.
	Variant string
	// Share is how many calls of a benchmark have the same number. 0 means that each call chooses one at random.
	Share int
}

// Call is a call of a function or, if the name is in capitals, a command. Its words are as the file has them.
type Call struct {
	Name string
	Keys []string
	Args []string
}

// Command reports whether the call is a command of the server.
func (c Call) Command() bool { return c.Name == strings.ToUpper(c.Name) }

// Cases returns the cases of a function of the library. The result is shared: read only.
func (f Function) Cases() Cases { return builtCases()[f.Name] }

// builtCases reads every .cases file once. The files are part of the binary and a test has seen them: an
// error is a bug.
var builtCases = sync.OnceValue(func() map[string]Cases {
	all, err := readCases(areaFiles, Libraries())
	if err != nil {
		panic("scripts: " + err.Error())
	}
	return all
})

// readCases reads the .cases file of every function.
func readCases(fsys fs.FS, libs []Library) (map[string]Cases, error) {
	functions := map[string]Pattern{}
	for _, lib := range libs {
		for _, f := range lib.Functions {
			functions[f.Name] = f.Pattern
		}
	}
	files, err := fs.Glob(fsys, "*/*.cases")
	if err != nil {
		return nil, err
	}
	all := map[string]Cases{}
	for _, file := range files {
		src, err := fs.ReadFile(fsys, file)
		if err != nil {
			return nil, err
		}
		name := strings.TrimSuffix(path.Base(file), ".cases")
		if functions[name].File != strings.TrimSuffix(file, ".cases")+".lua" {
			return nil, fmt.Errorf("%s: there is no %s.lua beside it", file, name)
		}
		if all[name], err = parseCases(name, string(src), functions); err != nil {
			return nil, fmt.Errorf("%s:%w", file, err)
		}
	}
	for name, f := range functions {
		if _, ok := all[name]; !ok {
			return nil, fmt.Errorf("%s has no %s.cases beside it", f.File, name)
		}
	}
	return all, nil
}

// line is one line of a .cases file that is neither empty nor a comment.
type line struct {
	number int
	text   string
}

// splitBlocks returns the blocks of a file, which empty lines separate.
func splitBlocks(src string) (blocks [][]line) {
	var block []line
	for i, text := range strings.Split(src+"\n", "\n") {
		switch {
		case text == "" && block != nil:
			blocks, block = append(blocks, block), nil
		case text != "" && !strings.HasPrefix(text, "#"):
			block = append(block, line{i + 1, text})
		}
	}
	return blocks
}

const (
	neverRefused    = "never refused: "
	everyCallCounts = "every call counts: "
)

// parseCases reads the cases of one function. An error starts with the line: "12: ...".
func parseCases(name, src string, functions map[string]Pattern) (Cases, error) {
	var c Cases
	var never, counts bool // the file gives a reason why there is no case
	for _, block := range splitBlocks(src) {
		title := block[0]
		kind, _, _ := strings.Cut(title.text, " ")
		switch reason, ok := cutReason(title.text); {
		case ok && len(block) > 1:
			return c, fmt.Errorf("%d: a reason stands alone", block[1].number)
		case ok && reason == neverRefused:
			never = true
		case ok:
			counts = true
		case title.text == "refused", title.text == "repeated", kind == "bench":
			if err := c.add(kind, name, block, functions); err != nil {
				return c, err
			}
		default:
			return c, fmt.Errorf("%d: %q: want refused, repeated, bench, %sREASON or %sREASON", title.number,
				title.text, neverRefused, everyCallCounts)
		}
	}
	writes := !slices.Contains(functions[name].Flags, "no-writes")
	switch {
	case len(c.Bench) == 0:
		return c, fmt.Errorf("1: no bench")
	case !writes && (len(c.Refused)+len(c.Repeated) > 0 || never || counts):
		return c, fmt.Errorf("1: a function that only reads has nothing but bench")
	case writes && (len(c.Refused) > 0) == never:
		return c, fmt.Errorf("1: want either a refused call or %sREASON", neverRefused)
	case writes && (len(c.Repeated) > 0) == counts:
		return c, fmt.Errorf("1: want either a repeated call or %sREASON", everyCallCounts)
	}
	return c, nil
}

// cutReason reports whether a title says why a function has no case, and of which kind.
func cutReason(title string) (kind string, ok bool) {
	for _, kind := range []string{neverRefused, everyCallCounts} {
		if len(title) > len(kind) && strings.HasPrefix(title, kind) {
			return kind, true
		}
	}
	return "", false
}

// add reads one block with calls.
func (c *Cases) add(kind, name string, block []line, functions map[string]Pattern) error {
	var one Case
	calls, reply := block[1:], ""
	if n := len(calls); n >= 2 && calls[n-2].text == "----" {
		calls, reply = calls[:n-2], calls[n-1].text
	}
	if len(calls) == 0 || (reply == "") != (kind == "bench") {
		return fmt.Errorf("%d: want calls and, unless they are a benchmark, a line ---- and the reply", block[0].number)
	}
	if kind != "refused" && strings.Contains(reply, "retry") {
		return fmt.Errorf("%d: only a refused call has a time to retry", block[len(block)-1].number)
	}
	one.Reply = reply
	for i, l := range calls {
		call, err := parseCall(l.text, kind == "bench", functions)
		if err != nil {
			return fmt.Errorf("%d: %w", l.number, err)
		}
		if i < len(calls)-1 {
			one.Before = append(one.Before, call)
			continue
		}
		if one.Call = call; call.Name != name {
			return fmt.Errorf("%d: the last call is one of %s, want %s", l.number, call.Name, name)
		}
	}
	switch kind {
	case "refused":
		c.Refused = append(c.Refused, one)
	case "repeated":
		c.Repeated = append(c.Repeated, one)
	case "bench":
		if err := one.options(block[0].text, c.Bench); err != nil {
			return fmt.Errorf("%d: %w", block[0].number, err)
		}
		c.Bench = append(c.Bench, one)
	}
	return nil
}

// options reads the title of a benchmark: bench [variant] [share=N].
func (c *Case) options(title string, before []Case) (err error) {
	words := strings.Fields(title)[1:]
	if n := len(words); n > 0 && strings.HasPrefix(words[n-1], "share=") {
		if c.Share, err = strconv.Atoi(words[n-1][len("share="):]); err != nil || c.Share < 1 {
			return fmt.Errorf("%s: want a number from 1", words[n-1])
		}
		words = words[:n-1]
	}
	if len(words) > 1 {
		return fmt.Errorf("%q: want bench [variant] [share=N]", title)
	}
	c.Variant = strings.Join(words, "")
	if slices.ContainsFunc(before, func(other Case) bool { return other.Variant == c.Variant }) {
		return fmt.Errorf("second benchmark with the variant %q", c.Variant)
	}
	return nil
}

// parseCall reads "name key... | argument..." and holds it against the function's header.
func parseCall(text string, bench bool, functions map[string]Pattern) (Call, error) {
	left, right, ok := strings.Cut(text, "|")
	words := strings.Fields(left)
	if !ok || len(words) == 0 {
		return Call{}, fmt.Errorf("want name key... | argument..., not %q", text)
	}
	call := Call{Name: words[0], Keys: words[1:], Args: strings.Fields(right)}
	for _, key := range call.Keys {
		if !strings.HasPrefix(key, "@") && !(bench && strings.HasPrefix(key, "bench:")) {
			return call, fmt.Errorf("key %s: want @name or, in a benchmark, bench:name", key)
		}
	}
	if call.Command() {
		return call, nil
	}
	f, ok := functions[call.Name]
	if !ok {
		return call, fmt.Errorf("%s is not a function of the library", call.Name)
	}
	if !fits(f.Keys, len(call.Keys)) || !fits(f.Args, len(call.Args)) {
		return call, fmt.Errorf("%d keys and %d arguments: want %s", len(call.Keys), len(call.Args), f.Usage())
	}
	return call, nil
}

// fits reports whether a call may have n of these parameters.
func fits(params []Param, n int) bool {
	least, most := count(params)
	return n >= least && (n <= most || most < 0)
}
