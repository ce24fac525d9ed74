package prompt

// This file has the command help of the prompt.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/evald/evald/scripts"
)

const introduction = `help COMMAND       shows a command's syntax: help set, help config get
help FUNCTION      shows a function's signature: help lock_acquire
help @GROUP        lists a group's commands: help @hash
5 COMMAND ...      sends a command five times
--watch FUNCTION   takes FCALL_RO's arguments, and prints the reply whenever it changes
auth               prompts for a user and password, without echo
connect HOST PORT  switches servers and drops the credentials
clear, exit        clear the screen, quit

Tab completes commands, functions, options and keys. Ctrl-R searches the
history. Ctrl-C ends a subscription, MONITOR or a blocking command; twice on
an empty line it quits.
`

// help explains what the words after help name.
func (a *assistant) help(w io.Writer, words []string) {
	if len(words) == 0 {
		io.WriteString(w, introduction)
		return
	}
	if p, ok := a.function(words[0]); ok && len(words) == 1 {
		helpFunction(w, p)
		return
	}
	if group, ok := strings.CutPrefix(strings.ToLower(words[0]), "@"); ok {
		a.helpGroup(w, group)
		return
	}
	d, n := a.lookup(words)
	if d == nil || n < len(words) {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.commands == nil && a.err != nil {
			fmt.Fprintf(w, "the server does not describe its commands: %v\n", a.err)
			return
		}
		fmt.Fprintf(w, "no command or function %q: Tab after help lists them\n", strings.Join(words, " "))
		return
	}
	fmt.Fprintln(w)
	helpCommand(w, d)
	for _, sub := range d.subs {
		if s, _ := a.lookup([]string{words[0], sub}); s != nil && len(d.subs) > 0 {
			fmt.Fprintf(w, "  %s %s\n      %s\n", s.name, syntax(s.args), s.summary)
		}
	}
	fmt.Fprintln(w)
}

func helpCommand(w io.Writer, d *doc) {
	fmt.Fprintf(w, "  %s %s\n  summary: %s\n  since: %s\n  group: %s\n", d.name, syntax(d.args), d.summary, d.since, d.group)
	if d.complexity != "" {
		fmt.Fprintf(w, "  complexity: %s\n", d.complexity)
	}
}

func (a *assistant) helpGroup(w io.Writer, group string) {
	commands, groups := a.names()
	if !slices.Contains(groups, "@"+group) {
		fmt.Fprintf(w, "no group %q, there are %s\n", group, strings.Join(groups, " "))
		return
	}
	for _, name := range commands {
		if d, _ := a.lookup([]string{name}); d != nil && d.group == group {
			fmt.Fprintf(w, "  %s %s\n      %s\n", d.name, syntax(d.args), d.summary)
		}
	}
}

// helpFunction explains a function as far as its header does.
func helpFunction(w io.Writer, p scripts.Pattern) {
	keys, args := callArguments(p)
	fmt.Fprintf(w, "\n  FCALL %s %s\n", p.Name, syntax(slices.Concat([]argument{{name: "numkeys"}}, keys, args)))
	if len(p.GivenKeys()) < len(p.Keys) {
		call := []string{"FCALL", p.Name}
		for _, param := range slices.Concat(p.GivenKeys(), p.Args) {
			word := strings.TrimPrefix(param.Group+"."+param.Name, ".") + "=VALUE"
			if param.Optional {
				word = "[" + word + "]"
			}
			call = append(call, word)
		}
		fmt.Fprintf(w, "  %s\n", strings.Join(call, " "))
	}
	if p.Deprecated != "" {
		fmt.Fprintf(w, "  deprecated: %s\n", p.Deprecated)
	}
	if p.Purpose != "" {
		fmt.Fprintf(w, "  summary: %s\n", p.Purpose)
	}
	fmt.Fprintf(w, "  library: %s\n", p.Library)
	if p.Complexity != "" {
		fmt.Fprintf(w, "  complexity: %s\n", p.Complexity)
	}
	explain(w, "keys", p.Keys)
	explain(w, "arguments", p.Args)
	if p.Reply.Nil != "" {
		fmt.Fprintf(w, "  reply: nil %s\n", p.Reply.Nil)
	}
	explain(w, "reply", p.Reply.Values)
	for _, e := range p.Errors {
		fmt.Fprintf(w, "  error %s: %s\n", e.Code, e.Text)
	}
	if p.Example != "" {
		fmt.Fprintf(w, "  example: %s\n", strings.Join(append(slices.Clone(p.Before), p.Example), "\n           "))
	}
	fmt.Fprintln(w)
}

func explain(w io.Writer, title string, params []scripts.Param) {
	if len(params) == 0 {
		return
	}
	fmt.Fprintf(w, "  %s:\n", title)
	for _, p := range params {
		name := p.String()
		if p.Default != "" {
			name = strings.TrimSuffix(name, "]") + "=" + p.Default + "]"
		}
		if p.Template != "" {
			name += "=" + p.Template
		}
		fmt.Fprintf(w, "    %-12s (%s) %s\n", name, p.Unit, p.Text)
	}
}
