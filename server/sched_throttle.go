package server

import "slices"

// Large commands can wait. While other clients are served, the bytes of commands with more than largeCommand are read, and the
// commands run, in a part of the loop's time only. The store and Go's collector need the rest to keep up with them.
//
// One client is served after the other, each until its command is complete or nothing more has come. Meanwhile the others' bytes
// wait in their sockets, and not in memory.

const (
	largeCommand = 256 << 10
	bulkShare    = 4          // large commands get one part of so many
	bulkPressed  = 32         // or one of so many while clients are evicted: the limit keeps them from gathering
	bulkCalm     = 10_000     // ms after the last eviction until which that holds
	bulkAhead    = 20_000_000 // ns by which they may begin too early
	bulkStep     = 20_000_000 // ns that count of one step: beside a long script others are served
	bulkAlone    = 20_000_000 // ns without another command, after which they get all the time
	bulkBytes    = 16 << 20   // after so many the next client is served, even if the command is not complete
	maxQueued    = 8 << 20    // bytes that may wait for the store when a large command continues
)

// bulk are the clients whose large commands arrive.
type bulk struct {
	list    []*conn // the poller does not watch them
	had     int     // bytes that the first one has sent since it is the first
	next    int64   // uptime in ns from which on the first one may continue
	others  int64   // uptime in ns at which another client's command ran
	backoff int64   // uptime in ns until which the store catches up
}

// large reports whether a large command of c is arriving.
func (c *conn) large() bool { return c.in.Pending() > 0 && c.in.Expected() >= largeCommand }

// throttle puts c on the list.
func (sc *scheduler) throttle(c *conn) {
	if c.flags&isBulk == 0 {
		c.flags |= isBulk
		sc.bulk.list = append(sc.bulk.list, c)
		c.watch()
	}
}

// drop takes c, which is closed, from the list. The client that is being served is not on it.
func (b *bulk) drop(c *conn) {
	if i := slices.Index(b.list, c); i >= 0 {
		b.list = slices.Delete(b.list, i, i+1)
		if i == 0 {
			b.had = 0
		}
	}
}

// idle reports whether no large command can continue before the poller has news. The first client keeps its place while its I/O thread
// reads the next bytes.
func (b *bulk) idle() bool { return len(b.list) == 0 || b.list[0].socket.Refilling() }

// at returns when the first one may continue.
func (b *bulk) at() int64 { return max(b.backoff, min(b.next, b.others+bulkAlone)) }

// serveBulk continues with large commands if it is time.
func (sc *scheduler) serveBulk() {
	b := &sc.bulk
	if len(b.list) == 0 {
		return
	}
	sc.clients.evict() // what they have announced may be too much
	share := int64(bulkShare)
	if at := sc.clients.lastEviction; at != 0 && sc.clock.Uptime < at+bulkCalm {
		share = bulkPressed
	}
	for began := sc.clock.Now(); len(b.list) > 0; {
		now := sc.clock.Now()
		if b.idle() || now < b.at() || now > began+longCommand {
			return
		}
		if sc.work.storeBacklog() > maxQueued {
			b.backoff = now + 1_000_000
			return
		}
		c := b.list[0]
		b.list = slices.Delete(b.list, 0, 1)
		sc.serveLarge(c)
		end := sc.clock.Now()
		b.next = max(b.next, end-bulkAhead) + share*min(end-now, bulkStep)
	}
}

// serveLarge receives more of a large command, or runs it.
func (sc *scheduler) serveLarge(c *conn) {
	b, before := &sc.bulk, c.received
	sc.work.receiveLarge(c)
	b.had += int(c.received - before)
	switch {
	case c.flags&closed != 0:
	case c.received == before || !c.large() || c.flags&isBulk == 0: // the poller tells when there is more
		c.flags &^= isBulk
		c.watch()
	case b.had < bulkBytes:
		b.list = slices.Insert(b.list, 0, c)
		return
	default:
		b.list = append(b.list, c)
	}
	b.had = 0
}
