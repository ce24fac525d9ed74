package replication

import (
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/evald/evald/server/redisrepl"
)

// A full sync replaces all data of a replica, and replicas reconnect by themselves. So a primary that comes back without its store
// would destroy what may be the last copy. This file prevents that on both sides of a link.
//
// A store that begins empty begins a history, and all its replication IDs start with that history's ID. It gives a full sync only to
// replicas of this history, to empty ones, and to those for which an operator has asked. Writes, restarts and changes of leader do not
// end that. Only a sync from a primary does, because the data then continues the history of other servers.

// history is the text of Keyspace.Origin: the kind, and for ownHistory the ID and the replicas, separated by spaces.
type history struct {
	own      bool
	id       string   // "" until the first replica
	replicas []string // addresses of the Redis replicas that have been admitted. After a restart from an AOF they send no ID
}

const (
	ownHistory, inheritedHistory = "own", "inherited"

	historyIDLength = 16
	shrinkage       = 10 // a primary with this many times fewer keys than its replica seems to have lost its data
	maxRemembered   = 64 // replicas of a history, and refused ones
)

func (h *Host) history() history {
	words := strings.Fields(h.KS.Origin())
	if len(words) < 2 {
		return history{own: h.KS.Origin() == ownHistory}
	}
	return history{true, words[1], words[2:]}
}

// beginHistory is called before this server's first write as a primary. A store with keys and no history is not new: it was
// imported, or is older than histories.
func (h *Host) beginHistory() {
	if h.Leads() && h.Config.Replication.Protect && h.KS.Origin() == "" && h.KS.Link().Primary == "" && h.keys() == 0 {
		h.KS.InitOrigin(ownHistory)
	}
}

func (h *Host) keys() (n int64) {
	for i := range h.KS.Databases() {
		n += int64(h.KS.DB(i).Len())
	}
	return n
}

func sameHistory(a, b string) bool {
	return min(len(a), len(b)) >= historyIDLength && a[:historyIDLength] == b[:historyIDLength]
}

// newStreamID returns an ID that no earlier run or leader can have used for other data.
func (d *downstream) newStreamID() string {
	id, prefix := fmt.Sprintf("%016x%016x%08x", d.KS.Random(), d.KS.Random(), uint32(d.KS.Random())), d.history().id
	return prefix + id[len(prefix):]
}

// mayLoseData reports whether a replica that has sent PSYNC id next may have data that nobody has asked to replace. SYNC has the id "?".
func (d *downstream) mayLoseData(p *Replica, id string, next int64) bool {
	switch h := d.history(); {
	case !h.own || !d.Config.Replication.Protect || p.rdbOnly:
		return false
	case id == "?": // evald sends it only after REPLICAOF, and tools such as redis-cli do not announce psync2
		return p.psync2 && !p.evald
	default: // offset 1 is that of a server which has just been sent its first REPLICAOF
		return next > 1 && !sameHistory(id, h.id) && id != d.overwrite
	}
}

// loginOf says how to ask a replica. This server connects only to the host that the replica came from, and sends only a password that
// the replica has shown itself.
func (d *downstream) loginOf(p *Replica) (addr, password string) {
	host, _, _ := net.SplitHostPort(p.c.Addr())
	if p.c.UserName() == "default" {
		password = d.Config.RequirePass
	}
	return net.JoinHostPort(host, strconv.Itoa(p.port)), password
}

// askIfEmpty delays the replica's full sync until admit has the answer.
func (d *downstream) askIfEmpty(p *Replica, id string) {
	addr, password := d.loginOf(p)
	dialer := d.dialer()
	answer, known, ours := make(chan error, 1), id == "?" && slices.Contains(d.history().replicas, p.addr()), d.keys()
	p.empty = answer
	go func() {
		keys, libraries, err := redisrepl.AskSize(addr, dialer, password)
		switch {
		case known && (err != nil || keys <= ours*shrinkage): // with far more keys it is another server, or has another directory
			err = nil
		case err != nil:
			err = fmt.Errorf("it could not be asked whether it has data (%w)", err)
		case keys > 0 || libraries > 0:
			err = fmt.Errorf("it has %d keys and %d libraries", keys, libraries)
		}
		answer <- err
		d.Wake()
	}()
}

