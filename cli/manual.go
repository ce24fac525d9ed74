package cli

// This file has what a package installs beside the binary: the manual page and the completion of shells. Both are made
// from the commands' own help.

import (
	"fmt"
	"io"

	"github.com/urfave/cli/v2"
)

// complete is the argument with which a shell asks for the words that may come next.
const complete = "--generate-bash-completion"

const bashCompletion = `_evald() {
  local cur=${COMP_WORDS[COMP_CWORD]} words=("${COMP_WORDS[@]:1:COMP_CWORD-1}")
  [[ $cur == -* ]] && words+=("$cur")
  COMPREPLY=($(compgen -W "$(evald "${words[@]}" ` + complete + ` 2>/dev/null)" -- "$cur"))
}
complete -o bashdefault -o default -F _evald evald
`

const zshCompletion = `#compdef evald
_evald() {
  local -a asked=("${(@)words[2,CURRENT-1]}") found
  [[ ${words[CURRENT]} == -* ]] && asked+=("${words[CURRENT]}")
  found=("${(@f)$(_CLI_ZSH_AUTOCOMPLETE_HACK=1 evald "${asked[@]}" ` + complete + ` 2>/dev/null)}")
  if [[ -n ${found[1]} ]]; then _describe evald found; else _files; fi
}
_evald "$@"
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
			_, err = io.WriteString(a.Out, text)
			return err
		},
	}
}

func (a *App) manualCommand() *cli.Command {
	return &cli.Command{
		Name:  "manual",
		Usage: "print the man page",
		Action: func(c *cli.Context) error {
			if err := noArgs(c); err != nil {
				return err
			}
			page, err := c.App.ToManWithSection(1)
			if err != nil {
				return err
			}
			_, err = io.WriteString(a.Out, page)
			return err
		},
	}
}
