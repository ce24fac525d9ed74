package replication

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/attribute"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/namedrow"
	"github.com/evald/evald/engine/rdb"
	"github.com/evald/evald/internal/tcpconn"
	"github.com/evald/evald/internal/wire/respclient"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/info"
	"github.com/evald/evald/server/poll"
	"github.com/evald/evald/server/redisrepl"
)

// downstream feeds Redis replicas. Each unit is encoded into the backlog when it ends, and sent once it is durable.
// Replicas never delay a commit: one that falls too far behind is disconnected.
type downstream struct {
	*Host

	all          []*Replica
	backlog      *redisrepl.Backlog // nil: nothing is encoded
	feed         *engine.Feed
	encoder      *redisrepl.Encoder
	marks        redisrepl.Watermark
	recordsFrom  int64 // offset after which the stream has the hidden records; noRecords until a replica asks for them
	patchesUntil int64 // offset up to which the stream may have patches, once encoder.Patches has ended
	followers    followers
	behind       bool  // a replica could take more than it was given
	pinged       int64 // uptime
	used         int64 // uptime at which there last was a replica
	furthest     int64 // the highest offset that a replica may have
	writing      *snapshot
	nextFile     chan tempFile // nil: none is being created
	snapshots    sync.WaitGroup
	nextSnapshot int64 // uptime before which none begins
	refused      []refusal
	overwrite    string // the replication ID of a server that `evald migrate` is about to make a replica

	fullSyncs, partialSyncs, refusedSyncs, dropped, sentBytes, wholeKeys uint64
}

const noRecords = math.MaxInt64

type replicaStage uint8

const (
	introducing replicaStage = iota // it has only sent REPLCONF
	queuedForSync
	syncing // its snapshot is being written or sent
	online
)

// A Replica is the state of a connection that has sent REPLCONF, SYNC or PSYNC.
type Replica struct {
	c     Conn
	stage replicaStage

	host                   string
	port                   int
	dialect                rdb.Dialect
	evald, psync, psync2   bool
	rdbOnly, librariesOnly bool
	patches                bool // it has redisrepl.PatchCapability
	records                bool // it wants jobs, dead letters and call ids
	attributes             bool // it has redisrepl.AttributesOption

	asking    chan abilities // gets the answer of askAbilities; nil: none is awaited
	abilities abilities

	empty       chan error // gets the answer of askIfEmpty; nil: its full sync may begin
	snapshot    *snapshot
	sent, acked int64 // offsets; acked is -1 before the first ACK
	synced      int64 // offset that is on its disk; -1 before the first FACK
	heard       int64 // uptime of its last sign of life
	keptAlive   int64 // uptime
	softSince   int64 // uptime since which it exceeds the soft output limit, or 0
}

// replicaOf returns the state of the command's client, and creates it if necessary.
func (h *Host) replicaOf(x *command.Ctx) *Replica {
	c := h.ConnOf(x.Client)
	p := c.Replica()
	if *p == nil {
		host, _, _ := net.SplitHostPort(c.Addr())
		*p = &Replica{c: c, host: host, acked: -1, synced: -1}
	}
	return *p
}

// Attached reports whether the replica has asked for the stream.
func (p *Replica) Attached() bool { return p.stage != introducing }

func (p *Replica) addr() string { return net.JoinHostPort(p.host, strconv.Itoa(p.port)) }

// REPLCONF [option value ...]
func (r *Replicator) replconf(x *command.Ctx) error {
	if len(x.Args)%2 == 0 {
		return command.ErrSyntax
	}
	p := r.replicaOf(x)
	for i := 1; i < len(x.Args); i += 2 {
		value, valid := string(x.Args[i+1]), true
		switch strings.ToLower(string(x.Args[i])) {
		case "listening-port":
			port, err := strconv.Atoi(value)
			p.port, valid = port, err == nil && port >= -1 && port <= math.MaxUint16 // a Sentinel ignores a replica with port -1
		case "ip-address":
			if valid = config.ValidHost(value); valid {
				p.host = value
			}
		case "capa":
			p.evald = p.evald || value == "evald"
			p.psync2 = p.psync2 || value == "psync2"
			p.patches = p.patches || value == redisrepl.PatchCapability
		case "version": // only Valkey and evald send it
			if !p.evald {
				p.dialect = rdb.Valkey
			}
		case redisrepl.RecordsOption:
			valid = value == "1"
			p.records = valid
		case redisrepl.AttributesOption:
			valid = value == "1"
			p.attributes = valid
		case redisrepl.OverwriteOption:
			r.down.overwrite = value
		case "rdb-only":
			p.rdbOnly, valid = value == "1", value == "0" || value == "1"
		case "rdb-filter-only":
			valid = value == "functions"
			p.librariesOnly = valid
		default:
			return command.Error(fmt.Sprintf("ERR Unrecognized REPLCONF option: %.64q", x.Args[i]))
		}
		if !valid {
			return command.Error(fmt.Sprintf("ERR invalid value of the REPLCONF option %s", x.Args[i]))
		}
	}
	x.Reply.Status("OK")
	return nil
}

