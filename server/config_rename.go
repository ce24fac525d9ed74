package server

import (
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/server/acl"
	"github.com/evald/evald/server/config"
)

// The configuration can give a command another name, or take its name away: rename-command CONFIG "". Scripts see the new
// names too. Rules of ACL go on with the old ones.

// noteRename takes a line of the configuration. renameCommands obeys it.
func (s *Server) noteRename(line config.Setting) error {
	if len(line.Words) == 1 { // an option has all words in one
		line.Words = strings.Fields(line.Words[0])
		if len(line.Words) == 1 {
			line.Words = append(line.Words, "")
		}
	}
	if len(line.Words) != 2 {
		return fmt.Errorf("%s: rename-command: %w", line.Where, errors.New("want a command name and its new name"))
	}
	s.renames = append(s.renames, line)
	return nil
}

func (s *Server) renameCommands() (bad error) {
	for _, line := range s.renames {
		if name := strings.ToLower(line.Words[0]); s.table.IsFree(name) && acl.Absent(name) {
			continue
		}
		if err := s.table.Rename(line.Words[0], line.Words[1]); err != nil {
			bad = errors.Join(bad, fmt.Errorf("%s: rename-command: %w", line.Where, err))
		}
	}
	return bad
}

// renameLines returns the lines of the configuration file that rename commands.
func (s *Server) renameLines() (lines []string) {
	for _, line := range s.renames {
		lines = append(lines, "rename-command "+config.Quote(line.Words[0])+" "+config.Quote(line.Words[1])+"\n")
	}
	return lines
}
