package migrate

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/evald/evald/cluster/remote"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/internal/wire/respclient"
)

// cutover lets From exchange the roles by FAILOVER. That fences it and opens the way back in one step.
func (m *Migration) cutover(ctx context.Context) error {
	if err := authorize(m.From, m.To); err != nil {
		return err
	}
	if err := m.protectSource(); err != nil {
		return err
	}
	timers, err := m.hasTimers(m.From, m.To)
	if err != nil {
		return err
	}
	if err := m.CatchUp(ctx); err != nil {
		return err
	}
	target, err := m.findReplica(ctx)
	if err != nil {
		return err
	}
	if timers {
		return m.stepDown(ctx, target["ip"], target["port"])
	}
	began, timeout := time.Now(), strconv.FormatInt(m.MaxPause.Milliseconds(), 10)
	if err := m.From.run("FAILOVER", "TO", target["ip"], target["port"], "TIMEOUT", timeout); err != nil {
		return err
	}
	return m.completeCutover(ctx, began)
}

// protectSource tells an evald target which snapshots would destroy the data of From, once that is its replica.
func (m *Migration) protectSource() error {
	from, err := m.From.survey()
	to, failed := m.To.config()
	if _, ok := to["repl-replica-lacks"]; !ok || err != nil || from.info["evald_version"] != "" {
		return cmp.Or(err, failed)
	}
	specs, err := m.From.do("COMMAND", "INFO", "hpexpireat", "xnack", "json.set", "cf.add", "ts.add") // valkey-bloom has only BF.ADD
	if err != nil {
		return err
	}
	var lacks []string
	for i, feature := range []string{"field-ttl", "xnack", "json", "bloom", "timeseries"} {
		if i >= len(specs.Array()) || specs.Array()[i].IsNull() {
			lacks = append(lacks, feature)
		}
	}
	for _, newer := range []struct{ feature, command string }{{"array", "arset"}, {"vectorset", "vadd"}} {
		inFrom, err := m.From.hasCommand(newer.command)
		inTo, failed := m.To.hasCommand(newer.command) // without it, To refuses the feature's name
		if err := cmp.Or(err, failed); err != nil {
			return err
		}
		if inTo && !inFrom {
			lacks = append(lacks, newer.feature)
		}
	}
	if !slices.ContainsFunc(from.modules, func(name string) bool { return !reply.IsStockModule(name) }) {
		lacks = append(lacks, "other-modules")
	}
	if len(lacks) == 0 { // an evald that refuses the word means the same by an empty list
		if err := m.To.run("CONFIG", "SET", "repl-replica-lacks", "none"); !remote.Refused(err) {
			return err
		}
	}
	return m.To.run("CONFIG", "SET", "repl-replica-lacks", strings.Join(lacks, " "))
}

func (s *Server) hasCommand(name string) (bool, error) {
	specs, err := s.do("COMMAND", "INFO", name)
	return len(specs.Array()) > 0 && !specs.Array()[0].IsNull(), err
}

// findReplica returns To's line among the replicas of From, once it is online.
func (m *Migration) findReplica(ctx context.Context) (line fields, err error) {
	config, err := m.To.config()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, m.Timeout)
	defer cancel()
	err = poll(ctx, func() (bool, error) {
		from, to, err := m.roles()
		if err != nil {
			return false, err
		}
		hosts := m.hosts(ctx, to, config)
		var byPort, byHost []fields
		for _, r := range from.replicas {
			if slices.Contains(ports(config), r["port"]) && r["port"] != "0" {
				byPort = append(byPort, r)
				if slices.Contains(hosts, r["ip"]) {
					byHost = append(byHost, r)
				}
			}
		}
		if len(byHost) == 0 && to.up && to.primary == m.LinkAddr { // it is among them, under another address
			byHost = byPort
		}
		if len(byHost) != 1 {
			return false, fmt.Errorf("cannot tell which replica of %s is %s: set replica-announce-ip there", m.From.Addr, m.To.Addr)
		}
		line = byHost[0]
		return line["state"] == "online", nil
	})
	return line, err
}

