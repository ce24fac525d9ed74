package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
)

// renames are the lines that give a command another name, or take its name away: rename-command CONFIG "". Scripts see the
// new names too. ACL rules keep the old ones.
type renames []config.Setting

// add takes a line of the configuration.
func (r *renames) add(line config.Setting) error {
	if len(line.Words) == 1 { // an option has all words in one
		line.Words = line.Arguments()
		if len(line.Words) == 1 {
			line.Words = append(line.Words, "")
		}
	}
	if len(line.Words) != 2 {
		return fmt.Errorf("%s: rename-command: %w", line.Where, errors.New("want a command name and its new name"))
	}
	*r = append(*r, line)
	return nil
}

func (r renames) apply(table *command.Table) (bad error) {
	for _, line := range r {
		if name := strings.ToLower(line.Words[0]); table.IsFree(name) && acl.Absent(name) {
			continue
		}
		if err := table.Rename(line.Words[0], line.Words[1]); err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: rename-command: %w", line.Where, err))
		}
	}
	return bad
}

// current returns the name that a command has after all lines, or "".
func (r renames) current(name string) string {
	for _, line := range r {
		if strings.EqualFold(line.Words[0], name) {
			name = line.Words[1]
		}
	}
	return name
}

// lines returns the lines of the configuration file that rename commands.
func (r renames) lines() (lines []string) {
	for _, line := range r {
		lines = append(lines, "rename-command "+config.Quote(line.Words[0])+" "+config.Quote(line.Words[1])+"\n")
	}
	return lines
}
