package command

import (
	"math"
	"strconv"
)

// Memory reports the memory of the process, and frees what it can. The server implements it.
type Memory interface {
	// Usage returns the bytes in use, and the other figures of MEMORY STATS as far as they are known.
	Usage() MemoryUsage
	// Purge returns unused memory to the operating system.
	Purge()
	// Report is the allocator's own report.
	Report() string
}

// MemoryUsage are figures of MEMORY STATS, in bytes.
type MemoryUsage struct {
	Peak, Used, Startup         int64 // as maxmemory counts
	Clients                     int64 // of ordinary connections
	Scripts, Functions          int64 // compiled
	Allocated, Active, Resident int64 // of the allocator: given out, pages in use, and mapped
	RSS                         int64 // of the process
	Shares                      []MemoryShare
}

// MemoryShare is one use of the process's memory, and the bytes that it may take. Limit is 0 if there is none.
type MemoryShare struct {
	Name         string
	Bytes, Limit int64
}

func memorySpecs() []Spec {
	return []Spec{
		{Name: "memory", Arity: -2, Since: "4.0.0",
			Group:      GroupServer,
			Summary:    "A container for memory diagnostics commands.",
			Complexity: "Depends on subcommand.",
			Sub: []Spec{
				{Name: "doctor", Arity: 2, Since: "4.0.0", Do: memoryDoctor,
					Flags:      NodeLocal,
					Group:      GroupServer,
					Summary:    "Outputs a memory problems report.",
					Complexity: "O(1)",
					Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}},
				{Name: "help", Arity: 2, Since: "4.0.0", Do: memoryHelp,
					Flags: Loading | Stale, Group: GroupServer,
					Summary:    "Returns helpful text about the different subcommands.",
					Complexity: "O(1)"},
				{Name: "malloc-stats", Arity: 2, Since: "4.0.0", Do: memoryMallocStats,
					Flags:      NodeLocal,
					Group:      GroupServer,
					Summary:    "Returns the allocator statistics.",
					Complexity: "Depends on how much memory is allocated, could be slow",
					Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}},
				{Name: "purge", Arity: 2, Since: "4.0.0", Do: memoryPurge,
					Flags:      NodeLocal,
					Group:      GroupServer,
					Summary:    "Asks the allocator to release memory.",
					Complexity: "Depends on how much memory is allocated, could be slow",
					Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"}},
				{Name: "stats", Arity: 2, Since: "4.0.0", Do: memoryStats,
					Flags:      NodeLocal,
					Group:      GroupServer,
					Summary:    "Returns details about memory usage.",
					Complexity: "O(1)",
					Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"}},
				{Name: "usage", Arity: -3, Since: "4.0.0", Do: memoryUsage,
					Flags: ReadOnly, Keys: []KeySpec{At(2, RO)}, Group: GroupServer,
					Syntax:     "key [SAMPLES count]",
					Summary:    "Estimates the memory usage of a key.",
					Complexity: "O(N) where N is the number of samples."},
			}},
	}
}

func memoryHelp(c *Ctx) error {
	Help(c, "MEMORY",
		"DOCTOR", "    Return memory problems reports.",
		"MALLOC-STATS", "    Return internal statistics report from the memory allocator.",
		"PURGE", "    Attempt to purge dirty pages for reclamation by the allocator.",
		"STATS", "    Return information about the memory usage of the server.",
		"USAGE <key> [SAMPLES <count>]", "    Return memory in bytes used by <key> and its value. Nested values are",
		"    sampled up to <count> times (default: 5, 0 means sample all).")
	return nil
}

// memoryUsage replies the bytes of a key and its value. Sizes are counted, not sampled: SAMPLES changes nothing.
func memoryUsage(c *Ctx) error {
	for i := 3; i < len(c.Args); i += 2 {
		if !c.Is(i, "samples") || i+1 >= len(c.Args) {
			return ErrSyntax
		}
		n, err := c.Int(i + 1)
		if err != nil {
			return err
		}
		if n < 0 {
			return ErrSyntax
		}
	}
	in, ok := c.DB.Inspect(c.Args[2])
	if !ok {
		c.Reply.Nil()
		return nil
	}
	c.Reply.Int(in.Size)
	return nil
}

