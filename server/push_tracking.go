package server

import (
	"slices"
	"sort"
	"strings"

	"github.com/evald/evald/engine"
	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/engine/prefix"
	"github.com/evald/evald/server/config"
	"github.com/evald/evald/server/internal/session"
)

// Clients can cache keys, and are told when they change. In the default mode, the server remembers which
// keys a client has read. It tells the client once when one of them changes. In broadcast mode, the server
// remembers nothing. It tells the client of every changed key that has one of the client's prefixes.

// tracker has the clients that have read each key. As in Redis, databases are not told apart.
type tracker struct {
	config  *config.Table
	ks      *engine.Keyspace
	clients *clients
	pushes  *outbox
	running *running

	keys     map[string]map[uint64]struct{} // key to ids of clients
	bcast    map[*conn]struct{}
	prefixes prefix.Index[broadcast] // of the clients in bcast
	count    int                     // of tracking clients
	refs     []command.KeyRef
}

// A broadcast is one prefix of a client in broadcast mode.
type broadcast struct {
	c      *conn
	prefix string
}

// active reports whether a changed key may need an invalidation.
func (tr *tracker) active() bool { return tr.count > 0 || len(tr.keys) > 0 }

func (tr *tracker) stop(c *conn) {
	if c.Tracking == nil {
		return
	}
	delete(tr.bcast, c)
	for _, p := range c.Tracking.Prefixes {
		c.usage.names -= nameSize(len(p))
		tr.prefixes.Remove(p, broadcast{c, p})
	}
	c.Tracking = nil
	tr.count--
}

// clientTracking turns tracking on or off.
func (tr *tracker) clientTracking(x *command.Ctx) error {
	c := x.Client.(*conn)
	next, err := tr.parse(x)
	if err != nil {
		return err
	}
	switch {
	case x.Is(2, "on"):
		if err := checkTracking(c, &next); err != nil {
			return err
		}
		if next.Bcast && len(next.Prefixes) == 0 && c.Tracking == nil {
			next.Prefixes = []string{""}
		}
		for _, p := range next.Prefixes {
			c.usage.names += nameSize(len(p))
			tr.prefixes.Add(p, broadcast{c, p})
		}
		if c.Tracking == nil {
			tr.count++
		} else {
			next.Prefixes = append(c.Tracking.Prefixes, next.Prefixes...)
		}
		c.Tracking = &next
		if next.Bcast {
			tr.bcast[c] = struct{}{}
		}
	case x.Is(2, "off"):
		tr.stop(c)
	default:
		return command.ErrSyntax
	}
	x.Reply.Status("OK")
	return nil
}

func (tr *tracker) parse(x *command.Ctx) (t session.Tracking, err error) {
	for i := 3; i < len(x.Args); i++ {
		more := i+1 < len(x.Args)
		switch {
		case x.Is(i, "redirect") && more:
			if t.Redirect != 0 {
				return t, command.Error("ERR A client can only redirect to a single other client")
			}
			i++
			id, err := x.Int(i)
			if err != nil {
				return t, err
			}
			if !x.Client.(*conn).sees(tr.clients.redirectTarget(uint64(id))) {
				return t, command.Error("ERR The client ID you want redirect to does not exist")
			}
			t.Redirect = uint64(id)
		case x.Is(i, "bcast"):
			t.Bcast = true
		case x.Is(i, "optin"):
			t.OptIn = true
		case x.Is(i, "optout"):
			t.OptOut = true
		case x.Is(i, "noloop"):
			t.NoLoop = true
		case x.Is(i, "prefix") && more:
			i++
			t.Prefixes = append(t.Prefixes, string(x.Args[i]))
		default:
			return t, command.ErrSyntax
		}
	}
	return t, nil
}

