package bench

// This file turns the user's own scripts, functions and commands into a workload.

import (
	"cmp"
	"crypto/sha1"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/bench/reqgen"
	"github.com/evald/evald/internal/wire/respclient"
)

// Call is one request template of a custom workload. docs/build/benchmark-tool.md describes the placeholders.
type Call struct {
	Name   string // in reports; default: the first word of the request
	Weight int    // relative frequency in the mix, default 1
	// Script is Lua source to call with EVALSHA. Args then begins with the number of keys.
	Script string
	Args   []string // the command and its arguments
	// Errors are the first words of the error replies that are ordinary results of this call.
	Errors []string
}

// Library is a function library that is loaded for the duration of a run.
type Library struct{ Name, Source string }

func (c Call) words() []string {
	if c.Script == "" {
		return c.Args
	}
	return append([]string{"EVALSHA", sha1Of(c.Script)}, c.Args...)
}

func sha1Of(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }

func (c Call) label() string { return cmp.Or(c.Name, c.words()[0]) }

// Mix lists the weights and names of the calls, sorted. It is empty unless there are several.
func (o *Options) Mix() string {
	if len(o.Calls) < 2 {
		return ""
	}
	var calls []string
	for _, c := range o.Calls {
		calls = append(calls, fmt.Sprintf("%d %s", max(c.Weight, 1), c.label()))
	}
	slices.Sort(calls)
	return strings.Join(calls, ", ")
}

// compile validates the calls and returns their generator.
func compile(o Options, seed uint64) (*reqgen.Mix, error) {
	mix := reqgen.New(seed, o.Keyspace, o.DataSize)
	if len(o.Replay) > 0 {
		return mix, nil
	}
	for i, c := range o.Calls {
		words := c.words()
		switch {
		case len(c.Args) == 0:
			return nil, fmt.Errorf("command %d is empty", i+1)
		case c.Weight < 0 || c.Weight > 1_000_000:
			return nil, fmt.Errorf("%s: weight is %d, want 1 to 1000000", c.label(), c.Weight)
		case changesMode(words):
			return nil, fmt.Errorf("cannot measure %s: it changes how the connection replies", c.label())
		}
		if err := mix.Add(max(c.Weight, 1), words); err != nil {
			return nil, err
		}
	}
	return mix, nil
}

// changesMode reports whether a command breaks the rule that each request is executed and gets one reply.
func changesMode(words []string) bool {
	name := strings.ToUpper(words[0])
	return strings.HasSuffix(name, "SUBSCRIBE") ||
		slices.Contains([]string{"MONITOR", "MULTI", "SYNC", "PSYNC", "QUIT", "RESET"}, name) ||
		name == "CLIENT" && len(words) > 1 && strings.EqualFold(words[1], "REPLY")
}

// customWorkload returns the mix of o.Calls. Its command only names the row of INFO commandstats, or is "" for those of scripts.
func customWorkload(o Options) (workload, error) {
	if _, err := compile(o, 0); err != nil {
		return workload{}, err
	}
	name, command := o.Calls[0].label(), o.Calls[0].words()[0]
	for _, c := range o.Calls[1:] {
		name = "mix"
		if !strings.EqualFold(c.words()[0], command) {
			command = ""
		}
	}
	if slices.Contains(scriptCommands[:], strings.ToLower(command)) { // a replay may call one script in several ways
		command = ""
	}
	return workload{name: name, custom: true,
		command: func(Options) []arg { return []arg{text(command)} },
		fill: func(s setup) error {
			for _, c := range o.Calls {
				if c.Script == "" {
					continue
				}
				if _, err := s.c.Do("SCRIPT", "LOAD", c.Script); err != nil {
					return fmt.Errorf("load %s: %w", c.label(), err)
				}
			}
			return nil
		}}, nil
}

// loadLibraries loads Options.Libraries in order.
func (s setup) loadLibraries() error {
	for _, lib := range s.o.Libraries {
		if _, err := s.c.Do("FUNCTION", "LOAD", "REPLACE", lib.Source); err != nil {
			return fmt.Errorf("load library %s: %w", lib.Name, err)
		}
	}
	return nil
}

// hook runs the setup or teardown script, if there is one.
func (s setup) hook(name, source string) error {
	if source == "" {
		return nil
	}
	return s.everywhere(func(c *respclient.Client) error {
		if _, err := c.Do("EVAL", source, "0", strconv.Itoa(s.o.Keyspace), strconv.Itoa(s.o.DataSize)); err != nil {
			return fmt.Errorf("%s script: %w", name, err)
		}
		return nil
	})
}
