package console

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"
)

// finding is something wrong, in words that somebody on call understands at once.
type finding struct {
	Bad   bool       `json:"bad"`   // clients suffer now
	Text  string     `json:"text"`  //
	Since *time.Time `json:"since"` // nil: unknown, or it has no beginning
	View  string     `json:"view"`  // where to look further, "" for nowhere
	Run   *running   `json:"run"`   // nil: it is not about a running script
}

// maxFindings is how many are shown.
const maxFindings = 8

// Limits from which something is worth a sentence.
const (
	slowCommit   = 10_000 // us
	slowTurn     = 10_000 // us, p99
	busyLoop     = 0.7    // web/now.js warns of hot keys from the same load
	busyThread   = 0.8
	fullMemory   = 0.9
	manyErrors   = 0.05 // of the commands
	fewHits      = 0.5
	enoughReads  = 50 // a second, to speak of hits
	enoughOps    = 20
	lagSecs      = 10
	fullClients  = 0.8
	lowDisk      = 5 << 30
	certDays     = 30
	dominant     = 0.5 // share of the busy time
	failingShare = 0.05
	archiveLag   = 10_000 // ms
	jobLag       = 10_000 // ms
	consumerLag  = 10_000 // stream entries
)

// find returns what is wrong, the worst first.
func find(h *history, now *reading, costs []cost, sees sight) []finding {
	p := h.typical()
	f := findings{h: h, list: []finding{}}
	f.running(now.Running, sees)
	f.cluster(now)
	f.store(p, now)
	f.quarantine(now)
	f.callbacks(now, sees&seesScripts != 0)
	f.archive(now)
	f.memory(p, now)
	f.loop(p, costs)
	f.clients(p, now)
	f.scripts(costs)
	slices.SortStableFunc(f.list, func(a, b finding) int {
		return cmp.Compare(rank(a), rank(b))
	})
	return f.list[:min(len(f.list), maxFindings)]
}

// typical returns the medians of the last ten seconds: one bad moment is not worth a sentence.
func (h *history) typical() *point {
	points := h.short.all()
	points = points[max(0, len(points)-5):]
	p := &point{at: points[len(points)-1].at}
	for i := range p.values {
		var values []float32
		for _, q := range points {
			values = append(values, q.values[i])
		}
		slices.Sort(values) // numbers that are unknown come first
		p.values[i] = values[len(values)/2]
	}
	return p
}

func rank(f finding) int {
	if f.Bad {
		return 0
	}
	return 1
}

type findings struct {
	h    *history
	list []finding
}

func (f *findings) add(bad bool, view, text string, args ...any) *finding {
	f.list = append(f.list, finding{Bad: bad, Text: fmt.Sprintf(text, args...), View: view})
	return &f.list[len(f.list)-1]
}

// since says from when on a number was never below its limit. It allows for two quiet points in a row.
func (f *findings) since(to *finding, series int, limit float32) {
	begin, quiet := time.Time{}, 0
	for _, points := range [][]point{f.h.short.all(), f.h.day.all()} {
		for i := len(points) - 1; i >= 0 && quiet <= 2; i-- {
			switch p := &points[i]; {
			case !begin.IsZero() && p.at.After(begin):
			case p.values[series] >= limit:
				begin, quiet = p.at, 0
			default:
				quiet++
			}
		}
	}
	if !begin.IsZero() {
		to.Since = &begin
	}
}

func (f *findings) store(p *point, now *reading) {
	if nodes := now.info["commit_waits_for"]; nodes != "" {
		const text = "Commits have stalled for %.0f s, so writes get no reply. They wait for %s."
		f.add(true, "cluster", text, now.number("oldest_uncommitted_ms")/1000, nodes)
	}
	if now.number("store_refusing_writes") == 1 {
		f.add(true, "", "Writes are refused: the disk is nearly full. Delete keys or old backups, and writes resume by themselves.")
	} else if free := now.number("store_disk_free_bytes"); free > 0 && free < lowDisk {
		f.add(false, "", "The disk has only %s left.", size(free))
	}
	for _, slow := range []struct {
		series int
		text   string
	}{{commitTime, "A commit takes %s. Writes wait for it."}, {syncTime, "An fsync takes %s."}} {
		if t := p.values[slow.series]; t >= slowCommit {
			f.since(f.add(slow.series == commitTime, "", slow.text, duration(t)), slow.series, slowCommit)
			break
		}
	}
	if now.info["rdb_last_bgsave_status"] == "err" {
		f.add(false, "", "The last SAVE or BGSAVE failed. See the server log.")
	}
}