// checkTracking refuses combinations of options that make no sense.
func checkTracking(c *conn, t *session.Tracking) error {
	old := c.Tracking
	switch {
	case !t.Bcast && len(t.Prefixes) > 0:
		return command.Error("ERR PREFIX option requires BCAST mode to be enabled")
	case old != nil && old.Bcast != t.Bcast:
		return command.Error("ERR You can't switch BCAST mode on/off before disabling tracking for this client, " +
			"and then re-enabling it with a different mode.")
	case t.Bcast && (t.OptIn || t.OptOut):
		return command.Error("ERR OPTIN and OPTOUT are not compatible with BCAST")
	case t.OptIn && t.OptOut:
		return command.Error("ERR You can't specify both OPTIN mode and OPTOUT mode")
	case old != nil && (t.OptIn && old.OptOut || t.OptOut && old.OptIn):
		return command.Error("ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, " +
			"and then re-enabling it with a different mode.")
	}
	if old == nil {
		return checkPrefixes(nil, t.Prefixes)
	}
	return checkPrefixes(old.Prefixes, t.Prefixes)
}

// checkPrefixes names the first added prefix that overlaps with another.
func checkPrefixes(existing, added []string) error {
	overlapping := map[string]bool{}
	sorted := slices.Concat(existing, added)
	slices.Sort(sorted) // a prefix precedes all that begin with it
	for i, shortest := 1, 0; i < len(sorted); i++ {
		if strings.HasPrefix(sorted[i], sorted[shortest]) {
			overlapping[sorted[i]], overlapping[sorted[shortest]] = true, true
		} else {
			shortest = i
		}
	}
	at := slices.IndexFunc(added, func(p string) bool { return overlapping[p] })
	if at < 0 {
		return nil
	}
	p, others, which := added[at], existing, "an existing"
	overlaps := func(q string) bool { return strings.HasPrefix(p, q) || strings.HasPrefix(q, p) }
	if !slices.ContainsFunc(existing, overlaps) {
		others, which = added[at+1:], "another provided"
	}
	return command.Error("ERR Prefix '" + p + "' overlaps with " + which + " prefix '" + others[slices.IndexFunc(others, overlaps)] + "'. " +
		"Prefixes for a single client must not overlap.")
}

func clientCaching(x *command.Ctx) error {
	c := x.Client.(*conn)
	t := c.Tracking
	if t == nil {
		return command.Error("ERR CLIENT CACHING can be called only when the client is in tracking mode with " +
			"OPTIN or OPTOUT mode enabled")
	}
	switch {
	case x.Is(2, "yes"):
		if !t.OptIn {
			return command.Error("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode.")
		}
	case x.Is(2, "no"):
		if !t.OptOut {
			return command.Error("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode.")
		}
	default:
		return command.ErrSyntax
	}
	t.Caching = true
	x.Reply.Status("OK")
	return nil
}

func clientGetRedir(x *command.Ctx) error {
	if t := x.Client.(*conn).Tracking; t != nil {
		x.Reply.Int(int64(t.Redirect))
	} else {
		x.Reply.Int(-1)
	}
	return nil
}

func clientTrackingInfo(x *command.Ctx) error {
	t, r := x.Client.(*conn).Tracking, x.Reply
	var flags []string
	redirect := int64(-1)
	if t == nil {
		flags, t = []string{"off"}, &session.Tracking{}
	} else {
		flags = []string{"on"}
		redirect = int64(t.Redirect)
		for _, f := range []struct {
			on   bool
			name string
		}{
			{t.Bcast, "bcast"},
			{t.OptIn, "optin"},
			{t.Caching && t.OptIn, "caching-yes"},
			{t.OptOut, "optout"},
			{t.Caching && t.OptOut, "caching-no"},
			{t.NoLoop, "noloop"},
			{t.Broken, "broken_redirect"},
		} {
			if f.on {
				flags = append(flags, f.name)
			}
		}
	}
	r.Map(3)
	r.BulkString("flags")
	r.Set(len(flags))
	for _, f := range flags {
		r.BulkString(f)
	}
	r.BulkString("redirect")
	r.Int(redirect)
	r.BulkString("prefixes")
	r.Array(len(t.Prefixes))
	for _, p := range t.Prefixes {
		r.BulkString(p)
	}
	return nil
}

