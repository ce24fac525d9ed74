package console

import (
	"encoding/json"
	"math"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/evald/evald/engine/command"
	"github.com/evald/evald/internal/wire/reply"
	"github.com/evald/evald/server"
)

// The history has points of two lengths: short ones of the last minutes, and long ones of a day. Each point is made of the
// difference between two readings of the server's counters. Both take about 300 KB together.

// series are the numbers of a point, in the order of their names.
const (
	ops        = iota // commands a second
	busy              // share of the time in which the loop worked
	turnP50           // us, of a turn of the loop
	turnP99           //
	commitTime        // us, mean
	syncTime          // us, last sync of appendfsync everysec
	reads             // reads of keys a second
	hits              // share of these that found their key
	memory            // bytes
	memoryData        // bytes of each share of the memory
	memoryClients
	memoryScripts
	memoryUndo
	memoryGarbage
	memoryStore
	clients
	blocked
	evicted // keys a second
	expired
	errorReplies // a second
	faults       // those of them that no script made up itself
	received     // bytes a second
	sent
	lag // s by which the slowest follower is behind, or this one
	keys
	diskLive // bytes of the store's tables
	diskReclaimable
	ioBusy    // share of the time in which the busiest I/O thread worked
	maxMemory // bytes
	resident
	seriesCount
)

func seriesNames() [seriesCount]string {
	return [...]string{"ops", "busy", "turnP50", "turnP99", "commit", "sync", "reads", "hits", "memory", "data", "clientBuffers",
		"scripts", "undo", "garbage", "store", "clients", "blocked", "evicted", "expired", "errors", "faults", "received", "sent", "lag", "keys",
		"live", "reclaimable", "io", "maxmemory", "rss"}
}

// point is what happened between two readings.
type point struct {
	at     time.Time // of the second reading
	values [seriesCount]float32
}

// MarshalJSON writes the time in ms and then the numbers; null stands for none.
func (p point) MarshalJSON() ([]byte, error) {
	b := strconv.AppendInt([]byte{'['}, p.at.UnixMilli(), 10)
	for _, v := range p.values {
		b = append(b, ',')
		if v != v || math.IsInf(float64(v), 0) {
			b = append(b, "null"...)
		} else {
			b = strconv.AppendFloat(b, float64(v), 'g', 5, 32)
		}
	}
	return append(b, ']'), nil
}

// reading are the server's figures at a time.
type reading struct {
	at time.Time
	server.Figures
	info reply.Info
}

func newReading(at time.Time, f server.Figures) *reading {
	return &reading{at, f, reply.ParseInfo(f.Info)}
}

// number returns a field of INFO, NaN if there is none.
func (r *reading) number(name string) float64 {
	n, err := strconv.ParseFloat(r.info[name], 64)
	if err != nil {
		return math.NaN()
	}
	return n
}

func (r *reading) share(name string) float64 {
	for _, m := range r.Memory {
		if m.Name == name {
			return float64(m.Bytes)
		}
	}
	return math.NaN()
}

// between makes a point of two readings of the same server.
func between(a, b *reading) point {
	seconds := b.at.Sub(a.at).Seconds()
	rate := func(name string) float64 { return max(0, b.number(name)-a.number(name)) / seconds }
	turns := since(&a.Turns, &b.Turns)
	found, missed := rate("keyspace_hits"), rate("keyspace_misses")
	commits := b.number("store_commits") - a.number("store_commits")
	v := [seriesCount]float64{
		ops:     rate("total_commands_processed"),
		busy:    max(0, float64(int64(turns.Nanos)+b.Turn-a.Turn)) / 1e9 / seconds,
		turnP50: float64(turns.Percentile(50)) / 1000, turnP99: float64(turns.Percentile(99)) / 1000,
		commitTime: (b.number("store_commit_usec") - a.number("store_commit_usec")) / commits, // NaN without commits
		syncTime:   b.number("store_last_sync_usec"),
		reads:      found + missed, hits: found / (found + missed),
		memory: b.number("used_memory"), memoryData: b.share("data"), memoryClients: b.share("clients"),
		memoryScripts: b.share("scripts") + b.share("libraries"), memoryUndo: b.share("undo"),
		memoryGarbage: b.share("garbage"), memoryStore: b.share("store"),
		clients: b.number("connected_clients"), blocked: b.number("blocked_clients"),
		evicted: rate("evicted_keys"), expired: rate("expired_keys"), errorReplies: rate("total_error_replies"),
		faults:   max(0, b.faults()-a.faults()) / seconds,
		received: rate("total_net_input_bytes"), sent: rate("total_net_output_bytes"),
		lag: b.slowestFollower(), keys: float64(b.info.Keys()),
		diskLive: b.number("store_live_bytes"), diskReclaimable: b.number("store_reclaimable_bytes"),
		ioBusy:    busiestThread(a, b) / seconds,
		maxMemory: b.number("maxmemory"), resident: b.number("used_memory_rss"),
	}
	if turns.Calls == 0 { // one script has run all the time
		v[turnP50], v[turnP99] = math.NaN(), math.NaN()
	}
	if v[maxMemory] == 0 {
		v[maxMemory] = math.NaN()
	}
	p := point{at: b.at}
	for i := range v {
		p.values[i] = float32(v[i])
	}
	return p
}

