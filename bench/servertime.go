package bench

// This file reads a server's own figures: the time of its calls, and the processor time of all it does.

import (
	"errors"
	"fmt"
	"strings"

	"github.com/evald/evald/client/respclient"
	"github.com/evald/evald/internal/reply"
)

// usage is one command's row of INFO commandstats, and INFO cpu. What the server does not report is zero.
type usage struct {
	calls, usec int64
	cpu         float64 // us that all of the server's threads have run, in the kernel too
}

// readUsage reads the row of a command. Commands that a script calls have rows of their own, and count in
// the script's row, too. A user without permission for INFO gets zeros.
func readUsage(c *respclient.Client, command string) (usage, error) {
	calls, err := c.Do("INFO", "commandstats")
	if err != nil && !errors.As(err, new(respclient.Error)) {
		return usage{}, fmt.Errorf("INFO commandstats: %w", err)
	}
	cpu, err := c.Do("INFO", "cpu")
	if err != nil && !errors.As(err, new(respclient.Error)) {
		return usage{}, fmt.Errorf("INFO cpu: %w", err)
	}
	u := parseCalls(calls.String(), command)
	u.cpu = parseCPU(cpu.String())
	return u, nil
}

// parseCPU adds up "used_cpu_sys:1.5" and "used_cpu_user:0.5", which are seconds.
func parseCPU(text string) (us float64) {
	info := reply.ParseInfo(text)
	return info.Float("used_cpu_sys")*1e6 + info.Float("used_cpu_user")*1e6
}

// parseCalls finds "cmdstat_get:calls=3,usec=12,...".
func parseCalls(info, command string) usage {
	row := reply.ParseInfo(info).Parts("cmdstat_" + strings.ToLower(command))
	return usage{calls: row.Int("calls"), usec: row.Int("usec")}
}

// since returns the mean time of the calls after before, in microseconds, or 0 if the server has reset its figures.
func (u usage) since(before usage) float64 {
	if u.calls <= before.calls || u.usec < before.usec {
		return 0
	}
	return float64(u.usec-before.usec) / float64(u.calls-before.calls)
}
