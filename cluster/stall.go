package cluster

import "time"

// StallTime is the age of an uncommitted write from which commits count as stalled.
const StallTime = 2 * time.Second

// A Cause says why a commit waits for a node. Leaders send these numbers to their followers.
type Cause uint8

// The causes. 0 is none.
const (
	Slow Cause = 1 + iota // its link, or a disk that makes progress
	Unreachable
	DiskFull
	DiskStalled
)

func (c Cause) String() string {
	switch c {
	case Unreachable:
		return "unreachable"
	case DiskFull:
		return "disk full"
	case DiskStalled:
		return "disk stalled"
	}
	return "slow"
}
