package cli

// This file has completion in shells: the scripts, and the answers to their requests. The script for fish is a static list.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// CompletionFlag, as the last argument, asks for the words that may come next. Such a command line is never run.
const CompletionFlag = "--generate-bash-completion"

const bashCompletion = `_evald() {
  local cur=${COMP_WORDS[COMP_CWORD]} words=("${COMP_WORDS[@]:1:COMP_CWORD-1}")
  [[ $cur == -* ]] && words+=("$cur")
  COMPREPLY=($(compgen -W "$(evald "${words[@]}" ` + CompletionFlag + ` 2>/dev/null)" -- "$cur"))
}
complete -o bashdefault -o default -F _evald evald
`

// zshCompletion works both as a file in fpath, which zsh runs as the function _evald, and when it is sourced.
const zshCompletion = `#compdef evald
_evald() {
  local -a asked=("${(@)words[2,CURRENT-1]}") found
  [[ ${words[CURRENT]} == -* ]] && asked+=("${words[CURRENT]}")
  found=("${(@f)$(evald "${asked[@]}" ` + CompletionFlag + ` 2>/dev/null)}")
  if [[ -n ${found[1]} ]]; then _describe evald found; else _files; fi
}
if [[ ${funcstack[1]} == _evald ]]; then _evald "$@"; else compdef _evald evald; fi
`

func (a *App) completionCommand() *cli.Command {
	return &cli.Command{
		Name:      "completion",
		Usage:     "print a completion script for bash, zsh or fish",
		ArgsUsage: "SHELL",
		Description: "source <(evald completion bash) enables completion in the current shell.\n" +
			"The Debian package installs it system-wide.",
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return fmt.Errorf("completion takes one shell: bash, zsh or fish")
			}
			var text string
			var err error
			switch shell := c.Args().First(); shell {
			case "bash":
				text = bashCompletion
			case "zsh":
				text = zshCompletion
			case "fish":
				text, err = c.App.ToFishCompletion()
			default:
				err = fmt.Errorf("no completion for %q: use bash, zsh or fish", shell)
			}
			if err != nil {
				return err
			}
			_, err = io.WriteString(a.data, text)
			return err
		},
	}
}

// complete prints the candidates for a command line of which the user has typed words. The last of them is the word under the
// cursor if that begins with a dash. The library's own completion is not used, because it runs the command if a word is "--".
func (a *App) complete(words []string) error {
	for _, word := range completions(&cli.Command{Subcommands: a.commands()}, words) {
		if _, err := fmt.Fprintln(a.Out, word); err != nil {
			return err
		}
	}
	return nil
}

// completions returns only declared names, and never a typed word: the script for bash expands what it gets.
func completions(command *cli.Command, words []string) (names []string) {
	if len(words) > 0 && words[0] == "help" {
		words = words[1:]
	}
	for len(words) > 0 && command.Command(words[0]) != nil {
		command, words = command.Command(words[0]), words[1:]
	}
	if len(words) == 0 {
		for _, sub := range command.VisibleCommands() {
			names = append(names, sub.Names()...)
		}
		return names
	}
	before, last := words[:len(words)-1], words[len(words)-1]
	asRedis := command.Name == "" && len(before) > 0
	if asRedis || !strings.HasPrefix(last, "-") || slices.Contains(before, "--") {
		return nil
	}
	flags := command.VisibleFlags()
	if !command.HideHelp {
		flags = append(flags, cli.HelpFlag)
	}
	for _, f := range flags {
		for _, name := range f.Names() {
			flag := "--" + name
			if len(name) == 1 {
				flag = "-" + name
			}
			if strings.HasPrefix(flag, last) && !slices.Contains(words, flag) {
				names = append(names, flag)
			}
		}
	}
	return names
}
