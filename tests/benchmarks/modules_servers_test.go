package benchmarks

// The servers of the modules' benchmark, and what they use.

import (
	"math/rand/v2"
	"net"
	"path/filepath"
	"testing"
	"time"

	"github.com/evald/evald/tests/testutil/measure"
	"github.com/evald/evald/tests/testutil/testwait"
)

const (
	everysec = "everysec"
	raft     = "Raft"
	inMemory = "in memory"
)

// A deployment is one server, a Raft group of three, or a Redis with two replicas. The first node takes the calls.
type deployment struct {
	*measure.Server
	nodes   []*measure.Server
	durable bool
	created map[string]bool // the keys of the table
}

// usage is what all nodes of a deployment have used.
type usage struct{ micros, bytes float64 }

func (u usage) plus(v usage) usage  { return usage{u.micros + v.micros, u.bytes + v.bytes} }
func (u usage) minus(v usage) usage { return usage{max(0, u.micros-v.micros), max(0, u.bytes-v.bytes)} }

// deploy starts evald and its peers. A Redis gets the further arguments.
func (m *bundledModule) deploy(t *testing.T, mode string, redis ...string) (all []*deployment) {
	for _, program := range measure.Programs("redis88") {
		c, evald := measure.Config{Redis: redis}, measure.Find(t, program).Evald
		if m.file != "" && !evald {
			c.Redis = append([]string{"--loadmodule", filepath.Join(measure.Module(t), m.file)}, redis...)
		}
		d := &deployment{durable: mode != inMemory, created: map[string]bool{}}
		if mode == raft && evald {
			c.Fsync = "always"
			d.nodes = c.StartGroup(t, program)
		} else {
			if d.durable {
				c.Fsync = everysec
			}
			d.nodes = append(d.nodes, c.Start(t, program))
		}
		if d.Server = d.nodes[0]; evald && m.library != "" {
			d.Do("FUNCTION LOAD", m.library)
		}
		for mode == raft && len(d.nodes) < 3 {
			host, port, _ := net.SplitHostPort(d.Addr)
			replica := c.Start(t, program)
			d.Do("CONFIG SET repl-diskless-sync-delay 0")
			replica.Do("REPLICAOF", host, port)
			d.nodes = append(d.nodes, replica)
		}
		all = append(all, d)
	}
	return all
}

// create runs the commands of those of the module's keys that do not exist yet.
func (d *deployment) create(m *bundledModule, names ...string) {
	for _, name := range names {
		if d.created[name] {
			continue
		}
		d.created[name] = true
		rng := rand.New(rand.NewPCG(1, 1))
		for _, command := range m.keys[name].commands {
			stream(d.Server, 100, command.times, func(i int) []string { return command.expand(i, rng) })
		}
	}
}

func (d *deployment) used() (u usage) {
	for _, node := range d.nodes {
		u = u.plus(usage{measure.Micros(measure.ProcessCPU(d.TB, node.PID)), node.Proc("io", "write_bytes")})
	}
	return u
}

// settle waits until the replicas have all writes and no background work is running, and returns what has been used by then.
func (d *deployment) settle() usage {
	if len(d.nodes) > 1 && !d.Evald {
		d.Do("INCR settled") // WAIT covers the writes of its own connection
		d.Do("WAIT 2 0")
	}
	const idleMicros = 300
	poll := time.NewTicker(testwait.Workload(2 * time.Millisecond))
	defer poll.Stop()
	for last := d.used(); ; {
		<-poll.C
		now := d.used()
		if now.micros-last.micros < idleMicros {
			return now
		}
		last = now
	}
}

// flush completes the work that writes have left behind, and returns what that takes. evald moves all changes to Pebble's tables. A
// Redis syncs its AOF, but is not made to rewrite it.
func (d *deployment) flush() usage {
	if !d.durable {
		return usage{}
	}
	before := d.used()
	d.Do("INCR flushes")
	for _, node := range d.nodes {
		if d.Evald {
			node.Do("SAVE")
		} else {
			node.Do("CONFIG SET appendfsync always")
			node.Do("CONFIG SET appendfsync everysec")
		}
	}
	return d.settle().minus(before)
}

// emptyFlush returns the fixed cost of a flush, which a server that runs for long does not pay for each row.
func (d *deployment) emptyFlush() usage {
	least := d.flush()
	for range 3 {
		u := d.flush()
		least = usage{min(least.micros, u.micros), min(least.bytes, u.bytes)}
	}
	return least
}

// writes reports whether one of the commands may write. Only evald is asked.
func (d *deployment) writes(c calls) bool {
	for _, command := range c.commands {
		for _, flag := range d.Do("COMMAND INFO", command.name()).Elems[0].Elems[2].Elems {
			if flag.Text == "write" {
				return true
			}
		}
	}
	return false
}
