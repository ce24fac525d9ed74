package migrate

// Moving from and to a Redis whose C module acts on timers. Redis runs a module's timers during CLIENT PAUSE and FAILOVER, and crashes if
// one of them writes. So such a source is never paused. As a replica, the module may also remove a key that is due without acting on it.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/evald/evald/cli/moduledump"
	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/scripting"
)

// noPort is the port of a primary that cannot be reached. A server that follows it refuses writes, and still feeds its own replicas.
const noPort = "0"

// hasTimers reports whether original is a Redis with a C module, whose port on the other server has deadlines, timers or cron jobs.
func (m *Migration) hasTimers(original, port *Server) (bool, error) {
	if m.Inspect == nil {
		return false, nil
	}
	v, err := original.survey()
	if err != nil || v.isEvald() || !slices.ContainsFunc(v.modules, func(name string) bool { return !reply.IsStockModule(name) }) {
		return false, err
	}
	modules, err := m.Inspect(remote.LoadedSources(port.do))
	jobs, failed := port.registrations()
	for _, r := range jobs {
		if r.kind == "timer" || r.kind == "cron" {
			return true, nil
		}
	}
	return slices.ContainsFunc(modules, func(in *scripting.Inspected) bool { return in.Wakes }), cmp.Or(err, failed)
}

// stepDown begins a cutover without a pause. host and port are those under which From knows To.
func (m *Migration) stepDown(ctx context.Context, host, port string) error {
	began := time.Now()
	if err := m.From.run("REPLICAOF", host, noPort); err != nil {
		return err
	}
	return m.handOver(ctx, host, port, began)
}

// resumeStepDown continues after a run that has ended between stepDown's commands.
func (m *Migration) resumeStepDown(ctx context.Context, host string) error {
	config, err := m.To.config()
	if err != nil {
		return err
	}
	port := cmp.Or(slices.DeleteFunc(ports(config), func(port string) bool { return port == noPort })...)
	if m.To.TLS && cmp.Or(config["replica-announce-port"], noPort) == noPort {
		port = config["tls-port"]
	}
	return m.handOver(ctx, host, port, time.Time{})
}

// handOver promotes To once it has all writes of From, which has stepped down. If that takes longer than MaxPause, it promotes From again.
func (m *Migration) handOver(ctx context.Context, host, port string, began time.Time) error {
	const unknown = "%w. The outcome of the cutover is unknown: run the command again"
	limited, cancel := context.WithTimeout(ctx, m.MaxPause)
	defer cancel()
	err := poll(limited, func() (bool, error) {
		from, to, err := m.roles()
		if err == nil && to.primary == "" && !from.sharesStream(to) {
			err = fmt.Errorf("%s is a primary, and may lack the data of %s", m.To.Addr, m.From.Addr)
		}
		return to.primary == "" || hasAll(to, from), err
	})
	if errors.Is(err, context.DeadlineExceeded) && m.From.run("REPLICAOF", "NO", "ONE") == nil {
		return errors.Join(fmt.Errorf("the cutover was aborted, and %s is still the primary: %s has not caught up within --max-pause",
			m.From.Addr, m.To.Addr), m.restoreDropped(ctx, m.From, m.To))
	}
	if err == nil {
		err = m.To.run("REPLICAOF", "NO", "ONE")
	}
	refused := time.Since(began)
	if err == nil {
		err = m.From.run("REPLICAOF", host, port)
	}
	if err != nil {
		return fmt.Errorf(unknown, err)
	}
	if !began.IsZero() {
		m.say("both servers refused writes for at most %d ms: a pause could crash the C module's timers", refused.Milliseconds()+1)
	}
	m.announceCutover()
	m.say("%s now needs a full sync. The way back is open when that has finished", m.From.Addr)
	return nil
}

// steppedDown returns the host that stepDown has given a server, or "".
func (r role) steppedDown() string {
	if host, port, _ := net.SplitHostPort(r.primary); port == noPort {
		return host
	}
	return ""
}

// restoreDropped follows the promotion of a Redis whose module has timers. While it was a replica, it has left it to evald to act on the
// keys that were due, and has removed them. evald still has those that it had not reached, so they are copied back, and are due at once.
func (m *Migration) restoreDropped(ctx context.Context, primary, replica *Server) error {
	if timers, err := m.hasTimers(primary, replica); !timers || err != nil {
		return err
	}
	link := *m
	link.From, link.To = primary, replica
	v := newVerifier(&link)
	info, err := replica.info("keyspace")
	if err := cmp.Or(err, v.findCodecs()); err != nil {
		return err
	}
	restored := 0
	for _, db := range info.databases() {
		err := cmp.Or(primary.run("SELECT", strconv.Itoa(db)), replica.run("SELECT", strconv.Itoa(db)))
		if err == nil {
			err = replica.scan(func(keys []string) error {
				n, err := v.restoreExtra(ctx, keys)
				restored += n
				return err
			})
		}
		if err != nil {
			return fmt.Errorf("look for timers that %s has dropped as a replica: %w. Run the command again", primary.Addr, err)
		}
	}
	if restored > 0 {
		m.say("restored %d key(s) that were due during the cutover, which the C module had dropped as a replica", restored)
	}
	return nil
}

// restoreAbsent is RESTORE for a key that the primary lacks and its replicas have. It takes the key, its expiry time and its dump.
const restoreAbsent = `if redis.call('EXISTS', KEYS[1]) == 1 then return 0 end
redis.call('RESTORE', KEYS[1], ARGV[1], ARGV[2], 'REPLACE', 'ABSTTL')
return 1`

// restoreExtra copies those of To's keys to From that it lacks, and whose dumps have a time that remains.
func (v *verifier) restoreExtra(ctx context.Context, keys []string) (restored int, _ error) {
	keys, err := v.extra(keys)
	if len(keys) == 0 || err != nil {
		return 0, err
	}
	if err := v.CatchUp(ctx); err != nil { // their removal may be on its way
		return 0, err
	}
	replies, err := v.To.pipeline(perKey(keys, "PEXPIRETIME", "DUMP"))
	for i := 0; i < len(keys) && err == nil; i++ {
		payload := replies[2*i+1].Bytes()
		name, _, _ := rdb.ModuleType(payload)
		if !v.deployed[name] || v.codecs[name].Read == nil {
			continue
		}
		if value, err := moduledump.Read(v.codecs[name], keys[i], payload, 0); err != nil {
			return restored, err
		} else if !value.Relative() {
			continue
		}
		done, failed := v.From.do("EVAL", restoreAbsent, "1", keys[i], strconv.Itoa(max(0, replies[2*i].Integer())), string(payload))
		restored, err = restored+done.Integer(), failed
	}
	return restored, err
}