// handshakeTime is how long after MaxPause a failover is aborted. Redis would keep its writers paused for repl-timeout.
const handshakeTime = time.Second

// completeCutover waits for the end of a failover. If that has left two replicas, it promotes To.
// began is zero if an earlier run started the failover.
func (m *Migration) completeCutover(ctx context.Context, began time.Time) error {
	abortAt := time.Now().Add(m.MaxPause + handshakeTime)
	err := poll(ctx, func() (bool, error) {
		from, to, err := m.roles()
		switch {
		case err != nil:
			return false, fmt.Errorf("%w. The outcome of the cutover is unknown: run the command again", err)
		case from.failingOver && time.Now().After(abortAt):
			_ = m.From.run("FAILOVER", "ABORT") // refused if it is too late
			return false, nil
		case from.failingOver || to.failingOver:
			return false, nil
		case from.primary == "":
			return false, fmt.Errorf("the cutover was aborted, and %s is still the primary. Its log has the reason; "+
				"it must be able to connect and log in to %s", m.From.Addr, m.To.Addr)
		case to.primary == "" && (!began.IsZero() || from.sharesStream(to)):
			return true, nil
		case to.primary == "" && from.primary == m.To.Addr: // To has restarted, perhaps without its data. A sync will tell
			if to.fields.number("feed_refused_replicas") > 0 || time.Now().After(abortAt.Add(m.Timeout)) {
				return false, fmt.Errorf("%s is a replica of %s, but its link is down. That server may have lost its data: "+
					"see its log, and do not point clients at it yet", m.From.Addr, m.To.Addr)
			}
			return false, nil
		case to.primary == "" || !hasAll(to, from) || time.Now().After(abortAt) && (from.up || to.up):
			return false, fmt.Errorf("%s is a replica of %s: only a primary can cut over", m.From.Addr, from.primary)
		case from.up || to.up:
			return false, nil
		case began.IsZero() && !m.pointsAtTarget(ctx, from, to):
			return false, fmt.Errorf("%s is a replica of %s. If that is %s, run REPLICAOF NO ONE there",
				m.From.Addr, from.primary, m.To.Addr)
		}
		m.say("completing an interrupted cutover: promoting %s", m.To.Addr)
		return true, m.To.run("REPLICAOF", "NO", "ONE")
	})
	if err != nil {
		return err
	}
	if !began.IsZero() {
		m.say("writes were paused for at most %d ms", time.Since(began).Milliseconds()+1)
	}
	m.announceCutover()
	return nil
}

func (m *Migration) announceCutover() {
	m.persist(m.From)
	m.persist(m.To)
	m.say("cutover complete: point the clients at %s. %s is now its read-only replica", m.To.Addr, m.From.Addr)
}

// pointsAtTarget reports whether From's primary is To, and not a third server that may still accept writes.
func (m *Migration) pointsAtTarget(ctx context.Context, from, to role) bool {
	config, _ := m.To.config()
	host, port, _ := net.SplitHostPort(from.primary)
	return from.primary == m.To.Addr || slices.Contains(ports(config), port) && slices.Contains(m.hosts(ctx, to, config), host)
}

// hasAll reports whether the replica r has every write of the former primary old.
func hasAll(r, old role) bool {
	if r.id == old.id {
		return r.offset >= old.offset
	}
	// old has taken the ID of r's own stream, which has only the request to confirm the failover.
	confirm := int64(len(respclient.AppendCommand(nil, "REPLCONF", "GETACK", "*")))
	return r.id == old.fields["master_replid2"] && r.offset >= old.number("second_repl_offset")-1 && r.offset+confirm >= old.offset
}

// ports returns those that a replica may announce.
func ports(config fields) []string {
	return []string{config["replica-announce-port"], config["port"], config["tls-port"]}
}

// hosts returns the addresses under which From may know To.
func (m *Migration) hosts(ctx context.Context, to role, config fields) []string {
	host, _, _ := net.SplitHostPort(cmp.Or(remote.ParseAddr(m.To.Addr, to.fields["leader"]), m.To.Addr))
	list, _ := net.DefaultResolver.LookupHost(ctx, host)
	return append(list, config["replica-announce-ip"])
}
