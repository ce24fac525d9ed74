package gctuner

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"
)

// cgroupLimit returns the lowest memory limit of the process's cgroup and its ancestors, under cgroup v1 or v2, or
// math.MaxInt64 if there is none. root is the root of the file system.
func cgroupLimit(root fs.FS) int64 {
	read := func(name string) string {
		text, _ := fs.ReadFile(root, strings.TrimPrefix(name, "/")) // a missing file sets no limit
		return strings.TrimSpace(string(text))
	}
	hasMemory := func(list string) bool { return slices.Contains(strings.Split(list, ","), "memory") }
	own := map[string]string{} // by file system type
	for line := range strings.SplitSeq(read("/proc/self/cgroup"), "\n") {
		switch f := strings.SplitN(line, ":", 3); {
		case len(f) < 3:
		case f[1] == "":
			own["cgroup2"] = f[2]
		case hasMemory(f[1]):
			own["cgroup"] = f[2]
		}
	}
	limit := int64(math.MaxInt64)
	for line := range strings.Lines(read("/proc/self/mountinfo")) {
		before, after, _ := strings.Cut(line, " - ")
		mount, super := strings.Fields(before), strings.Fields(after)
		if len(mount) < 5 || len(super) < 3 || own[super[0]] == "" {
			continue
		}
		// A container may have only its own subtree mounted.
		group, below := strings.CutPrefix(own[super[0]]+"/", strings.TrimSuffix(mount[3], "/")+"/")
		for dir := path.Join("/", group); below; dir, below = path.Dir(dir), dir != "/" {
			for _, file := range []string{"memory.max", "memory.limit_in_bytes"} {
				if n, err := strconv.ParseInt(read(path.Join(mount[4], dir, file)), 10, 64); err == nil { // else "max"
					limit = min(limit, n)
				}
			}
		}
	}
	return limit
}