// SYNC, and PSYNC replicationid offset [FAILOVER]
func (r *Replicator) syncCmd(x *command.Ctx) (err error) {
	d := &r.down
	p, id, next := r.replicaOf(x), "?", int64(0)
	if p.psync = len(x.Args) > 1; p.psync {
		id = string(x.Args[1])
		if next, err = x.Int(2); err != nil {
			return err
		}
	}
	switch b := d.backlog; {
	case len(x.Args) > 4 || len(x.Args) == 4 && !x.Is(3, "failover"):
		return command.ErrSyntax
	case !r.Leads():
		return errReplFollower
	case x.Mode != command.FromClient || !p.c.Dedicated():
		return command.Error("ERR a replica needs a connection of its own")
	case p.librariesOnly && !p.rdbOnly:
		return command.Error("ERR rdb-filter-only needs rdb-only")
	case r.failover != nil || r.takeover.from != nil:
		return command.Error("NOMASTERLINK Can't SYNC while failing over")
	case len(x.Args) == 4:
		return r.beginTakeover(x, id, next-1)
	case r.Env.ReadOnlyReplica && !p.rdbOnly:
		return command.Error("NOMASTERLINK this server is a replica, and does not pass its stream on")
	case r.Env.ReadOnlyReplica && !r.up.streaming:
		return command.Error("NOMASTERLINK Can't SYNC while not connected with my master")
	case b != nil && id == b.ID && next > b.Start && next-1 <= d.marks.Durable && !p.rdbOnly && d.suits(p, next):
		d.resume(x, next-1)
	default:
		if id != "?" {
			d.refusedSyncs++
		}
		if d.mayLoseData(p, id, next) {
			d.askIfEmpty(p, id)
		}
		d.askAbilities(p)
		d.attach(p, queuedForSync)
	}
	return nil
}

// suits reports whether the stream has the form that a replica needs, from offset next on.
func (d *downstream) suits(p *Replica, next int64) bool {
	return (!p.records || next > d.recordsFrom) && (p.patches || !d.encoder.Patches && next > d.patchesUntil) && d.followers.mayResume(p)
}

// join prepares the stream for a replica that begins a full sync. All replicas share the stream, so the first one that takes
// no patches ends them for good: from then on the others get values whose bytes may differ from this server's.
func (d *downstream) join(p *Replica) {
	d.enroll(p)
	if d.backlog == nil || p.patches && !d.encoder.Patches && len(d.all) == 1 {
		d.start(1) // a replica that is still loading acknowledges 0
		d.encoder.Patches = p.patches
	}
	if d.encoder.Patches && !p.patches {
		d.encoder.Patches, d.patchesUntil = false, d.backlog.End
	}
	d.encoder.Reselect()
	d.carryRecords(p)
}

func (d *downstream) attach(p *Replica, stage replicaStage) {
	p.stage, p.heard, p.keptAlive = stage, d.Clock.Uptime, d.Clock.Uptime
	p.c.Protect()
	switch {
	case p.c.Socket() < 0:
	case p.evald: // it reconnects after a network fault, and checkLimits drops the old connection
		poll.SetKeepAlive(p.c.Socket(), 1)
	case p.psync: // Redis keeps the connection until repl-timeout, so the stream must resume on it
		tcpconn.RetransmitOften(p.c.Socket())
	}
	d.all = append(d.all, p)
}

// resume accepts a partial sync.
func (d *downstream) resume(x *command.Ctx, offset int64) {
	p := d.replicaOf(x)
	p.sent = offset
	d.attach(p, online)
	d.partialSyncs++
	x.Reply.Status("CONTINUE " + d.backlog.ID)
	d.Log.Info("Replica connected", "replica", p.addr(), "sync", "partial", "offset", offset)
}