// usage returns the memory figures of the process. Without a server these are those of the data alone.
func usage(c *Ctx) MemoryUsage {
	if c.Env.Memory != nil {
		return c.Env.Memory.Usage()
	}
	n := c.KS.UsedMemory()
	return MemoryUsage{Peak: n, Used: n, Allocated: n, Active: n, Resident: n, RSS: n}
}

func memoryStats(c *Ctx) error {
	c.KS.ReadNow() // statistics wait for no commit, but they change by themselves
	u := usage(c)
	keys, used, full := int64(0), c.KS.UsedMemory(), 0
	overhead := u.Startup + u.Clients + u.Scripts + u.Functions
	for i := range c.KS.Databases() {
		if db := c.KS.DB(i); db.Len() > 0 {
			full++
			keys += int64(db.Len())
			main, expires := db.Overhead()
			overhead += main + expires
		}
	}
	c.Reply.Map(27 + full + len(u.Shares))
	ints := func(name string, n int64) { field(c, name).Int(n) }
	ratio := func(name string, a, b int64) { field(c, name).Double(float64(a) / float64(max(b, 1))) }
	ints("peak.allocated", u.Peak)
	ints("total.allocated", u.Used)
	ints("startup.allocated", u.Startup)
	ints("replication.backlog", 0)
	ints("clients.slaves", 0)
	ints("clients.normal", u.Clients)
	ints("cluster.links", 0)
	ints("aof.buffer", 0)
	ints("lua.caches", u.Scripts)
	ints("functions.caches", u.Functions)
	for i := range c.KS.Databases() {
		if db := c.KS.DB(i); db.Len() > 0 {
			main, expires := db.Overhead()
			field(c, "db."+strconv.Itoa(i)).Map(3)
			ints("overhead.hashtable.main", main)
			ints("overhead.hashtable.expires", expires)
			ints("overhead.hashtable.slot-to-keys", 0)
		}
	}
	net := max(u.Used-u.Startup, 1)
	ints("overhead.total", overhead)
	ints("keys.count", keys)
	ints("keys.bytes-per-key", net/max(keys, 1))
	ints("dataset.bytes", used)
	field(c, "dataset.percentage").Double(math.Min(100, 100*float64(used)/float64(net)))
	field(c, "peak.percentage").Double(100 * float64(u.Used) / float64(max(u.Peak, 1)))
	ints("allocator.allocated", u.Allocated)
	ints("allocator.active", u.Active)
	ints("allocator.resident", u.Resident)
	ratio("allocator-fragmentation.ratio", u.Active, u.Allocated)
	ints("allocator-fragmentation.bytes", u.Active-u.Allocated)
	ratio("allocator-rss.ratio", u.Resident, u.Active)
	ints("allocator-rss.bytes", u.Resident-u.Active)
	ratio("rss-overhead.ratio", u.RSS, u.Resident)
	ints("rss-overhead.bytes", u.RSS-u.Resident)
	ratio("fragmentation", u.RSS, u.Used)
	ints("fragmentation.bytes", u.RSS-u.Used)
	for _, s := range u.Shares {
		field(c, "share."+s.Name).Map(2)
		ints("bytes", s.Bytes)
		ints("limit", s.Limit)
	}
	return nil
}

// memoryDoctor reports conspicuous figures.
func memoryDoctor(c *Ctx) error {
	const small = 5 << 20
	u := usage(c)
	text := "No memory problem was found in this instance."
	switch {
	case u.Used < small:
		text = "This instance is empty or uses very little memory: there is nothing to diagnose."
	case float64(u.Peak) > 1.5*float64(u.Used):
		text = "Peak memory use was more than 1.5 times the current use, so the process may hold unused memory for a while. MEMORY PURGE releases it."
	case u.RSS > 0 && float64(u.RSS) > 2.2*float64(u.Allocated):
		text = "RSS is more than twice the allocated memory: much of it is free or awaits garbage collection. Set GOMEMLIMIT or GOGC to collect sooner."
	}
	c.Reply.Verbatim("txt", text+"\n")
	return nil
}

func memoryMallocStats(c *Ctx) error {
	if c.Env.Memory == nil {
		c.Reply.Verbatim("txt", "Stats not supported for the current allocator")
		return nil
	}
	c.Reply.Verbatim("txt", c.Env.Memory.Report())
	return nil
}

func memoryPurge(c *Ctx) error {
	if c.Env.Memory != nil {
		c.Env.Memory.Purge()
	}
	c.Reply.Status("OK")
	return nil
}
