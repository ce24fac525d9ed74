package gctuner

// How far scripts may grow the process before the kernel would kill it.

import (
	"io/fs"
	"math"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"time"
)

// The reserve is for other clients, the store and the collector. It is an eighth of the memory, within these bounds, but
// on a nearly full server scripts get half of what is left.
const (
	minReserve = 16 << 20
	maxReserve = 256 << 20
)

// idleAfter is the time after which the garbage of a script no longer counts as such.
const idleAfter = 5 * time.Second

// ceiling is the size up to which scripts may grow the process. Other processes move it, so it is measured again after a
// second, or after scripts have used an eighth of the room.
type ceiling struct {
	bytes, reserve int64
	idle           int64 // bytes of the process without scripts
	measured       time.Time
	credit         int64 // bytes that scripts may ask for until the next measurement
	reached        bool  // since the last Tick
	dirs           []string
}

// soft returns the size at which Go should collect as hard as it can.
func (c *ceiling) soft() int64 {
	if c.measured.IsZero() {
		return math.MaxInt64
	}
	return max(0, c.bytes+c.reserve/2)
}

// measure sets the ceiling for a process of that many bytes.
func (c *ceiling) measure(root fs.FS, mapped int64) {
	if c.measured.IsZero() {
		c.dirs = cgroupDirs(root)
	}
	c.bytes, c.reserve, c.measured = math.MaxInt64/2, 0, time.Now()
	lower := func(total, free int64) {
		most := min(total, mapped+free)
		if reserve := max(min(total/8, maxReserve, (most-c.idle)/2), minReserve); most-reserve < c.bytes {
			c.bytes, c.reserve = most-reserve, reserve
		}
	}
	machine := numbers(root, "/proc/meminfo")
	if free, ok := machine["MemAvailable:"]; ok {
		lower(machine["MemTotal:"]<<10, free<<10)
	}
	for _, dir := range c.dirs {
		if limit := limitIn(root, dir); limit < math.MaxInt64/2 { // v1 has a huge number for none
			n := numbers(root, path.Join(dir, "memory.stat")) // the kernel can reclaim the page cache
			lower(limit, limit-max(n["anon"]+n["shmem"], n["total_rss"]+n["total_shmem"]))
		}
	}
	c.credit = (c.bytes - mapped) / 8
}

// tick runs between scripts. It notes the size of the process if none has grown it of late, and reports whether a stopped one
// has left memory to free.
func (c *ceiling) tick(mapped int64) (reached bool) {
	reached, c.reached = c.reached, false
	if mapped < c.idle || time.Since(c.measured) > idleAfter {
		c.idle = mapped
	}
	return reached
}

// numbers reads a file whose lines begin with a name and a number.
func numbers(root fs.FS, file string) map[string]int64 {
	all := map[string]int64{}
	for line := range strings.Lines(readFile(root, file)) {
		if f := strings.Fields(line); len(f) >= 2 {
			all[f[0]], _ = strconv.ParseInt(f[1], 10, 64)
		}
	}
	return all
}

// Afford reports whether a script may add bytes to the process, which then still has a reserve below the memory of its
// cgroup and of the machine. If not, the script should wait for collect and ask again. The second answer demands more
// room, or a script near the ceiling would cause one collection after another.
//
// It measures the whole process, so it covers preempted scripts and the garbage of earlier ones.
func (g *Tuner) Afford(bytes int64, again bool) (ok bool, collect func()) {
	c, now := &g.ceiling, g.mapped()
	if c.credit -= bytes; c.credit < 0 || again || time.Since(c.measured) > time.Second {
		c.measure(g.Root, now)
	}
	if again {
		ok = now+bytes+c.reserve/4 <= c.bytes
		c.reached = c.reached || !ok
		return ok, nil
	}
	if now+bytes <= c.bytes {
		return true, nil
	}
	return false, debug.FreeOSMemory
}
