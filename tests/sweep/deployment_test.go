package sweep

// The servers of the scaling sweep, and one measurement on them.

import (
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/tests/testutil/certtest"
	"github.com/evald/evald/tests/testutil/proctest"
	"github.com/evald/evald/tests/testutil/testwait"
)

// A deployment is the servers of a route. It serves one case after another.
type deployment struct {
	route
	processes []*proctest.Process // the leader first
	gauges    []gauge
	authority *certtest.Authority
	open      []io.Closer // the connections of the current measurement

	entry, tlsAddr, httpAddr string
}

// deploy starts servers that end with owner at the latest.
func (m meter) deploy(owner *testing.T, via route) *deployment {
	d := &deployment{route: via}
	var args []string
	set := func(parameters ...string) {
		for _, p := range parameters {
			args = append(args, "--set", p)
		}
	}
	// No outcome may depend on how long a call takes.
	set("busy-reply-threshold=60000", "trigger-max-runtime=60000", "search-timeout=60000", "slowlog-log-slower-than=-1",
		"enable-protected-configs=yes", "live-max-runtime=60000", "enable-debug-command=yes", "rest-max-commands=10000000", "rest-max-body=128mb")
	set("function-versions=0") // each deleted library would leave one for the next case
	switch via.name {
	case "tls":
		d.authority, d.tlsAddr = certtest.New(owner), proctest.FreeAddr(owner)
		set("tls-port=" + strings.Split(d.tlsAddr, ":")[1])
		for name, value := range d.authority.Parameters() {
			set(name + "=" + value)
		}
	case "http":
		d.httpAddr = proctest.FreeAddr(owner)
		set("rest-port=" + strings.Split(d.httpAddr, ":")[1])
	}
	if via.nodes == 0 {
		args = append(args, "--in-memory")
	}
	if via.nodes <= 1 {
		p, err := proctest.Run(m.bin, append(args, "--appendfsync", "no", "--dir", owner.TempDir())...)
		check(owner, err)
		owner.Cleanup(p.Kill)
		check(owner, p.Ready(testwait.Timeout))
		d.processes = append(d.processes, p)
	} else {
		set("cluster-election-timeout=10000", "replica-max-lag=10000")
		c := proctest.StartCluster(owner, m.bin, via.nodes, args...)
		leader := c.Leader(owner)
		d.processes = slices.Concat(c.Nodes[leader:], c.Nodes[:leader])
	}
	d.entry = d.processes[len(d.processes)-1].Addr
	for _, p := range d.processes {
		d.gauges = append(d.gauges, m.gauge(owner, p.PID()))
	}
	c := proctest.Dial(owner, d.processes[0].Addr)
	c.Do("ACL SETUSER world on >secret ~* &* +@all")
	c.Do("FUNCTION LOAD", library)
	for _, source := range scripts {
		c.Do("SCRIPT LOAD", source)
	}
	return d
}

func (d *deployment) stop() {
	for _, p := range d.processes {
		p.Kill()
	}
}

// logCrashes shows why a server has ended, as when it has reached the cap on memory.
func (d *deployment) logCrashes(t *testing.T) {
	for _, p := range d.processes {
		if log := p.Log(); strings.Contains(log, "panic") || strings.Contains(log, "fatal error") {
			t.Errorf("evald at %s:\n%.3000s", p.Addr, log)
		}
	}
}

func (d *deployment) dial(t *testing.T, addr string) *proctest.Conn {
	c := proctest.Dial(t, addr)
	d.open = append(d.open, c)
	return c
}

// read returns the usage of all servers so far.
func (d *deployment) read(t *testing.T, request string) (sum usage) {
	for _, g := range d.gauges {
		sum = sum.plus(g(t, request), 1)
	}
	return sum
}