// isFault reports whether an error says that something is wrong. Scripts have codes of their own to refuse something by design.
func isFault(code string) bool {
	switch code {
	case "ERR", "WRONGTYPE", "OOM", "BUSY", "MISCONF", "NOPERM", "NOAUTH", "NOSCRIPT", "READONLY",
		"CLUSTERDOWN", "LOADING", "EXECABORT", "BADARG":
		return true
	}
	return false
}

// faults returns how many such errors were replied.
func (r *reading) faults() (n float64) {
	for name := range r.info {
		if code, ok := strings.CutPrefix(name, "errorstat_"); ok && isFault(code) {
			n += r.info.Parts(name).Float("count")
		}
	}
	return n
}

// slowestFollower returns for how many seconds a follower has at most been silent or behind; NaN without followers. A follower knows
// that only of itself.
func (r *reading) slowestFollower() float64 {
	longest := r.number("replica_stale_ms") / 1000
	for i := 0; ; i++ {
		follower := r.info.Parts("follower" + strconv.Itoa(i))
		if len(follower) == 0 {
			return longest
		}
		if n, err := strconv.ParseFloat(follower["lag"], 64); err == nil && !(longest >= n) {
			longest = n
		}
	}
}

// since returns what has been counted between a and b.
func since(a, b *command.Usage) command.Usage {
	if b.Calls < a.Calls || len(a.Buckets) > len(b.Buckets) { // the counters were reset
		return *b
	}
	u := command.Usage{Calls: b.Calls - a.Calls, Nanos: b.Nanos - a.Nanos, Failed: b.Failed - a.Failed,
		Buckets: make([]uint32, len(b.Buckets))}
	for i, n := range b.Buckets {
		u.Buckets[i] = n
		if i < len(a.Buckets) {
			u.Buckets[i] -= a.Buckets[i]
		}
	}
	return u
}

// ring keeps the newest points.
type ring struct {
	every  time.Duration // length of a point
	points []point
	next   int // the oldest point, once there are as many as fit
	last   *reading
}

// add takes a reading. If the last one is old enough it returns true: there is a new point.
func (r *ring) add(now *reading) bool {
	switch {
	case r.last == nil || r.last.info["run_id"] != now.info["run_id"]:
		r.last = now
		return false
	case now.at.Sub(r.last.at) < r.every-shortPoint/4:
		return false
	}
	p := between(r.last, now)
	r.last = now
	if len(r.points) < cap(r.points) {
		r.points = append(r.points, p)
	} else {
		r.points[r.next] = p
		r.next = (r.next + 1) % len(r.points)
	}
	return true
}

// all returns the points, the oldest first.
func (r *ring) all() []point {
	return append(append([]point{}, r.points[r.next:]...), r.points[:r.next]...)
}

// history is what the server did lately.
type history struct {
	mu         sync.Mutex
	short, day ring
	minute     []*reading // of the last minute, the oldest first
	news       chan struct{}
	now        [seesAll + 1]snapshot // by sight
}

const (
	shortPoint  = 2 * time.Second
	shortPoints = 450 // 15 minutes
	dayPoint    = time.Minute
	dayPoints   = 1440
)

func (h *history) init() {
	h.short = ring{every: shortPoint, points: make([]point, 0, shortPoints)}
	h.day = ring{every: dayPoint, points: make([]point, 0, dayPoints)}
	h.news = make(chan struct{})
}

// add takes a reading, and tells those who wait for news.
func (h *history) add(now *reading) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.day.add(now)
	if !h.short.add(now) {
		return
	}
	if n := len(h.minute); n > 0 && h.minute[n-1].info["run_id"] != now.info["run_id"] {
		h.minute = nil
	}
	if up := time.Duration(now.number("uptime_in_seconds")) * time.Second; len(h.minute) == 0 && up < time.Minute {
		h.minute = append(h.minute, &reading{at: now.at.Add(-up - time.Second)}) // everything was counted in the last minute
	}
	for len(h.minute) > 1 && now.at.Sub(h.minute[1].at) >= time.Minute {
		h.minute = h.minute[1:]
	}
	if n := len(h.minute); n == 0 || now.at.Sub(h.minute[n-1].at) >= 10*time.Second {
		h.minute = append(h.minute, now)
	}
	all := costs(h.minute[0], now)
	for sees := range seesAll + 1 {
		h.now[sees] = snapshot{Point: h.short.points[(h.short.next+len(h.short.points)-1)%len(h.short.points)]}
		h.now[sees].describe(h, now, all, sees)
	}
	close(h.news)
	h.news = make(chan struct{})
}

// latest returns the newest snapshot, and a channel that is closed when there is another one.
func (h *history) latest(sees sight) (snapshot, <-chan struct{}) {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.now[sees], h.news
}

// showHistory answers with the points of 15 minutes, or of a day with ?span=day.
func (c *Console) showHistory(w http.ResponseWriter, r *http.Request, s *session) {
	if !c.maySee(w, s) {
		return
	}
	c.history.mu.Lock()
	points := c.history.short.all()
	if r.FormValue("span") == "day" {
		points = c.history.day.all()
	}
	c.history.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(map[string]any{"series": seriesNames(), "points": points})
}