func (f *findings) quarantine(now *reading) {
	n := int(now.number("set_aside"))
	var libraries []string
	for i := range n {
		if item := now.info.Parts("set_aside_" + strconv.Itoa(i)); item["kind"] == "library" {
			libraries = append(libraries, strings.Trim(item["name"], `"`))
		}
	}
	if len(libraries) > 0 {
		f.add(true, "library/"+libraries[0],
			"Quarantined at startup, so calls fail: library %s. Load it again; the server log has the reason.", some(libraries))
	}
	if n -= len(libraries); n > 0 {
		f.add(false, "", "Quarantined at startup: %s (scripts, users or parameters). See the server log.", count(float64(n), "item"))
	}
}

// callbacks has one sentence for each kind of problem, however many registrations have it.
func (f *findings) callbacks(now *reading, names bool) {
	var dead, paused, lagging, quarantined, unowned []string
	var letters int64
	for _, t := range now.Triggers {
		if t.DeadLetters > 0 {
			dead, letters = append(dead, t.Name), letters+t.DeadLetters
		}
		switch {
		case t.State == "paused":
			paused = append(paused, t.Name)
		case t.State == "quarantined":
			quarantined = append(quarantined, t.Name)
		case t.State == "unowned":
			unowned = append(unowned, t.Name)
		case t.LagMillis >= jobLag:
			lagging = append(lagging, t.Name+" by "+(time.Duration(t.LagMillis/1000)*time.Second).String())
		case t.Lag >= consumerLag:
			lagging = append(lagging, fmt.Sprintf("%s by %d entries", t.Name, t.Lag))
		}
	}
	add := func(bad bool, view, text string, list []string) {
		if len(list) > 0 && names {
			f.add(bad, view, text, some(list))
		} else if len(list) > 0 {
			f.add(bad, "triggers", text, count(float64(len(list)), "registration"))
		}
	}
	view := "triggers"
	if len(dead) == 1 {
		view += "/" + dead[0]
	}
	add(true, "triggers", "Not running, because the library is quarantined: %s. Jobs wait, and writes to watched keys are refused.",
		quarantined)
	add(true, "triggers", "Not running, because the library has no owner here: %s. Review its code, and run TRIGGER OWNER.", unowned)
	add(false, view, count(float64(letters), "dead letter")+" to retry or drop, from %s.", dead)
	add(false, "triggers", "Paused: %s. Jobs wait, and triggers miss their events.", paused)
	add(false, "triggers", "Behind schedule: %s.", lagging)
}

// some lists the first three names.
func some(names []string) string {
	if len(names) > 3 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:3], ", "), len(names)-3)
	}
	return strings.Join(names, ", ")
}

func (f *findings) archive(now *reading) {
	cause := ""
	if now.info["archive_status"] == "err" {
		cause = " " + now.info["archive_last_error"]
	}
	if lag := now.number("archive_lag_ms"); lag >= archiveLag {
		f.add(false, "", "The archive is %.0f s behind: newer writes cannot be restored.%s", lag/1000, cause)
	} else if cause != "" {
		f.add(false, "", "Archiving fails:%s", cause)
	}
	if at := time.Unix(int64(now.number("archive_last_gap_time")), 0); time.Since(at) < 24*time.Hour {
		f.add(false, "", "The archive has a gap. evald restore --list shows which times cannot be restored.").Since = &at
	}
}

