package prompt

// This file reads lines with commands.

import (
	"strconv"

	"github.com/evald/evald/internal/wire/reply"
)

// parseLine cuts a line into a command. A number before it says how often it is to be sent: 5 INCR k.
func parseLine(line string) (times int, args []string, err error) {
	args, err = reply.Words(line)
	if len(args) > 1 {
		if n, err := strconv.Atoi(args[0]); err == nil && n > 0 {
			return n, args[1:], nil
		}
	}
	return 1, args, err
}