// start begins a stream with a new ID.
func (d *downstream) start(offset int64) {
	d.backlog, d.marks = &redisrepl.Backlog{ID: d.newStreamID(), Start: offset, End: offset}, redisrepl.Watermark{Durable: offset}
	d.feed, d.encoder, d.pinged = d.KS.NewFeed(), redisrepl.NewEncoder(), d.Clock.Uptime
	d.recordsFrom, d.patchesUntil, d.followers, d.furthest = noRecords, 0, followers{}, offset
	d.CollectMessages(true)
}

// carryRecords is called for a replica that begins at the end of the stream.
func (d *downstream) carryRecords(p *Replica) {
	d.followers.add(p)
	if p.records {
		d.recordsFrom, d.encoder.Attributes = min(d.recordsFrom, d.backlog.End), true
	}
}

// reset ends the stream. Clients that only fetch a snapshot stay, unless everyone is set.
func (d *downstream) reset(why string, everyone bool) {
	for _, p := range slices.Clone(d.all) {
		if everyone || !p.rdbOnly {
			d.Log.Info("Disconnecting a replica", "replica", p.addr(), "why", why)
			p.c.Close()
		}
	}
	d.backlog, d.feed, d.encoder, d.behind = nil, nil, nil, false
	d.CollectMessages(false)
}

// Forget is called when the connection of an attached replica closes.
func (r *Replicator) Forget(p *Replica) {
	d := &r.down
	d.all = slices.DeleteFunc(d.all, func(q *Replica) bool { return q == p })
	d.furthest = max(d.furthest, p.sent)
	d.behind = d.behind && len(d.all) > 0
	if p.snapshot != nil {
		go p.snapshot.file.Close() // which also stops its writer
	}
	if p.empty == nil { // a refused one comes every second
		d.Log.Info("Replica disconnected", "replica", p.addr(), "offset", p.acked)
	}
}

func (d *downstream) drop(p *Replica, why any) {
	d.dropped++
	d.Log.Warn("Dropping a replica", "replica", p.addr(), "why", why)
	p.c.Close()
}

// capture adds the running unit, which is about to end, to the stream.
func (d *downstream) capture() {
	if d.KS.Linked() || !d.KS.UnitTouched() && d.Mark() == 0 {
		return
	}
	d.feed.Read(0)
	d.encoder.NoProducers = strings.Contains(d.Config.Replication.ReplicaLacks, "xnack")
	d.encoder.MaxWhole = 0
	if len(d.all) == 0 { // no replica could resume after a value that overruns the backlog
		d.encoder.MaxWhole = max(d.Config.Replication.BacklogSize, 1)
	}
	d.wholeKeys += d.encoder.Begin(d.feed)
	if d.encoder.Incomplete {
		d.reset("", false)
		return
	}
	if slices.ContainsFunc(d.feed.Rows, func(name []byte) bool { return name[0] == namedrow.Library }) {
		// A replica ends with the largest set that it can load: a larger one fails there without an effect.
		all := d.Libraries(attribute.Redis)
		sets := [][]byte{d.portable(all, rdb.Redis), d.portable(all, rdb.Valkey)}
		if d.recordsFrom != noRecords { // otherwise no evald has this stream, or can resume it here
			sets = append(sets, all)
		}
		for _, set := range slices.CompactFunc(sets, bytes.Equal) {
			d.encoder.Add("FUNCTION", []byte("RESTORE"), set, []byte("FLUSH"))
		}
	}
	if d.recordsFrom != noRecords {
		d.encoder.AddRecords(d.feed)
		d.encoder.AddAttributes(d.feed, d.KS.Rows)
	}
	if d.Mark() > 0 {
		d.EachMessage(func(kind string, channel, payload []byte) { d.encoder.Add(kind, channel, payload) })
	}
	d.backlog.Append(d.encoder.Finish())
}

// askAcks makes the replicas acknowledge at once, instead of within a second.
func (d *downstream) askAcks() {
	d.backlog.AppendControl(respclient.AppendCommand(nil, "REPLCONF", "GETACK", "*"))
}

// AwaitAll returns a function that counts the replicas that have all finished units: with synced, on their disks.
func (r *Replicator) AwaitAll(synced bool) func() int {
	d := &r.down
	b, offset := d.backlog, d.backlog.Written()
	d.askAcks()
	return func() int {
		if d.backlog != b {
			return 0
		}
		if !synced {
			return d.count(offset, d.Config.Replication.Timeout)
		}
		n := 0
		for _, p := range d.all {
			n += info.Flag(p.synced >= offset)
		}
		return n
	}
}