// admit refuses the waiting replicas that have turned out to have data, and returns the first whose full sync may begin, or nil.
func (d *downstream) admit() (first *Replica) {
	for _, p := range d.all {
		if len(p.empty) > 0 {
			if err := <-p.empty; err != nil {
				d.refuse(p, err)
			} else {
				p.empty = nil
			}
		}
		if first == nil && p.stage == queuedForSync && p.empty == nil && d.ready(p) {
			first = p
		}
	}
	return first
}

// refuse uses the code NOMASTERLINK, after which Redis logs the text and retries every second. After others it falls back to SYNC.
func (d *downstream) refuse(p *Replica, why error) {
	const remedy = "If this server has lost its data, start it with that. To overwrite the replica, send this server CONFIG SET repl-protect-replicas no"
	reason := strings.Join(strings.Fields(why.Error()), " ")
	p.c.Output().Append([]byte("-NOMASTERLINK full sync refused: the primary's store began empty, and this replica may have other data. " +
		"Restore the primary, or overwrite this replica: CONFIG SET repl-protect-replicas no there\r\n"))
	p.c.Wrote()
	p.c.CloseAfterOutput()
	if !slices.ContainsFunc(d.refusals(), p.wasRefused) {
		d.Log.Error("Refusing a full sync: this store began empty, and the replica may have other data. "+remedy,
			"replica", p.addr(), "why", reason)
	}
	d.refused = append(slices.DeleteFunc(d.refused, p.wasRefused), refusal{p.addr(), d.Clock.Uptime})
	d.refused = d.refused[max(0, len(d.refused)-maxRemembered):]
}

type refusal struct {
	addr string
	at   int64 // uptime
}

func (p *Replica) wasRefused(r refusal) bool { return r.addr == p.addr() }

// refusals returns the replicas that have been refused within repl-timeout, and not admitted since.
func (d *downstream) refusals() []refusal {
	d.refused = slices.DeleteFunc(d.refused, func(r refusal) bool {
		return d.Clock.Uptime-r.at > int64(d.Config.Replication.Timeout)*1000
	})
	return d.refused
}

// enroll makes a replica part of the history, before its full sync.
func (d *downstream) enroll(p *Replica) {
	d.refused = slices.DeleteFunc(d.refused, p.wasRefused)
	h := d.history()
	if !h.own {
		return
	}
	if h.id == "" {
		h.id = fmt.Sprintf("%016x", d.KS.Random())
	}
	if p.psync2 && !p.evald && !slices.Contains(h.replicas, p.addr()) {
		h.replicas = append(h.replicas[max(0, len(h.replicas)+1-maxRemembered):], p.addr())
	}
	if text := strings.Join(append([]string{ownHistory, h.id}, h.replicas...), " "); text != d.KS.Origin() {
		d.Unit(func() { d.KS.SetOrigin(text) })
	}
}

// checkFullSync returns an error if a primary seems to have lost its data. Redis takes a new ID at many a restart and at each failover,
// so only the size tells: an application may have written a few keys already.
func (u *upstream) checkFullSync(id string) error {
	old, theirs, ours := u.KS.Link().ID, u.stats.SyncKeys.Load(), u.keys()
	if u.asked || !u.Config.Replication.Protect || old == "" || sameHistory(id, old) || theirs*shrinkage >= ours {
		return nil
	}
	return fmt.Errorf("full sync refused: the primary has a new replication ID and %d keys, and this replica has %d. "+
		"If the primary has lost its data, keep this copy with REPLICAOF NO ONE. To overwrite it, repeat REPLICAOF", theirs, ours)
}