// recordRead records the keys that a tracking client's command has read. It runs when the command has ended.
// For a script, the keys of the commands that it calls count, not the keys that it was given.
func (tr *tracker) recordRead(c *conn, x *command.Ctx) {
	t := c.Tracking
	if t == nil || t.Bcast {
		return
	}
	if x.Spec.Flags&command.ReadOnly == 0 || x.Spec.Flags&command.PubSub != 0 || x.Spec.Group == command.GroupScripting {
		return
	}
	if t.OptIn && !t.Caching || t.OptOut && t.Caching {
		return
	}
	tr.invalidateTouched() // the client has read what the unit wrote before
	refs, _ := x.Spec.KeyRefs(tr.refs[:0], x.Args)
	tr.refs = refs
	for _, ref := range refs {
		key := x.Args[ref.Arg]
		if x.Owner() != "" && !c.User.MayUseKey(nil, nil, key, command.RO|command.Access) { // an invalidation would name it
			continue
		}
		ids := tr.keys[string(key)]
		if ids == nil {
			ids = map[uint64]struct{}{}
			tr.keys[string(key)] = ids
		}
		ids[c.id] = struct{}{}
	}
	tr.trim()
}

// TrackRead notes a key that a module has opened without declaring it.
func (c *conn) TrackRead(x *command.Ctx) { c.s.tracked.recordRead(c, x) }

// forgetCaching ends CLIENT CACHING, which holds for one command (or one transaction).
func (c *conn) forgetCaching(spec *command.Spec) {
	if t := c.Tracking; t != nil && !c.Tx.Open && (spec.Parent() == nil || spec.Parent().Name != "client") {
		t.Caching = false
	}
}

// invalidateTouched sends invalidations for the keys that the running unit has changed since the last call.
func (tr *tracker) invalidateTouched() {
	if !tr.active() {
		return
	}
	tr.running.invalidated = tr.ks.Touched(tr.running.invalidated, func(_ int, key []byte) {
		if key == nil {
			tr.invalidateAll()
		} else {
			tr.invalidate(key)
		}
	})
}

// invalidate sends an invalidation to the clients that cache key, which the running unit has changed.
func (tr *tracker) invalidate(key []byte) {
	if ids := tr.keys[string(key)]; ids != nil {
		delete(tr.keys, string(key))
		for _, id := range sortedIDs(ids) {
			c := tr.clients.byID[id]
			if c == nil || c.Tracking == nil || c.Tracking.Bcast || c.Tracking.NoLoop && c == tr.running.client {
				continue
			}
			tr.pushes.invalidate(c, key, "")
		}
	}
	for b := range tr.prefixes.Matches(key) {
		if !b.c.Tracking.NoLoop || b.c != tr.running.client {
			tr.pushes.invalidate(b.c, key, b.prefix)
		}
	}
}

func sortedIDs(ids map[uint64]struct{}) []uint64 {
	list := make([]uint64, 0, len(ids))
	for id := range ids {
		list = append(list, id)
	}
	sort.Slice(list, func(i, j int) bool { return list[i] < list[j] })
	return list
}

// invalidateAll tells every tracking client that a whole database has changed.
func (tr *tracker) invalidateAll() {
	clear(tr.keys)
	for _, c := range tr.clients.all {
		if c.Tracking != nil && c.kind != sentinelClient {
			tr.pushes.queue(push{c: c, kind: "flush"})
		}
	}
}

func (c *conn) subscribed(channel string) bool {
	_, ok := c.Subs.Channels[channel]
	return ok
}

// trim forgets keys beyond tracking-table-max-keys. It sends invalidations for them, since their
// clients will not hear of later changes.
func (tr *tracker) trim() {
	limit := tr.config.TrackingMaxKeys
	if limit == 0 || len(tr.keys) <= limit {
		return
	}
	for key, ids := range tr.keys {
		if len(tr.keys) <= limit {
			return
		}
		for id := range ids {
			if c := tr.clients.byID[id]; c != nil && c.Tracking != nil && !c.Tracking.Bcast {
				tr.pushes.invalidate(c, []byte(key), "")
			}
		}
		delete(tr.keys, key)
	}
}

// invalidateSlots invalidates keys of whose changes this server will not hear. Broadcast clients may have cached any.
func (tr *tracker) invalidateSlots(gone func(key string) bool) {
	const maxSearched = 50_000 // more would lengthen the handover
	if len(tr.keys) > maxSearched {
		tr.invalidateAll()
		return
	}
	for key := range tr.keys {
		if gone(key) {
			tr.invalidate([]byte(key))
		}
	}
	for c := range tr.bcast {
		tr.pushes.queue(push{c: c, kind: "flush"})
	}
}