func (f *findings) memory(p *point, now *reading) {
	limit, used := now.number("maxmemory"), float64(p.values[memory])
	if rate := p.values[evicted]; rate > 0 {
		f.since(f.add(false, "keys", "Keys are evicted at %s per second: the data no longer fits in %s.", number(rate), size(limit)), evicted, 0.01)
	} else if limit > 0 && used > fullMemory*limit {
		what := "When it is full, writes evict keys."
		if now.info["maxmemory_policy"] == "noeviction" {
			what = "Writes will be refused when it is full."
		}
		f.add(used >= limit, "keys", "%.0f %% of the memory of %s is used. %s", 100*used/limit, size(limit), what)
	}
}

func (f *findings) loop(p *point, costs []cost) {
	if share := p.values[busy]; share >= busyLoop {
		text := fmt.Sprintf("The event loop is busy %.0f %% of the time.", 100*min(share, 1))
		view := "functions"
		if i := slices.IndexFunc(costs, func(c cost) bool { return c.Script }); i >= 0 && costs[i].Share > dominant*float64(share) {
			text += fmt.Sprintf(" %.0f %% of that is %s.", 100*min(1, costs[i].Share/float64(share)), title(costs[i]))
			view = "functions/" + costs[i].Name
		}
		f.since(f.add(share > 0.9, view, "%s", text), busy, busyLoop)
	}
	if share := p.values[ioBusy]; share >= busyThread {
		const text = "An I/O thread is busy %.0f %% of the time. Raise io-threads if the machine has idle cores."
		f.since(f.add(false, "", text, 100*min(share, 1)), ioBusy, busyThread)
	}
	if t := p.values[turnP99]; t >= slowTurn {
		f.since(f.add(true, "slow", "The p99 wait for other clients' commands is %s.", duration(t)), turnP99, slowTurn)
	}
}

func (f *findings) clients(p *point, now *reading) {
	if limit, n := now.number("maxclients"), float64(p.values[clients]); limit > 0 && n > fullClients*limit {
		f.add(n > 0.95*limit, "clients", "%.0f of %.0f connections are in use.", n, limit)
	}
	if rate, all := p.values[faults], p.values[ops]; all >= enoughOps && rate > manyErrors*all {
		f.since(f.add(false, "functions", "%.0f %% of commands fail.", min(100, 100*rate/all)), faults, manyErrors*all)
	}
	if p.values[reads] >= enoughReads && p.values[hits] < fewHits {
		f.add(false, "keys", "The keyspace hit rate is only %.0f %%.", 100*p.values[hits])
	}
	if left := now.number("tls_server_cert_expires_in_seconds"); left != 0 && left < certDays*86400 {
		f.add(left < 86400, "", "The TLS certificate expires in %s.", count(max(0, left/86400), "day"))
	}
}

func (f *findings) scripts(costs []cost) {
	for _, c := range costs { // the dearest of them
		if c.Script && c.Failed > failingShare*c.Calls && c.Failed > 0.1 {
			f.add(false, "functions/"+c.Name, "%s fails in %.0f %% of its calls.", title(c), min(100, 100*c.Failed/c.Calls))
			return
		}
	}
}

// title returns what a sentence calls a script or function.
func title(c cost) string {
	if len(c.Name) == 40 {
		return "the script " + cmp.Or(c.Label, c.Name[:8])
	}
	return c.Name
}

func count(n float64, what string) string {
	if n = float64(int(n)); n != 1 {
		what += "s"
	}
	return strconv.Itoa(int(n)) + " " + what
}

// duration writes us for people.
func duration(us float32) string {
	if us < 1e6 {
		return fmt.Sprintf("%.3g ms", us/1e3)
	}
	return fmt.Sprintf("%.3g s", us/1e6)
}

func number(n float32) string {
	if n < 10 {
		return fmt.Sprintf("%.1f", n)
	}
	return fmt.Sprintf("%.0f", n)
}

func size(bytes float64) string { return humanize.IBytes(uint64(max(0, bytes))) }
