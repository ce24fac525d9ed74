package bench

// This file reads a server's own figures: the time of its calls, and the processor time of all it does.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// runTotal counts calls and their time in the server.
type runTotal struct{ calls, usec int64 }

// usage is INFO commandstats and INFO cpu. What the server does not report is zero.
type usage struct {
	commands map[string]runTotal // by lower-case name
	cpu      float64             // us that all of the server's threads have run, in the kernel too
}

// runTime returns the row of a command. For "" it returns the sum of the commands that run scripts and functions.
func (u usage) runTime(command string) (sum runTotal) {
	if command != "" {
		return u.commands[strings.ToLower(command)]
	}
	for _, name := range scriptCommands {
		sum = sum.plus(u.commands[name])
	}
	return sum
}

func (t runTotal) plus(other runTotal) runTotal {
	return runTotal{t.calls + other.calls, t.usec + other.usec}
}

// readUsage reads a server's usage. Commands that a script calls have rows of their own, and count in
// the script's row, too. A user without permission for INFO gets zeros.
func readUsage(c *respclient.Client) (usage, error) {
	calls, err := c.Do("INFO", "commandstats")
	if err != nil && !errors.As(err, new(respclient.Error)) {
		return usage{}, fmt.Errorf("INFO commandstats: %w", err)
	}
	cpu, err := c.Do("INFO", "cpu")
	if err != nil && !errors.As(err, new(respclient.Error)) {
		return usage{}, fmt.Errorf("INFO cpu: %w", err)
	}
	return usage{parseCalls(calls.String()), parseCPU(cpu.String())}, nil
}

// parseCPU adds up "used_cpu_sys:1.5" and "used_cpu_user:0.5", which are seconds.
func parseCPU(text string) (us float64) {
	info := reply.ParseInfo(text)
	return info.Float("used_cpu_sys")*1e6 + info.Float("used_cpu_user")*1e6
}

// parseCalls reads rows such as "cmdstat_get:calls=3,usec=12,...".
func parseCalls(text string) map[string]runTotal {
	info, rows := reply.ParseInfo(text), map[string]runTotal{}
	for field := range info {
		if command, ok := strings.CutPrefix(field, "cmdstat_"); ok {
			row := info.Parts(field)
			rows[command] = runTotal{row.Int("calls"), row.Int("usec")}
		}
	}
	return rows
}

// since returns the mean time of the calls after before, in microseconds, or 0 if the server has reset its figures.
func (u runTotal) since(before runTotal) float64 {
	if u.calls <= before.calls || u.usec < before.usec {
		return 0
	}
	return float64(u.usec-before.usec) / float64(u.calls-before.calls)
}