// Hear takes a command that a replica sends after PSYNC.
func (r *Replicator) Hear(p *Replica, args [][]byte) {
	if len(args) < 3 || !command.EqualFold(args[0], "replconf") || !command.EqualFold(args[1], "ack") {
		return
	}
	if offset, ok := command.ParseInt(args[2]); ok && p.stage == online && offset <= p.sent {
		p.acked = max(p.acked, offset)
		if len(args) >= 5 && command.EqualFold(args[3], "fack") {
			if synced, ok := command.ParseInt(args[4]); ok {
				p.synced = max(p.synced, min(synced, offset))
			}
		}
		r.Acknowledged()
	}
}

// count returns how many replicas have acknowledged offset, and were heard within the last maxLag seconds.
func (d *downstream) count(offset int64, maxLag int) (n int) {
	for _, p := range d.all {
		if p.acked >= offset && d.silence(p) <= maxLag {
			n++
		}
	}
	return n
}

// silence is in seconds. A replica that loads a snapshot sends empty lines.
func (d *downstream) silence(p *Replica) int {
	return int(d.Clock.Uptime-max(p.heard, p.c.LastActive())) / 1000
}

// replicaWindow is how much output a replica's connection holds. The remainder stays in the backlog or the snapshot.
const replicaWindow = 512 << 10

// send gives the replicas what has become durable, and trims the backlog.
func (d *downstream) send() {
	b, cfg, now := d.backlog, &d.Config.Replication, d.Clock.Uptime
	if b != nil {
		if len(d.all) > 0 && now-d.pinged >= int64(cfg.PingPeriod)*1000 && !d.KS.Linked() {
			d.pinged = now
			b.AppendControl(respclient.AppendCommand(nil, "PING"))
		}
		d.marks.Add(d.NewestTurn(), b.End)
		d.marks.Advance(d.Durable())
	}
	d.behind = false
	keep := d.marks.Durable - int64(cfg.BacklogSize)
	for _, p := range slices.Backward(d.all) { // serve may remove p
		d.serve(p)
		if p.stage >= syncing && !p.rdbOnly {
			keep, d.used, d.furthest = min(keep, p.sent), now, max(d.furthest, p.sent)
		}
	}
	if b != nil {
		b.Trim(keep)
		expired := cfg.BacklogTTL > 0 && (now-d.used)/1000 >= int64(cfg.BacklogTTL)
		if len(d.all) == 0 && (expired || b.Start > d.furthest) { // with the latter, every replica needs a full sync anyway
			d.reset("", false)
		}
	}
}

func (d *downstream) serve(p *Replica) {
	c, out := p.c, p.c.Output()
	before := out.Mark()
	var err error
	if p.stage < online {
		err = d.sendSnapshot(p)
	}
	if p.stage == online && !p.rdbOnly {
		for p.sent < d.marks.Durable && c.Unsent() < replicaWindow {
			part := d.backlog.Slice(p.sent, d.marks.Durable)
			out.Append(part)
			p.sent += int64(len(part))
		}
		d.behind = d.behind || p.sent < d.marks.Durable && !c.Congested()
	}
	if n := out.Since(before); n > 0 {
		d.sentBytes += uint64(n)
		c.Wrote()
	}
	if err = cmp.Or(err, d.checkLimits(p)); err != nil {
		d.drop(p, err)
	}
}

func (d *downstream) checkLimits(p *Replica) error {
	acknowledges := p.psync || p.stage < online || p.rdbOnly
	if acknowledges && d.silence(p) > d.Config.Replication.Timeout {
		return config.Error("it was silent for repl-timeout")
	}
	if limit := tcpconn.LinkSilence; p.evald && d.silence(p) >= int(limit.Seconds()) && tcpconn.Silent(p.c.Socket(), limit) {
		return config.Error("it is unreachable")
	}
	if p.stage < syncing || p.rdbOnly {
		return nil
	}
	limit, lag, now := d.Config.OutputLimits[config.ClassReplica], int(d.marks.Durable-p.sent), d.Clock.Uptime
	over := func(limit int) bool { return limit > 0 && lag > max(limit, d.Config.Replication.BacklogSize) }
	if !over(limit.Soft) {
		p.softSince = 0
	} else if p.softSince == 0 {
		p.softSince = now
	}
	if over(limit.Hard) || p.softSince != 0 && now-p.softSince > int64(limit.Seconds)*1000 {
		return config.Error("it lags by more than client-output-buffer-limit")
	}
	return nil
}