// prepare fills the fixtures of a case, and runs its setup.
func (d *deployment) prepare(c *proctest.Conn, t *testing.T, r row, g *generator) {
	run := func(commands [][]string) {
		last, err := exchange(c, commands)
		check(t, err)
		for len(last.Elems) > 0 {
			last = last.Elems[len(last.Elems)-1]
		}
		g.reply = last.Text
	}
	for _, fixture := range g.fixtures {
		for k := range g.keys {
			var commands [][]string
			g.fill(fixture, k, func(words ...string) { commands = append(commands, words) })
			run(commands)
			if slices.Contains(r.words(), "$dump:"+fixture) {
				g.payloads = append(g.payloads, c.Do("DUMP", g.name(fixture, k)).Text)
			}
		}
	}
	for _, template := range r.setup {
		if template[0] != "clients" {
			run(g.expand([][]string{template}))
			continue
		}
		g.repeat(func(i int) {
			client := d.dial(t, d.entry)
			client.SendAll([]string{"PING"}, g.expandWords(template[1:], i)) // the server reads both at once
			client.Receive()
		})
	}
}

// replicate waits until the followers have applied every write. They learn that one is committed with the next.
func (d *deployment) replicate(c *proctest.Conn) {
	for range 2 * min(len(d.processes)-1, 1) {
		c.Do("INCR world:writes")
		c.Want("2", "WAIT 2 0")
	}
}

// measure prepares a case, and returns the least usage of some rounds of calls. first is the request to the probe before them.
func (d *deployment) measure(t *testing.T, r row, rounds, calls int, first string) usage {
	c, g := d.dial(t, d.processes[0].Addr), newGenerator(r)
	d.prepare(c, t, r, g)
	d.replicate(c) // a follower answers AUTH itself
	send := d.connect(t, d)
	call := func() {
		g.nextCall()
		if err := send(g.expand(r.commands)); (err != nil) != r.scaling.refused {
			t.Fatalf("with n = %d, the error is %.300v, and refused is %v", r.size.elements, err, r.scaling.refused)
		}
	}
	if calls > 1 {
		call() // what is built at the first use is paid for once
	}
	request := "read"
	if r.scaling.frees || r.scaling.accounted {
		request = "collect"
	}
	read := func() usage {
		d.replicate(c)
		u := d.read(t, request)
		if r.scaling.accounted && u.memory != 0 {
			info := reply.ParseInfo(c.Do("INFO memory").Text)
			u.memory -= info.Int("used_memory") + info.Int("used_memory_vm_total")
		}
		return u
	}
	if first != "" {
		d.replicate(c)
		d.read(t, first)
	}
	round := func() usage {
		before := read()
		for range calls {
			call()
		}
		return read().plus(before, -1)
	}
	u := round()
	for i := 1; i < rounds && calls > 1; i++ {
		u = u.least(round())
	}
	return u
}

// clear removes what a case has left. The names of what stays begin with "world", apart from the library of the fixtures.
func (d *deployment) clear(t *testing.T, r row) {
	for _, conn := range d.open {
		conn.Close()
	}
	d.open = nil
	c := proctest.Dial(t, d.processes[0].Addr)
	defer c.Close()
	var commands [][]string
	remove := func(list string, words ...string) {
		for _, v := range c.Do(list).Elems {
			if len(v.Elems) > 0 {
				v = v.Elems[1]
			}
			if !strings.HasPrefix(v.Text, "world") && v.Text != "default" && v.Text != "sweep" {
				commands = append(commands, append(slices.Clone(words), v.Text))
			}
		}
	}
	uses := func(prefix string) bool {
		return slices.ContainsFunc(r.words(), func(w string) bool { return strings.HasPrefix(w, prefix) })
	}
	if uses("FT.") {
		remove("FT._LIST", "FT.DROPINDEX")
	}
	if uses("#!lua name=") {
		remove("FUNCTION LIST LOADED", "FUNCTION", "DELETE")
		slices.Reverse(commands) // a library requires only those with earlier names
	}
	if uses("SETUSER") {
		remove("ACL USERS", "ACL", "DELUSER")
	}
	remove("KEYS [^w]*", "DEL")
	_, err := exchange(c, commands)
	check(t, err)
}
