package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/listpack"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/server/redisrepl"
)

// Redis drops its data before it finds out that it cannot load a snapshot, and exits at a type or a database that it lacks. So this
// server asks a replica what it has before each full sync, and refuses a snapshot that needs more. A replica that cannot be asked counts
// as a Redis 7.0 without modules, unless repl-replica-lacks describes it.
//
// The stream needs no such guard: a replica skips a command that it cannot apply, and keeps its data.

// abilities are the result of askAbilities. They are zero for a replica that is not asked.
type abilities struct {
	redisrepl.Abilities
	unknown error // why it could not be asked
}

// askAbilities delays the replica's full sync until ready has the answer. Tools do not announce psync2, and have no data to lose.
func (d *downstream) askAbilities(p *Replica) {
	if p.evald || p.rdbOnly || !p.psync2 {
		return
	}
	addr, password := d.loginOf(p)
	answer, dialer, libraries := make(chan abilities, 1), d.dialer(), slices.Clone(d.Libraries(attribute.Redis))
	files := d.ModuleFiles()
	q := redisrepl.Question{Types: d.moduleTypes(),
		PortCommands: func() (map[string][]string, error) { return d.portCommands(libraries, files) }}
	p.asking = answer
	go func() {
		a, err := redisrepl.AskAbilities(addr, dialer, password, q)
		if err != nil {
			a = redisrepl.Abilities{}
		}
		answer <- abilities{a, err}
		d.Wake()
	}()
}

// moduleTypes returns the types that a snapshot can have in their C module's format.
func (h *Host) moduleTypes() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(h.KS.Codecs)), func(name string) bool { return len(name) != rdb.ModuleNameLength })
}

// portCommands returns for each type in payloads of FUNCTION DUMP the commands of its library, and of those that require it. Any
// goroutine may call it.
func (h *Host) portCommands(payloads ...[]byte) (map[string][]string, error) {
	var sources []string
	for _, payload := range payloads {
		list, _ := rdb.DecodeFunctions(payload) // it is this server's own, or nil
		for _, source := range list {
			sources = append(sources, string(source))
		}
	}
	modules, err := h.InspectModules(sources)
	commands := map[string][]string{}
	for _, declaring := range modules {
		for _, m := range modules {
			if m != declaring && !slices.Contains(m.Requires, declaring.Library) {
				continue
			}
			for name := range declaring.Codecs {
				for _, spec := range m.Commands {
					commands[name] = append(commands[name], spec.Name)
				}
			}
		}
	}
	return commands, err
}

// ready reports whether the abilities of a waiting replica let its full sync begin. It refuses one that can load no snapshot.
func (d *downstream) ready(p *Replica) bool {
	if len(p.asking) > 0 {
		p.abilities, p.asking = <-p.asking, nil
	}
	if p.asking != nil {
		return false
	}
	a := p.abilities
	if a.TooOld {
		d.refuseUnfit(p, "NOMASTERLINK", fmt.Errorf("the replica is Redis %.20s, and a snapshot needs 7.0", a.Version))
		return false
	}
	for i := a.Databases; a.Databases > 0 && i < d.KS.Databases(); i++ {
		if d.KS.DB(i).Len() > 0 {
			d.refuseUnfit(p, "NOMASTERLINK", fmt.Errorf("database %d has keys, and the replica's parameter databases is %d", i, a.Databases))
			return false
		}
	}
	return true
}

// lacks returns the rdb.FileWriter.Lacks for a replica that is not an evald.
func (d *downstream) lacks(p *Replica) []string {
	list, a := strings.Fields(d.Config.Replication.ReplicaLacks), p.abilities
	switch {
	case !p.psync2:
		return list
	case a.unknown != nil && len(list) > 0:
		if p.dialect == rdb.Redis && slices.Contains(list, "xnack") { // so it is older than Redis 8.8
			return list
		}
		return append(list, rdb.PaddedBackLengths)
	case a.unknown != nil:
		d.Log.Warn("A replica cannot be asked what it can load, so it counts as Redis 7.0 without modules. "+describeReplica,
			"replica", p.addr(), "why", a.unknown)
	}
	for _, name := range slices.AppendSeq(d.moduleTypes(), maps.Keys(rdb.Witnesses())) {
		if !a.Has[name] {
			list = append(list, name)
		}
	}
	if a.BackLengths&listpack.Padded == 0 {
		list = append(list, rdb.PaddedBackLengths)
	}
	return list
}

const describeReplica = "If it has more, set repl-replica-lacks on the primary to what it lacks, or to none"

// refuseSnapshot ends a full sync whose snapshot has failed. Redis logs the reason, keeps its data and retries.
func (d *downstream) refuseSnapshot(p *Replica) error {
	why := p.snapshot.err
	if unknown := p.abilities.unknown; unknown != nil {
		why = fmt.Errorf("%w. The replica could not be asked what it can load (%w). %s", why, unknown, describeReplica)
	}
	go p.snapshot.file.Close()
	p.stage, p.snapshot = queuedForSync, nil
	d.refuseUnfit(p, "ERR", why)
	return nil
}

func (d *downstream) refuseUnfit(p *Replica, code string, why error) {
	reason := strings.Join(strings.Fields(why.Error()), " ")
	p.asking = make(chan abilities) // it is never ready
	d.dropped++
	d.Log.Warn("Dropping a replica", "replica", p.addr(), "why", "full sync: "+reason)
	p.c.Output().Append(fmt.Appendf(nil, "-%s full sync refused: %.900s\r\n", code, reason)) // Redis reads lines of up to 1,024 bytes
	p.c.Wrote()
	p.c.CloseAfterOutput()
}
