package gctuner

// How much garbage may accumulate between two collections: the headroom. These functions are pure.

const (
	defaultHeadroom = 48 << 20
	clusterHeadroom = 512 << 20 // at most
	minHeadroom     = 8 << 20
	leastHeadroom   = 4 << 20 // without maxmemory
	maxPercent      = 1200
)

// conditions are what the headroom depends on. The sizes are in bytes.
type conditions struct {
	live      int64 // the heap after the last collection
	scannable int64 // the part of it that has pointers
	demand    int64 // allocated in garbageTicks at the recent peak rate
	maxMemory int64 // 0: none
	container int64 // the cgroup's limit
	clustered bool
}

// serving returns the headroom of a running server. Less headroom would free no live data, so it never shrinks as the heap grows, except
// near the cgroup's limit.
//
// A mark phase costs in proportion to the scannable bytes. With maxmemory the headroom follows those: data without pointers leaves the
// process small, and data with pointers is marked less often. make bench NAME=steady-state shows both.
func (c conditions) serving() int64 {
	var room int64
	switch most := max(defaultHeadroom, c.live/8); {
	case c.maxMemory > 0:
		size := max(c.live, c.maxMemory)
		room = max(minHeadroom, size/64, min(c.scannable/4, size/16))
	case c.clustered:
		room = max(most, min(c.live, clusterHeadroom))
	default:
		room = min(max(leastHeadroom, c.live/2, c.demand), most)
	}
	return min(room, max(c.belowContainer(), minHeadroom, c.live/32))
}

// loading returns the headroom while the keyspace is loaded. It is large while the heap is well below maxmemory and the cgroup's limit.
func (c conditions) loading() int64 {
	room := max(defaultHeadroom, c.live/4)
	if c.maxMemory > 0 {
		room = min(c.maxMemory-c.live, max(defaultHeadroom, c.live))
	}
	return max(min(room, c.belowContainer()), minHeadroom, c.live/16)
}

func (c conditions) belowContainer() int64 { return c.container/4*3 - c.live }

// percent returns the GOGC that comes closest to a headroom.
func (c conditions) percent(room int64) int {
	return int(min(max((room*100+c.live/2)/c.live, 1), maxPercent))
}

// memoryLimit returns Go's memory limit for a server with maxmemory. overhead is what the process has besides objects and free pages.
//
// The limit only serves to return free pages to the system: Go keeps a tenth of the heap for later, but not beyond 95% of its limit. At
// 97% it would start a collection, so that point lies above the headroom, however large the heap is.
func (c conditions) memoryLimit(room, overhead int64) int64 {
	return (max(c.live, c.maxMemory) + room + overhead) / 96 * 100
}
